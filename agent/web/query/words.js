// Finds typed words in rows. A look at the bytes rules out most rows before any text is decoded.

/** @import { Bytes } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { LogicalTable } from './types.js' */
import { HEX, NULL, NUMBER, TEXT, TIME } from '../snapshot/cells.js';
import { fold, matcher } from '../snapshot/text.js';
import { comparison } from './comparisons.js';
import { readDate } from './dates.js';
import { SAFE_DIGITS } from './decimals.js';
import { ACCENTED, FOLDED, FOLDED_ACCENTED } from './letters.js';
import { spellings } from './show.js';
import { isDated, isNumeric, readNumber } from './typed.js';

const BACKSLASH = 0x5c;
/** The state of the search has one bit for each letter. */
const CLUE_LENGTH_MAX = 30;

/** The longest run of ASCII without spaces in a typed text. Each match has it in one cell. */
export class Clue {
  #masks = new Int32Array(128);
  #text;
  #needsIsoTime;

  /** @param {string} typed */
  constructor(typed) {
    const runs = fold(typed).match(/[!-~]+/g) ?? [''];
    this.#text = runs.reduce((longest, run) => (run.length > longest.length ? run : longest)).slice(0, CLUE_LENGTH_MAX);
    // PostgreSQL stores a space for the `T`, and no minutes of the zone.
    this.#needsIsoTime = /^[-+:.\dt]+$/.test(this.#text) && /t|:0?0?$|^00?$/.test(this.#text);
    for (const [at, letter] of [...this.#text].entries()) this.#masks[letter.charCodeAt(0)] |= 1 << at;
  }

  /**
   * Returns false only if a cell cannot match.
   * @param {Current} row
   * @param {number} column
   */
  mayBeIn(row, column) {
    const { bytes, spans } = row.cells;
    const at = 3 * row.positions[column];
    const kind = spans[at];
    if (kind === NULL || kind === HEX) return false;
    if (!this.#text) return true;
    const info = row.columns[column];
    const isShortNumber = kind === NUMBER && spans[at + 2] - spans[at + 1] <= SAFE_DIGITS;
    const isPlain = kind === TEXT || isShortNumber || (kind === TIME && !this.#needsIsoTime);
    const isShownAsStored = isPlain && !info.notation && !info.values && info.kind !== 'boolean';
    const found = isShownAsStored ? this.#isInBytes(bytes, spans[at + 1], spans[at + 2]) : undefined;
    return found ?? spellings(row.text(column), info).some((text) => fold(text).includes(this.#text));
  }

  /**
   * Searches with the Shift-And algorithm. Returns undefined at a character that must be decoded.
   * @type {(bytes: Bytes, start: number, end: number) => boolean | undefined}
   */
  #isInBytes(bytes, start, end) {
    const masks = this.#masks;
    const whole = 1 << (this.#text.length - 1);
    let state = 0;
    for (let at = start; at < end; at++) {
      const letter = bytes[at] === ACCENTED ? FOLDED_ACCENTED[bytes[++at]] : FOLDED[bytes[at]];
      if (letter === 0 || letter === BACKSLASH) return undefined;
      state = ((state << 1) | 1) & masks[letter];
      if (state & whole) return true;
    }
    return false;
  }
}

/** A search in all columns of a table: for words, and for the number or the date that the text can mean. */
export class RowSearch {
  #clue;
  #words;
  #matches;
  #columns;
  #values;

  /**
   * @param {LogicalTable} table
   * @param {string} text
   * @param {string} locale
   */
  constructor({ columns }, text, locale) {
    const number = readNumber(text, locale);
    const date = readDate(text, locale);
    this.#clue = new Clue(text);
    this.#words = fold(text).split(' ').filter(Boolean);
    this.#matches = matcher(text.trim());
    this.#columns = [...columns.keys()].filter((at) => {
      const { isHidden, kind, type, values } = columns[at];
      return !isHidden && type !== 'bytea' && (kind !== 'boolean' || values);
    });
    this.#values = this.#columns.flatMap((column) => {
      // 00012 is a code, and does not ask for each 12.
      const isNumber = number && isNumeric(columns[column]) && !/^\s*0\d/.test(text);
      if (isNumber) return [{ column, compare: comparison(column, { as: 'number', value: number }) }];
      return date && isDated(columns[column]) ? [{ column, compare: comparison(column, date) }] : [];
    });
  }

  /** @param {Current} row */
  test(row) {
    for (const { compare } of this.#values) if (compare(row) === 0) return true;
    for (const column of this.#columns) {
      if (!this.#clue.mayBeIn(row, column)) continue;
      return this.#matches(searched(row, column)) || this.#matches(this.#columns.map((other) => searched(row, other)).join(' '));
    }
    return false;
  }

  /**
   * Returns the columns that take part in the match of a row.
   * @param {Current} row
   */
  matched(row) {
    return this.#columns.filter((at) => {
      const text = fold(searched(row, at));
      const isEqual = this.#values.some(({ column, compare }) => column === at && compare(row) === 0);
      return isEqual || this.#words.some((word) => text.includes(word));
    });
  }
}

/** @type {(row: Current, column: number) => string} */
function searched(row, column) {
  if (row.kind(column) === HEX) return '';
  return row.plainFolded(column) ?? spellings(row.text(column), row.columns[column]).join(' ');
}
