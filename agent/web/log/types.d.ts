// Types of the functions that index.js exports. Times are milliseconds since 1970.

/**
 * `code` of the `VerifyError` that `verifyBundle` throws. Only `invalid` and `forked` say that the data is false.
 *
 * - `invalid`: the bundle was changed, is truncated, or breaks a rule of the log.
 * - `forked`: the bundle proves that the log signed two different histories.
 * - `not-a-bundle`: the file is something else, such as a snapshot.
 * - `all-tenants`: the file is an auditor's bundle of all tenants, which names no snapshot.
 * - `bad-key`, `bad-policy`: the text that the user gave is no log key, or no witness policy.
 * - `other-log`: the key is that of another log.
 * - `other-key`: the log never had this key, as far as the bundle goes.
 * - `no-quorum`: too few witnesses of the policy cosigned.
 * - `later-version`, `too-large`, `unsupported`: this reader cannot verify the bundle.
 */
export type ErrorCode =
  | 'invalid' | 'forked' | 'not-a-bundle' | 'bad-key' | 'bad-policy' | 'other-log' | 'other-key' | 'no-quorum'
  | 'all-tenants' | 'later-version' | 'too-large' | 'unsupported';

export interface Trust {
  /** Verifier key of the log. Without it, the result says only that the bundle is consistent. */
  key?: string;
  /** Text of a witness policy. */
  policy?: string;
}

export interface Entry {
  seq: number;
  cid: string;
  /** Time by the clock of the operator. */
  time: number;
  actor: string;
  action: string;
  outcome: string;
  /** CIDs in binary form. */
  subjects: Uint8Array[];
  epoch: number;
  revoked: boolean;
  /** Index of the first entry that this recovery revokes. */
  revokesFrom?: number;
  bytes: Uint8Array;
  /** Receipt that the actor has signed, with the CID of the entry `deliver`. */
  receipt?: { entry: string; time: number };
}

/** Verified bundle. It has plain data only, so it can pass between a worker and its page. */
export interface Log {
  origin: string;
  /** Random bytes that each entry has. */
  tenant: Uint8Array;
  /** Verifier key of each epoch, from epoch 1. */
  keys: string[];
  /** Verifier key that signed the checkpoint. */
  vkey: string;
  /** False if no key was given: then nothing shows whose log this is. */
  trusted: boolean;
  /** Number of entries of the whole log. */
  size: number;
  /** Index of the first entry of `entries`. */
  first: number;
  /** Roots of the largest subtrees before `first`, in order. */
  before: Uint8Array[];
  entries: Entry[];
  /** Time by which the witnesses of the policy had seen the log. */
  witnessed?: number;
  /** Number of fork proofs that accuse an earlier key, and not the log. */
  forks: number;
  disclosed: { seq: number; name: string; value: Uint8Array }[];
}

export type Signer =
  /** With `revoked`, a thief of the key may have written the only entries about the snapshot. */
  | { status: 'signed' | 'revoked'; action: string; entry: number; time: number; actor: string; vkey: string; plan?: string }
  /** `complete` is false if the bundle has only a part of the log. `until` is the time of its last entry. */
  | { status: 'absent'; complete: boolean; until: number };

export interface Period {
  plan: string;
  state: 'confirmed' | 'unconfirmed' | 'late' | 'missing';
  due: number | null;
  /** Number of periods, which is 1 except after a long outage. */
  count: number;
  delivered: number | null;
  cid: string | null;
  entry: number | null;
  received: number | null;
  /** Fingerprint of the subscriber that signed the receipt. */
  receivedBy: string | null;
  timeBy: 'operator' | 'receipt' | 'witness';
}

export interface Report {
  vkey: string;
  trusted: boolean;
  /** Index of the first entry that was read. Earlier promises are unknown. */
  from: number;
  /** Time until which the log is complete. Later periods are not judged. */
  until: number;
  subscribers: string[];
  confirmed: number;
  unconfirmed: number;
  late: number;
  missing: number;
  /** True if the tenant has left. */
  left: boolean;
  promises: { plan: string; maxAgeS: number; intervalS: number; due: number }[];
  /** Periods of each plan, oldest first. */
  periods: Period[];
}

/**
 * Result of `erasureListStatus`.
 *
 * - `none`: the entries of the bundle name no list.
 * - `missing`: they name one, and none was given.
 * - `newest`, `older`: the list is the last one that they name, or an earlier one.
 * - `unknown`: they name only other lists. The list can be newer than the bundle.
 */
export type ListStatus = 'none' | 'missing' | 'newest' | 'older' | 'unknown';

/** Leaf that is in a signed round. */
export interface Leaf {
  /** Entry of the round. */
  entry: Uint8Array;
  /** Absent for an outcome of a later version. */
  outcome?: 'waiting' | 'delivered' | 'failed' | 'stopped' | 'suspended' | 'no_key' | 'left' | 'removed';
  /** Number of the tenant's entries that the leaf covers. */
  size: number;
  /** Short promises, and the time up to which the last covered delivery of each plan is current. */
  fresh: { plan: string; maxAgeS: number; currentMs: number }[];
  bytes: Uint8Array;
}

/** Result of `findInRound`. */
export type Inclusion =
  /** `later` counts the deliveries that the round does not cover. `key` is that of the log of rounds. */
  | { state: 'included'; round: number; time: number; later: number; key: string; label: string; fresh?: Leaf['fresh']; isPartial?: true }
  /** With `restored`, the round and the log differ in a way that a restore of the server explains. */
  | { state: 'waiting' | 'restored' };
