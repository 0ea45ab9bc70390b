// Components that several views use.

import { element, fill } from '../../common/dom.js';
import { lendFile } from '../lending.js';
import { explain, inEachLanguage, lasting, say } from '../text.js';

/** @import { Attributes, Child } from '../../common/dom.js' */
/** @import { Session } from '../session.js' */
/** @import { Word } from '../text.js' */

/** Lines of a list of warnings or damaged parts. */
const NOTES_MAX = 100;

/**
 * Calls `draw` now, and whenever the language or one of the values of `inputs` has changed.
 * @param {Session} session
 * @param {() => void} draw
 * @param {() => unknown[]} [inputs] by default, each change of the session counts
 */
export function watch(session, draw, inputs = () => [{}]) {
  let drawn = inputs();
  session.addEventListener('change', () => {
    const [before, now] = [drawn, inputs()];
    drawn = now;
    if (now.some((value, index) => value !== before[index])) draw();
  });
  inEachLanguage(draw);
}

/**
 * @param {Child} label
 * @param {() => unknown} onclick
 * @param {Attributes} [attributes]
 */
export const button = (label, onclick, attributes) => element('button', { type: 'button', onclick, ...attributes }, label);

/**
 * Returns a section with its heading in the margin.
 * @param {Word} title
 * @param {Child | Child[]} margin
 * @param {Child[]} content
 */
export function part(title, margin, ...content) {
  const header = element('header', {}, element('h2', { tabindex: -1 }, lasting(title)), margin);
  return element('section', { class: 'part', id: title }, header, element('div', { class: 'stack' }, content));
}

/** @param {Word} word */
export const note = (word) => element('p', { class: 'quiet' }, lasting(word));

/**
 * Returns a button that leads to a section.
 * @param {Word} label
 * @param {Word} title
 */
export function jump(label, title) {
  return button(say(label), () => showSection(title), { class: 'link' });
}

/** @param {Word} title */
export function showSection(title) {
  const section = document.getElementById(title);
  section?.scrollIntoView();
  section?.querySelector('h2')?.focus({ preventScroll: true });
}

/**
 * Returns the sentence and the next step for a problem.
 * @param {{code: string, message?: string}} problem
 * @param {Child[]} actions
 */
export function problemView({ code, message }, ...actions) {
  const [sentence, step] = explain(code);
  const detail = message && element('details', { class: 'small quiet' }, element('summary', {}, say('details')), element('p', { lang: 'en' }, message));
  return element('div', { class: 'error' }, element('p', {}, sentence), element('p', {}, step), detail, actions.some(Boolean) && element('p', { class: 'row' }, actions));
}

/**
 * Returns the first lines of a list that can be long.
 * @param {string[]} lines
 * @param {number} total
 */
export function notesView(lines, total = lines.length) {
  const shown = lines.slice(0, NOTES_MAX);
  if (total > shown.length) shown.push(say('more', { count: total - shown.length }));
  return element('ul', { class: 'notes' }, shown.map((line) => element('li', {}, line)));
}

/**
 * Returns an input for files. The native control covers the box, whose words follow the page's language and not the browser's.
 * @param {Session} session
 * @param {{label: Word, hint: Word, folder?: boolean, multiple?: boolean, chosen: () => string | undefined,
 *   take: (files: import('../types.js').Lent[]) => void}} field
 */
export function fileField(session, { label, hint, folder, multiple, chosen, take }) {
  const input = element('input', { type: 'file', id: label, multiple, webkitdirectory: folder, 'aria-describedby': `${label}-name`, onchange() {
    const files = [...input.files ?? []];
    // An empty input reports the same file again, which the user may have repaired.
    input.value = '';
    if (files.length) take(files.map(lendFile));
  } });
  const name = element('span', { id: `${label}-name` });
  watch(session, () => {
    name.textContent = chosen() ?? say(hint);
    name.className = chosen() ? 'chosen' : 'quiet';
  });
  const box = element('div', { class: 'file' }, input, element('span', { class: 'button', 'aria-hidden': 'true' }, lasting('choose')), name);
  return element('div', { class: 'field' }, element('label', { for: label }, lasting(label)), box);
}

/**
 * Returns an input for a text that no browser should remember, correct or send to a spelling service.
 * @param {Word} label
 * @param {Attributes} [attributes]
 */
export function textField(label, attributes) {
  const input = element('input', { id: label, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes });
  return { input, node: element('div', { class: 'field' }, element('label', { for: label }, lasting(label)), input) };
}

/**
 * Returns an input whose label is its placeholder.
 * @param {Word} label
 * @param {() => void} oninput
 */
export function searchField(label, oninput) {
  const input = element('input', { type: 'search', autocomplete: 'off', spellcheck: 'false', oninput });
  inEachLanguage(() => (input.placeholder = input.ariaLabel = say(label)));
  return input;
}

/**
 * @param {() => void} submit
 * @param {string} layout the class of the form
 * @param {Child[]} content
 */
export function form(submit, layout, ...content) {
  return element('form', { class: layout, novalidate: true, onsubmit(event) {
    event.preventDefault();
    submit();
  } }, content);
}

/**
 * Shows a dialog, and removes it when it closes.
 * @param {string} title
 * @param {Child[]} content
 */
export function showDialog(title, ...content) {
  const dialog = element('dialog', { 'aria-labelledby': 'dialog-title' });
  const close = element('p', { class: 'row end' }, button(say('close'), () => dialog.close()));
  dialog.append(element('div', { class: 'stack' }, element('h2', { id: 'dialog-title' }, title), content, close));
  dialog.addEventListener('close', () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** A step with its bar and its button to cancel. Screen readers hear the step, and not the percents. */
export class Progress {
  #label = element('span', { role: 'status' });
  #percent = element('span', { class: 'quiet' });
  #bar = element('progress');
  #button = button('', () => this.#cancel?.());
  /** @type {(() => void) | undefined} */
  #cancel;
  node = element('div', { class: 'progress', hidden: true }, element('div', {}, element('p', {}, this.#label, ' ', this.#percent), this.#bar), this.#button);

  /**
   * @param {string} label
   * @param {() => void} cancel
   * @param {number[]} progress the amount that is done, and the total
   */
  show(label, cancel, [done, total] = [0, 0]) {
    this.#cancel = cancel;
    if (this.#label.textContent !== label) {
      this.#label.textContent = this.#bar.ariaLabel = label;
      this.#button.textContent = say('cancel');
    }
    this.#bar.value = total ? Math.min(done / total, 1) : 0;
    this.#bar.hidden = !total;
    fill(this.#percent, total > 0 && say('percent', { percent: Math.floor(100 * this.#bar.value) }));
    this.node.hidden = false;
  }

  hide() {
    this.node.hidden = true;
  }
}
