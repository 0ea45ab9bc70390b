// Rows that are `INSERT` statements with literals.

/** @import { Bytes } from './types.js' */
/** @import { Codec } from './cells.js' */
import { startsWith, utf8, viewOf } from './bytes.js';
import { ENCODED, HEX, NULL, NUMBER, byteSet, setCell } from './cells.js';
import { ensure } from './errors.js';

export const QUOTE = 0x27;
export const INVALID = 'a row is not a valid statement';
const [INSERT, VALUES, NULL_WORD, END] = ['INSERT INTO ', ' VALUES(', 'NULL', ');'].map(utf8);
const SMALL = utf8('0.0000');
const HEX_DIGITS = byteSet('0123456789ABCDEFabcdef');
const NUMBER_BYTES = byteSet('0123456789.-+eE');

/**
 * Sets the cell of the literal at `start`, and returns the end of the literal.
 * @typedef {(bytes: Bytes, start: number, end: number, cells: Int32Array, column: number) => number} SplitLiteral
 */

/**
 * @param {string} nameQuote
 * @param {SplitLiteral} splitText for all but NULL, numbers and `X'…'`
 * @param {SplitLiteral} [splitSmall] for a number that begins with `0.0000`, or that a `/` follows
 * @returns {Codec['split']} a number with an exponent is `ENCODED`
 */
export function insertSplitter(nameQuote, splitText, splitSmall) {
  const prefix = new Prefix(nameQuote);
  return (bytes, start, end, cells) => {
    let at = prefix.skip(bytes, start, end);
    for (let column = 0; 3 * column < cells.length; column++) {
      if (column > 0) ensure(bytes[at++] === 0x2c, 'a row has too few values');
      const from = at;
      if (NUMBER_BYTES[bytes[at]]) {
        let kind = NUMBER;
        for (; NUMBER_BYTES[bytes[at]]; at++) if (bytes[at] > 0x39) kind = ENCODED;
        if (splitSmall && isSmall(bytes, from, at)) at = splitSmall(bytes, from, end, cells, column);
        else setCell(cells, column, kind, from, at);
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

/** @type {(bytes: Bytes, start: number, end: number) => boolean} */
function isSmall(bytes, start, end) {
  return bytes[end] === 0x2f || (end - start > SMALL.length && startsWith(bytes, SMALL, bytes[start] === 0x2d ? start + 1 : start));
}

/** The text before the values. It is often half of a row, and the same in each, so it is compared eight bytes at a time. */
class Prefix {
  #quote;
  #length = 0;
  /** The last word overlaps the one before it. */
  #words = new Float64Array(0);
  #bytes = new Uint8Array(0);
  #view = viewOf(this.#bytes);

  /** @param {string} nameQuote */
  constructor(nameQuote) {
    this.#quote = nameQuote.charCodeAt(0);
  }

  /**
   * Returns the position of the first value.
   * @type {(bytes: Bytes, start: number, end: number) => number}
   */
  skip(bytes, start, end) {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#view = viewOf(bytes);
    }
    const isKnown = this.#length > 0 && start + this.#length <= end && this.#isAt(start);
    if (!isKnown) this.#learn(start, valuesStart(bytes, start, end, this.#quote));
    return start + this.#length;
  }

  /** @type {(start: number, end: number) => void} */
  #learn(start, end) {
    const wordAt = (/** @type {number} */ at) => this.#view.getFloat64(Math.min(start + 8 * at, end - 8), true);
    this.#length = end - start;
    this.#words = new Float64Array(Math.ceil(this.#length / 8)).map((_, at) => wordAt(at));
  }

  /** @param {number} start */
  #isAt(start) {
    const words = this.#words;
    const view = this.#view;
    const last = words.length - 1;
    for (let at = 0; at < last; at++) if (view.getFloat64(start + 8 * at, true) !== words[at]) return false;
    return view.getFloat64(start + this.#length - 8, true) === words[last];
  }
}
