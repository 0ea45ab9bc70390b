// Checks the logs: who signed a delivery, and which list of erasures is the newest.

import { erasureListStatus, findSigner, reportDeliveries, verifyBundle } from '../../log/index.js';
import { Problem, toProblem } from '../calls.js';
import { borrow } from '../lending.js';
import { readLists } from './erasing.js';
import { readSmall } from './keyring.js';
import { allContents } from './sources.js';

/** @import { ListStatus, Log } from '../../log/types.js' */
/** @import { Ranges } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Inputs, ListCheck, Proof } from '../types.js' */

const BUNDLE_BYTES_MAX = 256 << 20;
/** @type {ListCheck[]} */
const WORST_FIRST = ['missing', 'older', 'unknown', 'unchecked', 'newest'];

/** @type {WeakMap<Ranges, Log>} */
const verified = new WeakMap();

/**
 * Asks the longest log that names the delivery. A bundle or a key from the user replaces those that came with the deliveries.
 * @param {{root: string} & Pick<Inputs, 'bundle' | 'logKey'>} request
 * @param {Context} context
 * @returns {Promise<Proof>}
 */
export async function prove({ root, bundle, logKey }, { signal }) {
  const anyKey = allContents().flatMap(({ logKeys }) => logKeys.map(({ text }) => text)).slice(-1);
  /** @type {Proof | undefined} */
  let absent;
  for (const { file, keys } of bundle ? [{ file: borrow(bundle), keys: [] }] : enclosedLogs()) {
    signal.throwIfAborted();
    const enclosedKeys = keys.length ? keys : anyKey;
    const log = await verifyWithKeys(file, logKey ? [logKey] : enclosedKeys);
    if (!log) continue;
    const enclosedKey = logKey ? undefined : enclosedKeys[0];
    const proof = { origin: log.origin, signer: findSigner(log, root), report: reportDeliveries(log), enclosedKey };
    if (proof.signer.status !== 'absent') return proof;
    absent ??= proof;
  }
  if (!absent) throw new Problem('log-other-log');
  return absent;
}

/**
 * Compares the lists of erasures with those that the logs name. A missing or wrong log key does not hide a missing list.
 * @param {Pick<Inputs, 'bundle' | 'erasures'>} request
 * @returns {Promise<ListCheck>}
 */
export async function checkLists({ bundle, erasures }) {
  const enclosed = enclosedLogs();
  const longest = enclosed.filter(({ keys }, at) => !keys.length || at === enclosed.findIndex((log) => log.keys[0] === keys[0]));
  const files = [...longest.map(({ file }) => file), ...(bundle ? [borrow(bundle)] : [])];
  const results = await Promise.all(files.map((file) => verified.get(file) ?? verify(file).catch(() => undefined)));
  const logs = results.filter((log) => log !== undefined);
  // Applying the lists reports their damage.
  const lists = logs.length ? await readLists(erasures).catch(() => []) : [];
  const newest = logs.filter((log) => !logs.some((other) => other.origin === log.origin && other.size > log.size && other.first === 0));
  /** @type {ListCheck[]} */
  const statuses = newest.map((log) => listStatus(log, lists));
  if (logs.length < results.length) statuses.push('unchecked');
  return WORST_FIRST.find((status) => statuses.includes(status)) ?? 'none';
}

/** Returns the logs that came with the deliveries, the longest first. Among equals, the one that was chosen last comes first. */
const enclosedLogs = () => allContents().flatMap(({ logs }) => logs).reverse().sort((left, right) => right.file.size - left.file.size);

/**
 * @param {Log} log
 * @param {Awaited<ReturnType<typeof readLists>>} lists
 * @returns {ListStatus}
 */
function listStatus(log, lists) {
  const statuses = lists.map(({ bytes }) => erasureListStatus(log, bytes));
  if (statuses.some((status, at) => status === 'unknown' && lists[at].entries.length > 0)) return 'unknown';
  if (statuses.includes('newest')) return 'newest';
  return statuses.includes('older') ? 'older' : erasureListStatus(log);
}

/**
 * Requires that each key fits. Returns nothing if a key belongs to another log.
 * @param {Ranges} file
 * @param {string[]} keys
 */
async function verifyWithKeys(file, keys) {
  try {
    return (await Promise.all(keys.map((key) => verify(file, key)))).at(0);
  } catch (error) {
    const { code, message } = toProblem(error);
    if (code === 'other-log') return undefined;
    if (code === 'bug' || code === 'unreadable') throw error;
    throw new Problem(code === 'later-version' || code === 'too-large' ? 'log-unsupported' : `log-${code}`, message);
  }
}

/**
 * @param {Ranges} file
 * @param {string} [key]
 */
async function verify(file, key) {
  const known = verified.get(file);
  if (key && known?.keys.includes(key)) return known;
  const log = await verifyBundle(await readSmall(file, 'too-large', BUNDLE_BYTES_MAX), { key });
  verified.set(file, log);
  return log;
}
