// The one valid encoding of UnixFS nodes (docs/format.md, section 3).

import { concat, equal, fromLatin1, latin1, readVarint, varint } from './bytes.js';
import { BLOCK_SIZE_MAX, CID_SIZE, DAG_PB, RAW, cidBytes, cidText, isCidAt } from './cid.js';
import { ensure } from './errors.js';

export const DIRECTORY = 1;
export const FILE = 2;
export const SHARD = 5;
const FILE_BLOCKS_MAX = 1024;
const NAME_SIZE_MAX = 255;

/**
 * @typedef {{ name: string, cid: string, size: number }} Link `name` has one character for each byte, and `size` is `tsize`.
 * @typedef {{ type: number, links: Link[] }} Node
 */

/**
 * @param {Uint8Array} block
 * @returns {Node}
 */
export function parseNode(block) {
  const fields = new Fields(block);
  const links = [];
  while (fields.next() === 0x12) links.push(parseLink(new Fields(fields.bytes(0x12))));
  const type = new Fields(fields.bytes(0x0a)).number(0x08);
  if (type === FILE) checkFile(links);
  else checkNames(type, links);
  // All other fields follow from the links.
  ensure(equal(encodeNode({ type, links }), block), 'a directory node has an unknown or wrong field');
  return { type, links };
}

/** @param {Node} node */
export function encodeNode({ type, links }) {
  const unixfs = [0x08, type];
  if (type === FILE) unixfs.push(0x18, ...varint(totalSize(links)), ...links.flatMap(({ size }) => [0x20, ...varint(size)]));
  if (type === SHARD) unixfs.push(...field(0x12, slotBits(links)), 0x28, 0x22, 0x30, ...varint(256));
  const encoded = links.map(({ name, cid, size }) =>
    field(0x12, concat([field(0x0a, cidBytes(cid)), field(0x12, fromLatin1(name)), [0x18], varint(size)])),
  );
  return concat([...encoded, field(0x0a, unixfs)]);
}

/** @param {Link[]} links */
export const totalSize = (links) => links.reduce((sum, { size }) => sum + size, 0);

/** @type {(tag: number, bytes: ArrayLike<number>) => Uint8Array} */
const field = (tag, bytes) => concat([[tag], varint(bytes.length), bytes]);

/** @param {Link[]} links */
function slotBits(links) {
  const bits = new Uint8Array(32);
  for (const { name } of links) {
    const slot = parseInt(name.slice(0, 2), 16);
    bits[31 - (slot >> 3)] |= 1 << (slot & 7);
  }
  return bits.subarray(bits.findIndex(Boolean));
}

/** @param {Fields} fields */
function parseLink(fields) {
  const cid = fields.bytes(0x0a);
  ensure(cid.length === CID_SIZE && isCidAt(cid, 0) && [RAW, DAG_PB].includes(cid[1]), 'a link has an unknown kind of CID');
  return { cid: cidText(cid), name: latin1(fields.bytes(0x12)), size: fields.number(0x18) };
}

/** @param {Link[]} links */
function checkFile(links) {
  ensure(links.length >= 2 && links.length <= FILE_BLOCKS_MAX, 'a file has too few or too many blocks');
  for (const [i, { name, cid, size }] of links.entries()) {
    const fits = i < links.length - 1 ? size === BLOCK_SIZE_MAX : size > 0 && size <= BLOCK_SIZE_MAX;
    ensure(fits && name === '' && cid.startsWith('bafkrei'), 'a file has an invalid block');
  }
}

/**
 * @param {number} type
 * @param {Link[]} links
 */
function checkNames(type, links) {
  ensure(type === DIRECTORY || (type === SHARD && links.length), 'a node is neither a directory nor a file');
  let previous = '';
  for (const link of links) {
    const [key, name] = type === SHARD ? [link.name.slice(0, 2), link.name.slice(2)] : [link.name, link.name];
    ensure(type === DIRECTORY || /^[0-9A-F]{2}$/.test(key), 'a shard has an invalid slot');
    ensure(key && name.length <= NAME_SIZE_MAX && !/^\.\.?$|[/\0]/.test(name), 'a directory has an impossible name');
    ensure(previous < key, 'the entries of a directory are not in order');
    previous = key;
  }
}

/** A reader of Protocol Buffers. */
class Fields {
  #at = 0;
  #bytes;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.#bytes = bytes;
  }

  next() {
    return this.#bytes[this.#at];
  }

  /** @param {number} tag */
  number(tag) {
    ensure(this.next() === tag, 'a directory node lacks a field');
    const number = readVarint(this.#bytes, this.#at + 1);
    ensure(number, 'a directory node has an invalid varint');
    this.#at = number.end;
    return number.value;
  }

  /** @param {number} tag */
  bytes(tag) {
    const length = this.number(tag);
    this.#at += length;
    ensure(this.#at <= this.#bytes.length, 'a directory node is cut off');
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}
