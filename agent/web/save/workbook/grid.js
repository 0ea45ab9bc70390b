// The XML of one sheet. No cell is a formula or a link.

/** @import { SheetCell } from '../types.js' */
/** @import { Say } from '../words.js' */
import { utf8 } from '../../snapshot/bytes.js';
import { SaveError } from '../errors.js';
import { STYLE } from './styles.js';
import { DECLARATION, MAIN, lettersOf, startOf, textXml } from './xml.js';

/** The rows below the header. */
export const ROWS_MAX = (1 << 20) - 1;
export const COLUMNS_MAX = 1 << 14;
export const TEXT_LENGTH_MAX = 32_767;

/** Not all spreadsheets read larger files in a ZIP archive. */
const SHEET_SIZE_MAX = 2_000_000_000;
const CHUNK_LENGTH = 1 << 18;
const PADDING = 2;
const FROZEN_HEADER = '<pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/>';

export class Grid {
  rows = 0;
  #size = 0;
  #xml;
  #letters;
  #isTable;
  #say;

  /**
   * @param {{ widths: number[], isTable: boolean }} layout a table has a frozen header with filters
   * @param {Say} say
   */
  constructor({ widths, isTable }, say) {
    /** The columns in use, also for the rests of long texts. The filter covers them, so that sorting keeps each row together. */
    this.columns = widths.length;
    this.#letters = widths.map((_, column) => lettersOf(column));
    this.#isTable = isTable;
    this.#say = say;
    const view = `<sheetViews><sheetView workbookViewId="0">${isTable ? FROZEN_HEADER : ''}</sheetView></sheetViews>`;
    const columns = widths.map((width, i) => `<col min="${i + 1}" max="${i + 1}" width="${width + PADDING}" customWidth="1"/>`).join('');
    this.#xml = `${DECLARATION}<worksheet xmlns="${MAIN}">${view}${columns && `<cols>${columns}</cols>`}<sheetData>`;
  }

  get isFull() {
    return this.rows > ROWS_MAX || this.#size >= SHEET_SIZE_MAX;
  }

  /**
   * Adds a row, and yields the chunks that it completes.
   * @param {SheetCell[]} cells
   * @param {number} [textStyle]
   */
  *add(cells, textStyle = STYLE.text) {
    const rests = [];
    this.#xml += `<row r="${++this.rows}">`;
    for (let column = 0; column < cells.length; column++) {
      const cell = cells[column];
      if (typeof cell === 'string' && cell.length > TEXT_LENGTH_MAX) rests.push({ column, text: this.#putStart(column, cell) });
      else this.#put(column, cell, textStyle);
      if (this.#xml.length >= CHUNK_LENGTH) yield this.#take();
    }
    if (rests.length) yield* this.#putRests(rests);
    this.#xml += '</row>';
  }

  /** Returns the last chunk. */
  finish() {
    const filter = this.#isTable && this.columns ? `<autoFilter ref="A1:${lettersOf(this.columns - 1)}${this.rows}"/>` : '';
    this.#xml += `</sheetData>${filter}</worksheet>`;
    return this.#take();
  }

  /**
   * Writes the rests of long texts after the last column, each behind a cell that names its column.
   * @param {{ column: number, text: string }[]} rests
   */
  *#putRests(rests) {
    let next = this.#letters.length;
    for (const { column, text } of rests) {
      this.#put(next++, this.#say('continuedColumn', { column: lettersOf(column) }), STYLE.header);
      for (let rest = text; rest; ) {
        if (next >= COLUMNS_MAX) throw new SaveError('sheet-too-wide', `the long values of row ${this.rows} need too many cells`);
        rest = this.#putStart(next++, rest);
        yield this.#take();
      }
    }
    this.columns = Math.max(this.columns, next);
  }

  /**
   * Writes as much as a cell holds, and returns the rest.
   * @param {number} column
   * @param {string} text
   */
  #putStart(column, text) {
    const start = startOf(text, TEXT_LENGTH_MAX);
    this.#put(column, start, STYLE.marked);
    return text.slice(start.length);
  }

  /**
   * @param {number} column
   * @param {SheetCell} cell
   * @param {number} textStyle
   */
  #put(column, cell, textStyle) {
    if (cell === null) return;
    const start = `<c r="${this.#letters[column] ?? lettersOf(column)}${this.rows}"`;
    if (typeof cell === 'string') this.#xml += `${start} s="${textStyle}" t="inlineStr"><is>${textXml(cell)}</is></c>`;
    else if (typeof cell === 'boolean') this.#xml += `${start} t="b"><v>${Number(cell)}</v></c>`;
    else if ('number' in cell) this.#xml += `${start} s="${cell.style}"><v>${cell.number}</v></c>`;
    else this.#put(column, cell.text, cell.style);
  }

  #take() {
    const chunk = utf8(this.#xml);
    this.#xml = '';
    this.#size += chunk.length;
    return chunk;
  }
}
