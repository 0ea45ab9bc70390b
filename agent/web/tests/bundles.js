// Takes bundles apart and joins them, so that tests can forge one whose blocks match their CIDs.

import { createHash } from 'node:crypto';
import { Cid } from '../common/verifier/bytes.js';
import { vector } from './support.js';

const sha256 = (...parts) => createHash('sha256').update(Buffer.concat(parts)).digest();
export const vectorText = (name) => Buffer.from(vector(`log/${name}`)).toString();
export const vectorLines = (name) => vectorText(name).trimEnd().split('\n').map((line) => line.split(' '));
export const ENTRIES = vectorLines('entries.txt').map((fields) => Buffer.from(fields[4], 'hex'));
/** Entries of the test vectors that change keys. */
const CONTROLS = [0, 3, 6];

/** Returns the root block and the entries of a bundle with a range of the test vectors. */
export function vectorBundle(first = 0, count = ENTRIES.length) {
  const controls = CONTROLS.filter((index) => index < first || index >= first + count);
  const root = {
    v: 1,
    checkpoint: vectorText('checkpoint'),
    first,
    count,
    range: Buffer.concat(rangeProof(ENTRIES, first, first + count)),
    controls: controls.map((index) => ({ index, proof: Buffer.concat(inclusionProof(ENTRIES, index)) })),
    forks: [],
    disclosures: [],
    sealed: 0,
  };
  return { root, entries: [...controls.map((index) => ENTRIES[index]), ...ENTRIES.slice(first, first + count)] };
}

/** Returns a CAR file. `root` is a map, or its bytes. */
export function encodeBundle({ root, entries }) {
  const blocks = [root instanceof Uint8Array ? root : encodeCbor(root), ...entries];
  const cidOf = (bytes) => Buffer.concat([Buffer.of(1, 0x71, 0x12, 32), sha256(bytes)]);
  const sections = [encodeCbor({ roots: [new Cid(cidOf(blocks[0]))], version: 1 }), ...blocks.map((bytes) => Buffer.concat([cidOf(bytes), bytes]))];
  const varint = (number) => (number < 128 ? [number] : [(number & 127) | 128, ...varint(number >> 7)]);
  return Buffer.concat(sections.flatMap((section) => [Buffer.from(varint(section.length)), section]));
}

export function encodeCbor(value) {
  const head = (type, number) => {
    const size = [0, 1, 2, 4, 8].find((bytes) => number < (bytes === 0 ? 24 : 256 ** bytes));
    const argument = Buffer.from(number.toString(16).padStart(2 * size, '0'), 'hex');
    return size === 0 ? Buffer.of((type << 5) | number) : Buffer.concat([Buffer.of((type << 5) | (24 + Math.log2(size))), argument]);
  };
  if (typeof value === 'number') return head(0, value);
  if (value instanceof Uint8Array) return Buffer.concat([head(2, value.length), value]);
  if (typeof value === 'string') return Buffer.concat([head(3, Buffer.byteLength(value)), Buffer.from(value)]);
  if (Array.isArray(value)) return Buffer.concat([head(4, value.length), ...value.map(encodeCbor)]);
  if (value instanceof Cid) return Buffer.concat([head(6, 42), encodeCbor(Buffer.of(0, ...value.bytes))]);
  const pairs = Object.entries(value).map((pair) => Buffer.concat(pair.map(encodeCbor))).sort(Buffer.compare);
  return Buffer.concat([head(5, pairs.length), ...pairs]);
}

function halves(entries) {
  const half = 2 ** Math.ceil(Math.log2(entries.length) - 1);
  return [entries.slice(0, half), entries.slice(half)];
}

function treeRoot(entries) {
  return entries.length === 1 ? sha256(Buffer.of(0), entries[0]) : sha256(Buffer.of(1), ...halves(entries).map(treeRoot));
}

function rangeProof(entries, start, end) {
  if (end <= 0 || start >= entries.length) return [treeRoot(entries)];
  if (entries.length === 1) return [];
  const [left, right] = halves(entries);
  return [...rangeProof(left, start, end), ...rangeProof(right, start - left.length, end - left.length)];
}

function inclusionProof(entries, index) {
  if (entries.length === 1) return [];
  const [left, right] = halves(entries);
  return index < left.length ? [...inclusionProof(left, index), treeRoot(right)] : [...inclusionProof(right, index - left.length), treeRoot(left)];
}
