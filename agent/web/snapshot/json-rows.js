// Rows of plain files: one JSON object in each line (docs/format.md, section 9.3). `JSON.parse` would round their numbers.

/** @import { Bytes, Column } from './types.js' */
/** @import { Codec } from './cells.js' */
import { fromUtf8, startsWith, utf8 } from './bytes.js';
import { ENCODED, NULL, NUMBER, TEXT, byteSet, setCell } from './cells.js';
import { ReadError, ensure } from './errors.js';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const NULL_WORD = utf8('null');
const SPACE = byteSet(' \t\r');
const NUMBER_BYTES = byteSet('0123456789.-+eE');
const [OPENING, CLOSING] = [byteSet('[{'), byteSet(']}')];
const INVALID = 'a row is not a JSON object';
const ABSENT = -1;

/**
 * @param {Column[]} columns
 * @returns {Codec}
 */
export function jsonCodec(columns) {
  const names = columns.map(({ name }) => utf8(JSON.stringify(name)));
  const positions = new Map(columns.map(({ name }, column) => [name, column]));
  return {
    split(bytes, start, end, cells) {
      cells.fill(ABSENT);
      let at = skipSpace(bytes, start);
      ensure(bytes[at] === 0x7b, INVALID);
      at = skipSpace(bytes, at + 1);
      for (let column = 0, more = bytes[at] !== 0x7d; more; column++) {
        const isExpected = column < names.length && startsWith(bytes, names[column], at);
        const nameEnd = isExpected ? at + names[column].length : stringEnd(bytes, at, end);
        if (!isExpected) column = positions.get(parse(bytes.subarray(at, nameEnd)).value) ?? ABSENT;
        ensure(cells[3 * column] === ABSENT, 'a row has a name twice, or one that is no column');
        at = skipSpace(bytes, nameEnd);
        ensure(bytes[at] === 0x3a, INVALID);
        at = skipSpace(bytes, splitValue(bytes, skipSpace(bytes, at + 1), end, cells, column));
        more = bytes[at] === 0x2c;
        if (more) at = skipSpace(bytes, at + 1);
      }
      ensure(bytes[at] === 0x7d && skipSpace(bytes, at + 1) === end, INVALID);
      for (let i = 0; i < cells.length; i += 3) if (cells[i] === ABSENT) cells[i] = NULL;
    },
    decode(cell) {
      const { json, value } = parse(cell);
      return typeof value === 'string' ? value : { json };
    },
  };
}

/** @param {Bytes} bytes */
function parse(bytes) {
  const json = fromUtf8(bytes) ?? '';
  try {
    return { json, value: JSON.parse(json) };
  } catch {
    throw new ReadError('malformed', INVALID);
  }
}

/** @type {(bytes: Bytes, at: number) => number} */
function skipSpace(bytes, at) {
  while (SPACE[bytes[at]]) at++;
  return at;
}

/** @type {(bytes: Bytes, start: number, end: number) => number} */
function stringEnd(bytes, start, end) {
  let at = start + 1;
  for (; at < end && bytes[at] !== QUOTE; at++) if (bytes[at] === BACKSLASH) at++;
  ensure(bytes[start] === QUOTE && at < end, INVALID);
  return at + 1;
}

/**
 * Returns the end of the value.
 * @param {Bytes} bytes
 * @param {number} start
 * @param {number} end
 * @param {Int32Array} cells
 * @param {number} column
 */
function splitValue(bytes, start, end, cells, column) {
  let at = start;
  let kind = ENCODED;
  if (bytes[start] === QUOTE) {
    for (at++; at < end && bytes[at] !== QUOTE && bytes[at] !== BACKSLASH; ) at++;
    if (bytes[at] === QUOTE) {
      setCell(cells, column, TEXT, start + 1, at);
      return at + 1;
    }
    at = stringEnd(bytes, start, end);
  } else if (NUMBER_BYTES[bytes[start]]) {
    for (kind = NUMBER; NUMBER_BYTES[bytes[at]]; ) at++;
  } else if (startsWith(bytes, NULL_WORD, start)) {
    [at, kind] = [start + NULL_WORD.length, NULL];
  } else if (OPENING[bytes[start]]) {
    let depth = 0;
    do {
      ensure(at < end, INVALID);
      depth += OPENING[bytes[at]] - CLOSING[bytes[at]];
      at = bytes[at] === QUOTE ? stringEnd(bytes, at, end) : at + 1;
    } while (depth > 0);
  } else {
    while (bytes[at] >= 0x61 && bytes[at] <= 0x7a) at++;
  }
  setCell(cells, column, kind, start, at);
  return at;
}
