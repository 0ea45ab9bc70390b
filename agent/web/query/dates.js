// Reads dates and times as English and French users type them.

/** @import { Reading } from './types.js' */
import { fold } from '../snapshot/text.js';

const LENGTH_MAX = 80;
/** Years with two digits are from 1950 to 2049. */
const CENTURY_PIVOT = 50;
const MONTHS = [
  ['january', 'janvier'], ['february', 'fevrier'], ['march', 'mars'], ['april', 'avril'], ['may', 'mai'], ['june', 'juin'],
  ['july', 'juillet'], ['august', 'aout'], ['september', 'septembre'], ['october', 'octobre'], ['november', 'novembre'],
  ['december', 'decembre'],
];
const WEEKDAY = /^(?:le )?(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|(?:lun|mar|mercre|jeu|vendre|same)di|dimanche)?,? */;
const TIME = /^(\d\d?)(?: ?[:h] ?(\d\d)(?::(\d\d)(?:\.\d+)?)?| ?h|(?= ?[ap]m)) ?([ap]m)? ?(?:z|utc|\+00(?::00)?)?$/;
const BEFORE_TIME = /(?:t|,? (?:at |a )?)(?=\d\d? ?(?:[:h]|[ap]m))/;

/**
 * @param {string} text
 * @param {string} locale
 * @returns {Reading | undefined}
 */
export function readDate(text, locale) {
  const [datePart, timePart, ...rest] = tidy(text).replace(WEEKDAY, '').split(BEFORE_TIME);
  const date = orders(datePart, locale).map(isoDate).find(Boolean);
  if (!date || rest.length) return undefined;
  const unit = /** @type {const} */ (['year', 'month', 'day'])[date.split('-').length - 1];
  if (timePart === undefined) return { as: 'date', value: date, unit };
  const time = readTime(timePart);
  if (!time || unit !== 'day') return undefined;
  return { as: 'date', value: `${date}T${time}`, unit: time.length > 5 ? 'second' : 'minute' };
}

/**
 * Returns a time like `14:30` or `14:30:59`.
 * @param {string} text
 */
export function readTime(text) {
  const [, typedHour, minute = '00', second, half] = TIME.exec(tidy(text)) ?? [];
  if (!typedHour || Number(typedHour) > (half ? 12 : 23) || minute > '59' || second > '59') return undefined;
  const afternoon = half === 'pm' ? 12 : 0;
  const hour = half ? (Number(typedHour) % 12) + afternoon : typedHour;
  return [twoDigits(hour), minute, second].filter(Boolean).join(':');
}

/**
 * Returns a stored date in a form that sorts as text, or undefined if it is no date. A space precedes its time.
 * @param {string} text
 */
export function dateKey(text) {
  if (text[4] !== '-' || text[7] !== '-') return text === 'infinity' || text === '-infinity' ? text : undefined;
  if (text.endsWith(' BC')) return `/${9999 - parseInt(text)}${text.slice(4)}`;
  if (text.length === 10) return `${text} 00:00:00`;
  const iso = text[10] === 'T' ? text.replace('T', ' ') : text;
  return iso.length === 16 ? `${iso}:00` : iso;
}

/** @param {string} text */
const tidy = (text) => (text.length > LENGTH_MAX ? '' : fold(text).trim().replace(/ +/g, ' '));

/** @param {string | number} number */
const twoDigits = (number) => String(number).padStart(2, '0');

/**
 * Returns the ways to read a text as year, month and day, the likeliest first.
 * @param {string} text
 * @param {string} locale
 */
function orders(text, locale) {
  const parts = text.replace(/(\d)(?:er|st|nd|rd|th)\b(?: of)?/, '$1').split(/[-/., ]+/);
  const [first, second, third] = parts;
  if (parts.length > 3) return [];
  if (/^\d{4}$/.test(first)) return [parts];
  if (parts.length < 3) return [parts.reverse()];
  const century = Number(third) < CENTURY_PIVOT ? '20' : '19';
  const year = third.length === 2 ? century + third : third;
  const dayFirst = [year, second, first];
  const monthFirst = [year, first, second];
  if (locale === 'en-US') return [monthFirst, dayFirst];
  return locale.startsWith('en') || /^[a-z]/.test(first) ? [dayFirst, monthFirst] : [dayFirst];
}

/** @param {string[]} parts a year, and perhaps a month and a day */
function isoDate([year, typedMonth, day]) {
  if (!/^\d{4}$/.test(year)) return undefined;
  if (typedMonth === undefined) return year;
  const month = monthNumber(typedMonth);
  if (month < 1 || month > 12) return undefined;
  if (day === undefined) return `${year}-${twoDigits(month)}`;
  const days = new Date(Date.UTC(Number(year), month, 0)).getUTCDate();
  return /^\d\d?$/.test(day) && Number(day) >= 1 && Number(day) <= days ? `${year}-${twoDigits(month)}-${twoDigits(day)}` : undefined;
}

/**
 * Returns 0 unless the text stands for one month.
 * @param {string} text
 */
function monthNumber(text) {
  if (/^\d\d?$/.test(text)) return Number(text);
  const found = MONTHS.filter((names) => names.some((name) => name.startsWith(text)));
  return text.length >= 3 && found.length === 1 ? MONTHS.indexOf(found[0]) + 1 : 0;
}
