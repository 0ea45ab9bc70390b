// A page of rows, with headings that sort and filter, and with the sums.

import { element } from '../../common/dom.js';
import { currentLanguage, say } from '../text.js';
import { cellClass, cellView, shorten } from '../views/cells.js';
import { button } from '../views/parts.js';
import { columnOrder, nextSort, textOf } from './choices.js';
import { fieldView, fileNameOf, rowTitle } from './fields.js';
import { showFilterDialog } from './filter-dialog.js';
import { formatDecimal, shortenTime } from './format.js';

/** @import { Answer, Line, Sum, TableInfo } from '../../query/types.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { NamedQuestion } from './types.js' */

/**
 * @param {Explorer} explorer
 * @param {{question: NamedQuestion, answer: Answer, without: number[]}} content `without` has the columns that are folded away
 */
export function gridView(explorer, { question, answer: { lines, sums = [] }, without }) {
  const table = explorer.tables[question.table];
  const shown = columnOrder(table).filter((at) => !without.includes(at));
  const corner = element('th', { class: 'opener' }, element('span', { class: 'hide' }, say('action')));
  const head = element('thead', {}, element('tr', {}, corner, shown.map((at) => heading(explorer, question, at))));
  const rows = lines.map((line) => rowView(explorer, { table, line, shown }));
  explorer.viewer.linkFiles(lines.flatMap((line, row) => {
    const name = fileNameOf(table, line);
    return shown.flatMap((at, position) => {
      const text = textOf(line.cells[at]);
      return text && ['text', 'json'].includes(table.columns[at].kind) ? [{ text, name, node: rows[row].cells[position + 1] }] : [];
    });
  }));
  const hasSums = lines.length > 1 && sums.some(({ column }) => shown.includes(column));
  return element('table', {}, head, element('tbody', {}, rows), hasSums && sumsRow(table, sums, shown));
}

/**
 * @param {TableInfo} table
 * @param {Sum} sum
 */
export const sumText = (table, { column, value }) => formatDecimal(currentLanguage(), value, table.columns[column].scale);

/**
 * @param {Explorer} explorer
 * @param {NamedQuestion} question
 * @param {number} at
 */
function heading(explorer, question, at) {
  const column = explorer.tables[question.table].columns[at];
  const name = shorten(column.label);
  const sort = () => explorer.refine({ kind: 'rows', question: { ...question, sort: nextSort(question.sort, at) } });
  const order = question.sort?.descending ? 'descending' : 'ascending';
  const title = column.description ?? column.name;
  const filterLabel = say('filterBy', { name });
  const funnel = { class: 'funnel', title: filterLabel, 'aria-label': filterLabel, 'data-key': `filter ${at}` };
  return element('th', { scope: 'col', class: cellClass(column), 'aria-sort': question.sort?.column === at && order },
    button(name.trim() || '–', sort, { class: 'sort', title, 'aria-label': say('sortBy', { name }), 'data-key': `sort ${at}` }),
    button('', () => showFilterDialog(explorer, question, at), funnel));
}

/**
 * @param {Explorer} explorer
 * @param {{table: TableInfo, line: Line, shown: number[]}} row
 */
function rowView(explorer, { table, line, shown }) {
  const open = () => explorer.go({ kind: 'row', question: { table: table.index }, id: line.id });
  const label = say('showRow', { name: rowTitle(table, line) });
  const opener = button('', open, { title: label, 'aria-label': label, 'data-key': JSON.stringify(line.id) });
  const cells = shown.map((at) => {
    const column = table.columns[at];
    const cell = line.cells[at];
    const isTime = column.kind === 'datetime' && column.reference === undefined && cell && 'text' in cell;
    const content = isTime ? cellView({ ...cell, text: shortenTime(cell.text) }, column) : fieldView(explorer, { table, line, at });
    return element('td', { class: cellClass(column) }, content);
  });
  return element('tr', {}, element('td', { class: 'opener' }, opener), cells);
}

/**
 * @param {TableInfo} table
 * @param {Sum[]} sums
 * @param {number[]} shown
 */
function sumsRow(table, sums, shown) {
  const cells = shown.map((at) => {
    const sum = sums.find(({ column }) => column === at);
    return element('td', { class: 'num' }, sum && sumText(table, sum));
  });
  const title = element('th', { class: 'opener', scope: 'row', title: say('sumOfAll'), 'aria-label': say('sumOfAll') }, 'Σ');
  return element('tfoot', {}, element('tr', {}, title, cells));
}
