// Lists of extents (docs/format.md, sections 7 and 14).

import { RAW_CID } from './cid.js';
import { ensure } from './errors.js';
import { HASH, NUMBER, splitLines, toNumber } from './lines.js';

export const EXTENTS_MAX = 16_384;
/** More than the longest valid list. */
export const LIST_SIZE_MAX = 1 << 20;
const SEGMENTS_MAX = 1024;
const SEGMENT_SIZE_MAX = 960 << 10;
const SEGMENT_LINE = new RegExp(`^segment (${RAW_CID}) ${NUMBER} ${HASH}$`);
const EXTENT_LINE = new RegExp(`^${NUMBER} ${NUMBER} ${NUMBER}(?: ${NUMBER})?$`);
const VERSION_1_LINE = new RegExp(`^(${RAW_CID}) ${NUMBER} ${NUMBER} ${HASH}$`);

/**
 * @typedef {{ cid: string, length: number, hash: string }} Segment
 * @typedef {object} Extent
 * @property {Segment} segment
 * @property {number} offset in the segment
 * @property {number} length
 * @property {number} start the total length of the earlier extents of the list
 * @property {number} [covers] in a path index
 * @property {number} [rows] in version 1
 */

/**
 * @param {Uint8Array} bytes
 * @param {number} version
 * @returns {Extent[]}
 */
export function parseList(bytes, version) {
  const lines = splitLines(bytes, 'list');
  const extents = version === 1 ? parseVersion1(lines) : parseVersion2(lines);
  let start = 0;
  for (const extent of extents) {
    extent.start = start;
    start += extent.length;
  }
  return extents;
}

/**
 * @param {string} cid
 * @param {string} digits
 * @param {string} hash
 */
function segmentOf(cid, digits, hash) {
  const length = Number(digits);
  ensure(length > 0 && length <= SEGMENT_SIZE_MAX, 'a segment is empty or too large');
  return { cid, length, hash };
}

/** @param {string[]} lines */
function parseVersion1(lines) {
  ensure(lines.length <= SEGMENTS_MAX, 'a list has too many segments');
  return lines.map((line) => {
    const match = VERSION_1_LINE.exec(line);
    ensure(match, 'a list has an invalid line');
    const [segment, rows] = [segmentOf(match[1], match[2], match[4]), Number(match[3])];
    ensure(rows <= segment.length, 'a segment has more rows than bytes');
    return { segment, offset: 0, length: segment.length, start: 0, rows };
  });
}

/** @param {string[]} lines */
function parseVersion2(lines) {
  /** @type {Segment[]} */
  const segments = [];
  const extents = [];
  for (const [i, line] of lines.entries()) {
    const declared = SEGMENT_LINE.exec(line);
    if (declared) {
      ensure(lines[i + 1]?.startsWith(`${segments.length} `), 'a list does not use a segment in the next line');
      segments.push(segmentOf(declared[1], declared[2], declared[3]));
      continue;
    }
    const match = EXTENT_LINE.exec(line);
    ensure(match, 'a list has an invalid line');
    const [segment, offset, length] = [segments[Number(match[1])], Number(match[2]), Number(match[3])];
    ensure(segment && length > 0 && offset + length <= segment.length, 'an extent is empty or outside of its segment');
    ensure(match[4] !== '0', 'an extent of a path index covers nothing');
    extents.push({ segment, offset, length, start: 0, covers: match[4] ? toNumber(match[4]) : undefined });
  }
  ensure(segments.length <= SEGMENTS_MAX && extents.length <= EXTENTS_MAX, 'a list has too many segments or extents');
  ensure(new Set(segments.map(({ cid }) => cid)).size === segments.length, 'a list has a segment twice');
  return extents;
}
