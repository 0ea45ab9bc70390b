// Finds a snapshot and opens it. The page cancels a step before it repeats it, so a cancelled step must keep nothing.

import { joinKeys, KEY_FILE_SIZE_MAX, passphraseKeys, readKeyFile } from '../../snapshot/keys.js';
import { openCar, openFolder, openGateway } from '../../snapshot/places.js';
import { inspect, openSnapshot } from '../../snapshot/snapshot.js';
import { Caller, Problem, toProblem } from '../calls.js';

/** @import { Keys, Place, Snapshot, Table, Tree } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Item, Located, Location, Summary } from '../types.js' */

/** @type {Caller<typeof import('./gateway.js').operations>} */
let gatewayWorker;
/** @type {Place} */
let place;
/** @type {{fromFile?: Keys, passphrase?: string}} */
let secrets = {};
/** @type {{snapshot: Snapshot, keys: Keys} | undefined} */
let opened;

/** @param {MessagePort} port */
export function connectGateway(port) {
  gatewayWorker = new Caller(port);
}

/** Returns the open snapshot, and the keys of the user. */
export function current() {
  if (!opened) throw new Problem('cancelled');
  return opened;
}

/**
 * @param {Location} source
 * @param {Context} context
 * @returns {Promise<Located>}
 */
export async function locate(source, { signal }) {
  const found = await ('file' in source ? openCar(source.file) : 'folder' in source ? openFolder(source.folder) : atGateway(source));
  signal.throwIfAborted();
  if (!found.snapshots.length) throw new Problem('not-a-snapshot');
  place = found;
  return { kind: place.kind, snapshots: place.snapshots, truncated: place.truncated };
}

/**
 * Returns true if there is a key or a passphrase.
 * @param {{keyFile?: File, passphrase?: string}} request
 * @param {Context} context
 */
export async function useKeys({ keyFile, passphrase }, { signal }) {
  const fromFile = keyFile && await readKeyFile(await readSmall(keyFile, 'not-a-key'), passphrase || undefined);
  signal.throwIfAborted();
  secrets = { fromFile, passphrase };
  return Boolean(fromFile || passphrase);
}

/**
 * @param {{root: string, capsule?: File}} request
 * @param {Context} context
 * @returns {Promise<Summary>}
 */
export async function unlock({ root, capsule }, { signal }) {
  opened = undefined;
  const { fromFile, passphrase } = secrets;
  const { needs } = await inspect(place, root);
  const keys = joinKeys(...(fromFile ? [fromFile] : []), ...(passphrase && needs !== 'key' ? [passphraseKeys(passphrase)] : []));
  if (!fromFile && !keys.hasPassphrase) throw new Problem(needs === 'passphrase' ? 'needs-passphrase' : 'needs-key');
  const snapshot = await (capsule ? openWithCapsule(root, capsule, keys) : openSnapshot(place, root, keys));
  signal.throwIfAborted();
  opened = { snapshot, keys };
  const { created, program, tags, sources, streams } = snapshot.manifest;
  const bytes = streams.reduce((sum, stream) => sum + stream.bytes, 0);
  return { root, created, program, tags, sources, bytes, tables: snapshot.tables.map(toItem), trees: snapshot.trees.map(toItem) };
}

/**
 * @param {string} root
 * @param {File} capsule
 * @param {Keys} keys
 */
async function openWithCapsule(root, capsule, keys) {
  try {
    return await openSnapshot(place, root, joinKeys(keys, await readKeyFile(await readSmall(capsule, 'not-a-key'), undefined, keys)));
  } catch (error) {
    const { code, message } = toProblem(error);
    throw /-key$|^needs-capsule$/.test(code) ? new Problem('wrong-capsule', message) : error;
  }
}

/**
 * Takes the address of the gateway, or a whole link to the snapshot.
 * @param {{gateway: string, cid: string}} source
 */
async function atGateway(source) {
  const text = source.gateway.includes('://') ? source.gateway : `https://${source.gateway}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password) throw new Problem('bad-gateway');
  const [path, linked = ''] = url.pathname.replace(/\/+$/, '').split(/\/ipfs(?:\/|$)/);
  const root = source.cid || linked;
  if (!/^bafybei[a-z2-7]{52}$/.test(root)) throw new Problem('bad-cid');
  return openGateway(root, async (cid) => {
    const block = await gatewayWorker.call('block', { gateway: url.origin + path, cid });
    if (!block && cid === root) throw new Problem('not-at-gateway');
    return block && new Uint8Array(block);
  });
}

/**
 * Reads a whole file, unless it is too large to be what the user takes it for.
 * @param {File} file
 * @param {string} code the problem of a file that is too large
 */
export async function readSmall(file, code, bytesMax = KEY_FILE_SIZE_MAX) {
  if (file.size > bytesMax) throw new Problem(code, `the file has more than ${bytesMax} bytes`);
  return new Uint8Array(await file.arrayBuffer());
}

/**
 * @param {Table | Tree} item
 * @param {number} index
 * @returns {Item}
 */
function toItem({ name, source, stream: { bytes, rows } }, index) {
  return { index, name, source: source.name, bytes, rows };
}
