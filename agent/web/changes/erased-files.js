// An erasure knows only the files that patterns name. For any other, only a later delivery can show that it is not an erased person's.

import { latin1 } from '../snapshot/bytes.js';
import { LIMITS } from './limits.js';
import { Withheld } from './withheld.js';

/** @import { Entry, Options, Snapshot, Tree } from '../snapshot/types.js' */

/** @param {Snapshot} snapshot */
export const hasErasedRows = ({ changes }) => [...changes.values()].some((rows) => rows.size > 0);

/** @param {Snapshot} snapshot */
export const countHiddenFiles = ({ trees }) => trees.reduce((sum, { hidden }) => sum + (hidden?.count ?? 0), 0);

/** @param {Snapshot} snapshot */
export const tenantOf = ({ manifest }) => manifest.sources.map((source) => new Withheld(source).tenant).find(Boolean);

/**
 * Hides all files and folders but those that the trees of a later delivery still have. Damage there, and entries beyond the limit,
 * confirm nothing. Without `later`, shows all again.
 * @param {Snapshot} snapshot
 * @param {Tree[] | undefined} later
 * @param {Options & {limit?: number}} options
 */
export async function hideUnconfirmedFiles(snapshot, later, { signal, limit = LIMITS.files } = {}) {
  const isSingle = snapshot.trees.length === 1 && later?.length === 1;
  const hidden = [];
  for (const tree of later ? snapshot.trees : []) {
    const other = later?.find(({ name }) => isSingle || name === tree.name);
    hidden.push(await findUnconfirmed(tree, other, { signal, limit }));
  }
  signal?.throwIfAborted();
  for (const [at, tree] of snapshot.trees.entries()) tree.hidden = hidden[at];
  // The search keeps the names of files for each array of trees.
  snapshot.trees = [...snapshot.trees];
}

/**
 * @param {Tree} older
 * @param {Tree | undefined} newer
 * @param {{limit: number, signal?: AbortSignal}} options
 * @returns {Promise<Tree['hidden']>}
 */
async function findUnconfirmed(older, newer, { limit, signal }) {
  const reading = { signal, withHidden: true, onDamage() {} };
  /** @type {Set<string>} */
  const confirmed = new Set();
  for await (const entries of newer?.entries(reading) ?? []) {
    for (const entry of entries.slice(0, limit - confirmed.size)) confirmed.add(identify(entry));
    if (confirmed.size === limit) break;
  }
  const has = (/** @type {Entry} */ entry) => !confirmed.has(identify(entry));
  let count = 0;
  for await (const entries of older.entries(reading)) {
    count += entries.filter((entry) => entry.kind !== 'directory' && has(entry)).length;
  }
  return { count, has };
}

/**
 * Includes the content, because the next person can get the id and the path of an erased one.
 * @param {Entry} entry
 */
const identify = ({ pathBytes, hash, size }) => `${hash ?? size} ${latin1(pathBytes)}`;
