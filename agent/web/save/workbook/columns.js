// The columns of a sheet: the types of their cells, their widths, and the values that do not fit.

/** @import { Row, Value } from '../../snapshot/types.js' */
/** @import { SheetCell, SheetColumn } from '../types.js' */
/** @import { Say } from '../words.js' */
import { valueText } from '../../snapshot/values.js';
import { DIGITS_MAX, GENERAL_LENGTH_MAX, dateCell, numberCell, timeCell } from './cells.js';
import { COLUMNS_MAX, TEXT_LENGTH_MAX } from './grid.js';
import { DECIMALS_MAX, STYLE } from './styles.js';

/** @typedef {'plain' | 'date' | 'seconds' | 'rounded' | 'time' | 'boolean' | 'number' | 'hex' | 'json'} Kind */
/** @typedef {'textNumbers' | 'textTimes' | 'longTexts' | 'hexValues' | 'omittedValues'} Misfit */

/** @type {Map<string, Kind>} */
const KINDS = new Map([
  ['date', 'date'], ['datetime', 'date'], ['timestamp', 'date'], ['timestamptz', 'date'], ['time', 'time'],
  ['bool', 'boolean'], ['boolean', 'boolean'], ['bytea', 'hex'], ['json', 'json'], ['jsonb', 'json'],
]);
const SCALE = /^(?:numeric|decimal) *\( *\d+ *, *(\d+) *\)/i;
/** A number such as `1.250`, whose point separates thousands in German. */
const MAY_BE_GROUPED = /^-?[1-9]\d{0,2}\.\d{3}$/;
const BINARY_SIZE_MAX = (TEXT_LENGTH_MAX - 2) >> 1;
const WIDTH_MAX = 60;
const TIMESTAMP_WIDTH = '2000-01-01 00:00:00.000 UTC'.length;
const FILTER_BUTTON_WIDTH = 2;

/**
 * Returns the columns for the first rows of a table.
 * Microseconds and the noise of binary fractions are common, and stay text. A second column then has dates to filter, or numbers to sum.
 * @param {SheetColumn[]} declared
 * @param {Row[]} rows
 * @param {Say} say
 */
export function fitColumns(declared, rows, say) {
  const columns = declared.flatMap(({ label, type, isLoose }, position) => {
    const texts = rows.map((row) => sampleText(row[position] ?? null)).filter(Boolean);
    const kind = type === undefined ? untypedKind(texts) : (KINDS.get(type.split(/[( ]/, 1)[0].toLowerCase()) ?? plainKind(texts, isLoose));
    const shape = { label, position, kind, scale: Math.min(Number(SCALE.exec(type ?? '')?.[1] ?? 0), DECIMALS_MAX) };
    const column = new Column(shape, texts, say);
    const coarse = coarseKind(kind, rows.map((row) => row[position]));
    if (!coarse) return [column];
    return [column, new Column({ ...shape, label: say(`${coarse}Column`, { column: label }), kind: coarse }, texts, say)];
  });
  return columns.length > COLUMNS_MAX ? columns.filter(({ kind }) => kind !== 'seconds' && kind !== 'rounded') : columns;
}

export class Column {
  /** @type {Map<Misfit, number>} */
  misfits = new Map();
  #position;
  #scale;
  #say;

  /**
   * @param {{ label: string, position: number, kind: Kind, scale: number }} shape
   * @param {string[]} texts the first values
   * @param {Say} say
   */
  constructor({ label, position, kind, scale }, texts, say) {
    this.label = label;
    this.kind = kind;
    this.#position = position;
    this.#scale = scale;
    this.#say = say;
    // A number or a date that is wider than its column shows as ###.
    const mayHaveTimes = kind === 'seconds' || (kind === 'date' && (!texts.length || texts.some((text) => text.includes(':'))));
    const least = mayHaveTimes ? TIMESTAMP_WIDTH : GENERAL_LENGTH_MAX;
    const widest = Math.max(least, ...texts.map(({ length }) => length)) + scale;
    this.width = Math.min(Math.max(widest, label.length + FILTER_BUTTON_WIDTH), WIDTH_MAX);
  }

  /**
   * @param {Row} row
   * @returns {SheetCell}
   */
  cell(row) {
    const value = row[this.#position] ?? null;
    if (value === null) return null;
    if (typeof value === 'string') return this.#typed(value) ?? this.#text(value);
    if (value instanceof Uint8Array) return this.#binary(value, value.length);
    if ('number' in value) return this.#number(value.number);
    const isBoolean = this.kind !== 'json' && (value.json === 'true' || value.json === 'false');
    return isBoolean ? value.json === 'true' : this.#text(value.json);
  }

  /** @param {string} text */
  #typed(text) {
    if (!text) return undefined;
    switch (this.kind) {
      case 'number': return writtenNumber(text) ?? this.#count('textNumbers');
      case 'date': return dateCell(text) ?? this.#count('textTimes');
      case 'seconds': return secondsCell(text) ?? this.#count('textTimes');
      case 'time': return timeCell(text) ?? this.#count('textTimes');
      case 'hex': return text.startsWith('\\x') ? this.#binary(text, (text.length - 1) >> 1) : undefined;
      default: return undefined;
    }
  }

  /** @param {string} text */
  #number(text) {
    if (this.kind === 'boolean' && (text === '0' || text === '1')) return text === '1';
    const cell = numberCell(text, this.#scale) ?? (this.kind === 'rounded' ? roundedCell(text, this.#scale) : undefined);
    if (!cell) this.#count('textNumbers');
    return cell ?? this.#text(text);
  }

  /** @param {string} text */
  #text(text) {
    if (text.length > TEXT_LENGTH_MAX) this.#count('longTexts');
    return text;
  }

  /**
   * Leaves out documents and images, whose digits would make a workbook too large to open.
   * @param {Value} value
   * @param {number} size
   */
  #binary(value, size) {
    const fits = size <= BINARY_SIZE_MAX;
    this.#count(fits ? 'hexValues' : 'omittedValues');
    return fits ? valueText(value) : { text: this.#say('omittedValue', { size }), style: STYLE.marked };
  }

  /** @param {Misfit} misfit */
  #count(misfit) {
    this.misfits.set(misfit, (this.misfits.get(misfit) ?? 0) + 1);
    return undefined;
  }
}

