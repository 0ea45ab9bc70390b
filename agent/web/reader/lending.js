// Lends the user's files to the worker. In WebKit, only the page can read them if it was opened from a disk.

import { rangesOf } from '../snapshot/ranges.js';
import { Caller } from './calls.js';

/** @import { Lent } from './types.js' */

/** The page's own handles, by their `id`. @type {Blob[]} */
const files = [];
/** @type {Caller<typeof lender>} */
let page;
let readsThroughPage = false;

/** The operations with which the page answers the worker. */
export const lender = {
  /** @param {{id: number, start: number, end: number}} range */
  read: ({ id, start, end }) => files[id].slice(start, end).arrayBuffer(),
};

/**
 * Prepares a file in the page.
 * @param {Blob} file
 * @param {string} path
 * @returns {Lent}
 */
export function lend(file, path) {
  return { id: files.push(file) - 1, path, size: file.size, file };
}

/** @param {File} file */
export const lendFile = (file) => lend(file, file.webkitRelativePath || file.name);

/** @param {MessagePort} port leads from the worker to `lender` */
export function connectLender(port) {
  page = new Caller(port);
}

/**
 * Opens a file in the worker, which reads it directly until the page succeeds where the worker has failed.
 * @param {Lent} lent
 */
export function borrow({ id, size, file }) {
  return rangesOf(size, async (start, end) => {
    if (!readsThroughPage) {
      const direct = await file.slice(start, end).arrayBuffer().catch(() => undefined);
      if (direct?.byteLength === end - start) return direct;
    }
    const bytes = await page.call('read', { id, start, end });
    readsThroughPage = true;
    return bytes;
  });
}
