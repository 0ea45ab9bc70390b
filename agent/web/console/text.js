// Translates texts, and formats numbers for the language of the page.

import { formatter } from '../common/language.js';
import { FRENCH } from './catalogue.js';

export const language = () => document.documentElement.lang;

/** Translates a text, and fills in its `{names}`. In `singular|plural`, the value `n` chooses the form. */
export function t(english, values = {}) {
  const [singular, plural] = ((language() === 'fr' && FRENCH[english]) || english).split('|');
  const text = plural && format('PluralRules').select(values.n) !== 'one' ? plural : singular;
  const show = (value) => (typeof value === 'number' ? number(value) : value);
  return text.replace('{n} ', '{n}\u00a0').replace(/\{(\w+)\}/g, (_, name) => show(values[name]));
}

export function number(value, digits = 0) {
  return format('NumberFormat', { minimumFractionDigits: digits, maximumFractionDigits: digits }).format(value);
}

export function size(bytes) {
  if (typeof bytes !== 'number') return '';
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${number(value, power > 0 && value < 100 ? 1 : 0)}\u00a0${t('B KiB MiB GiB TiB').split(' ')[power]}`;
}

/** Returns a duration as one number, rounded down, and its unit. */
export function durationParts(seconds) {
  const units = [[1, 90, 's'], [60, 90, 'min'], [3600, 48, 'h'], [86400, 100, t('d')], [30 * 86400, Infinity, t('mo')]];
  const [length, , unit] = units.find(([length, limit]) => seconds < length * limit);
  return [number(Math.max(0, Math.floor(seconds / length))), unit];
}

export const duration = (seconds) => durationParts(seconds).join('\u00a0');
export const fullTime = (time) => format('DateTimeFormat', { dateStyle: 'medium', timeStyle: 'long' }).format(new Date(time));
export const shortTime = (time) => format('DateTimeFormat', { dateStyle: 'short', timeStyle: 'short' }).format(new Date(time));
/** Returns the day in UTC, in which the server counts the time for a request. */
export const day = (time) => format('DateTimeFormat', { dateStyle: 'medium', timeZone: 'UTC' }).format(new Date(time));
export const shortCid = (cid) => String(cid).slice(7, 15);

const format = (kind, options) => formatter(language(), kind, options);
