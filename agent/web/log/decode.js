// Decodes the CAR file of a bundle. It checks the hashes of the blocks, but no signatures and no proofs.

import { Cid, VerifyError, decodeCbor, ensure, equal, sha256, toHex } from '../common/verifier/bytes.js';

/**
 * @typedef {{ cid: Uint8Array, bytes: Uint8Array }} Block
 * @typedef {object} Root
 * @property {string} checkpoint
 * @property {number} first
 * @property {number} count
 * @property {Uint8Array} range
 * @property {{ index: number, proof: Uint8Array }[]} controls
 * @property {string[]} forks
 * @property {{ seq: number, name: string, detail: { salt: Uint8Array, value: Uint8Array } }[]} disclosures
 * @property {number} sealed
 * @typedef {(value: any) => boolean} Test
 */

export const BUNDLE_SIZE_MAX = 256 << 20;
const HEADER_SIZE_MAX = 1024;
const ROOT_SIZE_MAX = 1 << 20;
export const ENTRIES_MAX = 1 << 16;
const CONTROLS_MAX = 8192;
const FORKS_MAX = 16;
const DISCLOSURES_MAX = 1024;
const POLICY_SIZE_MAX = 131072;
const DETAIL_SIZE_MAX = 16384;
const CID_SIZE = 36;
/** Version of a bundle with a signed time. */
const TIMED_VERSION = 3;
/** Starts of CIDs with SHA-256, by their codec. */
const [DAG_CBOR, RAW] = ['01711220', '01551220'];
/** CBOR of the member `kind: "rounds"`, which marks the bundle of all tenants. */
const KIND_ROUNDS = '646b696e6466726f756e6473';

/** @type {Test} */
const isNumber = Number.isSafeInteger;
/** @type {Test} */
export const isText = (value) => typeof value === 'string';
/** @type {Test} */
export const isHashes = (value) => value instanceof Uint8Array && value.length % 32 === 0;
/** @type {(isItem: Test, max: number) => Test} */
const listOf = (isItem, max) => (value) => Array.isArray(value) && value.length <= max && value.every(isItem);
/** @type {(members: Record<string, Test>) => Test} */
export const mapOf = (members) => (map) => typeof map === 'object' && Object.getPrototypeOf(map) === null
  && Object.keys(map).every((name) => Object.hasOwn(members, name))
  && Object.entries(members).every(([name, isValid]) => isValid(map[name]));

const isHeader = mapOf({
  roots: (roots) => listOf((root) => root instanceof Cid && toHex(root.bytes).startsWith(DAG_CBOR), 1)(roots) && roots.length === 1,
  version: (version) => version === 1,
});

const isDisclosure = mapOf({
  v: (version) => version === 1,
  seq: isNumber,
  name: isText,
  detail: mapOf({
    salt: (salt) => isHashes(salt) && salt.length === 32,
    value: (value) => value instanceof Uint8Array && value.length <= DETAIL_SIZE_MAX,
  }),
});

const isRoot = mapOf({
  v: (version) => version === 1 || version === TIMED_VERSION,
  // The reader does not rely on this time.
  time: (time) => time === undefined || (Array.isArray(time) && time.length === 2 && isNumber(time[0]) && time[1] instanceof Uint8Array),
  checkpoint: isText,
  first: isNumber,
  count: (count) => isNumber(count) && count > 0 && count <= ENTRIES_MAX,
  range: isHashes,
  controls: listOf(mapOf({ index: isNumber, proof: isHashes }), CONTROLS_MAX),
  policy: (policy) => policy === undefined || (isText(policy) && policy.length <= POLICY_SIZE_MAX),
  forks: listOf(isText, FORKS_MAX),
  disclosures: listOf(isDisclosure, DISCLOSURES_MAX),
  sealed: (count) => isNumber(count) && count <= ENTRIES_MAX,
});

/**
 * Returns the root block, the blocks of the entries, and those with encrypted details.
 * @param {Uint8Array} file
 * @returns {Promise<{ root: Root, entries: Block[], sealed: Block[] }>}
 */
export async function decodeBundle(file) {
  // The decoder of CBOR relies on `slice` making copies, which that of a `Buffer` does not.
  const reader = new Sections(new Uint8Array(file.buffer, file.byteOffset, file.length));
  const rootCid = readHeader(reader);
  ensure(file.length <= BUNDLE_SIZE_MAX, 'the bundle is too large for this reader', 'too-large');
  const first = await readBlock(reader, DAG_CBOR);
  ensure(equal(first.cid, rootCid), 'the bundle does not begin with its root block');
  const root = decodeRoot(first.bytes);
  const [entries, sealed] = /** @type {Block[][]} */ ([[], []]);
  while (entries.length < root.controls.length + root.count) entries.push(await readBlock(reader, DAG_CBOR));
  while (sealed.length < root.sealed) sealed.push(await readBlock(reader, RAW));
  ensure(reader.rest.length === 0, 'bytes follow the last block of the bundle');
  return { root, entries, sealed };
}

/**
 * Returns true if a map begins with a `v` above 1. It may use types that the decoder does not know.
 * @param {Uint8Array} bytes
 */
export const hasLaterVersion = (bytes) => /^[ab].6176(0[2-9a-f]|1[0-9ab])/.test(toHex(bytes.subarray(0, 4)));

/** Parts of a CAR file, each behind its length. */
class Sections {
  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.rest = bytes;
  }

  next() {
    const last = this.rest.subarray(0, 4).findIndex((byte) => byte < 0x80);
    ensure(last >= 0 && this.rest[last] > 0, 'the bundle is truncated, or a length in it is malformed');
    const length = this.rest.subarray(0, last + 1).reduceRight((sum, byte) => sum * 128 + (byte & 0x7f), 0);
    const section = this.rest.subarray(last + 1, last + 1 + length);
    ensure(section.length === length, 'the bundle is truncated');
    this.rest = this.rest.subarray(last + 1 + length);
    return section;
  }
}

/**
 * Returns the CID of the root block.
 * @param {Sections} reader
 * @returns {Uint8Array}
 */
function readHeader(reader) {
  try {
    const bytes = reader.next();
    const header = bytes.length <= HEADER_SIZE_MAX && decodeCbor(bytes);
    if (isHeader(header)) return header.roots[0].bytes;
  } catch (error) {
    if (!(error instanceof VerifyError)) throw error;
  }
  throw new VerifyError('the file is not the bundle of a log', 'not-a-bundle');
}

/**
 * @param {Sections} reader
 * @param {string} start
 */
async function readBlock(reader, start) {
  const section = reader.next();
  const [cid, bytes] = [section.subarray(0, CID_SIZE), section.subarray(CID_SIZE)];
  ensure(toHex(cid.subarray(0, 4)) === start && equal(cid.subarray(4), await sha256(bytes)), 'a block of the bundle was changed');
  return { cid, bytes };
}

/**
 * @param {Uint8Array} bytes
 * @returns {Root}
 */
function decodeRoot(bytes) {
  const isOfRounds = hasLaterVersion(bytes) && toHex(bytes.subarray(0, ROOT_SIZE_MAX)).includes(KIND_ROUNDS);
  ensure(!isOfRounds, 'the bundle is that of all tenants', 'all-tenants');
  ensure(!hasLaterVersion(bytes) || bytes[3] === TIMED_VERSION, 'the bundle has a later version', 'later-version');
  ensure(bytes.length <= ROOT_SIZE_MAX, 'the root block of the bundle is too long');
  const root = decodeCbor(bytes);
  ensure(isRoot(root) && (root.v === TIMED_VERSION) === ('time' in root), 'the root block of the bundle is malformed');
  return root;
}
