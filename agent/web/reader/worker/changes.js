// Compares the two open deliveries, and keeps the result until a delivery or its erasures change.

import { compare } from '../../changes/compare.js';
import { showRows } from '../../changes/show.js';
import { Problem } from '../calls.js';
import { compared } from './opening.js';

/** @import { Comparison } from '../../changes/types.js' */
/** @import { Context } from '../calls.js' */

/** @type {Comparison | undefined} */
let last;

/**
 * @param {null} _
 * @param {Context} context
 */
export async function findChanges(_, { signal, onProgress }) {
  last = undefined;
  const found = await compare(compared(), { signal, onProgress });
  signal.throwIfAborted();
  last = ifCurrent(found);
  return found.overview;
}

/**
 * Returns some rows or files of one finding.
 * @param {{index: number, start: number, end: number, locale: string}} request
 * @param {Context} context
 */
export async function pageOfChanges({ index, ...page }, { signal }) {
  const comparison = ifCurrent();
  const { rows, files = [] } = comparison.results[index];
  const shown = rows ? await showRows(comparison, rows, { ...page, signal }) : [];
  ifCurrent(comparison);
  return { rows: shown, files: files.slice(page.start, page.end) };
}

/** Returns a comparison, unless it is of other deliveries or of other erasures than the open ones. */
export function ifCurrent(comparison = last) {
  const { older, newer } = compared();
  const isCurrent = comparison?.catalogs.older.changes === older.changes && comparison.catalogs.newer.changes === newer.changes;
  if (!comparison || !isCurrent) throw new Problem('cancelled');
  return comparison;
}
