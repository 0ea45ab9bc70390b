// Applies erasures, and checks the log.

import { applyErasures, parseErasures } from '../../erasures/index.js';
import { erasureListStatus, findSigner, reportDeliveries, verifyBundle } from '../../log/index.js';
import { decrypt } from '../../snapshot/age.js';
import { cidBytes } from '../../snapshot/cid.js';
import { Problem, toProblem } from '../calls.js';
import { current, readSmall } from './opening.js';

/** @import { Input } from '../../erasures/types.js' */
/** @import { Keys, Snapshot } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Erased, Proof } from '../types.js' */

const LIST_BYTES_MAX = 256 << 20;
const BUNDLE_BYTES_MAX = 256 << 20;

/**
 * Applies a list of erasures in place of any earlier one.
 * @param {File | undefined} file
 * @param {Context} context
 * @returns {Promise<Erased>}
 */
export async function erase(file, context) {
  const { snapshot, keys } = current();
  snapshot.changes = new Map();
  /** @type {Erased} */
  const unchanged = { changed: 0, deleted: new Map(), warnings: [] };
  if (!file) return unchanged;
  try {
    const entries = parseErasures(await readSmall(file, 'bad-list', LIST_BYTES_MAX));
    const { changes, deleted, overwritten, warnings, refusals: [refusal] } = await applyErasures(entries, toInput(snapshot, keys, context));
    context.signal.throwIfAborted();
    if (refusal) return { ...unchanged, refusal: { code: `erasures-${refusal.code}`, message: refusal.text } };
    snapshot.changes = changes;
    const counts = snapshot.tables.map(({ stream }) => [...changes.get(stream.number)?.values() ?? []].filter((line) => line === null).length);
    return { changed: deleted + overwritten, deleted: new Map(counts.entries()), warnings };
  } catch (error) {
    const { code, message } = toProblem(error);
    if (!['bad-list', 'later-version', 'unsupported'].includes(code)) throw error;
    return { ...unchanged, refusal: { code: `erasures-${code}`, message } };
  }
}

/**
 * @param {{root: string, bundle: File, logKey: string, erasures?: File}} request
 * @returns {Promise<Proof>}
 */
export async function prove({ root, bundle, logKey, erasures }) {
  try {
    const log = await verifyBundle(await readSmall(bundle, 'too-large', BUNDLE_BYTES_MAX), { key: logKey });
    const list = erasures && erasures.size <= LIST_BYTES_MAX ? new Uint8Array(await erasures.arrayBuffer()) : undefined;
    return { origin: log.origin, signer: findSigner(log, root), report: reportDeliveries(log), list: await erasureListStatus(log, list) };
  } catch (error) {
    const { code, message } = toProblem(error);
    if (code === 'bug' || code === 'unreadable') throw error;
    throw new Problem(code === 'later-version' || code === 'too-large' ? 'log-unsupported' : `log-${code}`, message);
  }
}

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
    decrypt: (file) => decrypt(file, keys.identities),
  };
}
