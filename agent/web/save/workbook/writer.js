// Writes tables as a workbook. Rows are compressed as they come. The contents are the first sheet, but are written last.

/** @import { Bytes, Damage, SaveOptions, ZipOptions } from '../../snapshot/types.js' */
/** @import { Sheet, Tab, Workbook } from '../types.js' */
/** @import { Column } from './columns.js' */
import { utf8 } from '../../snapshot/bytes.js';
import { SaveError } from '../errors.js';
import { wordsOf } from '../words.js';
import { ZipWriter } from '../zip.js';
import { fitColumns } from './columns.js';
import { COLUMNS_MAX, Grid } from './grid.js';
import { SheetNames, headersOf } from './names.js';
import { packageFiles, sheetPath } from './parts.js';
import { RowQueue } from './queue.js';
import { STYLE } from './styles.js';

const CONTENTS_WIDTHS = [90, 31, 11, 40];
/** These values are whole, and change no sum, so only the contents mention them. */
const MINOR_MISFITS = ['textTimes', 'hexValues'];

export class WorkbookWriter {
  #zip = new ZipWriter();
  #names = new SheetNames();
  /** @type {Tab[]} */
  #tabs = [];
  /** @type {string[]} */
  #footnotes = [];
  #done = 0;
  #total;
  #notes;
  #sheets;
  #mtime;
  #options;
  #say;

  /**
   * Reports the limits that show before a row is read, and throws if no table fits.
   * @param {Workbook} workbook
   * @param {ZipOptions} options
   */
  constructor({ created, notes, sheets }, options) {
    this.#options = options;
    this.#say = wordsOf(options);
    this.#mtime = Date.parse(created) / 1000;
    this.#notes = new Set(notes);
    this.#sheets = sheets.filter(fits);
    this.#total = this.#sheets.reduce((sum, { weight = 1 }) => sum + weight, 0);
    if (sheets.length && !this.#sheets.length) throw new SaveError('sheet-too-wide', `the table has ${sheets[0].columns.length} columns`);
    for (const sheet of sheets) {
      if (!fits(sheet)) this.#warn(this.#say('tooWide', { table: sheet.title, limit: COLUMNS_MAX }));
      for (const note of sheet.notes ?? []) this.#warn(note);
    }
  }

  /** @returns {AsyncGenerator<Bytes>} */
  async *chunks() {
    const contents = this.#names.take(this.#say('contents'));
    for (const sheet of this.#sheets) yield* this.#table(sheet);
    yield* this.#sheetFile(0, this.#contents());
    for (const { path, xml } of packageFiles(contents, this.#tabs)) yield* this.#zip.compress({ path, mtime: this.#mtime }, [utf8(xml)]);
    yield* this.#zip.finish();
  }

  /** @param {Sheet} table */
  async *#table(table) {
    const queue = new RowQueue(table.rows(this.#reading(table)));
    const columns = fitColumns(table.columns, await queue.sample(), this.#say);
    do {
      const name = this.#names.take(table.title);
      if (this.#tabs.at(-1)?.table === table) this.#warn(this.#say('continuedTable', { table: table.title, sheet: name }));
      const grid = new Grid({ widths: columns.map(({ width }) => width), isTable: true }, this.#say);
      yield* this.#sheetFile(this.#tabs.length + 1, this.#rows(grid, columns, queue));
      this.#tabs.push({ name, table, rows: grid.rows - 1, columns: grid.columns });
    } while (await queue.refill());
    for (const column of columns) this.#noteMisfits(table, column);
    this.#done += table.weight ?? 1;
    this.#options.onProgress?.(this.#done, this.#total);
  }

  /**
   * @param {Grid} grid
   * @param {Column[]} columns
   * @param {RowQueue} queue
   */
  async *#rows(grid, columns, queue) {
    yield* grid.add(headersOf(columns), STYLE.header);
    while (!grid.isFull && (await queue.refill())) {
      this.#options.signal?.throwIfAborted();
      yield* waitingRows(grid, columns, queue);
    }
    yield grid.finish();
  }

  *#contents() {
    const say = this.#say;
    const grid = new Grid({ widths: CONTENTS_WIDTHS, isTable: false }, say);
    yield* grid.add([say('about')], STYLE.header);
    for (const note of this.#notes) yield* grid.add([note], STYLE.note);
    yield* grid.add([]);
    yield* grid.add([say('table'), say('sheet'), say('rows'), say('origin')], STYLE.header);
    for (const { table, name, rows } of this.#tabs) {
      yield* grid.add([table.title, name, { number: rows, style: STYLE.general }, table.origin ?? null]);
    }
    if (this.#footnotes.length) {
      yield* grid.add([]);
      yield* grid.add([say('footnotes')], STYLE.header);
      for (const note of this.#footnotes) yield* grid.add([note], STYLE.note);
    }
    yield grid.finish();
  }

  /**
   * @param {number} position
   * @param {AsyncIterable<Bytes> | Iterable<Bytes>} chunks
   */
  #sheetFile(position, chunks) {
    return this.#zip.compress({ path: `xl/${sheetPath(position)}`, mtime: this.#mtime }, chunks);
  }

  /**
   * @param {Sheet} table
   * @returns {SaveOptions}
   */
  #reading({ title, weight = 1 }) {
    const { signal, onProgress, onDamage } = this.#options;
    /** @param {Damage} damage */
    const noteDamage = (damage) => {
      this.#warn(this.#say('damagedTable', { table: title }));
      onDamage?.(damage);
    };
    return {
      signal,
      onProgress: (done, total) => onProgress?.(this.#done + (total && (weight * done) / total), this.#total),
      onDamage: onDamage && noteDamage,
    };
  }

  /**
   * @param {Sheet} table
   * @param {Column} column
   */
  #noteMisfits({ title }, { label, misfits }) {
    for (const [misfit, count] of misfits) {
      const note = this.#say(misfit, { table: title, column: label, count });
      if (MINOR_MISFITS.includes(misfit)) this.#footnotes.push(note);
      else this.#warn(note);
    }
  }

  /** @param {string} note */
  #warn(note) {
    this.#notes.add(note);
    this.#options.onNote?.(note);
  }
}

/** @param {Sheet} sheet */
const fits = ({ columns }) => columns.length <= COLUMNS_MAX;

/**
 * Is synchronous, because a promise for each row would cost more than the row.
 * @param {Grid} grid
 * @param {Column[]} columns
 * @param {RowQueue} queue
 */
function* waitingRows(grid, columns, queue) {
  while (!queue.isEmpty && !grid.isFull) {
    const row = queue.take();
    yield* grid.add(columns.map((column) => column.cell(row)));
  }
}
