// One value of a table.

import { element } from '../../common/dom.js';
import { formatValue } from '../tables/format.js';
import { currentLanguage, say, size } from '../text.js';
import { button, showDialog } from './parts.js';

/** @import { Cell, ColumnInfo } from '../../query/types.js' */

const CELL_LENGTH_MAX = 80;

/** @param {Partial<ColumnInfo>} column */
export const cellClass = ({ kind, reference }) => (kind === 'integer' || kind === 'decimal') && reference === undefined && 'num';

/**
 * @param {string} text
 * @param {number} length
 */
export const shorten = (text, length = CELL_LENGTH_MAX) => (text.length > length ? `${text.slice(0, length)}…` : text);

/**
 * Returns a value as the user's language writes it.
 * @param {string} text
 * @param {Partial<ColumnInfo>} column
 */
export function shownText(text, column) {
  if (column.kind === 'boolean' && (text === 'true' || text === 'false')) return say(`value-${text}`);
  return formatValue(currentLanguage(), text, column);
}

/**
 * @param {Cell} cell
 * @param {Partial<ColumnInfo> & {name: string}} column
 * @param {number} length a longer text gets a button that shows all of it
 */
export function cellView(cell, column, length = CELL_LENGTH_MAX) {
  if (cell === null) return element('i', { class: 'quiet' }, say('null'));
  if ('bytes' in cell) return element('i', { class: 'quiet' }, say('binary', { size: size(cell.bytes) }));
  if (cell.label) return [element('bdi', {}, shorten(cell.label)), ' ', element('span', { class: 'quiet small' }, shorten(cell.text))];
  if (cell.text.length <= length) return shownText(cell.text, column);
  const showAll = () => {
    const value = element('p', { class: 'value', tabindex: 0 }, cell.text);
    showDialog(column.label ?? column.name, value, cell.cut && element('p', { class: 'quiet' }, say('valueCut')));
  };
  return [shorten(cell.text, length), ' ', button(say('wholeValue'), showAll, { class: 'link' })];
}
