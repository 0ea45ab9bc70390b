// The dialog that shows a file or a binary cell, and the buttons that lead to it.

import { element, fill, status } from '../common/dom.js';
import { toProblem } from '../reader/calls.js';
import { say, size, time } from '../reader/text.js';
import { button } from '../reader/views/parts.js';
import { shownName } from '../save/names.js';
import { formatOf } from './content.js';
import { Display } from './display.js';
import { baseName, hasExtension } from './paths.js';

/** @import { Child } from '../common/dom.js' */
/** @import { Context } from '../reader/calls.js' */
/** @import { Session } from '../reader/session.js' */
/** @import { SaveRequest } from '../reader/types.js' */
/** @import { Saves } from '../reader/views/saves.js' */
/** @import { Content, Found, Match, TreeFile } from './types.js' */

export class Viewer {
  #session;
  #saves;

  /**
   * @param {Session} session
   * @param {Saves} saves
   */
  constructor(session, saves) {
    this.#session = session;
    this.#saves = saves;
  }

  /**
   * @param {TreeFile} file
   * @param {string} [knownAs] the name that a row has for a file which is stored under a key
   */
  showFile({ index, entry }, knownAs) {
    const stored = baseName(entry.path);
    const name = hasExtension(stored) ? stored : knownAs || stored;
    return this.#show(name, (context) => this.#session.worker.call('readFile', { index, entry }, context), ({ format, bytes, size }) => {
      const needsExtension = !hasExtension(name) && ['pdf', 'image'].includes(format.kind);
      const saved = needsExtension ? `${name}.${format.extension}` : name;
      return saved === stored || bytes.length < size ? { what: 'file', index, entry } : { what: 'bytes', name: saved, bytes };
    });
  }

  /**
   * @param {string} name without an extension
   * @param {(context: Context) => Promise<Uint8Array | ArrayBuffer>} read
   */
  showBytes(name, read) {
    const readContent = async (/** @type {Context} */ context) => {
      const bytes = new Uint8Array(await read(context));
      return { format: formatOf(bytes), size: bytes.length, bytes };
    };
    return this.#show(name, readContent, ({ format, bytes }) => ({ what: 'bytes', name: `${name}.${format.extension}`, bytes }));
  }

  /**
   * Returns for each text the files that it may name, or null. Never fails, so that rows are shown in any case.
   * @param {string[]} texts
   * @param {Partial<Context>} [context]
   * @returns {Promise<(Match | null)[]>}
   */
  async findNamed(texts, context) {
    const none = texts.map(() => null);
    if (!this.#session.unlock.result?.trees.length) return none;
    return this.#session.worker.call('namedFiles', texts, context).catch(() => none);
  }

  /**
   * Puts a button before each text that names a file.
   * @param {{text: string, node: Element, name?: string}[]} cells
   */
  async linkFiles(cells) {
    const matches = await this.findNamed(cells.map(({ text }) => text));
    for (const [at, match] of matches.entries()) {
      if (match) cells[at].node.prepend(this.openButton(match, cells[at].name));
    }
  }

  /**
   * @param {Match} match
   * @param {string} [knownAs] as for `showFile`
   */
  openButton(match, knownAs) {
    const [file] = match.files;
    const label = say('viewNamed', { name: shownName(baseName(file.entry.path)) });
    const open = () => (match.certain ? this.showFile(file, knownAs) : this.#offer(match));
    return button(say('open'), open, { class: 'viewer-open', 'aria-label': label });
  }

  /**
   * Searches the names of all files.
   * @param {string} text
   * @param {Partial<Context>} [context]
   */
  search(text, context) {
    return this.#session.worker.call('searchFiles', text, context);
  }

  /** @param {Found} found */
  resultsView({ files, count, incomplete }) {
    const items = files.map((file) => {
      const { entry, index } = file;
      const path = shownName(`${this.#session.unlock.result?.trees[index].name}/${entry.path}`);
      const facts = [entry.kind === 'file' && size(entry.size), time(entry.mtime * 1000)].filter(Boolean).join(' · ');
      return element('li', {}, button(path, () => this.showFile(file), { class: 'link' }), element('p', { class: 'quiet small' }, facts));
    });
    return element('div', { class: 'stack' },
      incomplete && status('warn', say('viewNamesDamaged')),
      element('ul', { class: 'notes' }, items),
      count > files.length && element('p', { class: 'quiet' }, say('viewMore', { count: count - files.length })));
  }

  /** @param {Match} match */
  #offer(match) {
    const { dialog } = this.#openDialog(say('viewWhich'), 'viewer-choice');
    dialog.append(
      element('p', { class: 'mono' }, shownName(match.text)),
      element('p', {}, say('viewCandidates', { count: match.count })),
      this.resultsView(match));
  }

  /**
   * @param {string} name
   * @param {(context: Context) => Promise<Content>} read
   * @param {(content: Content) => SaveRequest} toRequest
   */
  async #show(name, read, toRequest) {
    const save = element('button', { type: 'button', disabled: true }, say('save'));
    const facts = element('span', { class: 'quiet' });
    const { dialog, signal } = this.#openDialog(shownName(name), 'viewer-file', facts, save);
    const display = new Display(shownName(name), signal);
    dialog.append(...display.nodes);
    /** @type {Context['onProgress']} */
    const onProgress = (done, total) => fill(facts, total > 0 && say('percent', { percent: Math.floor(100 * done / total) }));
    try {
      const content = await read({ signal, onProgress });
      fill(facts, size(content.size));
      save.addEventListener('click', () => this.#borrowSaves(dialog), { once: true });
      save.addEventListener('click', () => this.#saves.start(toRequest(content)));
      save.disabled = false;
      await display.show(content);
    } catch (error) {
      if (signal.aborted) return;
      const problem = toProblem(error);
      fill(facts);
      display.fail(problem);
      this.#session.noteDamage(problem);
    }
  }

  /**
   * Moves the state of the saves into a dialog, which would cover it, until the dialog closes.
   * @param {HTMLDialogElement} dialog
   */
  #borrowSaves(dialog) {
    const { node } = this.#saves;
    const place = new Text();
    node.replaceWith(place);
    dialog.append(node);
    dialog.addEventListener('close', () => place.replaceWith(node));
  }

  /**
   * Returns a dialog, and the signal of its end. It closes when the snapshot or the erasures change.
   * @param {string} title
   * @param {string} layout a class
   * @param {Child[]} actions
   */
  #openDialog(title, layout, ...actions) {
    const controller = new AbortController();
    const { signal } = controller;
    const dialog = element('dialog', { class: `viewer ${layout}`, 'aria-label': title });
    const buttons = element('div', { class: 'row' }, actions, button(say('close'), () => dialog.close()));
    dialog.append(element('div', { class: 'viewer-head' }, element('h2', {}, element('bdi', {}, title)), buttons));
    dialog.addEventListener('close', () => {
      controller.abort();
      dialog.remove();
    });
    const session = this.#session;
    const summary = session.unlock.result;
    const erased = session.erasures.result;
    session.addEventListener('change', () => {
      if (summary !== session.unlock.result || (erased && erased !== session.erasures.result)) dialog.close();
    }, { signal });
    document.body.append(dialog);
    dialog.showModal();
    return { dialog, signal };
  }
}
