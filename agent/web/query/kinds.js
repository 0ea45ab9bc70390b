// Finds the kind of a column from its type and, where an engine does not enforce types, from its first values.

/** @import { Source, Value } from '../snapshot/types.js' */
/** @import { ColumnInfo, Kind, Notation } from './types.js' */
import { valueText } from '../snapshot/values.js';
import { isAmount } from './conventions.js';
import { convert } from './notations.js';
import { isDated, isNumeric } from './typed.js';

/** @typedef {Pick<ColumnInfo, 'kind' | 'isFloat' | 'scale' | 'notation'>} Typing */

/** @type {[Kind, RegExp][]} the types of PostgreSQL and MySQL */
const STRICT_KINDS = [
  ['text', /[.\]]/],
  ['boolean', /^(boolean|tinyint\(1\)|bit\(1\))/],
  ['integer', /^((tiny|small|medium|big)?int|integer|year|oid)\b/],
  ['decimal', /^(numeric|decimal|real|float|double|money)\b/],
  ['date', /^date\b/],
  ['datetime', /^(datetime|timestamp)\b/],
  ['time', /^time\b/],
  ['json', /^jsonb?\b/],
  ['binary', /^(bytea|(var)?binary|(tiny|medium|long)?blob)\b/],
];
/** @type {[Kind, RegExp][]} */
const SQLITE_KINDS = [
  ['boolean', /bool|^tinyint\(1\)/], ['integer', /int/], ['binary', /blob/], ['decimal', /real|floa|doub|num|dec|money/],
  ['datetime', /datetime|timestamp/], ['date', /date/], ['time', /^time/], ['json', /json/],
];
/** @type {[Notation, number, number][]} the numbers that are plausible as dates */
const DATE_RANGES = [['julian', 2.3e6, 2.6e6], ['seconds', 1e8, 1e10], ['milliseconds', 1e10, 1e13]];
const ISO_DATE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d[\d:.]*(?:Z| ?[-+][\d:]+| UTC)?)?$/;
/** Codes such as 01000 and +33612345678 are text. */
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/;

/** @param {Source} source */
export const enforcesTypes = ({ engine }) => engine === 'postgres' || engine === 'mysql';

/**
 * @param {{ name: string, type: string }} column
 * @param {Source} source
 * @param {Value[]} sample
 * @returns {Typing}
 */
export function typingOf(column, source, sample) {
  const type = column.type.toLowerCase();
  const decimals = /^(?:numeric|decimal) ?\( ?\d+ ?, ?(\d\d?) ?\)/.exec(type)?.[1];
  const scale = decimals === undefined ? undefined : Number(decimals);
  if (enforcesTypes(source)) {
    const kind = kindOf(type, STRICT_KINDS);
    const isFloat = kind === 'decimal' && /^(real|float|double)/.test(type);
    return { kind, scale, isFloat, notation: type === 'money' ? 'grouped' : undefined };
  }
  const isSqlite = source.engine === 'sqlite';
  const declared = isSqlite ? kindOf(type, SQLITE_KINDS) : 'text';
  const values = sample.filter((value) => value !== null && value !== '');
  const found = (values.length > 0 && observe({ name: column.name, kind: declared }, source, values)) || { kind: declared };
  return { ...found, scale, isFloat: isSqlite && isNumeric(found) };
}

/** @type {(type: string, kinds: [Kind, RegExp][]) => Kind} */
const kindOf = (type, kinds) => kinds.find(([, pattern]) => pattern.test(type))?.[0] ?? 'text';

/** @typedef {Pick<Typing, 'kind' | 'notation'> | undefined} Observed undefined keeps the declared kind */

/** @type {(column: { name: string, kind: Kind }, source: Source, values: Value[]) => Observed} */
function observe(column, source, values) {
  if (values.every((value) => value instanceof Uint8Array)) return { kind: 'binary' };
  if (column.kind === 'json' || values.some((value) => value instanceof Uint8Array)) return undefined;
  const texts = values.map((value) => String(valueText(value)));
  if (column.kind === 'boolean') return texts.some((text) => /^([01tf]|true|false)$/i.test(text)) ? undefined : { kind: 'text' };
  if (values.every((value) => 'number' in Object(value))) return ofNumbers(column, texts);
  if (texts.every((text) => /^(true|false)$/i.test(text))) return { kind: 'boolean' };
  if (values.every((value) => 'json' in Object(value))) return { kind: 'json' };
  if (texts.every((text) => /^\d\d:\d\d(:\d\d(\.\d+)?)?$/.test(text))) return { kind: 'time' };
  const written = writtenDates(texts, source) ?? writtenNumbers(column, texts, source);
  if (written) return written;
  const fits = isDated(column) ? texts.some((text) => ISO_DATE.test(text)) : values.some((value) => typeof value !== 'string');
  return fits ? undefined : { kind: 'text' };
}

/** @type {(column: { kind: Kind }, texts: string[]) => Observed} */
function ofNumbers(column, texts) {
  const largest = Math.max(...texts.map((text) => Math.abs(Number(text))));
  const notation = isDated(column) && DATE_RANGES.find(([, low, high]) => largest >= low && largest < high)?.[0];
  if (notation) return { kind: 'datetime', notation };
  return { kind: column.kind === 'decimal' || texts.some((text) => /[.e]/i.test(text)) ? 'decimal' : 'integer' };
}

/** @type {(texts: string[], source: Source) => Observed} */
function writtenDates(texts, source) {
  const kind = texts.some((text) => text.includes(':')) ? 'datetime' : 'date';
  if (texts.every((text) => ISO_DATE.test(text))) return { kind };
  const notation = onlyNotation(texts, ['dayFirst', 'monthFirst'], source);
  return notation && { kind, notation };
}

/** @type {(column: { name: string }, texts: string[], source: Source) => Observed} */
function writtenNumbers({ name }, texts, source) {
  const hasFractions = texts.some((text) => /[.,]/.test(text));
  // Version 1.10 is not 1.1, and whole numbers in a text column of a database are codes.
  if (hasFractions ? !isAmount(name) : source.engine !== 'csv') return undefined;
  // With semicolons, 1.234 can be more than a thousand.
  if (hasFractions && isContinental(source) && texts.every((text) => /^-?\d{1,3}(\.\d{3})?$/.test(text))) return undefined;
  const kind = hasFractions ? 'decimal' : 'integer';
  if (texts.every((text) => NUMBER.test(text))) return { kind, notation: isContinental(source) ? 'comma' : undefined };
  const notation = isAmount(name) ? onlyNotation(texts, ['comma', 'grouped'], source) : undefined;
  return notation && { kind, notation };
}

/**
 * Returns the notation of all texts, unless it would be a guess.
 * @param {string[]} texts
 * @param {Notation[]} notations the continental one first
 * @param {Source} source
 */
function onlyNotation(texts, notations, source) {
  const fitting = notations.filter((notation) => texts.every((text) => convert(text, notation)));
  return fitting.length === 1 || isContinental(source) ? fitting.at(0) : undefined;
}

/**
 * Returns true for a CSV file with semicolons, which spreadsheets write where numbers have a decimal comma.
 * @param {Source} source
 */
const isContinental = ({ dialect }) => dialect?.separator === ';';
