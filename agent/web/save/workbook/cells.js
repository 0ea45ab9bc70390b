// The numbers and times that a spreadsheet holds exactly, by the rules of the program (docs/plain-files.md).
// Each function returns nothing for other text, and if a spreadsheet would change the value.

import { DECIMALS_MAX, STYLE } from './styles.js';

/** The length of the longest number that the general format shows in full. */
export const GENERAL_LENGTH_MAX = 11;
export const DIGITS_MAX = 15;

const NUMBER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?([eE][+-]?\d+)?$/;
const DATE = /^(\d{4})-(0[1-9]|1[0-2])-(\d\d)(?:[T ]([\d:.]+)(\+00:00|\+00|Z)?)?$/;
const TIME = /^([01]\d|2[0-3]):([0-5]\d):([0-5]\d)(?:\.(\d{1,3})0{0,6})?$/;
/** The day with the number 0. */
const EPOCH = Date.UTC(1899, 11, 30);
/** Spreadsheets disagree about earlier days, because Excel takes 1900 for a leap year. */
const FIRST_DAY = '1900-03-01';
const MS_PER_DAY = 86_400_000;

/**
 * @param {string} text
 * @param {number} [scale] the least number of decimals to show
 */
export function numberCell(text, scale = 0) {
  const match = NUMBER.exec(text);
  if (!match) return undefined;
  const [, sign, whole, fraction = '', exponent] = match;
  const digits = significantDigits(whole, fraction);
  // A spreadsheet has no negative zero.
  if (digits > DIGITS_MAX || (digits === 0 && sign)) return undefined;
  if (exponent || fraction.length > DECIMALS_MAX) {
    const size = Math.abs(Number(text));
    return digits === 0 || (size >= 1e-307 && size < 1e308) ? { number: text, style: STYLE.general } : undefined;
  }
  const decimals = Math.max(fraction.length, scale);
  return { number: text, style: decimals === 0 && text.length <= GENERAL_LENGTH_MAX ? STYLE.general : STYLE.fixed + decimals };
}

/** @param {string} text a date or a timestamp of ISO 8601, without a zone or in UTC */
export function dateCell(text) {
  const match = DATE.exec(text);
  if (!match || text < FIRST_DAY) return undefined;
  const [, year, month, day, time, zone] = match;
  const midnight = Date.UTC(Number(year), Number(month) - 1, Number(day));
  if (new Date(midnight).getUTCDate() !== Number(day)) return undefined;
  const days = (midnight - EPOCH) / MS_PER_DAY;
  if (!time) return { number: days, style: STYLE.date };
  const cell = timeCell(time, zone ? STYLE.utc : STYLE.timestamp);
  return cell && { number: days + cell.number, style: cell.style };
}

/**
 * @param {string} text a time of day
 * @param {number} [style]
 */
export function timeCell(text, style = STYLE.time) {
  const match = TIME.exec(text);
  if (!match) return undefined;
  const [, hour, minute, second, fraction = ''] = match;
  const seconds = 3600 * Number(hour) + 60 * Number(minute) + Number(second);
  const ms = Number(fraction.padEnd(3, '0'));
  return { number: (1000 * seconds + ms) / MS_PER_DAY, style: ms ? style + 1 : style };
}

/** @type {(whole: string, fraction: string) => number} */
function significantDigits(whole, fraction) {
  let end = fraction.length;
  while (end > 0 && fraction[end - 1] === '0') end--;
  if (whole !== '0') return whole.length + end;
  return end === 0 ? 0 : end - fraction.search(/[1-9]/);
}
