// The headers of a tar archive in GNU format (docs/format.md, section 9.1).

/** @import { Entry } from './types.js' */
import { latin1 } from './bytes.js';
import { ensure } from './errors.js';
import { pathOf } from './paths.js';

const BLOCK = 512;
const LONG_NAME_SIZE_MAX = 1 << 20;
const PAX_SIZE_MAX = 16 << 20;
const RECORDS_MAX = 3;
const REGIONS_MAX = 1 << 20;
/** @type {Map<string, Entry['kind']>} */
const KINDS = new Map([['0', 'file'], ['\0', 'file'], ['S', 'file'], ['1', 'hardlink'], ['2', 'symlink'], ['5', 'directory'], ['6', 'fifo']]);

/**
 * @typedef {{ bytes(start: number, length: number): Promise<Uint8Array> }} Archive
 * @typedef {{ start: number, length: number }} Region A part of a file that is not a hole.
 * @typedef {object} Member
 * @property {Entry} entry
 * @property {string} link the target, with one character for each byte
 * @property {number} dataOffset the position in the archive of the regions, which follow each other
 * @property {Region[]} regions
 */

/**
 * Returns the entry at `offset`, or null at the end of the archive.
 * @param {Archive} archive
 * @param {number} offset
 * @returns {Promise<Member | null>}
 */
export async function readMember(archive, offset) {
  /** @type {Record<string, Uint8Array | undefined>} */
  const records = {};
  for (let at = offset, count = 0; ; count++) {
    const header = await archive.bytes(at, BLOCK);
    if (count === 0 && header.every((byte) => byte === 0)) return null;
    checkSum(header);
    const [type, stored] = [String.fromCharCode(header[156]), numberAt(header, 124, 12)];
    ensure(stored >= 0, 'a tar header has a negative size');
    at += BLOCK;
    if ('LKx'.includes(type)) {
      ensure(count < RECORDS_MAX && stored <= (type === 'x' ? PAX_SIZE_MAX : LONG_NAME_SIZE_MAX), 'a tar header is too long');
      records[type] = await archive.bytes(at, stored);
      at += padded(stored);
      continue;
    }
    const kind = KINDS.get(type);
    ensure(kind && (kind === 'file' || stored === 0), 'a tar header has an unknown type');
    const { regions, size, dataOffset } =
      type === 'S' ? await readRegions(archive, header, at) : { regions: [{ start: 0, length: stored }], size: stored, dataOffset: at };
    ensure(regions.reduce((sum, { length }) => sum + length, 0) === stored, 'the regions of a sparse file have a wrong size');
    const entry = {
      kind,
      ...pathOf(nameOf(records.L ?? header.subarray(0, 100))),
      mode: numberAt(header, 100, 8) & 0o7777,
      size,
      mtime: (records.x && paxTime(latin1(records.x))) ?? numberAt(header, 136, 12),
      offset,
      length: dataOffset + padded(stored) - offset,
    };
    return { entry, link: nameOf(records.K ?? header.subarray(157, 257)), dataOffset, regions };
  }
}

/** @param {number} size */
const padded = (size) => Math.ceil(size / BLOCK) * BLOCK;

/** @param {Uint8Array} field */
function nameOf(field) {
  const end = field.indexOf(0);
  return latin1(end < 0 ? field : field.subarray(0, end));
}

/** @param {Uint8Array} header */
function checkSum(header) {
  let sum = 0;
  for (let at = 0; at < BLOCK; at++) sum += header[at];
  for (let at = 148; at < 156; at++) sum += 0x20 - header[at];
  ensure(sum === numberAt(header, 148, 8), 'a tar header has a wrong checksum');
}

/**
 * Reads an octal number, or one in base 256 with a sign.
 * @param {Uint8Array} header
 * @param {number} start
 * @param {number} length
 */
function numberAt(header, start, length) {
  let value = 0;
  if (header[start] & 0x80) {
    value = (header[start] & 0x3f) - (header[start] & 0x40);
    for (let at = start + 1; at < start + length; at++) value = value * 256 + header[at];
    ensure(Number.isSafeInteger(value), 'a tar header has too large a number');
    return value;
  }
  for (let at = start; at < start + length && header[at] !== 0; at++) {
    if (header[at] === 0x20) continue;
    ensure(header[at] >= 0x30 && header[at] <= 0x37, 'a tar header has an invalid number');
    value = value * 8 + header[at] - 0x30;
  }
  return value;
}

/** @param {string} records */
function paxTime(records) {
  for (let at = 0; at < records.length; ) {
    const length = parseInt(records.slice(at, at + 10), 10);
    ensure(length > 0 && records[at + length - 1] === '\n', 'a pax record is invalid');
    const time = /^\d+ mtime=(-?\d+(?:\.\d+)?)\n$/.exec(records.slice(at, at + length));
    if (time) return Number(time[1]);
    at += length;
  }
  return undefined;
}

/**
 * Reads the map of a sparse file: 4 regions in its header, and 21 in each further block.
 * @param {Archive} archive
 * @param {Uint8Array} header
 * @param {number} at the end of the header
 */
async function readRegions(archive, header, at) {
  const size = numberAt(header, 483, 12);
  const regions = [];
  let end = 0;
  for (let [block, first, last] = [header, 386, 482]; ; [block, first, last] = [await archive.bytes((at += BLOCK) - BLOCK, BLOCK), 0, 504]) {
    for (let field = first; field < last && block[field] !== 0; field += 24) {
      const region = { start: numberAt(block, field, 12), length: numberAt(block, field + 12, 12) };
      ensure(region.start >= end && region.length >= 0 && regions.length < REGIONS_MAX, 'a sparse file has an invalid region');
      end = region.start + region.length;
      regions.push(region);
    }
    if (!block[last]) break;
  }
  ensure(end <= size, 'a sparse file has a region behind its end');
  return { regions, size, dataOffset: at };
}
