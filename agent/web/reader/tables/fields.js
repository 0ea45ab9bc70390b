// The values of a row that lead somewhere: to another row, or to a file.

import { element, status } from '../../common/dom.js';
import { say } from '../text.js';
import { cellView, shorten } from '../views/cells.js';
import { button } from '../views/parts.js';
import { referringQuestion, textOf } from './choices.js';

/** @import { Answer, Line, Link, TableInfo } from '../../query/types.js' */
/** @import { Explorer } from './explorer.js' */

const FILE_NAME_COLUMN = /^(original_?)?file_?name$/i;
const LINK_LENGTH_MAX = 40;

/**
 * Returns the name of a row, or else its table and its key.
 * @param {TableInfo} table
 * @param {Line} line
 */
export const rowTitle = (table, { name, cells }) => shorten(name || [table.label, ...table.key.map((at) => textOf(cells[at]))].join(' '));

/**
 * Returns the name that a row gives to its file.
 * @param {TableInfo} table
 * @param {Line} line
 */
export const fileNameOf = ({ columns }, { cells }) => textOf(cells[columns.findIndex(({ name }) => FILE_NAME_COLUMN.test(name))]);

/**
 * @param {Explorer} explorer
 * @param {{table: TableInfo, line: Line, at: number, length?: number}} field
 */
export function fieldView(explorer, { table, line, at, length }) {
  const column = table.columns[at];
  const cell = line.cells[at];
  const link = column.reference === undefined ? null : line.links[column.reference];
  if (link) return linkView(explorer, link, shorten(textOf(cell) ?? '', LINK_LENGTH_MAX));
  if (!cell || !('bytes' in cell) || !cell.bytes) return cellView(cell, column, length);
  const name = `${rowTitle(table, line)} ${column.label}`;
  const open = () => explorer.viewer.showBytes(name, async (context) => {
    const value = await explorer.session.worker.call('cell', { table: table.index, id: line.id, column: at }, context);
    return value instanceof Uint8Array ? value : new TextEncoder().encode(value ?? '');
  });
  return [button(say('open'), open, { class: 'link', 'aria-label': say('openValue', { name }) }), ' ', cellView(cell, column)].flat();
}

/**
 * Returns a line for each generated column, whose values no snapshot has.
 * @param {TableInfo} table
 */
export function lackingView({ lacking, mayLackMore }) {
  const lines = lacking.map(({ label, formula }) => {
    return element('p', { class: 'quiet' }, status('none', say('columnComputed', { name: label })), ' ', element('code', {}, formula));
  });
  return [...lines, mayLackMore && element('p', {}, status('warn', say('columnsUnknown')))];
}

/**
 * Returns links to the rows that refer to the shown ones, such as the invoices of the unpaid orders.
 * @param {Explorer} explorer
 * @param {TableInfo} table
 * @param {Pick<Answer, 'lines' | 'count' | 'damage'>} shown
 */
export function referrersView(explorer, table, shown) {
  const links = table.referrers.flatMap((reference, at) => {
    const { rows, isHidden } = explorer.tables[reference.child];
    const question = referringQuestion(table, shown, reference);
    if (!question || !rows || isHidden) return [];
    const name = explorer.referrerLabel(reference);
    const key = JSON.stringify([table.index, at, shown.lines[0].id]);
    const attributes = { class: 'choice', 'aria-label': say('linkedIn', { name }), 'data-key': key };
    return button(element('bdi', {}, name), () => explorer.go({ kind: 'rows', question }), attributes);
  });
  return links.length ? [element('span', { class: 'quiet' }, say('linkedToShown', { count: shown.lines.length })), ...links] : [];
}

/**
 * @param {Explorer} explorer
 * @param {Link} link
 * @param {string} id
 */
function linkView(explorer, { question, name, isMissing }, id) {
  if (isMissing) return [id, ' ', element('i', { class: 'quiet small' }, say('parentMissing'))];
  const label = element('bdi', {}, shorten(name || id || explorer.labelOf(question.table), LINK_LENGTH_MAX));
  const link = button(label, () => explorer.go({ kind: 'row', question }), { class: 'link' });
  return name && name !== id ? [link, ' ', element('span', { class: 'quiet small' }, id)] : link;
}
