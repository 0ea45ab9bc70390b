// Reads what the entries of a log say about snapshots and deliveries. docs/delivery-protocol.md specifies these entries.

import { sha256 } from '@noble/hashes/sha2.js';
import { base32, base58 } from '@scure/base';
import { verifySignature } from '../common/verifier.js';
import { Cid, bigEndian, equal, join, toHex } from '../common/verifier/bytes.js';
import { editorText } from '../snapshot/text.js';

/**
 * @import { Entry, ListStatus, Log, Signer } from './types.js'
 * @typedef {{ maxAgeS: number, intervalS: number }} Terms
 * @typedef {{ kind: 'promise', plan: string, time: number, terms: Terms | null }} Promised
 * @typedef {{ kind: 'delivery', plan: string, time: number, seq: number, root: string, receipt?: { time: number, node: string } }} Delivery
 * @typedef {object} History
 * @property {(Promised | Delivery)[]} events
 * @property {{ node: string, fingerprint: string }[]} subscribers
 * @property {boolean} left
 * @property {number} end time of the last entry
 */

/** Actions whose first subject is a snapshot that the node has made. */
const MAKING = ['deliver', 'export', 'anonymize', 'rewrite'];
/** Maximum of the times in a promise: a hundred years. */
const SECONDS_MAX = 100 * 366 * 24 * 60 * 60;
/** Start of a peer id that contains a key of Ed25519. */
const PEER_ID_START = '002408011220';
const FINGERPRINT_SIZE = 10;
const HASH_IDENTITY = 0;

/**
 * Returns the entry that says that a snapshot was delivered, or else that it was made.
 * @param {Log} log
 * @param {string} root
 * @returns {Signer}
 */
export function findSigner(log, root) {
  const isAbout = (/** @type {Entry} */ entry) => MAKING.includes(entry.action) && isOk(entry) && cidText(entry.subjects[0]) === root;
  const rank = (/** @type {Entry} */ { revoked, action }) => 2 * Number(revoked) + Number(action !== 'deliver');
  const [entry] = log.entries.filter(isAbout).sort((left, right) => rank(left) - rank(right));
  if (!entry) return { status: 'absent', complete: log.entries.length === log.size, until: readHistory(log).end };
  const { action, seq, time, actor, epoch, revoked, subjects } = entry;
  const plan = action === 'deliver' ? { plan: planOf(subjects) } : {};
  return { status: revoked ? 'revoked' : 'signed', action, entry: seq, time, actor, vkey: log.keys[epoch - 1], ...plan };
}

/**
 * Compares a list of erasures with those that a tenant's log has signed.
 * @param {Log} log
 * @param {Uint8Array} [list]
 * @returns {ListStatus}
 */
export function erasureListStatus(log, list) {
  const signed = log.entries.filter((entry) => entry.action === 'deliver.erasures' && isOk(entry) && !entry.revoked);
  if (signed.length === 0) return 'none';
  if (!list) return 'missing';
  const digest = join([1, 0x55, 0x12, 32], sha256(join(editorText(list))));
  const position = signed.findLastIndex((entry) => equal(entry.subjects[0], digest));
  if (position < 0) return 'unknown';
  return position === signed.length - 1 ? 'newest' : 'older';
}

/**
 * Collects the promises and the deliveries. Ignores revoked and malformed entries, which promise and prove nothing.
 * @param {Log} log
 */
