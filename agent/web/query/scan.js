// Visits the rows of a logical table, with the erasures applied.

/** @import { Damage, SaveOptions } from '../snapshot/types.js' */
/** @import { Catalog, RowId } from './types.js' */
import { ReadError } from '../snapshot/errors.js';
import { Current } from './current.js';
import { QueryError } from './errors.js';

const BUSY_MS_MAX = 50;
const PARTIAL_INTERVAL_MS = 150;
const DAMAGE_MAX = 100;

/** @typedef {SaveOptions & { from?: RowId, readAhead?: boolean }} Scanning */
/** @typedef {(row: Current) => boolean | void} Visitor returns false to end the scan */

let lastPause = 0;

/**
 * Yields after each extent.
 * @param {Catalog} catalog
 * @param {number} index
 * @param {Scanning} options
 * @param {Visitor} visit
 */
export async function* scan(catalog, index, { from, signal, onDamage, onProgress, readAhead }, visit) {
  const logical = catalog.tables[index];
  let bytesBefore = 0;
  for (let part = from?.part ?? 0; part < logical.parts.length; part++) {
    const { table } = logical.parts[part];
    const row = new Current(logical, part, await table.cells({ signal, onDamage }));
    ensureValid(catalog, signal);
    const cursor = part === from?.part ? from : undefined;
    const options = { cursor, signal, onDamage, readAhead, onProgress: partOf(onProgress, bytesBefore, logical.bytes) };
    const steps = table.scan(options, (bytes, start, end, position) => {
      row.load(bytes, start, end, position);
      return visit(row) !== false;
    });
    let step = await steps.next();
    for (; !step.done; step = await steps.next()) {
      await pause(catalog, signal);
      yield;
    }
    if (step.value) return;
    bytesBefore += table.stream.bytes;
  }
}

/**
 * Runs a scan to its end.
 * @param {AsyncGenerator<void>} steps
 * @param {() => unknown} [onStep]
 */
export async function finish(steps, onStep) {
  while (!(await steps.next()).done) await onStep?.();
}

/**
 * @template Result
 * @param {Catalog} catalog
 * @param {{ table: number, id: RowId }} place
 * @param {SaveOptions} options
 * @param {(row: Current) => Result} read
 */
export async function readRow(catalog, { table, id }, { signal }, read) {
  /** @type {Result[]} */
  const found = [];
  const { damage, onDamage } = damageList();
  await finish(scan(catalog, table, { signal, onDamage, from: id, readAhead: false }, (row) => {
    if (row.part === id.part && row.cursor.offset === id.offset) found.push(read(row));
    return false;
  }));
  if (found.length) return found[0];
  throw damage.length ? damageError(damage[0]) : new QueryError('no-such-row');
}

/**
 * @param {Catalog} catalog
 * @param {number} table
 * @param {RowId} id
 * @param {SaveOptions} [options]
 */
export const rowAt = (catalog, table, id, options = {}) => readRow(catalog, { table, id }, options, (row) => row.row());

/**
 * Lets the worker take its messages, such as one that cancels. Reading cached segments never does.
 * @param {Catalog} catalog
 * @param {AbortSignal} [signal]
 */
export async function pause(catalog, signal) {
  if (performance.now() - lastPause > BUSY_MS_MAX) {
    await new Promise((resolve) => setTimeout(resolve));
    lastPause = performance.now();
  }
  ensureValid(catalog, signal);
}

/**
 * Collects each kind of damage once.
 * @param {SaveOptions['onDamage']} [onNew]
 */
export function damageList(onNew) {
  /** @type {Damage[]} */
  const damage = [];
  const onDamage = (/** @type {Damage} */ found) => {
    if (damage.length >= DAMAGE_MAX || damage.some(({ part, message }) => part === found.part && message === found.message)) return;
    damage.push(found);
    onNew?.(found);
  };
  return { damage, onDamage };
}

/** @param {Damage} damage */
export const damageError = ({ code, message, part }) => new ReadError(code, message, part);

/**
 * Reports the progress of one step as that of the whole work.
 * @type {(onProgress: SaveOptions['onProgress'], before: number, total: number) => (done: number) => void}
 */
export const partOf = (onProgress, before, total) => (done) => onProgress?.(Math.min(before + done, total), total);

/** Returns a function that says if a partial result is due. A quick call sends none, so the page draws only once. */
export function pacer() {
  let last = performance.now();
  return () => {
    const isDue = performance.now() - last >= PARTIAL_INTERVAL_MS;
    if (isDue) last = performance.now();
    return isDue;
  };
}

/** @type {(catalog: Catalog, signal?: AbortSignal) => void} */
function ensureValid({ snapshot, changes }, signal) {
  signal?.throwIfAborted();
  if (snapshot.changes !== changes) throw new DOMException('the erasures have changed', 'AbortError');
}
