// The positions of the values in a row. Saving copies most values as bytes, which is several times as fast as making strings.

/** @import { Bytes, Value } from './types.js' */
import { fromUtf8, latin1 } from './bytes.js';

/** The kinds of cells. The engine decodes `ENCODED` and the kinds after it. */
export const NULL = 0;
export const TEXT = 1;
export const NUMBER = 2;
export const HEX = 3;
export const ENCODED = 4;
/** A timestamp of PostgreSQL in the common era, and its `t` or `f`. */
export const TIME = 5;
export const BOOLEAN = 6;

/**
 * @typedef {object} Codec The syntax of the rows of one table.
 * @property {(bytes: Bytes, start: number, end: number, cells: Int32Array) => void} split
 *   Writes kind, start and end of each value of a line. `end` is the position of its LF.
 * @property {(cell: Bytes, column: number) => Value} decode
 */

/** The current row of a table. */
export class Cells {
  /** @type {Bytes} */
  bytes = new Uint8Array(0);
  #codec;

  /**
   * @param {Codec} codec
   * @param {number} count
   */
  constructor(codec, count) {
    this.#codec = codec;
    this.count = count;
    this.spans = new Int32Array(3 * count);
  }

  /**
   * @param {Bytes} bytes
   * @param {number} start
   * @param {number} end
   */
  load(bytes, start, end) {
    this.bytes = bytes;
    this.#codec.split(bytes, start, end, this.spans);
  }

  /**
   * @param {number} column
   * @returns {Value}
   */
  value(column) {
    const kind = this.spans[3 * column];
    if (kind === NULL) return null;
    const cell = this.bytes.subarray(this.spans[3 * column + 1], this.spans[3 * column + 2]);
    if (kind === TEXT) return textOf(cell);
    if (kind === NUMBER) return { number: latin1(cell) };
    return kind === HEX ? fromHex(cell) : this.#codec.decode(cell, column);
  }

  row() {
    const row = [];
    for (let column = 0; column < this.count; column++) row.push(this.value(column));
    return row;
  }
}

/**
 * @param {Int32Array} cells
 * @param {number} column
 * @param {number} kind
 * @param {number} start
 * @param {number} end
 */
export function setCell(cells, column, kind, start, end) {
  cells[3 * column] = kind;
  cells[3 * column + 1] = start;
  cells[3 * column + 2] = end;
}

/**
 * Returns text, or a copy of bytes that are not UTF-8.
 * @param {Bytes} bytes
 */
export const textOf = (bytes) => fromUtf8(bytes) ?? bytes.slice();

/** @param {Uint8Array} digits valid ones, in any letter case */
export function fromHex(digits) {
  const bytes = new Uint8Array(digits.length >> 1);
  for (let i = 0; i < bytes.length; i++) {
    const high = digits[2 * i];
    const low = digits[2 * i + 1];
    bytes[i] = (((high & 15) + 9 * (high >> 6)) << 4) | ((low & 15) + 9 * (low >> 6));
  }
  return bytes;
}

/**
 * Returns a table with 1 for each of the characters.
 * @param {string} characters
 */
export function byteSet(characters) {
  const set = new Uint8Array(256);
  for (const character of characters) set[character.charCodeAt(0)] = 1;
  return set;
}
