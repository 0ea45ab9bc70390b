// Rows of SQLite: `INSERT` statements with literals (docs/format.md, section 9.2).

/** @import { Bytes, Value } from './types.js' */
/** @import { Codec } from './cells.js' */
import { latin1, startsWith, utf8 } from './bytes.js';
import { ENCODED, TEXT, byteSet, fromHex, setCell, textOf } from './cells.js';
import { ensure } from './errors.js';
import { INVALID, QUOTE, hexEnd, insertSplitter } from './inserts.js';

const [CAST, AS_TEXT] = ["CAST(X'", ' AS TEXT)'].map(utf8);
const QUOTIENT_BYTES = byteSet('0123456789.-/');
const REAL_LENGTH_MAX = 512;

/**
 * @param {string} before the beginning of the script
 * @returns {Codec}
 */
export function sqliteCodec(before) {
  const encoding = /^PRAGMA encoding ?= ?['"](UTF-16[lb]e)['"]/im.exec(before)?.[1] ?? 'utf-8';
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return {
    split: insertSplitter('"', splitText, splitSmall),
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

/** @type {import('./inserts.js').SplitLiteral} */
function splitText(bytes, start, end, cells, column) {
  let at = start;
  if (bytes[start] === QUOTE) {
    let escaped = false;
    // A loop is faster than `indexOf` for short texts.
    for (at++; at < end; at++) {
      if (bytes[at] !== QUOTE) continue;
      if (bytes[at + 1] !== QUOTE) break;
      escaped = true;
      at++;
    }
    ensure(at < end, INVALID);
    setCell(cells, column, escaped ? ENCODED : TEXT, escaped ? start : start + 1, at);
    return at + 1;
  }
  ensure(startsWith(bytes, CAST, start), INVALID);
  at = hexEnd(bytes, start + CAST.length);
  ensure(startsWith(bytes, AS_TEXT, at), INVALID);
  setCell(cells, column, ENCODED, start, at + AS_TEXT.length);
  return at + AS_TEXT.length;
}

/** @type {import('./inserts.js').SplitLiteral} */
function splitSmall(bytes, start, _end, cells, column) {
  let at = start;
  while (QUOTIENT_BYTES[bytes[at]]) at++;
  setCell(cells, column, ENCODED, start, at);
  return at;
}

/**
 * Returns the shortest text of a real, as the program spells it. A literal with an exponent has more digits than its value needs,
 * and a value below 1e-290 is an integer divided by powers of two.
 * @param {Bytes} cell
 */
function realText(cell) {
  ensure(cell.length <= REAL_LENGTH_MAX, INVALID);
  const value = latin1(cell).split('/').map(Number).reduce((quotient, divisor) => quotient / divisor);
  ensure(!Number.isNaN(value), INVALID);
  if (Math.abs(value) < 1e-4 || Math.abs(value) >= 1e16) return value.toExponential().replace('e+', 'e');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

/**
 * Decodes text with doubled quotes, or a real.
 * @param {Bytes} cell
 * @returns {Value}
 */
function decodeLiteral(cell) {
  if (cell[0] !== QUOTE) return { number: realText(cell) };
  const text = textOf(cell.subarray(1));
  return typeof text === 'string' ? text.replaceAll("''", "'") : text;
}
