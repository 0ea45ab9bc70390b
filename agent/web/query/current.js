// The row at which a scan stands. It decodes a value only when asked, and reads short numbers straight from their bytes.

/** @import { Cells } from '../snapshot/cells.js' */
/** @import { Bytes, Cursor } from '../snapshot/types.js' */
/** @import { LogicalTable, RowId } from './types.js' */
import { BOOLEAN, HEX, NULL, NUMBER, TEXT, TIME } from '../snapshot/cells.js';
import { dateKey } from './dates.js';
import { SAFE_DIGITS, toDouble } from './decimals.js';
import { shortAscii, shortFolded } from './letters.js';
import { keyText, shownText } from './show.js';

const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const LETTER_T = 0x74;
const POWERS_OF_TEN = Array.from({ length: SAFE_DIGITS + 1 }, (_, power) => Number(`1e${power}`));

export class Current {
  /** The range of the line in `cells.bytes`, without its LF. */
  start = 0;
  end = 0;
  /** @type {Cursor} */
  cursor = { offset: 0, row: 0 };
  /** The result of `readShort`. */
  units = 0;
  scale = 0;

  /**
   * @param {LogicalTable} table
   * @param {number} part
   * @param {Cells} cells
   */
  constructor(table, part, cells) {
    this.columns = table.columns;
    this.positions = table.parts[part].positions;
    this.part = part;
    this.cells = cells;
  }

  /** @type {(bytes: Bytes, start: number, end: number, cursor: Cursor) => void} */
  load(bytes, start, end, cursor) {
    this.start = start;
    this.end = end;
    this.cursor = cursor;
    this.cells.load(bytes, start, end);
  }

  /** @returns {RowId} */
  id() {
    return { part: this.part, offset: this.cursor.offset, row: this.cursor.row };
  }

  /** @param {RowId} other */
  isAfter({ part, offset }) {
    return (this.part - part || this.cursor.offset - offset) > 0;
  }

  row() {
    return this.positions.map((position) => this.cells.value(position));
  }

  /**
   * Returns the kind of a cell, as in cells.js.
   * @param {number} column
   */
  kind(column) {
    return this.cells.spans[3 * this.positions[column]];
  }

  /**
   * Returns true for NULL and for empty text.
   * @param {number} column
   */
  isEmpty(column) {
    const { spans } = this.cells;
    const at = 3 * this.positions[column];
    return spans[at] === NULL || (spans[at] !== HEX && spans[at + 1] === spans[at + 2]);
  }

  /**
   * Returns the text as it is shown. That of NULL is empty.
   * @param {number} column
   */
  text(column) {
    const { bytes, spans } = this.cells;
    const position = this.positions[column];
    const kind = spans[3 * position];
    const start = spans[3 * position + 1];
    const end = spans[3 * position + 2];
    if (kind === BOOLEAN) return bytes[start] === LETTER_T ? 'true' : 'false';
    const isPlain = kind === TEXT || (kind === NUMBER && end - start <= SAFE_DIGITS);
    const ascii = isPlain ? shortAscii(bytes, start, end) : undefined;
    return shownText(ascii ?? this.cells.value(position), this.columns[column]) ?? '';
  }

  /**
   * Returns the folded text of a cell that is short, and has neither a label nor translations.
   * @param {number} column
   */
  plainFolded(column) {
    const { bytes, spans } = this.cells;
    const at = 3 * this.positions[column];
    const { kind, values } = this.columns[column];
    const text = spans[at] === TEXT && kind === 'text' && !values ? shortFolded(bytes, spans[at + 1], spans[at + 2]) : undefined;
    return text?.[0] === '{' || text?.[0] === '[' ? undefined : text;
  }

  /**
   * Returns a date in a form that sorts as text.
   * @param {number} column
   */
  date(column) {
    const { bytes, spans } = this.cells;
    const at = 3 * this.positions[column];
    const isPlain = spans[at] === TIME || (spans[at] === TEXT && !this.columns[column].notation);
    return dateKey((isPlain && shortAscii(bytes, spans[at + 1], spans[at + 2])) || this.text(column));
  }

  /**
   * Returns the same text for rows with equal values in these columns, or null if one is empty.
   * @param {number[]} columns
   */
  key(columns) {
    if (columns.length === 1) return keyText(this.text(columns[0]), this.columns[columns[0]]) || null;
    return joinKey(columns.map((column) => keyText(this.text(column), this.columns[column])));
  }

  /**
   * Returns the nearest double, or NaN.
   * @param {number} column
   */
  number(column) {
    return this.readShort(column) ? this.units / POWERS_OF_TEN[this.scale] : toDouble(this.text(column));
  }

  /**
   * Sets `units` and `scale`, and returns true, if a cell is a plain number with few digits.
   * @param {number} column
   */
  readShort(column) {
    const { bytes, spans } = this.cells;
    const span = 3 * this.positions[column];
    const end = spans[span + 2];
    const isNegative = bytes[spans[span + 1]] === MINUS;
    const start = spans[span + 1] + Number(isNegative);
    if ((spans[span] !== NUMBER && spans[span] !== TEXT) || start >= end || end - spans[span + 1] > SAFE_DIGITS) return false;
    let units = 0;
    let scale = 0;
    for (let at = start; at < end; at++) {
      const digit = bytes[at] - ZERO;
      if (digit >= 0 && digit <= 9) units = units * 10 + digit;
      else if (bytes[at] === POINT && scale === 0 && at + 1 < end) scale = end - at - 1;
      else return false;
    }
    this.units = isNegative ? -units : units;
    this.scale = scale;
    return true;
  }
}

/** @param {string[]} texts */
export function joinKey(texts) {
  if (texts.includes('')) return null;
  return texts.length === 1 ? texts[0] : JSON.stringify(texts);
}
