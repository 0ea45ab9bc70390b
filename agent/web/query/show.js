// The texts of values and rows, in one form for all engines.

/** @import { Bytes, Row, Value } from '../snapshot/types.js' */
/** @import { Cell, ColumnInfo, TableInfo } from './types.js' */
import { utf8 } from '../snapshot/bytes.js';
import { fromHex } from '../snapshot/cells.js';
import { labelText } from '../snapshot/labels.js';
import { valueText } from '../snapshot/values.js';
import { SAFE_DIGITS } from './decimals.js';
import { convert } from './notations.js';
import { isNumeric } from './typed.js';

const TEXT_LENGTH_MAX = 20_000;
const NAME_LENGTH_MAX = 120;
const TRUTHS = new Map(Object.entries({ 1: 'true', t: 'true', true: 'true', 0: 'false', f: 'false', false: 'false' }));
const LANGUAGE = /^[a-z]{2}(?:[-_@][A-Za-z\d]{2,10}){0,2}$/;
/** One of these must occur, because `id` and `to` are codes of languages too. */
const COMMON_LANGUAGE = /^(?:en|fr|de|es|it|nl|pt|pl)/;

/**
 * Returns the text of a value with all its digits. Numbers have a point, dates are ISO, and truth values are `true` or `false`.
 * @param {Value} value
 * @param {ColumnInfo} column
 */
export function plainText(value, column) {
  const text = valueText(value);
  if (!text) return text;
  if (column.kind === 'boolean') return TRUTHS.get(text.toLowerCase()) ?? text;
  return (column.notation && convert(text, column.notation)) ?? text;
}

/**
 * Returns the text that is shown, compared and added. A binary fraction loses its noise: 2.9699999999999998 is 2.97.
 * @param {Value} value
 * @param {ColumnInfo} column
 */
export function shownText(value, column) {
  const text = plainText(value, column);
  if (!column.isFloat || !text || text.length <= SAFE_DIGITS || typeof value === 'string') return text;
  const number = Number(text);
  if (!Number.isFinite(number) || Number.isInteger(number)) return text;
  const rounded = (/** @type {number} */ digits) => Number(number.toPrecision(digits));
  // The FLOAT of MySQL has 32 bits, but is exported as a double.
  const single = column.type.startsWith('float') ? [6, 7, 8, 9].map(rounded).find((short) => Math.fround(short) === number) : undefined;
  return String(single ?? rounded(SAFE_DIGITS));
}

/**
 * Returns the same text for values that the database considers equal.
 * @param {string} text
 * @param {ColumnInfo} column
 */
export function keyText(text, column) {
  if (isNumeric(column)) return text.endsWith('0') && /^-?\d+\.\d{1,100}$/.test(text) ? text.replace(/\.0*$|(\.\d*[1-9])0+$/, '$1') : text;
  const bare = column.ignoresPadding ? text.trimEnd() : text;
  return column.ignoresCase ? bare.toLowerCase() : bare;
}

/**
 * @param {Value} value
 * @param {ColumnInfo} column
 * @returns {Bytes | undefined}
 */
export function bytesOf(value, column) {
  if (value instanceof Uint8Array) return value;
  return typeof value === 'string' && isBytea(value, column) ? fromHex(utf8(value).subarray(2)) : undefined;
}

/**
 * @param {Value} value
 * @param {ColumnInfo} column
 * @returns {Cell}
 */
export function toCell(value, column, locale = 'en') {
  if (value instanceof Uint8Array) return { bytes: value.length };
  const stored = shownText(value, column);
  if (stored === null) return null;
  if (isBytea(stored, column)) return { bytes: (stored.length >> 1) - 1 };
  const text = translate(stored, locale);
  const label = valueLabel(stored, column, locale);
  return { text: startOf(text, TEXT_LENGTH_MAX), cut: text.length > TEXT_LENGTH_MAX, ...(label && { label }) };
}

/** @type {(text: string, column: ColumnInfo, locale: string) => string | undefined} */
export const valueLabel = (text, column, locale) => labelText(column.values?.get(text), locale.slice(0, 2));

/**
 * @param {TableInfo} table
 * @param {Row} row
 */
export const rowName = (table, row, locale = 'en') => nameFrom(table, (at) => shownText(row[at], table.columns[at]), locale);

/**
 * Returns the name of a row, which can be empty.
 * @param {TableInfo} table
 * @param {(column: number) => string | null} textAt
 * @param {string} locale
 */
export function nameFrom({ naming, spareNaming }, textAt, locale) {
  const part = (/** @type {number} */ column) => translate(textAt(column) ?? '', locale).trim();
  const name = naming.map(part).filter(Boolean).join(' ') || spareNaming.map(part).find(Boolean) || '';
  return name.length > NAME_LENGTH_MAX ? `${startOf(name, NAME_LENGTH_MAX)}…` : name;
}

/**
 * Picks one language from JSON like `{"en": "Ticket", "fr": "Billet"}`. Returns any other text as it is.
 * @param {string} text
 * @param {string} locale
 */
export function translate(text, locale) {
  const filled = translations(text)?.filter(([, translation]) => translation);
  if (!filled) return text;
  const inLanguage = (/** @type {string} */ wanted) => filled.find(([language]) => language.startsWith(wanted));
  return (inLanguage(locale.slice(0, 2)) ?? inLanguage('en') ?? filled[0])?.[1] ?? text;
}

/**
 * Returns the texts by which a user can find a value: in all its languages, with its labels, and without the escapes of JSON.
 * @param {string} text
 * @param {ColumnInfo} column
 */
export function spellings(text, column) {
  const label = column.values?.get(text);
  if (label) return [text, ...Object.values(label)];
  if (text[0] !== '{' && text[0] !== '[') return [text];
  return translations(text)?.map(([, translation]) => translation)
    ?? [text.replace(/\\u([0-9a-f]{4})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)))];
}

/** @type {(text: string) => [string, string][] | undefined} */
function translations(text) {
  if (text[0] !== '{' || text.length > TEXT_LENGTH_MAX || !/^\{\s*"[a-z]{2}["_@-]/.test(text)) return undefined;
  try {
    const entries = Object.entries(JSON.parse(text));
    const fits = entries.every(([language, translation]) => LANGUAGE.test(language) && typeof translation === 'string');
    return fits && entries.some(([language]) => COMMON_LANGUAGE.test(language)) ? entries : undefined;
  } catch {
    return undefined;
  }
}

/** @type {(text: string, column: ColumnInfo) => boolean} */
const isBytea = (text, column) => column.kind === 'binary' && text.startsWith('\\x');

/**
 * Copies the start of a long text, because a slice would keep all of it in memory.
 * @param {string} text
 * @param {number} length
 */
const startOf = (text, length) => (text.length > length ? structuredClone(text.slice(0, length).replace(/[\ud800-\udbff]$/, '')) : text);
