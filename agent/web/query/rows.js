// Whole values, for saving and for viewing.

/** @import { Row, SaveOptions } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Capacity, Entry } from './sorting.js' */
/** @import { Catalog, Question, RowId } from './types.js' */
import { valueText } from '../snapshot/values.js';
import { takesAllRows, testOf } from './filters.js';
import { damageList, finish, partOf, pause, rowAt, scan } from './scan.js';
import { bytesOf } from './show.js';
import { SortedRows } from './sorting.js';

/** The rows that one scan sorts. */
const CAPACITY = { rows: 200_000, bytes: 32 << 20 };
const BATCH_BYTES = 1 << 20;

/**
 * Yields all rows of a question in its order, in batches. Throws at damage, unless `onDamage` is given.
 * @param {Catalog} catalog
 * @param {Question} question
 * @param {SaveOptions & { capacity?: Capacity }} [options]
 * @returns {AsyncGenerator<Row[]>}
 */
export async function* allRows(catalog, question, options = {}) {
  /** @type {Row[]} */
  const batch = [];
  let size = 0;
  const steps = (question.sort ? visitSorted : visitUnsorted)(catalog, question, options, (row) => {
    batch.push(row.row());
    size += row.end + 1 - row.start;
  });
  while (!(await steps.next()).done) {
    if (size < BATCH_BYTES) continue;
    size = 0;
    yield batch.splice(0);
  }
  if (batch.length) yield batch;
}

/**
 * Reads no row for a question without filters.
 * @param {Catalog} catalog
 * @param {Question} question
 * @param {SaveOptions} [options]
 */
export async function countRows(catalog, question, options = {}) {
  if (takesAllRows(question)) return catalog.tables[question.table].rows;
  let count = 0;
  await finish(visitUnsorted(catalog, question, options, () => count++));
  return count;
}

/**
 * Returns a value as it is stored.
 * @param {Catalog} catalog
 * @param {{ table: number, id: RowId, column: number }} cell
 * @param {SaveOptions} [options]
 */
export async function cellValue(catalog, { table, id, column }, options) {
  const value = (await rowAt(catalog, table, id, options))[column];
  return bytesOf(value, catalog.tables[table].columns[column]) ?? valueText(value);
}

/**
 * @callback Visiting
 * @param {Catalog} catalog
 * @param {Question} question
 * @param {SaveOptions & { capacity?: Capacity }} options
 * @param {(row: Current) => unknown} visit
 * @returns {AsyncGenerator<void>}
 */

/** @type {Visiting} */
async function* visitUnsorted(catalog, question, options, visit) {
  const test = await testOf(catalog, question, options);
  yield* scan(catalog, question.table, options, (row) => {
    if (test(row)) visit(row);
  });
}

/** @type {Visiting} */
async function* visitSorted(catalog, question, { signal, capacity = CAPACITY, ...options }, visit) {
  const { name, rows, bytes } = catalog.tables[question.table];
  const onDamage = options.onDamage && damageList(options.onDamage).onDamage;
  const test = await testOf(catalog, question, { signal, onDamage });
  const expectedScans = Math.ceil(Math.max(rows / capacity.rows, bytes / capacity.bytes));
  /** @type {Entry | undefined} */
  let after;
  for (let scans = 0; scans === 0 || after; scans++) {
    const sorted = new SortedRows(question, capacity, after);
    const onProgress = partOf(options.onProgress, scans * bytes, expectedScans * bytes);
    await finish(scan(catalog, question.table, { signal, onDamage, onProgress }, (row) => {
      if (test(row)) sorted.add(row);
    }));
    sorted.compact();
    let yielded = 0;
    for (const entry of sorted.entries) {
      sorted.read(entry, { name, onDamage }, visit);
      if (entry.end - yielded < BATCH_BYTES) continue;
      yielded = entry.end;
      await pause(catalog, signal);
      yield;
    }
    // The key is enough, and the bytes are those of all kept rows.
    after = sorted.hasMore ? { ...sorted.entries[sorted.entries.length - 1], bytes: new Uint8Array(0) } : undefined;
  }
}
