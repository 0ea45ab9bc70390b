// Opens the delivery that is shown, and the one that is compared with it.
//
// The page cancels a step before it repeats it, so a cancelled step must keep nothing.

import { countHiddenFiles, hideUnconfirmedFiles, tenantOf } from '../../changes/erased-files.js';
import { Problem, toProblem } from '../calls.js';
import { applyLists } from './erasing.js';
import { allKeys, openDelivery } from './keyring.js';
import { allContents, allDeliveries } from './sources.js';

/** @import { Keys, Options, Snapshot, Table, Tree } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Held, Inputs, Item, ListChoice, Other, Summary, Tried, Unlocked } from '../types.js' */

/** A copy on a disk knows the order of its snapshots, so only the newest need to be opened. */
const TRIED_OF_COPY = 2;

/**
 * `lists` is set once they are applied to `snapshot`, and `other` once they are applied to that too.
 * @type {{snapshot: Snapshot, keys: Keys, later?: Tree[], lists?: ListChoice, other?: Snapshot} | undefined}
 */
let opened;
/** Deliveries that stay open when the user enters the passphrase of another one. @type {Tried[]} */
let kept = [];

/** Returns the shown snapshot, and the keys of the user. */
export function current() {
  if (!opened) throw new Problem('cancelled');
  return opened;
}

/** Returns both open snapshots. The same erasures are applied to them. */
export function compared() {
  const { snapshot, other } = current();
  if (!other) throw new Problem('cancelled');
  return isOlder(other, snapshot) ? { older: other, newer: snapshot } : { older: snapshot, newer: other };
}

/**
 * Opens the delivery with this root, or else the newest one that the keys open.
 * @param {Pick<Inputs, 'root' | 'capsules'>} request
 * @param {Context} context
 * @returns {Promise<Unlocked>}
 */
export async function unlock({ root, capsules }, context) {
  opened = undefined;
  const all = await tryAll({ root, capsules }, context);
  const chosen = all.find((delivery) => delivery.root === root) ?? chooseShown(all);
  if (!chosen.snapshot) throw chosen.problem;
  const other = chooseOther(all, chosen);
  const summary = await summarize(chosen.snapshot);
  context.signal.throwIfAborted();
  opened = { snapshot: chosen.snapshot, keys: allKeys(), later: laterTrees(all, chosen) };
  kept = other ? [chosen, other] : [chosen];
  return {
    ...summary,
    otherRoot: other?.root,
    deliveries: all.map(({ root, name, since, snapshot }) => ({ root, name, since: since ?? snapshot?.manifest.created })),
    unopened: all.flatMap(({ name, problem }) => (problem ? [{ name, code: problem.code, message: problem.message }] : [])),
  };
}

/**
 * Applies the lists of erasures to the shown delivery, in place of any earlier ones.
 * @param {ListChoice} lists
 * @param {Context} context
 */
export async function erase(lists, context) {
  const state = current();
  state.lists = state.other = undefined;
  const erased = await applyLists(state.snapshot, lists, context);
  const later = erased.refusal?.code === 'erasures-unread' ? [] : state.later;
  await hideUnconfirmedFiles(state.snapshot, erased.changed > 0 || erased.refusal ? later : undefined, context);
  context.signal.throwIfAborted();
  if (!erased.refusal) state.lists = lists;
  return { ...erased, hiddenFiles: countHiddenFiles(state.snapshot) };
}

/**
 * Opens a second delivery, and applies the erasures of the shown one.
 * @param {Pick<Inputs, 'root' | 'capsules'>} request
 * @param {Context} context
 * @returns {Promise<Other>}
 */
export async function openOther({ root, capsules }, context) {
  const state = current();
  const { lists } = state;
  const delivery = allDeliveries().find((held) => held.root === root);
  state.other = undefined;
  if (!delivery || !lists) throw new Problem('cancelled');
  const snapshot = await open(delivery, capsules);
  const summary = await summarize(snapshot);
  const erased = await applyLists(snapshot, lists, context);
  context.signal.throwIfAborted();
  if (!erased.refusal) state.other = snapshot;
  return { summary, erased, isOlder: isOlder(snapshot, state.snapshot) };
}

/**
 * Checks all blocks of the second delivery.
 * @param {null} _
 * @param {Options} context
 */
export function checkOther(_, context) {
  const { other } = current();
  if (!other) throw new Problem('cancelled');
  return other.verify(context);
}

/**
 * @param {Held} delivery
 * @param {Inputs['capsules']} capsules
 */
