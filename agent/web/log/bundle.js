// Verifies a bundle by section 10 of docs/log.md.

import { KeyHistory, checkWitnesses, isSignedBy, leafHash, verifyFork, verifyInclusion } from '../common/verifier.js';
import { Cid, VerifyError, bigEndian, ensure, equal, join, sha256 } from '../common/verifier/bytes.js';
import { LOG, makeKey, parseCheckpoint, parseEntry, parseFork, parseKey, parsePolicy } from '../common/verifier/formats.js';
import { decodeBundle } from './decode.js';
import { installFallbacks } from './fallbacks.js';
import { verifyReceipt } from './history.js';

/**
 * @import { Block, Root } from './decode.js'
 * @import { Entry, Log, Trust } from './types.js'
 * @typedef {ReturnType<typeof parseCheckpoint>} Checkpoint
 * @typedef {Omit<Entry, 'subjects' | 'cid'> & {
 *   bytes: Uint8Array, tenant: Uint8Array, prev?: Cid, subject?: Cid[], sealed?: Cid, commit?: Record<string, Uint8Array>,
 *   control?: { key: Uint8Array, from?: number }
 * }} Fields
 */

/** Number of signatures that are checked at the same time. */
const BATCH_SIZE = 256;

/**
 * Returns the entries of a bundle. Throws a `VerifyError` with an `ErrorCode` unless every check passes.
 * @param {Uint8Array} file
 * @param {Trust} [trust]
 * @returns {Promise<Log>}
 */
export async function verifyBundle(file, { key, policy } = {}) {
  installFallbacks();
  const trusted = key === undefined ? undefined : await readKey(key);
  if (policy !== undefined) await parsePolicy(policy);
  const { root, entries: blocks, sealed } = await decodeBundle(file);
  /** @type {Fields[]} */
  const parsed = blocks.map((block) => parseEntry(block.bytes));
  const [controls, range] = [parsed.slice(0, root.controls.length), parsed.slice(root.controls.length)];
  const checkpoint = parseCheckpoint(root.checkpoint);
  const history = await verifyKeys(root, checkpoint, controls, range);
  const entries = await verifyRange(root, history, range, blocks.slice(controls.length));
  const before = await verifyTree(root, checkpoint, controls, range);
  const epoch = Number(await history.signerOf(checkpoint));
  const changes = /** @type {Required<Fields>[]} */ (history.changes);
  const keys = await Promise.all(changes.map((change) => keyText(checkpoint.origin, change.control.key)));
  if (trusted) {
    ensure(trusted.name === checkpoint.origin, 'the key belongs to another log', 'other-log');
    history.epochOf(trusted);
  }
  checkSealed(range, sealed);
  const disclosed = await verifyDisclosures(root, range);
  for (const fork of root.forks) await checkFork(fork, keys, changes[0].tenant);
  await checkWitnesses(checkpoint, { policy });
  return {
    origin: checkpoint.origin,
    tenant: changes[0].tenant,
    keys,
    vkey: keys[epoch - 1],
    trusted: trusted !== undefined,
    size: checkpoint.size,
    first: root.first,
    before,
    entries,
    witnessed: policy === undefined ? undefined : await witnessedAt(checkpoint, policy),
    forks: root.forks.length,
    disclosed,
  };
}

/**
 * Parses a key that a user has copied, perhaps from a mail with broken lines.
 * @param {string} text
 */
async function readKey(text) {
  try {
    return await parseKey(text.replace(/\s/g, ''), LOG);
  } catch (error) {
    throw error instanceof VerifyError ? new VerifyError(error.message, 'bad-key') : error;
  }
}

/**
 * @param {string} origin
 * @param {Uint8Array} key
 */
async function keyText(origin, key) {
  return `${origin}+${(await makeKey(origin, LOG, key)).id}+${btoa(String.fromCharCode(LOG, ...key))}`;
}

/**
 * @param {Root} root
 * @param {Checkpoint} checkpoint
 * @param {Fields[]} controls
 * @param {Fields[]} range
 */
function verifyKeys({ first, count, controls: proofs }, checkpoint, controls, range) {
  for (const [position, { seq, control }] of controls.entries()) {
    const isInOrder = seq === proofs[position].index && seq > (controls[position - 1]?.seq ?? -1);
    ensure(control && isInOrder && (seq < first || seq >= first + count), `entry ${seq} is out of order, or changes no keys`);
  }
  const [before, after] = [controls.filter(({ seq }) => seq < first), controls.filter(({ seq }) => seq > first)];
  return KeyHistory.of(checkpoint.origin, /** @type {any} */ ([...before, ...range.filter(({ control }) => control), ...after]));
}

/**
 * Checks the links and the signatures of the range.
 * @param {Root} root
 * @param {KeyHistory} history
 * @param {Fields[]} range
 * @param {Block[]} blocks
 */
