// Gives changed rows their names, and cuts their values to a size that the page can draw.

import { namesOf } from '../query/index.js';
import { rowName, toCell } from '../query/show.js';
import { valueText } from '../snapshot/values.js';
import { named } from './columns.js';
import { changedRows } from './rows.js';

/** @import { Catalog, Cell, LogicalTable } from '../query/types.js' */
/** @import { Row } from '../snapshot/types.js' */
/** @import { Age, ColumnPair, Comparison, Pair, RowChange, RowChanges, ShownRow, ShownValue } from './types.js' */
/** @typedef {{locale: string, signal?: AbortSignal}} Options */
/** @typedef {{table: LogicalTable, row: Row, name: string, parents: (string | undefined)[]}} NamedRow */

/** Characters before the first difference of two long texts, and the length of their excerpts. */
const CONTEXT = 30;
const EXCERPT_LENGTH = 5000;
/** Values that stand for a row with neither a name nor a key. */
const FIRST_VALUES = 3;

/**
 * @param {Comparison} comparison
 * @param {RowChanges} changes
 * @param {Options & {start: number, end: number}} options
 */
export async function showRows(comparison, changes, options) {
  const shown = [];
  for await (const batch of changedRows(changes, options)) {
    const versions = await nameRows(comparison, changes, batch, options);
    shown.push(...batch.map((change, at) => showRow(change, versions[at], changes.columns, options.locale)));
  }
  return shown;
}

/**
 * Each version of a row gets the names of its own delivery.
 * @param {Comparison} comparison
 * @param {RowChanges} changes
 * @param {RowChange[]} batch
 * @param {Options} options
 * @returns {Promise<Pair<NamedRow>[]>}
 */
async function nameRows({ catalogs }, { versions }, batch, { locale, signal }) {
  const ofAge = (/** @type {Age} */ age) => {
    const table = versions[age]?.table;
    const rows = batch.map((change) => change[age]).filter((row) => row !== undefined);
    return table && rows.length > 0 ? withNames(catalogs[age], table, rows, { locale, signal }) : undefined;
  };
  const older = await ofAge('older');
  const newer = await ofAge('newer');
  return batch.map((change) => ({ older: change.older && older?.get(change.older), newer: change.newer && newer?.get(change.newer) }));
}

/**
 * A row without a name of its own gets those of its parents.
 * @param {Catalog} catalog
 * @param {LogicalTable} table
 * @param {Row[]} rows
 * @param {Options} options
 */
async function withNames(catalog, table, rows, options) {
  /** @type {(string | undefined)[][]} */
  const byReference = [];
  for (const reference of table.references) byReference.push(await namesOf(catalog, reference, rows, options));
  return new Map(rows.map((row, at) => {
    const parents = byReference.map((names) => names[at]);
    const name = rowName(table, row, options.locale) || parents.filter(Boolean).slice(0, FIRST_VALUES).join(', ');
    return [row, { table, row, name, parents }];
  }));
}

/**
 * @param {RowChange} change
 * @param {Pair<NamedRow>} versions
 * @param {ColumnPair[]} columns
 * @param {string} locale
 * @returns {ShownRow}
 */
function showRow({ kind, differing }, versions, columns, locale) {
  const age = versions.newer ? 'newer' : 'older';
  const own = columns.filter((column) => column[age] !== undefined && column.withheld !== 'all');
  const text = (/** @type {ColumnPair} */ column) => textOf(showValue(versions[age], column[age], locale)?.cell);
  const keys = own.filter(({ isKey }) => isKey);
  const key = (keys.length > 0 ? keys : own.slice(0, FIRST_VALUES)).map(text).filter(Boolean).join(', ');
  const cells = (kind === 'changed' ? differing : own).map((column) => {
    const older = showValue(versions.older, column.older, locale);
    const newer = showValue(versions.newer, column.newer, locale);
    if (older && newer && looksAlike(older.cell, newer.cell)) {
      const whole = (/** @type {Age} */ side) => valueText(versions[side]?.row[Number(column[side])] ?? null) ?? '';
      [older.cell, newer.cell] = fromDifference(whole('older'), whole('newer'));
    }
    return { ...named(column.info), older, newer };
  });
  return { kind, name: versions[age]?.name ?? '', key, cells };
}

/**
 * @param {NamedRow | undefined} version
 * @param {number | undefined} position
 * @param {string} locale
 * @returns {ShownValue | undefined}
 */
function showValue(version, position, locale) {
  if (!version || position === undefined) return undefined;
  const column = version.table.columns[position];
  return { cell: toCell(version.row[position], column, locale), column, name: version.parents[column.reference ?? -1] };
}

/** @param {Cell} [cell] */
const textOf = (cell) => (cell && 'text' in cell ? cell.text : undefined);

/**
 * Returns true if a difference would be out of sight: late in a text, in a rounded digit, or in another language.
 * @param {Cell} older
 * @param {Cell} newer
 */
function looksAlike(older, newer) {
  const start = textOf(older)?.slice(0, 2 * CONTEXT);
  return start !== undefined && start === textOf(newer)?.slice(0, 2 * CONTEXT);
}

/**
 * Returns two texts from shortly before their first difference.
 * @param {string} older
 * @param {string} newer
 * @returns {Cell[]}
 */
function fromDifference(older, newer) {
  let same = 0;
  while (same < older.length && older[same] === newer[same]) same++;
  const start = same < 2 * CONTEXT ? 0 : same - CONTEXT;
  return [older, newer].map((text) => {
    const excerpt = text.slice(start, start + EXCERPT_LENGTH).replace(/^[\udc00-\udfff]|[\ud800-\udbff]$/g, '');
    return { text: start > 0 ? `…${excerpt}` : excerpt, cut: text.length > start + EXCERPT_LENGTH };
  });
}
