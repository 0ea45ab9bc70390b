// Finds the rows that differ between two versions of a table, and reads them again when they are shown or saved.

import { indexAt } from '../snapshot/bytes.js';
import { ensure } from '../snapshot/errors.js';
import { Hash, KEY_WORDS, WORDS, cellHasher } from './fingerprints.js';
import { NONE, matchRows } from './matching.js';

/** @import { Part } from '../query/types.js' */
/** @import { Cursor, Options, Row } from '../snapshot/types.js' */
/** @import { ChangeKind, ColumnPair, Pair, RowChange, RowChanges, Version } from './types.js' */

const ROWS_PER_MARK = 4096;
const BATCH_ROWS_MAX = 20_000;
const BATCH_BYTES = 4 << 20;

/** @type {(version: Version | undefined, unit: 'rows' | 'bytes') => number} */
export const sizeOf = (version, unit) => version?.parts.reduce((sum, { table }) => sum + (table.stream[unit] ?? 0), 0) ?? 0;

/**
 * Returns the mean size of a row in the wider version.
 * @param {Pair<Version>} versions
 */
export const rowBytes = ({ older, newer }) => Math.max(...[older, newer].map((one) => sizeOf(one, 'bytes') / (sizeOf(one, 'rows') || 1)));

/**
 * @param {unknown} older
 * @param {unknown} newer
 * @returns {ChangeKind}
 */
export function changeKind(older, newer) {
  if (!older) return 'added';
  return newer ? 'changed' : 'removed';
}

/**
 * Throws at damage, because lost rows would look added or removed.
 * @param {Pair<Version>} versions
 * @param {ColumnPair[]} columns
 * @param {{signal?: AbortSignal, onRows: (count: number) => void}} options
 */
export async function compareRows(versions, columns, options) {
  const compared = columns.filter(({ isCompared }) => isCompared);
  const older = await fingerprints(versions.older, compared, options);
  const newer = await fingerprints(versions.newer, compared, options);
  return matchRows({ older, newer }, compared.some(({ isKey }) => isKey));
}

/**
 * Yields the changes from `start` to `end` in batches.
 * @param {RowChanges} changes
 * @param {Options & {start?: number, end?: number}} options
 * @returns {AsyncGenerator<RowChange[]>}
 */
export async function* changedRows({ columns, versions, numbers }, { start = 0, end = Infinity, signal, onProgress } = {}) {
  const compared = columns.filter(({ isCompared }) => isCompared);
  const step = Math.min(BATCH_ROWS_MAX, Math.ceil(BATCH_BYTES / (rowBytes(versions) + 16 * columns.length)));
  const last = Math.min(end, numbers.older.length);
  for (let first = start; first < last; first += step) {
    const next = Math.min(first + step, last);
    const older = await readRows(versions.older, numbers.older.subarray(first, next), compared, signal);
    const newer = await readRows(versions.newer, numbers.newer.subarray(first, next), compared, signal);
    onProgress?.(next - start, last - start);
    yield older.map((before, at) => {
      const after = newer[at];
      const differs = (/** @type {number} */ word) => before && after && before.hashes[word] !== after.hashes[word];
      const differing = compared.filter((_, column) => differs(2 * column) || differs(2 * column + 1));
      return { kind: changeKind(before, after), older: before?.row, newer: after?.row, differing };
    });
  }
}

/**
 * Returns the fingerprints of all rows, and sets the marks of the version.
 * @param {Version | undefined} version
 * @param {ColumnPair[]} columns
 * @param {{signal?: AbortSignal, onRows: (count: number) => void}} options
 */
async function fingerprints(version, columns, { signal, onRows }) {
  const prints = new Int32Array(WORDS * sizeOf(version, 'rows'));
  if (!version) return prints;
  const key = new Hash();
  const rest = new Hash();
  let count = 0;
  for (const part of version.parts) {
    const cells = await part.table.cells({ signal });
    const hashers = columns.map((column) => ({ add: cellHasher(column, version, part), hash: column.isKey ? key : rest }));
    /** @type {Cursor | undefined} */
    let cursor;
    do {
      const start = count;
      version.marks.push({ start, part, cursor });
      cursor = await finish(part.table.scan({ cursor, signal }, (bytes, from, to) => {
        if (count === start + ROWS_PER_MARK) return false;
        ensure(WORDS * count < prints.length, 'a table has other rows than the manifest says');
        cells.load(bytes, from, to);
        for (const { add, hash } of hashers) add(hash, cells);
        key.moveTo(prints, WORDS * count);
        rest.moveTo(prints, WORDS * count + KEY_WORDS);
        count++;
        return true;
      }));
      if (count === start) version.marks.pop();
      onRows(count - start);
    } while (cursor);
  }
  return prints.subarray(0, WORDS * count);
}

/**
 * Returns the row for each number, with the hashes of its cells.
 * @param {Version | undefined} version
 * @param {Int32Array} numbers
 * @param {ColumnPair[]} columns
 * @param {AbortSignal} [signal]
 */
async function readRows(version, numbers, columns, signal) {
  const wanted = numbers.filter((number) => number !== NONE).sort();
  /** @type {Map<number, {row: Row, hashes: Int32Array}>} */
  const found = new Map();
  while (version && found.size < wanted.length) {
    const { start, part, cursor } = version.marks[indexAt(version.marks, wanted[found.size])];
    const parse = await rowParser(version, part, columns, signal);
    const before = found.size;
    let number = start;
    await finish(part.table.scan({ cursor, signal, readAhead: false }, (bytes, from, to) => {
      if (number === wanted[found.size]) found.set(number, parse(bytes, from, to));
      number++;
      return wanted[found.size] < number + ROWS_PER_MARK;
    }));
    ensure(found.size > before, 'a table has lost rows since it was compared');
  }
  return Array.from(numbers, (number) => found.get(number));
}

/**
 * @param {Version} version
 * @param {Part} part
 * @param {ColumnPair[]} columns
 * @param {AbortSignal} [signal]
 */
async function rowParser(version, part, columns, signal) {
  const cells = await part.table.cells({ signal });
  const hashers = columns.map((column) => cellHasher(column, version, part));
  const hash = new Hash();
  return (/** @type {Parameters<typeof cells.load>} */ ...line) => {
    cells.load(...line);
    const hashes = new Int32Array(2 * hashers.length);
    for (const [column, add] of hashers.entries()) {
      add(hash, cells);
      hash.moveTo(hashes, 2 * column);
    }
    return { row: part.positions.map((position) => cells.value(position)), hashes };
  };
}

/** @param {AsyncGenerator<void, Cursor | null>} scan */
async function finish(scan) {
  let step = await scan.next();
  while (!step.done) step = await scan.next();
  return step.value ?? undefined;
}
