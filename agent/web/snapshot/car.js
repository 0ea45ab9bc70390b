// The header and the sections of CAR files (docs/format.md, section 11).

/** @import { Bytes, Ranges } from './types.js' */
import { concat, equal, readVarint, startsWith, utf8, varint, viewOf } from './bytes.js';
import { BLOCK_SIZE_MAX, CID_SIZE, changedBlock, checked, cidText, isCidAt, missingBlock } from './cid.js';
import { ReadError } from './errors.js';

const HEADER_SIZE_MAX = 64 << 10;
const SECTION_HEAD_MAX = 8 + CID_SIZE;
const READ_SIZE = 1 << 20;
const ROOTS = concat([[0x65], utf8('roots')]);
const VERSION = concat([[0x67], utf8('version')]);
const V2_PRAGMA = concat([[0x0a, 0xa1], VERSION, [2]]);
const V2_HEADER_END = 51;

/**
 * @typedef {{ roots: string[], start: number, end: number }} CarHeader The sections lie from `start` to `end`.
 * @typedef {{ cid?: string, offset: number, length: number }} Section The range of a block. Other hash functions give no `cid`.
 */

/**
 * Reads the headers of all blocks. For large files, `CarSearch` is faster.
 * @param {Ranges} blob
 */
export async function indexCar(blob) {
  const { roots, start, end } = await readHeader(blob);
  /** @type {Map<string, Section>} */
  const index = new Map();
  for await (const section of sections(blob, start, end)) if (section.cid) index.set(section.cid, section);
  return {
    roots,
    cids: () => [...index.keys()],
    has: (/** @type {string} */ cid) => index.has(cid),
    block: (/** @type {string} */ cid) => readBlock(blob, cid, index.get(cid)),
  };
}

/**
 * Returns a block after checking it.
 * @param {Ranges} blob
 * @param {string} cid
 * @param {{ offset: number, length: number }} [range]
 */
export async function readBlock(blob, cid, range) {
  if (!range) throw missingBlock(cid);
  if (range.length > BLOCK_SIZE_MAX) throw changedBlock(cid);
  if (range.offset + range.length > blob.size) throw truncated();
  return checked(cid, await readRange(blob, range.offset, range.offset + range.length));
}

/**
 * @param {Ranges} blob
 * @param {number} start
 * @param {number} end
 * @returns {Promise<Bytes>}
 */
export async function readRange(blob, start, end) {
  try {
    return new Uint8Array(await blob.slice(start, end).arrayBuffer());
  } catch (error) {
    if (error instanceof ReadError) throw error;
    throw new ReadError('unreadable', `cannot read the file: ${error instanceof Error ? error.message : error}`);
  }
}

export const truncated = () => new ReadError('truncated', 'the file ends too early');

/**
 * @param {Ranges} blob
 * @returns {Promise<CarHeader>}
 */
export async function readHeader(blob) {
  let bytes = await readRange(blob, 0, HEADER_SIZE_MAX);
  let [base, end] = [0, blob.size];
  if (bytes.length === 0) throw truncated();
  if (startsWith(bytes, V2_PRAGMA)) {
    if (bytes.length < V2_HEADER_END) throw truncated();
    base = Number(viewOf(bytes).getBigUint64(27, true));
    end = base + Number(viewOf(bytes).getBigUint64(35, true));
    if (base < V2_HEADER_END || !Number.isSafeInteger(end)) throw notCar();
    if (base >= blob.size) throw truncated();
    bytes = await readRange(blob, base, base + HEADER_SIZE_MAX);
  }
  const length = readVarint(bytes, 0);
  if (!length) throw notCar();
  const header = bytes.subarray(length.end, length.end + length.value);
  if (equal(header.subarray(0, -1), concat([[0xa1], VERSION]))) throw unknownVersion(header[header.length - 1]);
  if (header[0] !== 0xa2 || !(startsWith(header, ROOTS, 1) || startsWith(header, VERSION, 1))) throw notCar();
  if (header.length < length.value) throw bytes.length < HEADER_SIZE_MAX ? truncated() : notCar();
  return { roots: parseRoots(header), start: base + length.end + length.value, end };
}

/**
 * Yields the sections of a range, and throws if the last one is cut off.
 * @param {Ranges} blob
 * @param {number} start the beginning of a section
 * @param {number} end
 * @returns {AsyncGenerator<Section>}
 */
export async function* sections(blob, start, end) {
  const available = Math.min(end, blob.size);
  let [base, bytes] = [start, new Uint8Array(0)];
  for (let at = start; at < end; ) {
    if (at + SECTION_HEAD_MAX > base + bytes.length) [base, bytes] = [at, await readRange(blob, at, Math.min(at + READ_SIZE, available))];
    const length = readVarint(bytes, at - base);
    // Some writers fill the end with zeros.
    if (length?.value === 0) return;
    if (!length || base + length.end + length.value > available) throw truncated();
    const known = length.value >= CID_SIZE && isCidAt(bytes, length.end);
    const cid = known ? cidText(bytes.subarray(length.end, length.end + CID_SIZE)) : undefined;
    yield { cid, offset: base + length.end + CID_SIZE, length: length.value - CID_SIZE };
    at = base + length.end + length.value;
  }
}

/**
 * Returns the size of the section of a block.
 * @param {number} length
 */
export const sectionSize = (length) => varint(CID_SIZE + length).length + CID_SIZE + length;

const notCar = () => new ReadError('not-a-snapshot', 'the file is not a CAR file');

/** @param {number} version */
const unknownVersion = (version) => new ReadError('unknown-version', `the CAR file has the unknown version ${version}`);

/**
 * Decodes the DAG-CBOR map `{roots, version}`.
 * @param {Uint8Array} header
 */
function parseRoots(header) {
  const versionFirst = startsWith(header, VERSION, 1);
  const versionAt = versionFirst ? 1 : header.length - VERSION.length - 1;
  let at = versionFirst ? VERSION.length + 2 : 1;
  if (!startsWith(header, VERSION, versionAt) || !startsWith(header, ROOTS, at)) throw notCar();
  if (header[versionAt + VERSION.length] !== 1) throw unknownVersion(header[versionAt + VERSION.length]);
  at += ROOTS.length;
  /** @param {number} major */
  const item = (major) => {
    const head = header[at++];
    if (head >> 5 !== major || (head & 31) > 24 || at >= header.length + Number((head & 31) < 24)) throw notCar();
    return (head & 31) < 24 ? head & 31 : header[at++];
  };
  const roots = [];
  for (let count = item(4); count > 0; count--) {
    if (item(6) !== 42) throw notCar();
    const length = item(2);
    roots.push(cidText(header.subarray(at + 1, at + length)));
    at += length;
  }
  return roots;
}
