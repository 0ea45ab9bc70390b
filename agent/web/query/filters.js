// Turns the filters and the search of a question into tests of rows.

/** @import { SaveOptions } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Catalog, ColumnInfo, Filter, Question, Reading, Reference } from './types.js' */
import { fold, matcher } from '../snapshot/text.js';
import { comparison } from './comparisons.js';
import { QueryError } from './errors.js';
import { finish, scan } from './scan.js';
import { keyText, nameFrom, spellings } from './show.js';
import { readFilter } from './typed.js';
import { Clue, RowSearch } from './words.js';

/** The memory for the keys of the parents that match a name, and the cost of one beside its text. */
const KEYS_SIZE_MAX = 32 << 20;
const KEY_OVERHEAD = 56;
/** The column of the search. */
export const ANY_COLUMN = -1;

/** @typedef {(row: Current) => boolean} Test */
/** @typedef {{ column: number, test: Test }} Condition */

/** @type {Record<string, (order: number) => boolean>} */
const ORDERS = {
  above: (order) => order > 0,
  atLeast: (order) => order >= 0,
  below: (order) => order < 0,
  atMost: (order) => order <= 0,
};
const NEGATIONS = ['isNot', 'notEmpty', 'noneOf'];

/** @type {(catalog: Catalog, question: Question) => Reading[][]} */
export const readingsOf = (catalog, { table, filters = [], locale }) =>
  filters.map((filter) => readFilter(filter, catalog.tables[table].columns[filter.column], locale));

/** @param {Question} question */
export const takesAllRows = ({ filters, search }) => !filters?.length && !search?.trim();

/**
 * Reads the parent table for each filter by a name.
 * @param {Catalog} catalog
 * @param {Question} question
 * @param {SaveOptions} options
 */
export async function conditionsOf(catalog, question, { signal, onDamage }) {
  const { filters = [], search = '', locale = 'en' } = question;
  const table = catalog.tables[question.table];
  const readings = readingsOf(catalog, question);
  /** @type {Condition[]} */
  const conditions = [];
  for (const [at, filter] of filters.entries()) {
    const column = table.columns[filter.column];
    const own = valueTest(filter, column, readings[at]);
    const reference = column.reference === undefined ? undefined : table.references[column.reference];
    const named = reference && await nameTest(catalog, reference, filter, { signal, onDamage, locale });
    const isNegated = NEGATIONS.includes(filter.op);
    conditions.push({ column: filter.column, test: (row) => (own(row) || Boolean(named?.(row))) !== isNegated });
  }
  if (search.trim()) {
    const rowSearch = new RowSearch(table, search, locale);
    conditions.push({ column: ANY_COLUMN, test: (row) => rowSearch.test(row) });
  }
  return conditions;
}

/** @type {(catalog: Catalog, question: Question, options: SaveOptions) => Promise<Test>} */
export async function testOf(catalog, question, options) {
  const conditions = await conditionsOf(catalog, question, options);
  return (row) => {
    for (const { test } of conditions) if (!test(row)) return false;
    return true;
  };
}

/**
 * Returns the test of a filter without its negation.
 * @type {(filter: Filter, info: ColumnInfo, readings: Reading[]) => Test}
 */
function valueTest(filter, info, readings) {
  const { column, op } = filter;
  if ('values' in filter) {
    const keys = new Set(filter.values.map((value) => keyText(value ?? '', info)));
    return (row) => keys.has(keyText(row.text(column), info));
  }
  if (!readings.length) return (row) => row.isEmpty(column);
  const [compare, compareEnd] = readings.map((reading) => comparison(column, reading));
  const accepts = ORDERS[op];
  if (accepts) return (row) => accepts(compare(row));
  if (op === 'between') return (row) => compare(row) >= 0 && compareEnd(row) <= 0;
  if (readings[0].as !== 'text') return (row) => compare(row) === 0;
  return textTest(filter, info, fold(readings[0].value));
}

/** @type {(filter: Filter, info: ColumnInfo, wanted: string) => Test} */
function textTest({ column, op }, info, wanted) {
  if (!wanted) return (row) => op === 'contains' || row.isEmpty(column);
  const clue = new Clue(wanted);
  /** @type {(text: string) => boolean} */
  const matches = op === 'contains' ? (folded) => folded.includes(wanted) : (folded) => folded.trim() === wanted;
  return (row) => {
    if (!clue.mayBeIn(row, column)) return false;
    const plain = row.plainFolded(column);
    return plain === undefined ? spellings(row.text(column), info).map(fold).some(matches) : matches(plain);
  };
}

/**
 * Returns a test of whether the parent of a row has the typed name.
 * @param {Catalog} catalog
 * @param {Reference} reference
 * @param {Filter} filter
 * @param {SaveOptions & { locale: string }} options
 * @returns {Promise<Test | undefined>}
 */
async function nameTest(catalog, reference, filter, options) {
  const parent = catalog.tables[reference.parent];
  const wanted = filter.op === 'is' || filter.op === 'isNot' || filter.op === 'contains' ? fold(filter.text).trim() : '';
  if (!wanted || !parent.naming.length) return undefined;
  const matches = filter.op === 'contains' ? matcher(wanted) : (/** @type {string} */ name) => fold(name) === wanted;
  const clue = new Clue(wanted);
  const columns = [...parent.naming, ...parent.spareNaming];
  const [first, second] = parent.naming;
  /** @type {Set<string | null>} */
  const keys = new Set();
  let size = 0;
  await finish(scan(catalog, parent.index, options, (row) => {
    if (!columns.some((column) => clue.mayBeIn(row, column))) return;
    const others = second === undefined ? spellings(row.text(first), parent.columns[first]) : [`${row.text(second)} ${row.text(first)}`];
    const name = nameFrom(parent, (column) => row.text(column), options.locale);
    const key = [name, ...others].some(matches) && row.key(reference.parentColumns);
    if (!key) return;
    keys.add(key);
    size += key.length + KEY_OVERHEAD;
    if (size > KEYS_SIZE_MAX) throw new QueryError('too-many-names');
  }));
  return keys.size ? (row) => keys.has(row.key(reference.columns)) : undefined;
}
