// Files that are read in parts, like a `Blob`, wherever their bytes are.

/** @import { Ranges } from './types.js' */

/**
 * @param {number} size
 * @param {(start: number, end: number) => Promise<ArrayBuffer>} read gets only ranges within the size
 * @returns {Ranges}
 */
export function rangesOf(size, read) {
  return {
    size,
    slice: (start, end) => ({ arrayBuffer: () => read(Math.min(start, end, size), Math.min(end, size)) }),
  };
}
