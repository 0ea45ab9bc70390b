// Chooses what to show first, and the question that a click leads to.

/** @import { Answer, Cell, Facet, Line, Reference, TableInfo } from '../../query/types.js' */
/** @import { NamedFilter, NamedQuestion } from './types.js' */

const PREFIXED_TABLES_MIN = 8;
/** A table with more columns folds its empty ones away. */
const NARROW_COLUMNS_MAX = 12;
/** A table with more columns shows the telling ones first. */
const STORED_ORDER_COLUMNS_MAX = 8;
const LEADING_AMOUNTS_MAX = 3;
const DOCUMENT_COLUMN = /(^|_)(pdf|file|attachment|document)(_?(name|path))?$/i;

/** @param {Cell} cell */
export const textOf = (cell) => (cell && 'text' in cell ? cell.text : undefined);

/** @param {Cell} cell */
export const isEmpty = (cell) => cell === null || textOf(cell) === '';

/**
 * Removes a prefix that most tables share, such as `wp_`, from the names that stand in for labels.
 * @param {TableInfo[]} tables
 */
export function withShortLabels(tables) {
  const prefixes = tables.map(({ name }) => /^[^_.]+[_.](?=\p{L})/u.exec(name)?.[0] ?? '');
  // A value that more than half of a list has is its median.
  const prefix = [...prefixes].sort()[Math.floor(tables.length / 2)];
  const count = prefixes.filter((other) => other === prefix).length;
  if (count < PREFIXED_TABLES_MIN || 2 * count <= tables.length) return tables;
  const taken = new Set(tables.map(({ label }) => label));
  return tables.map((table, at) => {
    const label = table.name.slice(prefix.length);
    return prefixes[at] === prefix && table.label === table.name && !taken.has(label) ? { ...table, label } : table;
  });
}

/**
 * Returns the table with rows that most others refer to.
 * @param {TableInfo[]} tables at least one
 */
export function firstTable(tables) {
  /** @param {TableInfo} table */
  const weight = ({ index, isHidden, rows, referrers }) => {
    if (isHidden) return -2;
    if (rows < 2) return rows ? 0 : -1;
    return referrers.filter(({ child }) => child !== index && tables[child].rows > 0).length;
  };
  return tables.reduce((best, table) => (weight(table) > weight(best) ? table : best));
}

/**
 * Returns the positions of the columns in the order in which they are shown.
 * @param {TableInfo} table
 */
export function columnOrder({ columns, key, naming }) {
  const all = [...columns.keys()].filter((at) => !columns[at].isHidden);
  if (all.length <= STORED_ORDER_COLUMNS_MAX) return all;
  const dates = all.filter((at) => ['date', 'datetime'].includes(columns[at].kind));
  const amounts = all.filter((at) => columns[at].hasSum && columns[at].kind === 'decimal').slice(0, LEADING_AMOUNTS_MAX);
  const states = all.filter((at) => /^(payment_?)?statu[st]$/i.test(columns[at].name));
  const documents = all.filter((at) => DOCUMENT_COLUMN.test(columns[at].name));
  const date = amounts.length || documents.length ? dates.slice(0, 1) : [];
  return [...new Set([...key, ...naming, ...amounts, ...states, ...date, ...documents, ...all])].filter((at) => !columns[at].isHidden);
}

/**
 * Returns the positions of the columns of a wide table that have no value in any line.
 * @param {TableInfo} table
 * @param {Line[]} lines
 */
export function emptyColumns({ columns }, lines) {
  if (columns.length <= NARROW_COLUMNS_MAX) return [];
  return [...columns.keys()].filter((at) => !columns[at].isHidden && lines.every(({ cells }) => isEmpty(cells[at])));
}

/**
 * Returns the order after a click on a heading: ascending, then descending, then as stored.
 * @param {NamedQuestion['sort']} sort
 * @param {number} column
 */
export function nextSort(sort, column) {
  if (sort?.column !== column) return { column };
  return sort.descending ? undefined : { column, descending: true };
}

/**
 * Returns the filter with the chosen values of a column.
 * @param {NamedFilter[]} filters
 * @param {number} column
 */
export function choiceOf(filters, column) {
  return filters.flatMap((filter) => (filter.op === 'oneOf' && filter.column === column ? [filter] : [])).at(0);
}

/**
 * Adds a frequent value to the chosen ones, or removes it. Other filters of its column go, since its count ignores them.
 * @param {NamedFilter[]} filters
 * @param {number} column
 * @param {Facet['values'][number]} choice
 * @returns {NamedFilter[]}
 */
export function toggleValue(filters, column, { value, name }) {
  const { values: before = [], names } = choiceOf(filters, column) ?? {};
  const values = before.includes(value) ? before.filter((other) => other !== value) : [...before, value];
  const others = filters.filter((filter) => filter.column !== column);
  return values.length ? [...others, { column, op: 'oneOf', values, names: new Map(names).set(value, name) }] : others;
}

/**
 * Returns the question for the rows that refer to any row of an answer, or nothing unless the answer has all their keys.
 * @param {TableInfo} table
 * @param {Pick<Answer, 'lines' | 'count' | 'damage'>} answer
 * @param {Reference} reference
 * @returns {NamedQuestion | undefined}
 */
export function referringQuestion(table, { lines, count, damage }, { child, columns, parentColumns: [key] }) {
  if (count !== lines.length || damage.length || columns.length > 1) return undefined;
  if (!['integer', 'text'].includes(table.columns[key].kind)) return undefined;
  const names = new Map();
  for (const { cells: { [key]: cell }, name } of lines) {
    if (cell === null) continue;
    if ('bytes' in cell || cell.cut || !cell.text) return undefined;
    names.set(cell.text, name);
  }
  return names.size ? { table: child, filters: [{ column: columns[0], op: 'oneOf', values: [...names.keys()], names }] } : undefined;
}
