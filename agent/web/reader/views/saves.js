// Saves files, tables and archives, and shows the state of each save at the bottom of the window.

import { element, fill, status } from '../../common/dom.js';
import { Problem, toProblem } from '../calls.js';
import { isDamage } from '../session.js';
import { downloadSink, pickedSink } from '../sinks.js';
import { currentLanguage, inEachLanguage, lasting, say, size } from '../text.js';
import { sourceRemarks } from './omissions.js';
import { button, notesView, problemView, Progress, watch } from './parts.js';

/** @import { Child } from '../../common/dom.js' */
/** @import { Question } from '../../query/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Session } from '../session.js' */
/** @import { Sink } from '../sinks.js' */
/** @import { SaveRequest } from '../types.js' */

/** A larger result goes straight to the disk, in browsers that can ask for a place. */
const DOWNLOAD_BYTES_MAX = 256 << 20;
const OPEN_NOTES_MAX = 3;
const FORMATS = /** @type {const} */ ([['xlsx', 'saveExcel'], ['csv', 'saveCsv'], ['json', 'saveJson']]);

export class Saves {
  node = element('section', { class: 'saves' });
  /** @type {Set<AbortController>} */
  #running = new Set();
  #result = element('div', { class: 'top', role: 'status' });
  /** @type {(() => Child | Child[]) | undefined} */
  #outcome;
  #session;

  /** @param {Session} session */
  constructor(session) {
    this.#session = session;
    this.node.append(this.#result);
    // A save must not continue with another snapshot, or with other erasures.
    session.addEventListener('change', () => {
      if (session.erasures.result) return;
      for (const controller of this.#running) controller.abort();
      this.#show(undefined);
    });
    addEventListener('beforeunload', (event) => this.#running.size > 0 && event.preventDefault());
    inEachLanguage(() => {
      this.node.ariaLabel = say('saves');
      this.#show(this.#outcome);
    });
  }

  /**
   * Returns the buttons that save what is shown. They last as long as the page.
   * @param {() => Question} question
   */
  rowButtons(question) {
    return FORMATS.map(([format, label]) => button(lasting(label), () => this.start({ what: 'rows', question: question(), format })));
  }

  /** Returns the buttons that save everything. They last as long as the page. */
  allButtons() {
    const zip = button(lasting('saveAll'), () => this.start({ what: 'everything' }));
    const workbook = button(lasting('saveAllExcel'), () => this.start({ what: 'workbook' }), { class: 'main' });
    watch(this.#session, () => {
      const summary = this.#session.unlock.result;
      const hasTables = Boolean(summary?.tables.length);
      zip.hidden = !summary;
      workbook.hidden = !hasTables;
      zip.classList.toggle('main', !hasTables);
      zip.disabled = workbook.disabled = !this.#session.maySaveTables;
    });
    return [zip, workbook];
  }

  /**
   * @param {SaveRequest} request
   * @param {boolean} mayAsk false to use an ordinary download for any size
   */
  async start(request, mayAsk = true) {
    const { worker } = this.#session;
    const controller = new AbortController();
    const { signal } = controller;
    const progress = new Progress();
    const notes = element('div', { role: 'status' });
    const node = element('div', {}, progress.node, notes);
    this.#running.add(controller);
    this.node.append(node);
    this.#show(undefined);
    progress.show(say('preparingSave'), () => controller.abort());
    let id, sink;
    try {
      const options = this.#options(request);
      const file = await worker.call('startSave', { ...request, ...options }, { signal });
      id = file.id;
      const isLarge = file.bytes > DOWNLOAD_BYTES_MAX;
      const picked = mayAsk && isLarge ? await pickedSink(file) : undefined;
      const { name } = (sink = picked ?? downloadSink(file));
      fill(notes, fileNotes(isLarge && !picked ? [say('saveNeedsMemory'), ...file.notes] : file.notes, options.language));
      /** @param {number[]} amounts */
      const onProgress = (...amounts) => progress.show(say('saving', { name }), () => controller.abort(), amounts);
      onProgress(0, 0);
      const bytes = await this.#copy(id, sink, { signal, onProgress });
      const outcome = await worker.call('endSave', id, { signal });
      await sink.close();
      this.#show(() => [
        status('ok', say(picked ? 'saved' : 'downloaded', { name, size: size(bytes) })),
        outcome.damaged > 0 && element('p', {}, status('warn', say('savedPart'))),
        fileNotes(outcome.notes, options.language),
        file.type === 'text/csv' && element('p', { class: 'quiet small' }, say('csvInExcel')),
        !picked && element('p', { class: 'quiet small' }, say('downloadNote')),
      ]);
    } catch (error) {
      if (id !== undefined) worker.call('endSave', id);
      await sink?.discard();
      this.#fail(request, toProblem(error));
    } finally {
      this.#running.delete(controller);
      node.remove();
    }
  }

