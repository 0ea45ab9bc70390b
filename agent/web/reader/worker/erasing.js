// Applies all lists of erasures to a snapshot, whichever delivery they came with.

import { applyErasures, parseErasures } from '../../erasures/index.js';
import { LIST_SIZE_MAX } from '../../erasures/list.js';
import { cidBytes } from '../../snapshot/cid.js';
import { toProblem } from '../calls.js';
import { borrow } from '../lending.js';
import { allKeys, readSmall } from './keyring.js';
import { allContents } from './sources.js';

/** @import { Input } from '../../erasures/types.js' */
/** @import { Keys, Snapshot, Tree } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Erased, Lent, ListChoice } from '../types.js' */

const DAMAGED = ['bad-list', 'zip-changed'];

/**
 * Replaces the changes of a snapshot, unless it returns a refusal.
 * @param {Snapshot} snapshot
 * @param {ListChoice} choice
 * @param {Context} context
 * @returns {Promise<Erased>}
 */
export async function applyLists(snapshot, { erasures, ignoreErasures }, context) {
  if (!ignoreErasures && mayLackList(erasures)) return refused('unread', 'a ZIP file cannot be searched for its list of erasures');
  try {
    const entries = ignoreErasures ? [] : (await readLists(erasures)).flatMap((list) => list.entries);
    const { changes, files, deleted, overwritten, warnings, uncertain, refusals } = await applyErasures(entries, toInput(snapshot, allKeys(), context));
    context.signal.throwIfAborted();
    if (refusals.length) return refused(refusals[0].code, refusals[0].text);
    snapshot.changes = changes;
    for (const tree of snapshot.trees) tree.erased = files.get(tree.stream.number);
    const counts = snapshot.tables.map(({ stream }) => [...changes.get(stream.number)?.values() ?? []].filter((line) => !line).length);
    return { changed: deleted + overwritten, deleted: new Map(counts.entries()), warnings, uncertain };
  } catch (error) {
    const { code, message } = toProblem(error);
    if (DAMAGED.includes(code)) return refused('bad-list', message);
    if (code === 'later-version' || code === 'unsupported') return refused(code, message);
    throw error;
  }
}

/**
 * Throws if a list is damaged, unless the user has chosen other lists since.
 * @param {Lent[]} given the lists that came without a delivery
 */
export async function readLists(given = []) {
  const enclosed = allContents().flatMap(({ choice, lists }) => lists.map(({ file }) => ({ choice, file })));
  const all = [...enclosed, ...given.map((lent) => ({ choice: given[given.length - 1].id, file: borrow(lent) }))];
  const lists = [];
  for (const { choice, file } of all) {
    try {
      const bytes = await readSmall(file, 'bad-list', LIST_SIZE_MAX);
      lists.push({ bytes, entries: parseErasures(bytes) });
    } catch (error) {
      const isReplaced = all.some((list) => list.choice > choice);
      if (!isReplaced || !DAMAGED.includes(toProblem(error).code)) throw error;
    }
  }
  return lists;
}

/**
 * Returns true if a download is too damaged to show its list, and the user has chosen no delivery or list since.
 * @param {Lent[]} given
 */
function mayLackList(given = []) {
  const all = allContents();
  const choices = [...all.filter(({ places }) => places.length > 0).map(({ choice }) => choice), ...given.map(({ id }) => id)];
  return all.some((contents) => contents.mayLackList && choices.every((choice) => choice <= contents.choice));
}

/** @type {(code: string, message: string) => Erased} */
const refused = (code, message) => ({ changed: 0, deleted: new Map(), warnings: [], refusal: { code: `erasures-${code}`, message } });

/**
 * @param {Snapshot} snapshot
 * @param {Keys} keys
 * @param {Context} context
 * @returns {Input}
 */
function toInput(snapshot, keys, { signal }) {
  const { manifest } = snapshot;
  return {
    root: cidBytes(snapshot.root),
    version: manifest.version,
    snapshot: manifest,
    sources: manifest.sources,
    streams: manifest.streams,
    read: (stream) => snapshot.read(manifest.streams[stream], { signal }),
    paths: (number) => /** @type {Tree} */ (snapshot.trees.find(({ stream }) => stream.number === number)).paths({ signal }),
    decrypt: (file) => snapshot.decrypt(file, keys.identities),
  };
}
