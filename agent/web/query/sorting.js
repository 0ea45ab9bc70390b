// Sorts in bounded memory: one scan keeps only the first rows after a known one.

/** @import { Bytes, SaveOptions } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Question, RowId } from './types.js' */
import { NUMBER } from '../snapshot/cells.js';
import { report } from '../snapshot/errors.js';
import { fold } from '../snapshot/text.js';
import { compareTexts, timeKey } from './comparisons.js';
import { compareClose } from './decimals.js';
import { translate, valueLabel } from './show.js';
import { isDated, isNumeric } from './typed.js';

/** The size of the segments that the kept rows can hold in memory before the rows are copied. */
const BORROWED_BYTES_MAX = 16 << 20;
const NUMBERS = 0;
const TEXTS = 1;
const EMPTY = 2;

/** @typedef {{ rows: number, bytes: number }} Capacity */
/**
 * A row with its sort key. A number has a `text` only if its double may not be exact.
 * @typedef {RowId & { rank: number, number: number, text: string, bytes: Bytes, start: number, end: number }} Entry
 */

/**
 * @param {Current} row
 * @param {Question} question
 * @returns {Entry}
 */
export function entryOf(row, { sort, locale = 'en' }) {
  const { part, cursor, cells: { bytes }, start, end } = row;
  const entry = { part, offset: cursor.offset, row: cursor.row, rank: EMPTY, number: NaN, text: '', bytes, start, end };
  if (!sort || row.isEmpty(sort.column)) return entry;
  const { column } = sort;
  const info = row.columns[column];
  if (isNumeric(info) || (info.kind === 'text' && row.kind(column) === NUMBER)) entry.number = row.number(column);
  entry.rank = Number.isNaN(entry.number) ? TEXTS : NUMBERS;
  if (entry.rank === TEXTS) entry.text = row.plainFolded(column) ?? textKey(row, column, locale);
  else if (!row.readShort(column)) entry.text = row.text(column);
  return entry;
}

/** @type {(row: Current, column: number, locale: string) => string} */
function textKey(row, column, locale) {
  const info = row.columns[column];
  if (isDated(info)) return row.date(column) ?? row.text(column);
  const text = row.text(column);
  return info.kind === 'time' ? timeKey(text) : fold(valueLabel(text, info, locale) ?? translate(text, locale));
}

/** The first rows in the order of a question. It keeps at least one row, however large. */
export class SortedRows {
  /** @type {Entry[]} sorted after `compact` */
  entries = [];
  /** @type {Entry | undefined} the first of the rows that found no room */
  #limit;
  /** @type {Current[]} by partition */
  #parsers = [];
  /** @type {Set<ArrayBuffer>} */
  #borrowed = new Set();
  #borrowedBytes = 0;
  /** @type {Bytes | undefined} */
  #lastBytes;
  #question;
  #capacity;
  #after;
  #compare;

  /**
   * @param {Question} question
   * @param {Capacity} capacity
   * @param {Entry} [after]
   */
  constructor(question, capacity, after) {
    this.#question = question;
    this.#capacity = capacity;
    this.#after = after;
    this.#compare = comparator(question.sort?.descending ? -1 : 1);
  }

  get hasMore() {
    return this.#limit !== undefined;
  }

  /** @param {Current} row */
  add(row) {
    const entry = entryOf(row, this.#question);
    if (this.#limit && this.#compare(entry, this.#limit) > 0) return;
    if (this.#after && this.#compare(entry, this.#after) <= 0) return;
    this.entries.push(entry);
    this.#parsers[row.part] = row;
    if (entry.bytes !== this.#lastBytes) this.#borrow(entry.bytes);
    if (this.entries.length >= 2 * this.#capacity.rows) this.#trim();
  }

  /** Sorts the rows, and copies them out of their segments. */
  compact() {
    this.#trim();
    const bytes = new Uint8Array(this.entries.reduce((sum, { start, end }) => sum + end + 1 - start, 0));
    let at = 0;
    for (const entry of this.entries) {
      const line = entry.bytes.subarray(entry.start, entry.end + 1);
      bytes.set(line, at);
      entry.bytes = bytes;
      entry.start = at;
      at += line.length;
      entry.end = at - 1;
    }
    if (this.#limit) this.#limit.bytes = bytes;
    this.#borrowed.clear();
    this.#borrowedBytes = 0;
    this.#lastBytes = undefined;
  }

  /**
   * Passes a kept row to `visit`. The scan must have ended.
   * @param {Entry} entry
   * @param {{ name: string, onDamage: SaveOptions['onDamage'] }} table
   * @param {(row: Current) => unknown} visit
   */
  read(entry, { name, onDamage }, visit) {
    const row = this.#parsers[entry.part];
    try {
      row.load(entry.bytes, entry.start, entry.end, entry);
      visit(row);
    } catch (error) {
      report(error, name, onDamage);
    }
  }

  /** @param {Bytes} bytes */
  #borrow(bytes) {
    this.#lastBytes = bytes;
    if (!this.#borrowed.has(bytes.buffer)) this.#borrowedBytes += bytes.buffer.byteLength;
    this.#borrowed.add(bytes.buffer);
    if (this.#borrowedBytes > BORROWED_BYTES_MAX) this.compact();
  }

  #trim() {
    const { rows, bytes } = this.#capacity;
    this.entries.sort(this.#compare);
    let size = 0;
    let count = 0;
    while (count < this.entries.length && count < rows && size < bytes) {
      const { start, end, text } = this.entries[count++];
      size += end - start + text.length;
    }
    this.#limit = this.entries[count] ?? this.#limit;
    this.entries.length = count;
  }
}

/** @type {(direction: number) => (first: Entry, second: Entry) => number} */
const comparator = (direction) => (first, second) =>
  first.rank - second.rank || direction * compareKeys(first, second) || first.part - second.part || first.offset - second.offset;

/** @type {(first: Entry, second: Entry) => number} */
function compareKeys(first, second) {
  if (first.rank !== NUMBERS) return compareTexts(first.text, second.text);
  if (first.number !== second.number) return first.number < second.number ? -1 : 1;
  return first.text === second.text ? 0 : compareClose(first.text || String(first.number), second.text || String(second.number));
}
