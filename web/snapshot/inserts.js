// Rows that are `INSERT` statements with literals.

/** @import { Bytes } from './types.js' */
/** @import { Codec } from './cells.js' */
import { startsWith, utf8 } from './bytes.js';
import { ENCODED, HEX, NULL, NUMBER, byteSet, setCell } from './cells.js';
import { ensure } from './errors.js';

export const QUOTE = 0x27;
export const INVALID = 'a row is not a valid statement';
const [INSERT, VALUES, NULL_WORD, END] = ['INSERT INTO ', ' VALUES(', 'NULL', ');'].map(utf8);
const HEX_DIGITS = byteSet('0123456789ABCDEFabcdef');
const NUMBER_BYTES = byteSet('0123456789.-+eE');

/**
 * Sets the cell of the literal at `start`, and returns the end of the literal.
 * @typedef {(bytes: Bytes, start: number, end: number, cells: Int32Array, column: number) => number} SplitLiteral
 */

/**
 * @param {string} nameQuote
 * @param {SplitLiteral} splitText for all but NULL, numbers and `X'…'`
 * @returns {Codec['split']} a number with an exponent is `ENCODED`
 */
export function insertSplitter(nameQuote, splitText) {
  /** @type {Uint8Array | undefined} */
  let prefix;
  return (bytes, start, end, cells) => {
    if (!prefix || !startsWith(bytes, prefix, start)) prefix = bytes.slice(start, valuesStart(bytes, start, end, nameQuote.charCodeAt(0)));
    let at = start + prefix.length;
    for (let column = 0; 3 * column < cells.length; column++) {
      if (column > 0) ensure(bytes[at++] === 0x2c, 'a row has too few values');
      const from = at;
      if (NUMBER_BYTES[bytes[at]]) {
        let kind = NUMBER;
        for (; NUMBER_BYTES[bytes[at]]; at++) if (bytes[at] > 0x39) kind = ENCODED;
        setCell(cells, column, kind, from, at);
      } else if (bytes[at] === NULL_WORD[0] && startsWith(bytes, NULL_WORD, at)) {
        at += NULL_WORD.length;
        setCell(cells, column, NULL, from, from);
      } else if (bytes[at] === 0x58 && bytes[at + 1] === QUOTE) {
        at = hexEnd(bytes, at + 2);
        setCell(cells, column, HEX, from + 2, at - 1);
      } else at = splitText(bytes, at, end, cells, column);
    }
    ensure(at + END.length === end && startsWith(bytes, END, at), INVALID);
  };
}

/**
 * Returns the position after some pairs of hexadecimal digits and a quote.
 * @param {Bytes} bytes
 * @param {number} start
 */
export function hexEnd(bytes, start) {
  let at = start;
  while (HEX_DIGITS[bytes[at]]) at++;
  ensure(bytes[at] === QUOTE && (at - start) % 2 === 0, INVALID);
  return at + 1;
}

/** @type {(bytes: Bytes, start: number, end: number, nameQuote: number) => number} */
function valuesStart(bytes, start, end, nameQuote) {
  ensure(startsWith(bytes, INSERT, start), INVALID);
  let at = start;
  for (let quoted = false; quoted || !startsWith(bytes, VALUES, at); at++) {
    ensure(at < end, INVALID);
    if (bytes[at] === nameQuote) quoted = !quoted;
  }
  return at + VALUES.length;
}
