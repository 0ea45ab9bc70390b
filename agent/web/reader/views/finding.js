// The changes of one table or folder, page by page.

import { countListed } from '../../changes/limits.js';
import { Wording } from '../../changes/wording.js';
import { element, fill, status } from '../../common/dom.js';
import { toProblem } from '../calls.js';
import { currentLanguage, say, size } from '../text.js';
import { cellView, shorten } from './cells.js';
import { button, problemView } from './parts.js';

/** @import { ChangeKind, FileChange, Finding, ShownRow, ShownValue } from '../../changes/types.js' */
/** @import { Child } from '../../common/dom.js' */
/** @typedef {(page: {start: number, end: number}) => Promise<{rows: ShownRow[], files: FileChange[]}>} ReadPage */

export const PAGE_LINES = 10;
const HEADINGS = /** @type {const} */ (['diff-column', 'diff-older', 'diff-newer']);

/**
 * @param {Finding} finding
 * @param {boolean} isOpen
 * @param {ReadPage} read
 */
export function findingView(finding, isOpen, read) {
  const words = new Wording(currentLanguage());
  const name = element('b', {}, element('bdi', {}, words.title(finding)));
  const title = [name, ' ', element('span', { class: 'quiet' }, words.counts(finding))];
  const notes = words.notes(finding).map((note) => element('p', {}, note));
  const obstacle = words.obstacle(finding);
  if (countListed(finding) === 0) {
    const warning = obstacle && element('p', {}, status(finding.obstacle === 'damaged' ? 'bad' : 'warn', obstacle));
    return element('div', { class: 'finding' }, element('p', {}, title), warning, notes);
  }
  const summary = element('summary', {}, title);
  const node = element('details', { class: 'finding', open: isOpen }, summary, notes);
  node.addEventListener('toggle', () => node.append(pagesView(countListed(finding), read, words)), { once: true });
  return node;
}

/**
 * @param {number} count
 * @param {ReadPage} read
 * @param {Wording} words
 */
function pagesView(count, read, words) {
  let wanted = 0;
  const content = element('div', {}, element('p', { class: 'quiet' }, say('reading')));
  const range = element('span', { class: 'quiet', role: 'status' });
  const previous = button(say('diff-previous'), () => load(wanted - PAGE_LINES));
  const next = button(say('diff-next'), () => load(wanted + PAGE_LINES));

  /** @param {number} start */
  async function load(start) {
    const end = Math.min(start + PAGE_LINES, count);
    const focused = document.activeElement;
    wanted = start;
    previous.disabled = start === 0;
    next.disabled = end === count;
    if (focused === next && next.disabled) previous.focus();
    if (focused === previous && previous.disabled) next.focus();
    const page = await read({ start, end }).then(
      ({ rows, files }) => element('ul', {}, rows.map((row) => rowView(row, words)), files.map(fileView)),
      (error) => problemView(toProblem(error), button(say('retry'), () => load(start))),
    );
    if (start !== wanted) return;
    fill(content, page);
    fill(range, say('diff-range', { first: start + 1, last: end, count }));
  }

  load(0);
  return element('div', { class: 'stack' }, content, count > PAGE_LINES && element('div', { class: 'row pages' }, range, previous, next));
}

/** @type {(kind: ChangeKind, ...content: Child[]) => Node} */
function lineView(kind, ...content) {
  return element('li', { class: 'change' }, element('span', { class: 'quiet' }, say(`diff-${kind}`)), content);
}

/**
 * @param {ShownRow} row
 * @param {Wording} words
 */
function rowView({ kind, name, key, cells }, words) {
  const title = name && name !== key ? withId(name, shorten(key)) : shorten(key) || say('diff-row');
  const body = element('tbody', {}, cells.map((cell) => {
    const label = words.label(cell);
    const values = [cell.older, cell.newer].map((value) => value && element('td', {}, valueView(value, label)));
    return element('tr', {}, element('th', { scope: 'row' }, label), values);
  }));
  if (kind !== 'changed') return lineView(kind, element('details', {}, element('summary', {}, title), element('table', {}, body)));
  const head = element('thead', {}, element('tr', {}, HEADINGS.map((word) => element('th', { scope: 'col' }, say(word)))));
  return lineView(kind, element('p', {}, title), element('table', {}, head, body));
}

/**
 * @param {ShownValue} value
 * @param {string} label
 */
function valueView({ cell, column, name }, label) {
  const value = cellView(cell, { ...column, label });
  return name ? withId(name, value) : value;
}

/** @type {(name: string, id: Child | Child[]) => Child[]} */
const withId = (name, id) => [element('bdi', {}, name), ' ', element('span', { class: 'quiet small' }, id)];

/** @param {FileChange} file */
function fileView({ kind, path, older, newer }) {
  const sizes = [older, newer].filter((bytes) => bytes !== undefined).map(size);
  return lineView(kind, element('p', {}, withId(path, sizes.join(' → '))));
}
