// Verifies the logs of Souverain (docs/log.md) on any web page. It needs only the folder `verifier`; see docs/console.md.
//
// `trust` is `{ key, policy }`: a verifier key that does not come from the log's server, and optionally a witness policy.
// Functions throw a `VerifyError` if they refuse their input.

import { Cid, VerifyError, bigEndian, ensure, equal, join, sha256, toHex, toText, verifyMlDsa, verifySignature } from './verifier/bytes.js';
import {
  LOG, ML_DSA_WITNESS, WITNESS, makeKey, parseCheckpoint, parseDisclosure, parseEntry, parseFork, parseKey, parsePolicy, parseProof, parseTile,
} from './verifier/formats.js';

export { VerifyError, parseEntry, parseProof, verifySignature };
// Parts for the verifier of bundles in `agent/web/log`.
export { KeyHistory, checkWitnesses, isSignedBy, treeRoot };

const KEYS_MAX = 4096;
const TILE_WIDTH = 256;

export const leafHash = (bytes) => sha256([0], bytes);
export const entryCid = async (bytes) => String(new Cid(join([1, 0x71, 0x12, 32], await sha256(bytes))));

/** Returns the entry in a proof whose checkpoint the trusted key signed. A later recovery may have revoked the entry. */
export async function verifyProof(text, trust) {
  const proof = parseProof(text);
  const { checkpoint } = proof;
  ensure(await isSignedBy(checkpoint, await trustedKey(checkpoint, trust)), 'another key signed the checkpoint', 'other-key');
  ensure(await isIncluded(proof, checkpoint), 'the entry is not in the tree');
  const entry = parseEntry(proof.bytes);
  ensure(entry.seq === proof.index, 'the entry has the wrong index');
  await checkWitnesses(checkpoint, trust);
  return entry;
}

/** Returns all entries of a log, each with `revoked`. `read(path)` resolves to the bytes of `checkpoint` or of a tile. */
export async function verifyLog(read, trust) {
  const checkpoint = parseCheckpoint(toText(await read('checkpoint')));
  const key = await trustedKey(checkpoint, trust);
  const entries = [];
  while (entries.length < checkpoint.size) {
    const width = Math.min(TILE_WIDTH, checkpoint.size - entries.length);
    const tile = parseTile(await read(tilePath(entries.length / TILE_WIDTH, width)));
    ensure(tile.length === width, 'a tile has the wrong number of entries');
    entries.push(...tile);
  }
  const history = await KeyHistory.of(checkpoint.origin, entries.filter((entry) => entry.control));
  for (const [index, entry] of entries.entries()) {
    ensure(entry.seq === index && (index === 0 || await follows(entry, entries[index - 1])), `entry ${index} breaks the chain`);
    ensure(await history.hasSigned(entry), `the log did not sign entry ${index}`);
  }
  ensure(equal(await treeRoot(entries), checkpoint.root), 'the checkpoint covers other entries');
  await history.signerOf(checkpoint);
  history.epochOf(key);
  await checkWitnesses(checkpoint, trust);
  return entries.map((entry) => ({ ...entry, revoked: history.isRevoked(entry.seq) }));
}

/**
 * Checks a page of `GET /api/v1/tenants/NAME/log`, which the caller requested with `cursor`. Throws if the problem concerns the
 * whole page. Otherwise returns `{ index, entry, status, checks }` for each item. A check is null if it was not possible.
 */
