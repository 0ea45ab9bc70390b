// Compares a leaf with a part of a log that is too long for a page.

import { leafHash } from '../common/verifier.js';
import { ensure, equal, sha256 } from '../common/verifier/bytes.js';
import { summarize, uint64 } from './facts.js';

/** @import { Leaf, Log } from './types.js' */

/** Positions in a leaf. */
const DELIVERED_START = 17;
const ROOT_START = 25;
const ROOT_END = 57;

/**
 * Returns true if a leaf has the root of the entries that it covers, and the time of the last delivery among those of the part.
 * The part must have the entries on both sides of the end of the leaf.
 * @param {Leaf} leaf
 * @param {Log} log
 */
export async function statesExcerpt({ size, bytes }, log) {
  if (size > log.size) return false;
  const isInside = log.first < size && Math.min(size + 1, log.size) <= log.first + log.entries.length;
  ensure(isInside, 'the bundle lacks the end of the leaf', 'too-large');
  const { delivered } = summarize(log.entries.slice(0, size - log.first));
  const hasTime = delivered === 0 || equal(uint64(delivered), bytes.subarray(DELIVERED_START, ROOT_START));
  return hasTime && equal(await rootAt(size, log), bytes.subarray(ROOT_START, ROOT_END));
}

/**
 * Returns the root that a log had at a size within its part.
 * @param {number} size
 * @param {Log} log
 */
export function rootAt(size, { first, before, entries }) {
  let used = 0;
  /** @type {(start: number, count: number) => Promise<Uint8Array>} */
  const subtree = async (start, count) => {
    if (start + count <= first) return before[used++];
    if (count === 1) return leafHash(entries[start - first].bytes);
    const half = 2 ** ((count - 1).toString(2).length - 1);
    return sha256([1], await subtree(start, half), await subtree(start + half, count - half));
  };
  return subtree(0, size);
}
