// Follows references in both directions.

/** @import { Options, Row, SaveOptions } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Asking, Catalog, Line, LogicalTable, Question, Reference, Related, RowId } from './types.js' */
import { findNames } from './names.js';
import { countRows } from './rows.js';
import { damageList, pacer, partOf, readRow } from './scan.js';
import { rowName, shownText, toCell } from './show.js';

/** A table of this size is read in a moment. */
export const SMALL_TABLE_BYTES = 2 << 20;

/** @typedef {{ table: number, id: RowId, locale?: string }} RowRequest */

/**
 * Returns a row as the page draws it, without the names of its parents.
 * @type {(table: LogicalTable, row: Current, locale?: string) => Line}
 */
export function toLine(table, row, locale) {
  const values = row.row();
  return {
    id: row.id(),
    name: rowName(table, values, locale),
    cells: values.map((value, at) => toCell(value, table.columns[at], locale)),
    links: table.references.map(({ columns, parent, parentColumns }) => {
      const filters = keyFilters(row, columns, parentColumns);
      return row.key(columns) === null ? null : { question: { table: parent, filters, locale } };
    }),
  };
}

/**
 * Adds the names of the parents to the links of some lines.
 * @param {Catalog} catalog
 * @param {Pick<Question, 'table' | 'locale'>} question
 * @param {Line[]} lines
 * @param {Options & { parentBytesMax?: number }} options
 */
export async function addNames(catalog, { table, locale }, lines, { signal, parentBytesMax = Infinity }) {
  for (const [at, reference] of catalog.tables[table].references.entries()) {
    const parent = catalog.tables[reference.parent];
    if (parent.bytes > (parent.naming.length ? parentBytesMax : SMALL_TABLE_BYTES)) continue;
    const links = lines.flatMap((line) => line.links[at] ?? []);
    const keys = links.map(({ question }) => (question.filters ?? []).map((filter) => ('values' in filter && filter.values[0]) || ''));
    const names = await findNames(catalog, reference, keys, { signal, locale });
    for (const [position, name] of names.entries()) {
      if (name) links[position].name = name;
      if (name === null) links[position].isMissing = true;
    }
  }
}

/**
 * @param {Catalog} catalog
 * @param {RowRequest} request
 * @param {Options} [options]
 */
export async function lineAt(catalog, request, options = {}) {
  const line = await readRow(catalog, request, options, (row) => toLine(catalog.tables[request.table], row, request.locale));
  await addNames(catalog, request, [line], options);
  return line;
}

/**
 * Returns the name of the parent of each row. A damaged parent has none.
 * @param {Catalog} catalog
 * @param {Reference} reference
 * @param {Row[]} rows
 * @param {SaveOptions & { locale?: string }} [options]
 */
export async function namesOf(catalog, reference, rows, options = {}) {
  if (!catalog.tables[reference.parent].naming.length) return rows.map(() => undefined);
  const { columns } = catalog.tables[reference.child];
  const keys = rows.map((row) => reference.columns.map((at) => shownText(row[at], columns[at]) ?? ''));
  return (await findNames(catalog, reference, keys, options)).map((name) => name || undefined);
}

/**
 * Counts the rows that refer to a row, in the small tables first. The result is in the order of `referrers`.
 * @param {Catalog} catalog
 * @param {RowRequest} request
 * @param {Asking<Related[]>} [options]
 */
export async function related(catalog, request, { signal, onProgress, onPartial } = {}) {
  /** @type {Related[]} */
  const all = await readRow(catalog, request, { signal }, (row) => catalog.tables[request.table].referrers.map((reference) => {
    const filters = keyFilters(row, reference.parentColumns, reference.columns);
    return { reference, question: { table: reference.child, filters, locale: request.locale }, count: NaN, damage: [] };
  }));
  const size = (/** @type {Related} */ { reference }) => catalog.tables[reference.child].bytes;
  const total = all.reduce((sum, item) => sum + size(item), 0);
  const isDue = pacer();
  let done = 0;
  for (const item of [...all].sort((first, second) => size(first) - size(second))) {
    if (done && (size(item) > SMALL_TABLE_BYTES || isDue())) onPartial?.(all.filter(({ count }) => count >= 0));
    const { damage, onDamage } = damageList();
    item.count = await countRows(catalog, item.question, { signal, onDamage, onProgress: partOf(onProgress, done, total) });
    item.damage = damage;
    done += size(item);
  }
  return all;
}

/**
 * Returns the filters for the other end of a reference. An empty key matches nothing.
 * @type {(row: Current, own: number[], other: number[]) => Question['filters']}
 */
const keyFilters = (row, own, other) => other.map((column, at) => ({ column, op: 'oneOf', values: [row.text(own[at])].filter(Boolean) }));
