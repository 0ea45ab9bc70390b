// Computes what a leaf must say about the log of a tenant, by sections 3 and 4 of docs/round-format.md.

import { sha256 } from '@noble/hashes/sha2.js';
import { ensure, equal, join } from '../common/verifier/bytes.js';
import { inlined, isOk, multihash, planOf, readPromise } from './history.js';

/** @import { Entry } from './types.js' */

const KINDS = { promise: 1, delivery: 2, receipt: 3, left: 4, revoked: 5 };
const ID_SIZE = 8;

/**
 * Returns the hash over the facts of some entries, the age in their strictest promise, and the time of their last delivery.
 * @param {Entry[]} entries
 */
export function summarize(entries) {
  /** @type {Entry[]} */
  let stated = [];
  /** @type {Uint8Array} */
  let chain = new Uint8Array(32);
  let delivered = 0;
  for (const entry of entries) {
    const fact = factOf(entry);
    if (!fact) continue;
    chain = sha256(join('souverain/round-fact/v1\n', chain, fact));
    if (fact[0] === KINDS.delivery) delivered = entry.time;
    if (fact[0] === KINDS.promise) stated.push(entry);
    const { revokesFrom } = entry;
    if (revokesFrom !== undefined) stated = stated.filter(({ seq }) => seq < revokesFrom);
  }
  const promises = new Map(stated.flatMap(readPromise).map(({ plan, terms }) => [plan, terms?.maxAgeS]));
  const [maxAgeS = 0] = [...promises.values()].filter((age) => age !== undefined).sort((left, right) => left - right);
  return { chain, maxAgeS, delivered };
}

/**
 * Returns the bytes of the fact that an entry states, if any.
 * @param {Entry} entry
 * @returns {Uint8Array | undefined}
 */
export function factOf(entry) {
  const { seq, time, action, subjects, receipt, revokesFrom, bytes } = entry;
  const fact = (/** @type {number} */ kind, first = uint64(0), second = uint64(0), plan = '') => join([kind], uint64(seq), uint64(time), first, second, plan);
  if (revokesFrom !== undefined) return fact(KINDS.revoked, uint64(revokesFrom));
  if (!isOk(entry)) return undefined;
  if (action === 'promise') {
    const [promised] = readPromise(entry);
    return promised && fact(KINDS.promise, uint64(promised.terms?.maxAgeS ?? 0), uint64(promised.terms?.intervalS ?? 0), promised.plan);
  }
  if (action === 'deliver' && subjects.length >= 2) {
    const plan = planOf(subjects);
    const isText = equal(join(plan), inlined(subjects.slice(2)));
    return isText ? fact(KINDS.delivery, sha256(bytes).slice(0, ID_SIZE), uint64(0), plan) : undefined;
  }
  if (receipt) {
    const id = multihash(subjects[1]).digest.slice(0, ID_SIZE);
    return id.length === ID_SIZE ? fact(KINDS.receipt, id, inlined(subjects).slice(64)) : undefined;
  }
  return action === 'leave' ? fact(KINDS.left) : undefined;
}

/**
 * @param {number} number
 * @returns {Uint8Array}
 */
export function uint64(number) {
  ensure(Number.isSafeInteger(number), 'a number in the log is too large for this page', 'unsupported');
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, BigInt(number));
  return new Uint8Array(view.buffer);
}