  /**
   * Returns what only the page knows for the notes of a file. Throws for tables while their erasures are not applied.
   * @param {SaveRequest} request
   */
  #options({ what }) {
    const session = this.#session;
    if (what !== 'file' && !session.maySaveTables) throw new Problem('cancelled');
    const { warnings, withheld } = sourceRemarks(session.unlock.result?.sources ?? []);
    return /** @type {const} */ ({ language: currentLanguage(), erasures: session.erasureState, remarks: warnings.concat(withheld) });
  }

  /**
   * Writes each chunk while the worker makes the next one, and returns the number of bytes.
   * @param {number} id
   * @param {Sink} sink
   * @param {Pick<Context, 'signal' | 'onProgress'>} context
   */
  async #copy(id, sink, context) {
    const next = () => this.#session.worker.call('nextChunk', id, context);
    let bytes = 0;
    for (let chunk = await next(); chunk;) {
      context.signal.throwIfAborted();
      bytes += chunk.byteLength;
      [chunk] = await Promise.all([next(), sink.write(chunk)]);
    }
    return bytes;
  }

  /**
   * @param {SaveRequest} request
   * @param {Problem} problem
   */
  #fail(request, problem) {
    const { code } = problem;
    const salvage = isDamage(code) && request.what !== 'file' && !request.partial;
    this.#session.noteDamage(problem);
    this.#show(() => [
      code !== 'cancelled' && code !== 'no-place' && problemView(problem),
      element('p', { class: 'row' }, say('notSaved'),
        salvage && button(say('saveIntact'), () => this.start({ ...request, partial: true })),
        code === 'sheet-too-wide' && this.#csvButton(request),
        code === 'no-place' && button(say('saveDownload'), () => this.start(request, false))),
    ]);
  }

  /** @param {SaveRequest} request of a workbook */
  #csvButton(request) {
    if (request.what === 'rows') return button(say('saveCsvInstead'), () => this.start({ ...request, format: 'csv' }));
    return request.what === 'workbook' && button(say('saveCsvInstead'), () => this.start({ what: 'everything' }));
  }

  /** @param {(() => Child | Child[]) | undefined} outcome */
  #show(outcome) {
    this.#outcome = outcome;
    fill(this.#result, outcome && [button(say('close'), () => this.#show(undefined), { class: 'plain' }), element('div', {}, outcome())]);
  }
}

/**
 * @param {string[]} notes
 * @param {string} lang the language of the file, which stays when that of the page changes
 */
function fileNotes(notes, lang) {
  if (!notes.length) return undefined;
  const first = notes.slice(0, OPEN_NOTES_MAX).map((note) => element('p', { lang }, note));
  const rest = notes.slice(OPEN_NOTES_MAX);
  const summary = element('summary', {}, say('moreSaveNotes', { count: rest.length }));
  const more = rest.length > 0 && element('details', {}, summary, element('div', { lang }, notesView(rest)));
  return element('div', { class: 'save-notes', role: 'group', tabindex: 0, 'aria-label': say('saveNotes') }, first, more);
}
