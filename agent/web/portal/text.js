// Sentences, times and durations in the language of the page.

import { formatSentence, formatSize, formatTime } from '../common/language.js';
import { CATALOGUE } from './catalogue.js';

/** @import { Language } from '../common/language.js' */
/** @typedef {keyof typeof CATALOGUE} Key */

/**
 * Units with their seconds, and the number from which the next one is used.
 * @type {[Intl.RelativeTimeFormatUnit, number, number][]}
 */
const UNITS = [['minute', 60, 90], ['hour', 3600, 49], ['day', 86_400, Infinity]];

/** @type {Language} */
export let language = 'en';

/** @param {Language} chosen */
export function setLanguage(chosen) {
  language = chosen;
}

/**
 * @param {Key} key
 * @param {Record<string, string | number>} [values]
 */
export const t = (key, values) => formatSentence(language, CATALOGUE[key][language === 'fr' ? 1 : 0], values);

/** @param {string | number} when */
export const time = (when) => formatTime(language, when);

/** @param {number} bytes */
export const size = (bytes) => formatSize(language, bytes);

/** @param {number} seconds */
function measure(seconds) {
  const [unit, length] = UNITS.find(([, length, limit]) => seconds / length < limit) ?? UNITS[0];
  return { unit, count: seconds / length };
}

/**
 * Returns a text such as `26 hours`. It is rounded up, so that it promises no more than the log.
 * @param {number} seconds
 */
export function duration(seconds) {
  const { unit, count } = measure(seconds);
  return Math.ceil(count).toLocaleString(language, { style: 'unit', unit, unitDisplay: 'long' });
}

/**
 * Returns a text such as `3 hours ago`.
 * @param {string} when
 * @param {string} now the time of the server
 */
export function age(when, now) {
  const { unit, count } = measure((Date.parse(now) - Date.parse(when)) / 1000);
  return count < 1 ? t('justNow') : new Intl.RelativeTimeFormat(language).format(-Math.floor(count), unit);
}
