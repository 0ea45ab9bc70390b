// Interprets the text that a user types into a filter.

/** @import { ColumnInfo, Filter, Kind, QueryErrorCode, Reading } from './types.js' */
import { fold } from '../snapshot/text.js';
import { readDate, readTime } from './dates.js';
import { QueryError } from './errors.js';

const NUMBER_LENGTH_MAX = 200;
const POINT = /^(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:[ ']\d{3})+))(?:\.(\d+))?(e[-+]?\d{1,3})?$/;
const COMMA = /^(\d*|[1-9]\d{0,2}(?:[ ']\d{3})+)(?:,(\d+))?(e[-+]?\d{1,3})?$/;
const GROUPED_BY_POINTS = /^([1-9]\d{0,2}(?:\.\d{3})+)(?:,(\d+))?$/;
const UNIT = /^([-+]?) ?(?:[€$£]|eur|usd|gbp|chf) ?| ?(?:[€$£%]|eur|euros?|usd|gbp|chf)$/;
const YES = /^(yes|y|true|t|oui|o|vrai|1)$/;
const NO = /^(no|n|false|f|non|faux|0)$/;
/** @type {Partial<Record<Kind, QueryErrorCode>>} */
const ERRORS = { date: 'not-a-date', datetime: 'not-a-date', time: 'not-a-time', boolean: 'not-yes-or-no' };

/** @param {{ kind: Kind }} column */
export const isNumeric = ({ kind }) => kind === 'integer' || kind === 'decimal';

/** @param {{ kind: Kind }} column */
export const isDated = ({ kind }) => kind === 'date' || kind === 'datetime';

/**
 * Returns the operators that suit a column, the most useful first.
 * @param {ColumnInfo} column
 * @returns {Filter['op'][]}
 */
export function operatorsOf(column) {
  if (column.kind === 'json') return ['contains', 'is', 'isNot', 'empty', 'notEmpty'];
  // With `contains`, `paid` would also sum the unpaid invoices, and `1` those of customer 10.
  if (column.reference !== undefined || column.kind === 'text') return ['is', 'contains', 'isNot', 'empty', 'notEmpty'];
  if (column.kind === 'binary') return ['notEmpty', 'empty'];
  if (column.kind === 'boolean') return ['is', 'isNot', 'empty', 'notEmpty'];
  return ['is', 'isNot', 'atLeast', 'atMost', 'above', 'below', 'between', 'empty', 'notEmpty'];
}

/**
 * Returns the meaning of each text of a filter, or throws a `QueryError`. The value of a reading means the same in all locales.
 * @param {Filter} filter
 * @param {ColumnInfo} column
 * @returns {Reading[]}
 */
export function readFilter(filter, column, locale = 'en') {
  if (!('text' in filter)) return [];
  const texts = filter.op === 'between' ? [filter.text, filter.upTo] : [filter.text];
  return texts.map((typed) => {
    const value = typed.trim();
    const isName = (filter.op === 'is' || filter.op === 'isNot') && isNameOrLabel(value, column, locale);
    const reading = filter.op === 'contains' || isName ? { as: /** @type {const} */ ('text'), value } : read(value, column, locale);
    if (!reading) throw new QueryError(ERRORS[column.kind] ?? 'not-a-number');
    return reading;
  });
}

/**
 * Returns a number like `-1234.56`. The language decides only on texts like `1,234`.
 * @param {string} text
 * @param {string} locale
 */
export function readNumber(text, locale) {
  if (text.length > NUMBER_LENGTH_MAX) return undefined;
  const plain = text.trim().toLowerCase().replace(/\s+/g, ' ').replaceAll('’', "'").replace(/[−–]/, '-');
  const signed = plain.replace(/^\((.*)\)$/, '-$1').replace(UNIT, '$1');
  const digits = signed.replace(/^[-+] ?/, '');
  const forms = locale.startsWith('en') ? [POINT, COMMA, GROUPED_BY_POINTS] : [COMMA, POINT, GROUPED_BY_POINTS];
  const [, grouped, fraction, exponent = ''] = forms.map((form) => form.exec(digits)).find(Boolean) ?? [];
  if (!grouped && !fraction) return undefined;
  const whole = grouped.replace(/\D/g, '').replace(/^0+/, '') || '0';
  return `${signed.startsWith('-') ? '-' : ''}${whole}${fraction ? `.${fraction}` : ''}${exponent}`;
}

/** @type {(text: string, column: ColumnInfo, locale: string) => Reading | undefined} */
function read(text, column, locale) {
  if (isDated(column)) return readDate(text, locale);
  if (isNumeric(column)) {
    const value = readNumber(text, locale);
    return value ? { as: 'number', value } : undefined;
  }
  if (column.kind === 'time') {
    const value = readTime(text);
    return value ? { as: 'time', value } : undefined;
  }
  if (column.kind !== 'boolean') return { as: 'text', value: text };
  if (YES.test(fold(text))) return { as: 'boolean', value: 'true' };
  return NO.test(fold(text)) ? { as: 'boolean', value: 'false' } : undefined;
}

/** @type {(text: string, column: ColumnInfo, locale: string) => boolean} */
function isNameOrLabel(text, column, locale) {
  // 00012 is the number of an invoice, and not the id 12.
  if (column.reference !== undefined) return /^0\d+$/.test(text) || !read(text, column, locale);
  return [...column.values?.values() ?? []].flatMap(Object.values).some((label) => fold(label) === fold(text));
}
