// Rows of SQLite: `INSERT` statements with literals (docs/format.md, section 9.2).

/** @import { Bytes, Value } from './types.js' */
/** @import { Codec } from './cells.js' */
import { latin1, startsWith, utf8 } from './bytes.js';
import { ENCODED, TEXT, fromHex, setCell, textOf } from './cells.js';
import { ensure } from './errors.js';
import { INVALID, QUOTE, hexEnd, insertSplitter } from './inserts.js';

const [CAST, AS_TEXT] = ["CAST(X'", ' AS TEXT)'].map(utf8);

/**
 * @param {string} before the beginning of the script
 * @returns {Codec}
 */
export function sqliteCodec(before) {
  const encoding = /^PRAGMA encoding ?= ?['"](UTF-16[lb]e)['"]/im.exec(before)?.[1] ?? 'utf-8';
  const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  return {
    split: insertSplitter('"', splitText),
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
    for (at = bytes.indexOf(QUOTE, at + 1); at >= 0 && bytes[at + 1] === QUOTE; at = bytes.indexOf(QUOTE, at + 2)) escaped = true;
    ensure(at >= 0 && at < end, INVALID);
    setCell(cells, column, escaped ? ENCODED : TEXT, escaped ? start : start + 1, at);
    return at + 1;
  }
  ensure(startsWith(bytes, CAST, start), INVALID);
  at = hexEnd(bytes, start + CAST.length);
  ensure(startsWith(bytes, AS_TEXT, at), INVALID);
  setCell(cells, column, ENCODED, start, at + AS_TEXT.length);
  return at + AS_TEXT.length;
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