export async function verifyPage(page, trust, cursor = Infinity) {
  const [controls, proofs] = [page.controls, page.items].map((items) => items.map((item) => parseProof(item.proof)));
  ensure(proofs.length > 0, 'the page is empty');
  const { checkpoint } = proofs[0];
  const key = await trustedKey(checkpoint, trust);
  for (const proof of controls) {
    ensure(await isIncluded(proof, checkpoint) && parseEntry(proof.bytes).seq === proof.index, 'a change of keys is not in the tree');
  }
  const history = await KeyHistory.of(checkpoint.origin, controls.map((proof) => parseEntry(proof.bytes)));
  // A thief of an older key could put the real rotation behind false entries. Only the whole chain would show that.
  ensure(await history.signerOf(checkpoint) >= history.epochOf(key), 'an older key signed the checkpoint', 'other-key');
  const newest = Math.min(cursor, checkpoint.size) - 1;
  ensure(proofs.every((proof, position) => proof.index === newest - position), 'the page leaves out entries');
  const results = [];
  for (const proof of proofs.toReversed()) results.unshift(await checkItem(proof, { checkpoint, history, previous: results[0] }));
  // Missing cosignatures must not hide a false entry.
  const isWitnessed = await hasQuorum(checkpoint, trust);
  ensure(isWitnessed || results.some(({ status }) => status === 'failed'), 'too few witnesses cosigned', 'no-quorum');
  return results.map((result) => (isWitnessed || result.status !== 'verified' ? result : { ...result, status: 'unknown' }));
}

/** Returns the name and the value of a disclosed detail. The caller must have verified the entry. */
export async function verifyDisclosure(bytes, entry) {
  const { seq, name, detail: { salt, value } } = parseDisclosure(bytes);
  const lengthOf = ({ length }) => [length & 255, length >> 8, 0, 0, 0, 0, 0, 0];
  const hash = await sha256('souverain/log-detail/v1\n', lengthOf(name), name, lengthOf(value), value, salt);
  ensure(seq === entry.seq && equal(hash, entry.commit?.[name] ?? []), 'the entry does not commit to this detail');
  return { name, value };
}

/** Returns the kind of a fork proof whose signers are among `keys`. Only the current key of a log accuses that log. */
export async function verifyFork(text, keys) {
  const { kind, signers, statements, hashes } = parseFork(text);
  ensure(signers.every((signer) => keys.includes(signer)), 'another key signed the statements', 'other-key');
  const [key, otherKey = key] = await Promise.all(signers.map((signer) => parseKey(signer, LOG, WITNESS, ML_DSA_WITNESS)));
  ensure(signers[0] !== signers[1] && key.name === otherKey.name && key.type === otherKey.type, 'the signers do not belong together');
  const [first, second] = statements.map((bytes) => (kind === 'entries' ? parseEntry(bytes) : parseCheckpoint(toText(bytes))));
  for (const [statement, signer] of [[first, key], [second, otherKey]]) {
    const isSigned = kind === 'entries'
      ? signer === key && key.type === LOG && await verifySignature(key.bytes, statement.message, statement.sig)
      : statement.signatures.length === 1 && (key.type !== LOG || key.name === statement.origin) && await isSignedBy(statement, signer);
    ensure(isSigned, 'the signer did not sign a statement');
  }
  ensure(await contradict(kind, first, second, hashes), 'the statements do not contradict each other');
  return kind;
}

/** Returns true if an inclusion proof leads from a leaf hash to the root. */
export async function verifyInclusion({ leaf, index, hashes }, { size, root }) {
  const sides = [];
  if (index >= size) return false;
  while (size > 1) {
    const half = leftSize(size);
    sides.unshift(index < half);
    [index, size] = index < half ? [index, half] : [index - half, size - half];
  }
  if (sides.length !== hashes.length || [leaf, ...hashes].some((hash) => hash.length !== 32)) return false;
  let node = leaf;
  for (const [level, isLeft] of sides.entries()) node = await (isLeft ? nodeHash(node, hashes[level]) : nodeHash(hashes[level], node));
  return equal(node, root);
}

/** Keys of a log, from its entries with a `control`. The entry at position n introduces the key of epoch n + 1. */
class KeyHistory {
  changes = [];

  static async of(origin, [genesis, ...others]) {
    ensure(genesis?.seq === 0 && origin === `souverain/${await entryCid(genesis.bytes)}`, 'the genesis belongs to another log');
    ensure(others.length < KEYS_MAX, 'the log has too many keys');
    const history = new KeyHistory();
    for (const entry of [genesis, ...others]) {
      if (entry !== genesis) await history.checkChange(origin, entry);
      history.changes.push(entry);
      ensure(await history.hasSigned(entry), `the log did not sign entry ${entry.seq}`);
    }
    return history;
  }