async function verifyRange({ first }, history, range, blocks) {
  /** @type {(fields: Fields, position: number) => Promise<Entry>} */
  const verify = async (fields, position) => {
    const { seq, time, actor, action, outcome, epoch, prev, subject = [] } = fields;
    const isLinked = position === 0 || equal(prev?.bytes ?? [], blocks[position - 1].cid);
    ensure(seq === first + position && isLinked, `entry ${first + position} breaks the chain`);
    ensure(await history.hasSigned(/** @type {any} */ (fields)), `the log did not sign entry ${seq}`);
    const [cid, subjects] = [String(new Cid(blocks[position].cid)), subject.map(({ bytes }) => bytes)];
    const entry = { seq, cid, time, actor, action, outcome, subjects, epoch, revoked: history.isRevoked(seq), bytes: fields.bytes };
    return { ...entry, revokesFrom: fields.control?.from, receipt: await verifyReceipt(entry) };
  };
  const entries = [];
  for (let start = 0; start < range.length; start += BATCH_SIZE) {
    entries.push(...await Promise.all(range.slice(start, start + BATCH_SIZE).map((fields, offset) => verify(fields, start + offset))));
  }
  return entries;
}

/**
 * Returns the roots of the subtrees before the range.
 * @param {Root} root
 * @param {Checkpoint} checkpoint
 * @param {Fields[]} controls
 * @param {Fields[]} range
 */
async function verifyTree(root, checkpoint, controls, range) {
  for (const [position, { index, proof }] of root.controls.entries()) {
    const leaf = await leafHash(controls[position].bytes);
    ensure(await verifyInclusion({ leaf, index, hashes: splitHashes(proof) }, checkpoint), `entry ${index} is not in the tree`);
  }
  const [hashes, end] = [splitHashes(root.range).reverse(), root.first + root.count];
  /** @type {(start: number, size: number) => Promise<Uint8Array>} */
  const subtree = async (start, size) => {
    if (start >= end || start + size <= root.first) {
      ensure(hashes.length > 0, 'the proof of the entries is too short');
      return /** @type {Uint8Array} */ (hashes.pop());
    }
    if (size === 1) return leafHash(range[start - root.first].bytes);
    const half = 2 ** ((size - 1).toString(2).length - 1);
    return sha256([1], await subtree(start, half), await subtree(start + half, size - half));
  };
  const isIncluded = end <= checkpoint.size && equal(await subtree(0, checkpoint.size), checkpoint.root) && hashes.length === 0;
  ensure(isIncluded, 'the entries are not in the tree of the checkpoint');
  return splitHashes(root.range).slice(0, root.first.toString(2).replaceAll('0', '').length).map((hash) => hash.slice());
}

/** @param {Uint8Array} bytes */
function splitHashes(bytes) {
  return Array.from({ length: bytes.length / 32 }, (_, index) => bytes.subarray(32 * index, 32 * index + 32));
}

/**
 * @param {Fields[]} range
 * @param {Block[]} sealed
 */
function checkSealed(range, sealed) {
  const found = range.reduce((count, entry) => count + Number(count < sealed.length && equal(entry.sealed?.bytes ?? [], sealed[count].cid)), 0);
  ensure(found === sealed.length, 'the bundle has encrypted details that no entry names');
}

/**
 * @param {Root} root
 * @param {Fields[]} range
 */
async function verifyDisclosures({ first, disclosures }, range) {
  /** @type {(bytes: Uint8Array) => Uint8Array} */
  const withLength = (bytes) => join([bytes.length & 255, bytes.length >> 8, 0, 0, 0, 0, 0, 0], bytes);
  for (const { seq, name, detail } of disclosures) {
    const hash = await sha256('souverain/log-detail/v1\n', withLength(join(name)), withLength(detail.value), detail.salt);
    ensure(equal(hash, range[seq - first]?.commit?.[name] ?? []), `entry ${seq} does not commit to a detail of the bundle`);
  }
  return disclosures.map(({ seq, name, detail }) => ({ seq, name, value: detail.value }));
}

/**
 * Throws if a fork proof is false, or accuses the log. An earlier key may have been stolen, so its proofs do not.
 * @param {string} text
 * @param {string[]} keys
 * @param {Uint8Array} tenant
 */
async function checkFork(text, keys, tenant) {
  /** @type {{ kind: string, signers: string[], statements: Uint8Array[] }} */
  const { kind, signers, statements } = parseFork(text);
  ensure(signers.every((signer) => keys.includes(signer)), 'a fork proof has a signer that the bundle does not show', 'unsupported');
  await verifyFork(text, keys);
  const isOwn = kind !== 'entries' || equal(parseEntry(statements[0]).tenant, tenant);
  ensure(!isOwn || signers.some((signer) => signer !== keys.at(-1)), 'the log signed two different histories', 'forked');
}

/**
 * Returns the time of the last cosignature by a witness of a policy.
 * @param {Checkpoint} checkpoint
 * @param {string} policy
 */
async function witnessedAt(checkpoint, policy) {
  const times = [];
  for (const key of /** @type {{ name: string, id: string }[]} */ ((await parsePolicy(policy)).witnesses)) {
    const line = checkpoint.signatures.find((/** @type {typeof key} */ { name, id }) => name === key.name && id === key.id);
    if (line && await isSignedBy(checkpoint, key)) times.push(Number(bigEndian(line.bytes.subarray(0, 8))) * 1000);
  }
  return times.length > 0 ? Math.max(...times) : undefined;
}
