// Converts the numbers and dates that a source stores in a notation of its own.

/** @import { Notation } from './types.js' */

const COMMA = /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:\s\d{3})+|[1-9]\d{0,2}(?:\.\d{3})+(?=,))(?:,\d+)?$/;
const GROUPED = /^-?\$?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.\d+)?$/;
const LOCAL_DATE = /^(\d\d?)[-/.](\d\d?)[-/.](\d{4})( \d\d:\d\d(?::\d\d)?)?$/;
const LENGTH_MAX = 100;
const JULIAN_DAY_OF_1970 = 2440587.5;
const SECONDS_PER_DAY = 86_400;

/** @type {Record<Notation, (text: string) => string | undefined>} */
const CONVERTERS = {
  comma: (text) => (COMMA.test(text) ? text.replace(/[\s.]/g, '').replace(',', '.') : undefined),
  grouped: (text) => (GROUPED.test(text) ? text.replace(/[$,]/g, '') : undefined),
  dayFirst(text) {
    const [, day, month, year, time] = LOCAL_DATE.exec(text) ?? [];
    return isoDate({ year, month, day, time });
  },
  monthFirst(text) {
    const [, month, day, year, time] = LOCAL_DATE.exec(text) ?? [];
    return isoDate({ year, month, day, time });
  },
  seconds: (text) => isoTime(parse(text) * 1000),
  milliseconds: (text) => isoTime(parse(text)),
  julian: (text) => isoTime(Math.round((parse(text) - JULIAN_DAY_OF_1970) * SECONDS_PER_DAY) * 1000),
};

/**
 * Returns a number with a point or an ISO date, or undefined for a text in another notation.
 * @param {string} text
 * @param {Notation} notation
 */
export const convert = (text, notation) => (text.length > LENGTH_MAX ? undefined : CONVERTERS[notation](text));

/** @param {string} text */
const parse = (text) => (/^-?\d+(\.\d+)?$/.test(text) ? Number(text) : NaN);

/** @param {{ year?: string, month: string, day: string, time?: string }} parts */
function isoDate({ year, month, day, time = '' }) {
  return year && Number(month) <= 12 && Number(day) <= 31 ? `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}${time}` : undefined;
}

/** @param {number} milliseconds since 1970 */
function isoTime(milliseconds) {
  const date = new Date(milliseconds);
  const year = date.getUTCFullYear();
  return year >= 1 && year <= 9999 ? date.toISOString().replace(/(\.000)?Z/, '+00:00') : undefined;
}
