// Pairs the rows of two versions by their fingerprints, in any order. Equal rows count as often as they occur.

import { KEY_WORDS, WORDS } from './fingerprints.js';

/** @import { Both, Counts } from './types.js' */

export const NONE = -1;

/**
 * Returns the numbers of the changed rows, then of the added ones, then of the removed ones.
 * @param {Both<Int32Array>} prints
 * @param {boolean} hasKey
 * @returns {{counts: Counts, numbers: Both<Int32Array>}}
 */
export function matchRows(prints, hasKey) {
  const all = (/** @type {Int32Array} */ words) => new Int32Array(words.length / WORDS).map((_, row) => row);
  const unequal = pair(prints, { older: all(prints.older), newer: all(prints.newer) }, WORDS, () => {});
  const size = unequal.older.length + unequal.newer.length;
  const older = new Int32Array(size).fill(NONE);
  const newer = older.slice();
  let changed = 0;
  /** @type {(before: number, after: number) => void} */
  const onChanged = (before, after) => {
    older[changed] = before;
    newer[changed++] = after;
  };
  const single = hasKey ? pair(prints, unequal, KEY_WORDS, onChanged) : unequal;
  newer.set(single.newer, changed);
  older.set(single.older, changed + single.newer.length);
  return {
    counts: { changed, added: single.newer.length, removed: single.older.length },
    numbers: { older: older.slice(0, size - changed), newer: newer.slice(0, size - changed) },
  };
}

/**
 * Pairs rows whose first `width` words are equal. Returns the other rows, in the memory of `rows`.
 * @param {Both<Int32Array>} prints
 * @param {Both<Int32Array>} rows
 * @param {number} width
 * @param {(older: number, newer: number) => void} onPair
 * @returns {Both<Int32Array>}
 */
function pair(prints, rows, width, onPair) {
  const waiting = new Waiting(prints.older, rows.older, width);
  const isPaired = new Uint8Array(prints.older.length / WORDS);
  const newer = retain(rows.newer, (row) => {
    const match = waiting.take(prints.newer, row);
    if (match === NONE) return true;
    isPaired[match] = 1;
    onPair(match, row);
    return false;
  });
  return { older: retain(rows.older, (row) => !isPaired[row]), newer };
}

/**
 * Filters in place.
 * @param {Int32Array} rows
 * @param {(row: number) => boolean} test
 */
function retain(rows, test) {
  let count = 0;
  for (const row of rows) if (test(row)) rows[count++] = row;
  return rows.subarray(0, count);
}

/** A hash table of rows, with one slot for all that have the same fingerprint. */
class Waiting {
  #prints;
  /** @type {number} */
  #width;
  /** For each slot, a row with its fingerprint, and the first one that still waits. @type {Int32Array} */
  #examples;
  #firsts;
  /** For each row, the next one of its slot. */
  #next;

  /**
   * @param {Int32Array} prints
   * @param {Int32Array} rows
   * @param {number} width
   */
  constructor(prints, rows, width) {
    this.#prints = prints;
    this.#width = width;
    this.#examples = new Int32Array(Math.ceil(1.5 * rows.length) + 1).fill(NONE);
    this.#firsts = this.#examples.slice();
    this.#next = new Int32Array(prints.length / WORDS);
    for (let at = rows.length - 1; at >= 0; at--) {
      const row = rows[at];
      const slot = this.#slot(prints, row);
      this.#next[row] = this.#firsts[slot];
      this.#examples[slot] = row;
      this.#firsts[slot] = row;
    }
  }

  /**
   * Removes and returns the first row that has the fingerprint of a row of the other version.
   * @param {Int32Array} prints
   * @param {number} row
   */
  take(prints, row) {
    const slot = this.#slot(prints, row);
    const found = this.#firsts[slot];
    if (found !== NONE) this.#firsts[slot] = this.#next[found];
    return found;
  }

  /**
   * @param {Int32Array} prints
   * @param {number} row
   * @returns {number}
   */
  #slot(prints, row) {
    const at = WORDS * row;
    const size = this.#examples.length;
    for (let slot = ((prints[at] ^ prints[at + this.#width - 1]) >>> 1) % size; ; slot = (slot + 1) % size) {
      const example = this.#examples[slot];
      if (example === NONE) return slot;
      let word = 0;
      while (word < this.#width && prints[at + word] === this.#prints[WORDS * example + word]) word++;
      if (word === this.#width) return slot;
    }
  }
}