async function open(delivery, capsules = []) {
  const known = kept.find(({ root, place }) => root === delivery.root && place === delivery.place);
  return known?.snapshot ?? openDelivery(delivery, capsules);
}

/**
 * Returns the deliveries, the newest first. Those without a date come last.
 * @param {Pick<Inputs, 'root' | 'capsules'>} request
 * @param {Context} context
 */
async function tryAll({ root, capsules }, { signal, onProgress }) {
  /** @type {Tried[]} */
  const all = allDeliveries();
  for (const [done, delivery] of all.entries()) {
    const isRecent = delivery.place.snapshots.slice(0, TRIED_OF_COPY).some((recent) => recent.root === delivery.root);
    if (delivery.since && !isRecent && delivery.root !== root) continue;
    try {
      delivery.snapshot = await open(delivery, capsules);
    } catch (error) {
      delivery.problem = toProblem(error);
    }
    signal.throwIfAborted();
    onProgress(done + 1, all.length);
  }
  if (all.every(({ place, since }) => since && place === all[0].place)) return all;
  const rank = (/** @type {Tried} */ { snapshot, since = '' }) => (snapshot ? momentOf(snapshot) : since);
  return all.sort((left, right) => Number(rank(left) < rank(right)) - Number(rank(left) > rank(right)));
}

/**
 * Returns the newest delivery of the data that the user has chosen last.
 * @param {Tried[]} all
 */
function chooseShown(all) {
  const lastFirst = [...all].sort((left, right) => right.choice - left.choice);
  const last = lastFirst.find(({ snapshot }) => snapshot);
  if (!last) return lastFirst.find(({ problem }) => problem) ?? all[0];
  return all.find((delivery) => haveSameData(delivery, last)) ?? last;
}

/**
 * Prefers the previous delivery of the same data, and then the next one.
 * @param {Tried[]} all
 * @param {Tried} shown
 */
function chooseOther(all, shown) {
  const position = all.indexOf(shown);
  const others = [...all.slice(position + 1), ...all.slice(0, position).reverse()];
  const isUntried = (/** @type {Tried} */ { snapshot, problem }) => !snapshot && !problem;
  return others.find((other) => isUntried(other) || haveSameData(other, shown)) ?? others.at(0);
}

/**
 * Returns the trees of the tenant's newest delivery, or nothing if that is the shown one. A delivery that does not open may be the
 * newest, and then has no trees.
 * @param {Tried[]} all
 * @param {Tried} shown
 */
function laterTrees(all, shown) {
  if (all.some(({ problem }) => problem)) return [];
  const tenant = (/** @type {Tried} */ { snapshot }) => snapshot && tenantOf(snapshot);
  const newer = all.slice(0, all.indexOf(shown));
  const later = newer.find((other) => haveSameData(other, shown) && tenant(other) === tenant(shown));
  // A later choice can repair a fault.
  const isFaulty = allContents().some(({ choice, faults }) => faults.length > 0 && (!later || choice >= later.choice));
  if (isFaulty || (!later && newer.some(({ snapshot }) => !snapshot))) return [];
  return later?.snapshot?.trees;
}

/**
 * Returns true if both deliveries are open, and share the name of a table or of a file tree.
 * @param {Tried} left
 * @param {Tried} right
 */
function haveSameData({ snapshot: left }, { snapshot: right }) {
  if (!left || !right) return false;
  const names = new Set([...left.tables, ...left.trees].map(({ name }) => name));
  return [...right.tables, ...right.trees].some(({ name }) => names.has(name));
}

/**
 * Returns a text that sorts by the time of the export. Within a second, the session decides, which is a UUIDv7.
 * @param {Snapshot} snapshot
 */
const momentOf = ({ manifest }) => `${manifest.created} ${manifest.session}`;

/** @type {(snapshot: Snapshot, than: Snapshot) => boolean} */
const isOlder = (snapshot, than) => momentOf(snapshot) < momentOf(than);

/**
 * @param {Snapshot} snapshot
 * @returns {Promise<Summary>}
 */
async function summarize(snapshot) {
  const { root } = snapshot;
  const { created, program, tags, sources, streams } = snapshot.manifest;
  const bytes = streams.reduce((sum, stream) => sum + stream.bytes, 0);
  return { root, created, program, tags, sources, bytes, tables: snapshot.tables.map(toItem), trees: snapshot.trees.map(toItem) };
}

/**
 * @param {Table | Tree} item
 * @param {number} index
 * @returns {Item}
 */
function toItem({ name, source, stream: { bytes, rows } }, index) {
  return { index, name, source: source.name, bytes, rows };
}
