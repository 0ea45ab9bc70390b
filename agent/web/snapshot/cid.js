// CIDs of version 1 with SHA-256 (docs/format.md, section 2).

/** @import { Bytes } from './types.js' */
import { sha256 } from '@noble/hashes/sha2.js';
import { base32nopad } from '@scure/base';
import { concat, equal } from './bytes.js';
import { ReadError } from './errors.js';

export const RAW = 0x55;
export const DAG_PB = 0x70;
export const CID_SIZE = 36;
export const BLOCK_SIZE_MAX = 1 << 20;

/** The source of a regular expression for the CID of a raw block. */
export const RAW_CID = 'bafkrei[a-h][a-z2-7]{50}[aeimquy4]';
export const NODE_CID = 'bafybei[a-h][a-z2-7]{50}[aeimquy4]';

/** @param {Uint8Array} bytes */
export const cidText = (bytes) => `b${base32nopad.encode(bytes).toLowerCase()}`;

/** @param {string} text */
export function cidBytes(text) {
  if (!/^b[a-z2-7]{57}[aeimquy4]$/.test(text)) throw new ReadError('malformed', 'a CID is invalid');
  return /** @type {Bytes} */ (base32nopad.decode(text.slice(1).toUpperCase()));
}

/**
 * Returns true if a CID with SHA-256 and a codec of one byte begins at `at`.
 * @param {Uint8Array} bytes
 * @param {number} at
 */
export const isCidAt = (bytes, at) =>
  bytes[at] === 1 && bytes[at + 1] < 128 && bytes[at + 2] === 0x12 && bytes[at + 3] === 0x20 && at + CID_SIZE <= bytes.length;

/**
 * @param {number} codec
 * @param {Uint8Array} block
 */
export const cidOf = async (codec, block) => cidText(concat([[1, codec, 0x12, 0x20], await digest(block)]));

/**
 * @param {string} cid
 * @param {Uint8Array} block
 */
export const matches = async (cid, block) => equal(cidBytes(cid).subarray(4), await digest(block));

/** @param {string} cid */
export const changedBlock = (cid) => new ReadError('changed', `the block ${cid} does not match its CID`, cid);

/** @param {string} cid */
export const missingBlock = (cid) => new ReadError('missing', `the block ${cid} is missing`, cid);

/**
 * Returns the block if it matches the CID.
 * @param {string} cid
 * @param {Bytes} block
 */
export async function checked(cid, block) {
  if (block.length > BLOCK_SIZE_MAX || !(await matches(cid, block))) throw changedBlock(cid);
  return block;
}

/** @param {Uint8Array} block */
async function digest(block) {
  // Pages from plain HTTP have no WebCrypto.
  if (!crypto.subtle) return sha256(block);
  return new Uint8Array(await crypto.subtle.digest('SHA-256', /** @type {Bytes} */ (block)));
}
