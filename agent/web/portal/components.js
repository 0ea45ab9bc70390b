// Sections, buttons and dialogs, and the words for what goes wrong in them.

import { element, fill } from '../common/dom.js';
import { Refusal } from './session.js';
import { t } from './text.js';

/** @import { Child } from '../common/dom.js' */
/** @import { Key } from './text.js' */
/** @typedef {Partial<Record<number, Key>>} Reasons sentences for the statuses that an action expects */

/** Error whose message is a sentence for the user. */
export class Problem extends Error {}

/** @type {Reasons} */
const REASONS = { 0: 'unreachable', 401: 'endedText', 409: 'changed', 429: 'busy', 502: 'unreachable', 504: 'unreachable' };
/** @type {Reasons} */
export const DOWNLOAD_REASONS = { 404: 'gone', 409: 'damaged', 410: 'interrupted' };
/** @type {Map<string, HTMLElement>} */
const feedbacks = new Map();

/** Makes the page ask the server for its state. */
export const refresh = () => dispatchEvent(new Event('refresh'));

/**
 * Returns the place for the progress and the errors of a section. It outlasts the drawing of the page.
 * @param {string} name
 */
export function feedback(name) {
  const node = feedbacks.get(name) ?? element('div', { class: 'feedback', role: 'status' });
  feedbacks.set(name, node);
  return node;
}

export const clearFeedback = () => feedbacks.forEach((node) => fill(node));

/**
 * Returns what went wrong, and the next step.
 * @param {unknown} error
 * @param {Reasons} reasons
 */
export function explain(error, reasons = {}) {
  const lines = (/** @type {string} */ sentence, detail = '') => element('div', { class: 'error', role: 'alert' },
    element('p', {}, sentence), detail && element('p', { class: 'quiet', lang: 'en' }, detail));
  if (error instanceof Problem) return lines(error.message);
  if (error instanceof DOMException && ['NotReadableError', 'QuotaExceededError'].includes(error.name)) return lines(t('noRoom'));
  if (!(error instanceof Refusal)) return lines(t('unexpected'), String(error));
  const known = reasons[error.status] ?? REASONS[error.status];
  // The details of a failure are for the operator, who has them in the output of the server.
  return known ? lines(t(known)) : lines(t('failed'), error.status < 500 ? error.message : '');
}

/**
 * Runs an action, unless another one still uses the place. Shows its result or its error there.
 * @param {HTMLElement} place
 * @param {() => Promise<Child | void>} action
 * @param {Reasons} [reasons]
 */
export async function attempt(place, action, reasons) {
  if (place.dataset.busy) return;
  place.dataset.busy = 'true';
  fill(place);
  try {
    fill(place, await action() ?? null);
  } catch (error) {
    fill(place, error instanceof DOMException && error.name === 'AbortError' ? null : explain(error, reasons));
  }
  delete place.dataset.busy;
  refresh();
}

/**
 * Shows a bar of progress with a button that cancels. Returns the options for the download.
 * @param {HTMLElement} place
 */
export function showProgress(place, cancel = new AbortController()) {
  const bar = element('progress', { 'aria-label': t('downloading') });
  fill(place, element('p', {}, t('downloading')), bar, button('cancel', () => cancel.abort()));
  /** @type {(done: number, total: number) => unknown} */
  const onProgress = (done, total) => total >= done && Object.assign(bar, { max: total, value: done });
  return { signal: cancel.signal, onProgress };
}

/**
 * Returns the top of the page.
 * @param {Child} title
 * @param {Child[]} children
 */
export const top = (title, ...children) => element('div', { class: 'verdict' }, element('h1', { tabindex: -1 }, title), children);

/**
 * Returns a button. The page gives the focus back to the one with the same `data-id` after it is drawn again.
 * @param {Key} label
 * @param {() => unknown} onclick
 * @param {{style?: string, id?: string, describedBy?: string}} options
 */
export const button = (label, onclick, { style, id = '', describedBy } = {}) =>
  element('button', { type: 'button', class: style, 'data-id': label + id, 'aria-describedby': describedBy, onclick }, t(label));

/**
 * @param {Key} title
 * @param {Key} note
 * @param {Child[]} children
 */
export const part = (title, note, ...children) => element('section', { class: 'part', 'aria-label': t(title) },
  element('header', {}, element('h2', {}, t(title)), element('p', {}, t(note))), element('div', { class: 'stack' }, children));

/**
 * Returns a row of a list, with its buttons at the right.
 * @param {Child} title
 * @param {Child | Child[]} text
 * @param {Child[]} buttons
 */
export const item = (title, text, ...buttons) =>
  element('li', {}, element('div', {}, element('h3', {}, title), element('p', {}, text)), element('div', { class: 'row' }, buttons));

/**
 * @param {Key} label
 * @param {HTMLElement} control
 */
export const field = (label, control) => element('label', {}, element('span', {}, t(label)), control);

/**
 * Opens a dialog. It closes when `submit` succeeds, and shows its error otherwise.
 * @param {{title: Key, content: Child[], action?: Key, cancel?: Key, submit?: () => Promise<void>, reasons?: Reasons}} parts
 */
export function openDialog({ title, content, action, cancel = 'cancel', submit, reasons }) {
  document.querySelector('dialog')?.remove();
  const place = element('div', { class: 'feedback', role: 'status' });
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    attempt(place, async () => {
      fill(place, t('working'));
      await submit?.();
      dialog.close();
    }, reasons);
  }
  const main = action && element('button', { class: 'main' }, t(action));
  const form = element('form', { class: 'stack', onsubmit }, element('h2', { id: 'dialog-title' }, t(title)), content, place,
    element('div', { class: 'row' }, button(cancel, () => dialog.close()), main));
  /** @type {HTMLDialogElement} */
  const dialog = element('dialog', { 'aria-labelledby': 'dialog-title', onclose: () => dialog.remove() }, form);
  document.body.append(dialog);
  dialog.showModal();
}