/** @param {Value} value */
const sampleText = (value) => valueText(value instanceof Uint8Array ? value.subarray(0, WIDTH_MAX) : value) ?? '';

/** @param {string} text */
const secondsCell = (text) => dateCell(text.replace(/\.\d+/, ''));

/** @type {(text: string, scale?: number) => ReturnType<typeof numberCell>} */
const roundedCell = (text, scale) => numberCell(String(Number(Number(text).toPrecision(DIGITS_MAX))), scale);

/**
 * Returns the kind of a second column, if some values are too precise for a spreadsheet. A long integer is an id, and gets none.
 * @param {Kind} kind
 * @param {Value[]} values
 */
function coarseKind(kind, values) {
  if (kind === 'date' && values.some((value) => typeof value === 'string' && !dateCell(value) && secondsCell(value))) return 'seconds';
  const numbers = values.flatMap((value) => (value instanceof Object && 'number' in value ? [value.number] : []));
  return numbers.some((text) => text.includes('.') && !numberCell(text) && roundedCell(text)) ? 'rounded' : undefined;
}

/**
 * Converts a text that a spreadsheet shows as it is written. `12E3` is more often a code than a number.
 * @param {string} text
 */
const writtenNumber = (text) => (/e/i.test(text) ? undefined : numberCell(text));

/**
 * Returns the kind of a column of a CSV file.
 * @param {string[]} texts
 */
function untypedKind(texts) {
  const withPoint = texts.filter((text) => text.includes('.'));
  return withPoint.length && withPoint.every((text) => MAY_BE_GROUPED.test(text)) ? 'plain' : guessKind(texts, true);
}

/**
 * In SQLite and JSON, applications keep dates and exact decimals as text. Whole numbers as text are codes there.
 * @type {(texts: string[], isLoose?: boolean) => Kind}
 */
const plainKind = (texts, isLoose) => (isLoose ? guessKind(texts, texts.some((text) => text.includes('.'))) : 'plain');

/**
 * Returns the kind that all texts have. One postcode with a leading zero thus keeps all postcodes text.
 * @param {string[]} texts
 * @param {boolean} mayBeNumbers
 * @returns {Kind}
 */
function guessKind(texts, mayBeNumbers) {
  if (!texts.length) return 'plain';
  if (mayBeNumbers && texts.every(writtenNumber)) return 'number';
  return texts.every(secondsCell) ? 'date' : 'plain';
}