  async checkChange(origin, { seq, prev, tenant, control }) {
    ensure(control && seq > this.changes.at(-1).seq, 'the changes of keys are out of order');
    const used = [control.reveal, ...this.changes.flatMap((change) => [change.control.key, change.control.reveal])];
    ensure(!used.some((key) => key && equal(key, control.key)), `entry ${seq} uses a key again`);
    const statement = ['souverain/log-key/v1', toHex(tenant), origin, seq, prev, toHex(control.key), ''].join('\n');
    ensure(await verifySignature(control.key, join(statement), control.proof), `the new key did not sign entry ${seq}`);
    if (!control.reveal) return;
    const latest = this.changes.findLast((change) => change.control.recovery);
    const revealed = await sha256('souverain/log-recovery/v1\n', control.reveal);
    ensure(equal(revealed, latest.control.recovery) && !equal(revealed, control.recovery), `entry ${seq} has the wrong recovery key`);
    ensure(control.from > latest.seq && control.from <= seq, `entry ${seq} revokes an invalid range`);
  }

  epochAt(index) {
    return this.changes.findLastIndex(({ seq, action }) => (action === 'key.rotate' ? seq < index : seq <= index)) + 1;
  }

  /** Returns the epoch of a key. Throws if the log never had the key. */
  epochOf(key) {
    const epoch = this.changes.findIndex(({ control }) => equal(control.key, key.bytes)) + 1;
    ensure(epoch > 0, 'the key is not among the keys of the log', 'other-key');
    return epoch;
  }

  isRevoked(index) {
    return this.changes.some(({ seq, control }) => control.from <= index && index < seq);
  }

  async hasSigned({ seq, epoch, tenant, control, bytes, message, sig }) {
    if (epoch !== this.epochAt(seq) || !equal(tenant, this.changes[0].tenant)) return false;
    if (control && !this.changes.some((change) => equal(change.bytes, bytes))) return false;
    return verifySignature(control?.reveal ?? this.changes[epoch - 1].control.key, message, sig);
  }

  /** Returns the epoch of the newest key that validly signed a checkpoint. The checkpoint must cover all changes. */
  async signerOf(checkpoint) {
    let signer;
    for (const epoch of new Set([this.epochAt(checkpoint.size - 1), this.epochAt(checkpoint.size)])) {
      if (await isSignedBy(checkpoint, await makeKey(checkpoint.origin, LOG, this.changes[epoch - 1].control.key))) signer = epoch;
    }
    ensure(signer, 'the log did not sign the checkpoint');
    return signer;
  }
}

async function checkItem(proof, { checkpoint, history, previous }) {
  const { index } = proof;
  const checks = { format: true, signature: null, tree: await isIncluded(proof, checkpoint), link: null };
  let entry;
  try {
    entry = parseEntry(proof.bytes);
  } catch (error) {
    checks.format = error.code === 'later-version' ? null : false;
  }
  if (entry) {
    checks.tree &&= entry.seq === index;
    checks.signature = await history.hasSigned(entry);
    // A false neighbour says nothing about this entry.
    if (previous?.entry && previous.checks.tree) checks.link = await follows(entry, previous.entry);
  }
  let status = entry ? 'verified' : 'unknown';
  if (history.isRevoked(index)) status = 'revoked';
  if (Object.values(checks).includes(false)) status = 'failed';
  return { index, entry, status, checks };
}

async function trustedKey(checkpoint, trust) {
  const key = await parseKey(trust.key, LOG);
  ensure(key.name === checkpoint.origin, 'the key belongs to another log', 'other-log');
  return key;
}

