// A list of erasures names no files. So if a delivery has erased persons, each file that a later one lacks may be theirs.

import { latin1 } from '../snapshot/bytes.js';
import { ReadError } from '../snapshot/errors.js';
import { LIMITS } from './limits.js';
import { Withheld } from './withheld.js';

/** @import { Options, Snapshot, Tree } from '../snapshot/types.js' */

/** @param {Snapshot} snapshot */
export const hasErasedRows = ({ changes }) => [...changes.values()].some((rows) => rows.size > 0);

/** @param {Snapshot} snapshot */
export const countHiddenFiles = ({ trees }) => trees.reduce((sum, { hidden }) => sum + [...hidden.values()].filter(Boolean).length, 0);

/**
 * Hides the files and folders that a later delivery of the same tenant lacks. Without one, shows all again.
 * @param {Snapshot} snapshot
 * @param {Snapshot | undefined} later
 * @param {Options} options
 */
export async function hideRemovedFiles(snapshot, later, { signal } = {}) {
  const others = later && tenantOf(later) === tenantOf(snapshot) ? later.trees : [];
  const isSingle = snapshot.trees.length === 1 && others.length === 1;
  const hidden = [];
  for (const tree of snapshot.trees) {
    const other = others.find(({ name }) => isSingle || name === tree.name);
    hidden.push(other && await removedPaths(tree, other, signal).catch(ignoreDamage));
  }
  signal?.throwIfAborted();
  for (const [at, tree] of snapshot.trees.entries()) tree.hidden = hidden[at] ?? new Map();
  // The search keeps the names of files for each array of trees.
  snapshot.trees = [...snapshot.trees];
}

/** @param {Snapshot} snapshot */
const tenantOf = ({ manifest }) => manifest.sources.map((source) => new Withheld(source).tenant).find(Boolean);

/**
 * Returns nothing if the older tree is too large.
 * @param {Tree} older
 * @param {Tree} newer
 * @param {AbortSignal} [signal]
 */
async function removedPaths(older, newer, signal) {
  /** @type {Tree['hidden']} */
  const paths = new Map();
  for await (const entries of older.entries({ signal, withHidden: true, onDamage() {} })) {
    for (const { pathBytes, kind } of entries) paths.set(latin1(pathBytes), kind !== 'directory');
    if (paths.size > LIMITS.files) return undefined;
  }
  for await (const entries of newer.entries({ signal, withHidden: true })) {
    for (const { pathBytes } of entries) paths.delete(latin1(pathBytes));
  }
  return paths;
}

/**
 * Keeps a damaged later delivery from hiding the only intact copy of a file.
 * @param {unknown} error
 */
function ignoreDamage(error) {
  if (!(error instanceof ReadError)) throw error;
  return undefined;
}
