// Compares the files of two trees by their content. Times, permissions and empty folders do not count.

import { blake3 } from '@noble/hashes/blake3.js';
import { hex, latin1 } from '../snapshot/bytes.js';
import { displayName } from '../snapshot/paths.js';
import { changeKind } from './rows.js';

/** @import { Entry, Tree } from '../snapshot/types.js' */
/** @import { Both, FileChange } from './types.js' */

/**
 * Returns nothing if a tree has more than `limit` files. Throws at damage.
 * @param {Both<Tree>} trees
 * @param {{limit: number, signal?: AbortSignal}} options
 * @returns {Promise<FileChange[] | undefined>}
 */
export async function compareFiles(trees, options) {
  if (trees.older.stream.content === trees.newer.stream.content) return [];
  const older = await listFiles(trees.older, options);
  const newer = older && await listFiles(trees.newer, options);
  if (!older || !newer) return undefined;
  const changes = [];
  for (const path of [...newer.keys(), ...[...older.keys()].filter((known) => !newer.has(known))].sort()) {
    const before = older.get(path);
    const after = newer.get(path);
    if (before?.content === after?.content && before?.size === after?.size) continue;
    changes.push({ kind: changeKind(before, after), path: displayName(path), older: before?.size, newer: after?.size });
  }
  return changes;
}

/**
 * Returns the files by the bytes of their paths.
 * @param {Tree} tree
 * @param {{limit: number, signal?: AbortSignal}} options
 */
async function listFiles(tree, { limit, signal }) {
  /** @type {Map<string, {content: string, size: number}>} */
  const files = new Map();
  for await (const entries of tree.entries({ signal, withHidden: true })) {
    for (const entry of entries.filter(({ kind }) => kind !== 'directory')) {
      files.set(latin1(entry.pathBytes), await describe(tree, entry, signal));
    }
    if (files.size > limit) return undefined;
  }
  return files;
}

/**
 * Reads a file only if the index lacks its hash: in format 1, and for a hard link.
 * @param {Tree} tree
 * @param {Entry} entry
 * @param {AbortSignal} [signal]
 */
async function describe(tree, entry, signal) {
  if (entry.hash) return { content: entry.hash, size: entry.size };
  if (entry.kind === 'symlink') return { content: `link to ${await tree.target(entry)}`, size: 0 };
  if (entry.kind === 'fifo') return { content: entry.kind, size: 0 };
  const { size, chunks } = await tree.open(entry, { signal });
  const hash = blake3.create();
  for await (const chunk of chunks) hash.update(chunk);
  return { content: hex(hash.digest()), size };
}
