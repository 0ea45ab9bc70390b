// Reads one page of rows or of files, in a size that the page can draw at once.

import { valueText } from '../../snapshot/values.js';
import { current } from './opening.js';

/** @import { Entry, Value } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Cell, Page, Query, RowPage } from '../types.js' */

const LINES_MAX = 50;
const CELLS_MAX = 4000;
const TEXT_LENGTH_MAX = 20_000;
const NUMBER = /^-?\d+(\.\d+)?$/;

/**
 * @param {Query & {index: number}} request
 * @param {Context} context
 * @returns {Promise<RowPage>}
 */
export async function rows({ index, cursor, search }, context) {
  const table = current().snapshot.tables[index];
  const limit = Math.min(LINES_MAX, Math.ceil(CELLS_MAX / table.columns.length));
  const { rows, next, damage } = await table.page({ ...context, cursor, search, limit });
  const lines = rows.map((row) => row.map(toCell));
  const columns = table.columns.map(({ name }, at) => {
    const cells = lines.map((line) => line[at]).filter((cell) => cell !== null);
    return { name, numeric: cells.length > 0 && cells.every((cell) => 'text' in cell && NUMBER.test(cell.text)) };
  });
  return { columns, lines, next, damage };
}

/**
 * Returns the entries of a folder, or those of the whole tree that match a search. A tree that fits on one page is shown whole.
 * @param {Query & {index: number, folder: string}} request
 * @param {Context} context
 * @returns {Promise<Page<Entry> & {folder: string}>}
 */
export async function entries({ index, folder, cursor, search }, context) {
  const tree = current().snapshot.trees[index];
  const options = { ...context, cursor, limit: LINES_MAX };
  if (!search && !folder && !cursor) {
    const { entries, next, damage } = await tree.page(options);
    const isParent = (/** @type {Entry} */ entry) => entries.some(({ path }) => path.startsWith(`${entry.path}/`));
    if (!next) return { lines: entries.filter((entry) => !isParent(entry)), next, damage, folder };
  }
  const { entries: lines, next, damage } = await tree.page(search ? { ...options, search } : { ...options, folder });
  return { lines, next, damage, folder: search ? '' : folder };
}

/**
 * @param {Value} value
 * @returns {Cell}
 */
function toCell(value) {
  if (value instanceof Uint8Array) return { bytes: value.length };
  const text = valueText(value);
  return text === null ? null : { text: text.slice(0, TEXT_LENGTH_MAX), cut: text.length > TEXT_LENGTH_MAX };
}