export function readHistory(log) {
  /** @type {History} */
  const history = { events: [], subscribers: [], left: false, end: 0 };
  /** @type {Map<string, Delivery>} */
  const deliveries = new Map();
  for (const entry of log.entries.filter(({ revoked }) => !revoked)) {
    const { seq, time, action, actor, subjects, receipt } = entry;
    history.end = time;
    if (!isOk(entry)) continue;
    const confirmed = receipt && deliveries.get(receipt.entry);
    if (confirmed && receipt.time < (confirmed.receipt?.time ?? Infinity)) confirmed.receipt = { time: receipt.time, node: actor };
    if (action === 'deliver' && subjects.length >= 2) {
      /** @type {Delivery} */
      const delivery = { kind: 'delivery', plan: planOf(subjects), time, seq, root: cidText(subjects[0]) };
      deliveries.set(entry.cid, delivery);
      history.events.push(delivery);
    }
    if (action === 'promise') history.events.push(...readPromise(entry));
    if (action === 'subscribe') history.subscribers.push({ node: actor, fingerprint: fingerprint(subjects[0]) });
    history.left ||= action === 'leave';
  }
  return history;
}

/**
 * Returns the receipt in an entry, if its actor has signed it.
 * @param {Entry} entry
 */
export async function verifyReceipt({ action, actor, subjects }) {
  const [bytes, key] = action === 'deliver.receipt' ? [inlined(subjects), publicKey(actor)] : [];
  if (!key || bytes?.length !== 72 || subjects.length < 2) return undefined;
  const [entry, time] = [cidText(subjects[1]), bigEndian(bytes.subarray(64))];
  const isSigned = await verifySignature(key, join(`souverain/receipt/v1\n${entry}\n${time}\n`), bytes.slice(0, 64));
  return isSigned ? { entry, time: Number(time) } : undefined;
}

/**
 * @param {Entry} entry
 * @returns {Promised[]}
 */
export function readPromise({ subjects, time }) {
  const bytes = inlined(subjects);
  const parts = /^\+?(\d+) \+?(\d+) ([^]*)$/.exec(lossyText(bytes));
  if (!parts || !equal(join(parts[0]), bytes)) return [];
  const [maxAgeS, intervalS] = [Number(parts[1]), Number(parts[2])];
  if (Math.max(maxAgeS, intervalS) > SECONDS_MAX) return [];
  return [{ kind: 'promise', plan: parts[3], time, terms: maxAgeS > 0 && intervalS > 0 ? { maxAgeS, intervalS } : null }];
}

/** @param {string} peerId */
function publicKey(peerId) {
  const bytes = /^[1-9A-HJ-NP-Za-km-z]+$/.test(peerId) ? base58.decode(peerId) : new Uint8Array();
  return bytes.length === 38 && toHex(bytes).startsWith(PEER_ID_START) ? bytes.slice(6) : undefined;
}

/** @param {Uint8Array} cid */
function fingerprint(cid) {
  const { digest } = multihash(cid);
  const start = digest.length < FINGERPRINT_SIZE ? new Uint8Array(FINGERPRINT_SIZE) : digest.subarray(0, FINGERPRINT_SIZE);
  return base32.encode(start).toLowerCase().replace(/.{4}(?=.)/g, '$&-');
}

/**
 * Joins the bytes that some CIDs contain in place of a hash.
 * @param {Uint8Array[]} subjects
 * @returns {Uint8Array}
 */
export function inlined(subjects) {
  return join(...subjects.map(multihash).filter(({ code }) => code === HASH_IDENTITY).map(({ digest }) => digest));
}

/**
 * Returns the first byte of the hash function, and the digest. The decoder of CBOR has checked the form of the CID.
 * @param {Uint8Array} cid
 */
export function multihash(cid) {
  const after = (/** @type {number} */ start) => cid.findIndex((byte, index) => index >= start && byte < 0x80) + 1;
  const start = cid[0] === 1 ? after(1) : 0;
  return { code: cid[start], digest: cid.subarray(after(start) + 1) };
}

export const isOk = (/** @type {Entry} */ { outcome, subjects }) => outcome === 'ok' && subjects.length > 0;
const cidText = (/** @type {Uint8Array} */ bytes) => String(new Cid(bytes));
const lossyText = (/** @type {Uint8Array} */ bytes) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
export const planOf = (/** @type {Uint8Array[]} */ subjects) => lossyText(inlined(subjects.slice(2)));
