// Numbers and dates of a table in the user's language. No value passes through a binary number or a time zone.

import { formatter } from '../../common/language.js';

/** @import { Language } from '../../common/language.js' */
/** @import { ColumnInfo, Reading } from '../../query/types.js' */

const MARKS = { en: { group: ',', point: '.' }, fr: { group: '\u202f', point: ',' } };
const NUMBER = /^(-?)(0|[1-9]\d{0,99})(?:\.(\d+))?$/;
const DATE = /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d:.*))?$/;
const UTC = /(Z|\+00(:00)?)$/;
const PADDED_DECIMALS_MAX = 4;

/**
 * Returns a number such as `-1234.5` with the marks of a language, and any other text unchanged.
 * @param {Language} language
 * @param {string} text
 * @param {number} scale the declared number of decimals
 */
export function formatDecimal(language, text, scale = 0) {
  const [, sign, whole, fraction = ''] = NUMBER.exec(text) ?? [];
  if (!whole) return text;
  const { group, point } = MARKS[language];
  const decimals = fraction.padEnd(Math.min(scale, PADDED_DECIMALS_MAX), '0');
  return sign + whole.replace(/\B(?=(\d{3})+$)/g, group) + (decimals && point + decimals);
}

/**
 * Integers stay as they are, because many are codes.
 * @param {Language} language
 * @param {string} text
 * @param {Partial<ColumnInfo>} column
 */
export function formatValue(language, text, { kind, scale }) {
  if (kind === 'decimal') return formatDecimal(language, text, scale);
  if (kind !== 'date' && kind !== 'datetime') return text;
  const [, year, month, day, time = ''] = DATE.exec(text) ?? [];
  if (!year) return text;
  const date = language === 'fr' ? `${day}/${month}/${year}` : `${year}-${month}-${day}`;
  return `${date} ${time.replace(UTC, ' UTC')}`.trim();
}

/**
 * Drops the fractions of a second, and a midnight without a zone.
 * @param {string} text
 */
export function shortenTime(text) {
  if (!DATE.test(text)) return text;
  return text.replace(/\.\d+/, '').replace(/(?<=\d)T/, ' ').replace(/ 00:00:00$/, '').replace(UTC, ' UTC');
}

/**
 * Returns the meaning of a typed text in a form that has only one: a month by its name, and a number without groups.
 * @param {Language} language
 * @param {Reading} reading
 */
export function formatReading(language, reading) {
  if (reading.as === 'number') return reading.value.replace('.', MARKS[language].point);
  if (reading.as !== 'date' || reading.unit === 'year') return reading.value;
  const [day, time] = reading.value.split('T');
  const date = new Date(day);
  if (Number.isNaN(date.getTime())) return reading.value;
  const options = { timeZone: 'UTC', year: 'numeric', month: 'long', day: reading.unit === 'month' ? undefined : 'numeric' };
  return [formatter(language, 'DateTimeFormat', options).format(date), time].filter(Boolean).join(', ');
}
