// Rows of SQLite: `INSERT` statements with literals (docs/format.md, section 9.2).

/** @import { Bytes, Value } from './types.js' */
/** @import { Codec } from './cells.js' */
import { latin1, startsWith, utf8 } from './bytes.js';
import { ENCODED, HEX, NULL, NUMBER, TEXT, byteSet, fromHex, setCell, textOf } from './cells.js';
import { ensure } from './errors.js';

const QUOTE = 0x27;
const [INSERT, VALUES, NULL_WORD, CAST, AS_TEXT, END] = ['INSERT INTO ', ' VALUES(', 'NULL', "CAST(X'", ' AS TEXT)', ');'].map(utf8);
const HEX_DIGITS = byteSet('0123456789ABCDEFabcdef');
const NUMBER_BYTES = byteSet('0123456789.-+eE');
const INVALID = 'a row of SQLite is not a valid statement';

/**
 * @param {string} before the beginning of the script
 * @returns {Codec}
 */
export function sqliteCodec(before) {
  const encoding = /^PRAGMA encoding ?= ?['"](UTF-16[lb]e)['"]/im.exec(before)?.[1] ?? 'utf-8';
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  /** @type {Uint8Array | undefined} */
  let prefix;
  return {
    split(bytes, start, end, cells) {
      if (!prefix || !startsWith(bytes, prefix, start)) prefix = bytes.slice(start, valuesStart(bytes, start, end));
      let at = start + prefix.length;
      for (let column = 0; 3 * column < cells.length; column++) {
        if (column > 0) ensure(bytes[at++] === 0x2c, 'a row has too few values');
        at = splitLiteral(bytes, at, end, cells, column);
      }
      ensure(at + END.length === end && startsWith(bytes, END, at), INVALID);
    },
    decode(cell) {
      if (cell[0] !== CAST[0]) return decodeLiteral(cell);
      const bytes = fromHex(cell.subarray(CAST.length, -AS_TEXT.length - 1));
      try {
        return decoder.decode(bytes);
      } catch {
        return bytes;
      }
    },
  };
}

/**
 * @param {Bytes} bytes
 * @param {number} start
 * @param {number} end
 */
function valuesStart(bytes, start, end) {
  ensure(startsWith(bytes, INSERT, start), INVALID);
  let at = start;
  for (let quoted = false; quoted || !startsWith(bytes, VALUES, at); at++) {
    ensure(at < end, INVALID);
    if (bytes[at] === 0x22) quoted = !quoted;
  }
  return at + VALUES.length;
}

/**
 * Returns the end of the literal.
 * @param {Bytes} bytes
 * @param {number} start
 * @param {number} end
 * @param {Int32Array} cells
 * @param {number} column
 */
function splitLiteral(bytes, start, end, cells, column) {
  const first = bytes[start];
  let at = start;
  if (first === QUOTE) {
    let escaped = false;
    for (at = bytes.indexOf(QUOTE, at + 1); at >= 0 && bytes[at + 1] === QUOTE; at = bytes.indexOf(QUOTE, at + 2)) escaped = true;
    ensure(at >= 0 && at < end, INVALID);
    setCell(cells, column, escaped ? ENCODED : TEXT, escaped ? start : start + 1, at);
    return at + 1;
  }
  if (NUMBER_BYTES[first]) {
    let kind = NUMBER;
    for (; NUMBER_BYTES[bytes[at]]; at++) if (bytes[at] > 0x39) kind = ENCODED;
    setCell(cells, column, kind, start, at);
    return at;
  }
  if (startsWith(bytes, NULL_WORD, start)) {
    setCell(cells, column, NULL, start, start);
    return start + NULL_WORD.length;
  }
  const isBlob = first === 0x58 && bytes[start + 1] === QUOTE;
  ensure(isBlob || startsWith(bytes, CAST, start), INVALID);
  const digits = start + (isBlob ? 2 : CAST.length);
  for (at = digits; HEX_DIGITS[bytes[at]]; ) at++;
  ensure(bytes[at] === QUOTE && (at - digits) % 2 === 0 && (isBlob || startsWith(bytes, AS_TEXT, at + 1)), INVALID);
  if (isBlob) setCell(cells, column, HEX, digits, at);
  else setCell(cells, column, ENCODED, start, at + 1 + AS_TEXT.length);
  return at + 1 + (isBlob ? 0 : AS_TEXT.length);
}

/**
 * Decodes text with doubled quotes, or a number with an exponent. Such a number has more digits than its value needs.
 * @param {Bytes} cell
 * @returns {Value}
 */
function decodeLiteral(cell) {
  if (cell[0] !== QUOTE) {
    const value = Number(latin1(cell));
    return { number: Math.abs(value) >= 1e21 ? String(value).replace('e+', 'e') : `${value}${Number.isInteger(value) ? '.0' : ''}` };
  }
  const text = textOf(cell.subarray(1));
  return typeof text === 'string' ? text.replaceAll("''", "'") : text;
}