/** Returns false if a checkpoint has no signature line of a key. Throws if the first such line is wrong. */
async function isSignedBy(checkpoint, key) {
  const { body, signatures } = checkpoint;
  const bytes = signatures.find(({ name, id }) => name === key.name && id === key.id)?.bytes;
  if (!bytes) return false;
  if (key.type === ML_DSA_WITNESS) {
    const time = bytes.slice(0, 8);
    ensure(bytes.length === 2428 && bytes[0] < 128 && time.some(Boolean), 'a signature of the checkpoint is malformed');
    ensure(await verifyMlDsa(key.bytes, subtreeMessage(checkpoint, key.name, time), bytes.slice(8)), 'a signature of the checkpoint is wrong');
    return true;
  }
  ensure(key.type === LOG ? bytes.length === 64 : bytes.length === 72 && bytes[0] < 128, 'a signature of the checkpoint is malformed');
  const prefix = key.type === LOG ? '' : `cosignature/v1\ntime ${bigEndian(bytes.slice(0, 8))}\n`;
  ensure(await verifySignature(key.bytes, join(prefix, body), bytes.slice(-64)), 'a signature of the checkpoint is wrong');
  return true;
}

/** Returns what a key of ML-DSA-44 signs. */
function subtreeMessage({ origin, size, root }, name, time) {
  const counted = (text) => join([join(text).length], text);
  ensure(join(name).length < 256 && join(origin).length < 256, 'a name in the checkpoint is too long');
  const range = new Uint8Array(16);
  new DataView(range.buffer).setBigUint64(8, BigInt(size));
  return join('subtree/v1\n\0', counted(name), time, counted(origin), range, root);
}

async function hasQuorum(checkpoint, { policy }) {
  if (!policy) return true;
  const { witnesses, quorum } = await parsePolicy(policy);
  const signed = await Promise.all(witnesses.map((key) => isSignedBy(checkpoint, key)));
  const isMet = (member) => (member.members ? member.members.filter(isMet).length >= member.needed : signed[witnesses.indexOf(member)]);
  return isMet(quorum);
}

async function checkWitnesses(checkpoint, trust) {
  ensure(await hasQuorum(checkpoint, trust), 'too few witnesses cosigned', 'no-quorum');
}

async function contradict(kind, first, second, hashes) {
  if (kind === 'entries') {
    const isSamePlace = equal(first.tenant, second.tenant) && first.epoch === second.epoch && first.seq === second.seq;
    return isSamePlace && toHex(first.bytes) < toHex(second.bytes) && !equal(first.message, second.message);
  }
  if (first.origin !== second.origin || first.size === 0) return false;
  if (kind === 'roots') return first.size === second.size && toHex(first.root) < toHex(second.root);
  if (first.size >= second.size) return false;
  const [oldRoot, newRoot] = await growthRoots(first.size, second.size, hashes);
  return equal(newRoot, second.root) && !equal(oldRoot, first.root);
}

/** Returns the roots of the first `oldSize` leaves and of all leaves. */
async function growthRoots(oldSize, size, hashes) {
  ensure(oldSize === size ? hashes.length === 1 : hashes.length > 1, 'the proof has the wrong number of hashes');
  const [half, sibling, rest] = [leftSize(size), hashes.at(-1), hashes.slice(0, -1)];
  if (oldSize === size) return [sibling, sibling];
  if (oldSize > half) return Promise.all((await growthRoots(oldSize - half, size - half, rest)).map((root) => nodeHash(sibling, root)));
  const [oldRoot, left] = await growthRoots(oldSize, half, rest);
  return [oldRoot, await nodeHash(left, sibling)];
}

async function treeRoot(entries) {
  if (entries.length === 1) return leafHash(entries[0].bytes);
  const half = leftSize(entries.length);
  return nodeHash(await treeRoot(entries.slice(0, half)), await treeRoot(entries.slice(half)));
}

function tilePath(number, width) {
  const digits = String(number);
  const groups = digits.padStart(Math.ceil(digits.length / 3) * 3, '0').replace(/...(?=.)/g, 'x$&/');
  return `tile/entries/${groups}${width < TILE_WIDTH ? `.p/${width}` : ''}`;
}

/** Returns the largest power of two below `size`. */
const leftSize = (size) => 2 ** ((size - 1).toString(2).length - 1);
const nodeHash = (left, right) => sha256([1], left, right);
const follows = async (entry, previous) => String(entry.prev) === await entryCid(previous.bytes);
const isIncluded = async (proof, checkpoint) => verifyInclusion({ ...proof, leaf: await leafHash(proof.bytes) }, checkpoint);
