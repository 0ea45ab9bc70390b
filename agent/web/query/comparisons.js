// Compares the values of a column with a typed one.

/** @import { Current } from './current.js' */
/** @import { Reading } from './types.js' */
import { fold } from '../snapshot/text.js';
import { SAFE_DIGITS, compareClose } from './decimals.js';

/**
 * Returns a function whose sign orders the value of a row and the reading. It is 0 within a typed period, and NaN for another kind.
 * @param {number} column
 * @param {Reading} reading
 * @returns {(row: Current) => number}
 */
export function comparison(column, { as, value }) {
  if (as === 'number') return numberComparison(column, value);
  const wanted = as === 'text' ? fold(value) : value.replace('T', ' ');
  /** @type {Record<typeof as, (row: Current) => string | undefined>} */
  const keys = {
    date: (row) => row.date(column)?.slice(0, value.length),
    time: (row) => timeKey(row.text(column)).slice(0, value.length),
    boolean: (row) => (row.readShort(column) ? String(row.units !== 0) : row.text(column)),
    text: (row) => fold(row.text(column)).trim(),
  };
  const keyOf = keys[as];
  return (row) => {
    const key = row.isEmpty(column) ? undefined : keyOf(row);
    return key === undefined ? NaN : compareTexts(key, wanted);
  };
}

/** @type {(first: string, second: string) => number} */
export function compareTexts(first, second) {
  if (first === second) return 0;
  return first < second ? -1 : 1;
}

/**
 * Returns a time in a form that sorts as text. MySQL has up to 838 hours.
 * @param {string} text
 */
export function timeKey(text) {
  if (/^\d{3}/.test(text)) return `~${text}`;
  return text.length === 5 ? `${text}:00` : text;
}

/** @type {(column: number, value: string) => (row: Current) => number} */
function numberComparison(column, value) {
  const wanted = Number(value);
  const isShort = value.length <= SAFE_DIGITS && !value.includes('e');
  return (row) => {
    const number = row.number(column);
    if (number !== wanted) return number - wanted;
    return isShort && row.readShort(column) ? 0 : compareClose(row.text(column), value);
  };
}
