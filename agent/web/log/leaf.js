// Verifies the proof of a leaf, by section 7 of docs/round-format.md.

import { isSignedBy, leafHash, treeRoot, verifyInclusion } from '../common/verifier.js';
import { bigEndian, decodeCbor, ensure, equal, join, sha256, toHex } from '../common/verifier/bytes.js';
import { LOG, parseEntry, parseKey, parseProof } from '../common/verifier/formats.js';
import { hasLaterVersion, isHashes, isText, mapOf } from './decode.js';
import { summarize, uint64 } from './facts.js';
import { inlined } from './history.js';

/** @import { Entry, Leaf, Log } from './types.js' */

const PROOF_SIZE_MAX = 1 << 16;
const LEAF_SIZE = 89;
const RECORD_SIZE = 24;
const SECONDS_MAX = 3_162_240_000;
const ROUND_SIZE = 48;
const DEPTH_MAX = 256;
const OUTCOMES = /** @type {const} */ (['waiting', 'delivered', 'failed', 'stopped', 'suspended', 'no_key', 'left', 'removed']);

const isProof = mapOf({
  v: (version) => version === 1,
  round: isText,
  leaf: (leaf) => leaf instanceof Uint8Array && leaf.length >= LEAF_SIZE,
  salt: (salt) => isHashes(salt) && salt.length === 32,
  path: isHashes,
});

/**
 * @param {string} rounds origin of the log of rounds
 * @param {Log} log
 * @returns {Promise<Uint8Array>}
 */
export const labelOf = (rounds, { origin, tenant }) => sha256(`souverain/round-label/v1\n${rounds}\n${origin}\n${toHex(tenant)}\n`);

/**
 * Returns the leaf that a signed round has under a label. Throws a `VerifyError` unless the proof shows that.
 * @param {Uint8Array} file
 * @param {Uint8Array} label
 * @param {string[]} keys verifier keys of the log of rounds
 * @returns {Promise<Leaf>}
 */
export async function openLeaf(file, label, keys) {
  ensure(!hasLaterVersion(file), 'the proof has a later version', 'later-version');
  const proof = file.length <= PROOF_SIZE_MAX && decodeCbor(new Uint8Array(file));
  ensure(isProof(proof), 'the proof is malformed');
  const { bytes, index, hashes, checkpoint } = parseProof(proof.round);
  const entry = parseEntry(bytes);
  const root = rootOfRound({ ...entry, subjects: entry.subject?.map((/** @type {{ bytes: Uint8Array }} */ cid) => cid.bytes) ?? [] });
  ensure(root, 'the entry of the round is malformed');
  ensure(proof.path.length <= 32 * DEPTH_MAX && equal(await rootOfPath(label, proof), root), 'the path does not lead to the root of the round');

  let isSigned = false;
  for (const key of await Promise.all(keys.map((text) => parseKey(text, LOG)))) isSigned ||= key.name === checkpoint.origin && await isSignedBy(checkpoint, key);
  const isIncluded = entry.seq === index && await verifyInclusion({ leaf: await leafHash(bytes), index, hashes }, checkpoint);
  ensure(isSigned && isIncluded, 'the log of rounds did not sign the round');
  const fresh = shortPromises(proof.leaf);
  return { entry: bytes, outcome: OUTCOMES[proof.leaf[0]], size: Number(bigEndian(proof.leaf.subarray(1, 9))), bytes: proof.leaf, fresh };
}

/**
 * Reads the short promises at the end of a leaf, up to the first bytes that are no record.
 * @param {Uint8Array} leaf
 * @returns {Leaf['fresh']}
 */
function shortPromises(leaf) {
  const plans = new Map();
  let rest = leaf.subarray(LEAF_SIZE);
  while (rest.length >= RECORD_SIZE) {
    const [maxAgeS, currentMs, length] = [rest, rest.subarray(8), rest.subarray(16)].map((bytes) => Number(bigEndian(bytes.subarray(0, 8))));
    const name = rest.subarray(RECORD_SIZE, RECORD_SIZE + length);
    const plan = new TextDecoder('utf-8', { ignoreBOM: true }).decode(name);
    if (maxAgeS === 0 || maxAgeS > SECONDS_MAX || name.length < length || !equal(join(plan), name)) break;
    plans.set(plan, { plan, maxAgeS, currentMs });
    rest = rest.subarray(RECORD_SIZE + length);
  }
  return [...plans.values()];
}

/**
 * Returns true if a leaf has the root and the facts of the entries that it covers.
 * @param {Leaf} leaf
 * @param {Log} log a whole log
 */
export async function statesLog({ size, bytes }, log) {
  if (size > log.entries.length) return false;
  const covered = log.entries.slice(0, size);
  const { maxAgeS, delivered, chain } = summarize(covered);
  const root = await (size > 0 ? treeRoot(covered) : sha256());
  return equal(join(uint64(size), uint64(maxAgeS), uint64(delivered), root, chain), bytes.subarray(1, LEAF_SIZE));
}

/**
 * Returns the root of the map, unless the entry is no round.
 * @param {Pick<Entry, 'seq' | 'action' | 'outcome' | 'subjects'>} entry
 */
export function rootOfRound({ seq, action, outcome, subjects }) {
  const value = inlined(subjects.slice(1));
  const isRound = action === 'round' && outcome === 'ok' && value.length >= ROUND_SIZE && bigEndian(value.subarray(32, 40)) < seq;
  return isRound ? value.subarray(0, 32) : undefined;
}

/**
 * @param {Uint8Array} label
 * @param {Record<'leaf' | 'salt' | 'path', Uint8Array>} proof
 */
async function rootOfPath(label, { leaf, salt, path }) {
  let node = await sha256([0], label, salt, leaf);
  for (let depth = path.length / 32 - 1; depth >= 0; depth--) {
    const sibling = path.subarray(32 * depth, 32 * depth + 32);
    const isRight = (label[depth >> 3] & (0x80 >> (depth % 8))) !== 0;
    node = await (isRight ? sha256([1], sibling, node) : sha256([1], node, sibling));
  }
  return node;
}
