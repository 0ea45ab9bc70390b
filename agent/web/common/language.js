// Sentences, numbers, sizes and times in English and French.

/** @typedef {'en' | 'fr'} Language */

const UNITS = { en: ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'], fr: ['o', 'Kio', 'Mio', 'Gio', 'Tio', 'Pio'] };
const LOCALES = { en: 'en-GB', fr: 'fr-FR' };
/** @type {Map<string, any>} */
const formatters = new Map();

/**
 * Returns a formatter of `Intl`. Creating one for each cell would make long tables slow.
 * @template {'DateTimeFormat' | 'NumberFormat' | 'PluralRules'} Kind
 * @param {Language} language
 * @param {Kind} kind
 * @param {object} [options]
 * @returns {InstanceType<typeof Intl[Kind]>}
 */
export function formatter(language, kind, options) {
  const key = JSON.stringify([language, kind, options]);
  if (!formatters.has(key)) formatters.set(key, Reflect.construct(Intl[kind], [LOCALES[language], options]));
  return formatters.get(key);
}

/**
 * Returns the first supported language among tags such as `fr-CA`, or English.
 * @param {readonly unknown[]} tags
 * @returns {Language}
 */
export function chooseLanguage(tags) {
  return tags.map((tag) => String(tag).slice(0, 2)).find((code) => code === 'en' || code === 'fr') ?? 'en';
}

/**
 * Fills the `{name}` of a sentence. `singular|plural` is chosen by the value `count`.
 * @param {Language} language
 * @param {string} sentence
 * @param {Record<string, string | number>} values
 */
export function formatSentence(language, sentence, values = {}) {
  const [singular, plural = singular] = sentence.split('|');
  const chosen = formatter(language, 'PluralRules').select(Number(values.count)) === 'one' ? singular : plural;
  // French puts a space before some marks, at which no line may break.
  const spaced = language === 'fr' ? chosen.replace(/ (?=[:;?»%])|(?<=«) /g, '\u00a0') : chosen;
  return spaced.replace(/\{(\w+)\}/g, (_, name) => {
    const value = values[name];
    return typeof value === 'number' ? formatNumber(language, value) : value ?? '';
  });
}

/**
 * @param {Language} language
 * @param {number} number
 */
export const formatNumber = (language, number) => formatter(language, 'NumberFormat').format(number);

/**
 * Returns a size as on the command line, such as `41.8 GiB`.
 * @param {Language} language
 * @param {number} bytes
 */
export function formatSize(language, bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), UNITS.en.length - 1);
  const digits = power ? 1 : 0;
  const number = (bytes / 1024 ** power).toLocaleString(LOCALES[language], { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return `${number}\u00a0${UNITS[language][power]}`;
}

/**
 * Returns a date and a time in the zone of the user.
 * @param {Language} language
 * @param {string | number} time RFC 3339, or milliseconds since 1970
 * @param {'long' | 'medium'} dateStyle
 */
export function formatTime(language, time, dateStyle = 'medium') {
  const date = new Date(time);
  return Number.isNaN(date.getTime()) ? String(time) : formatter(language, 'DateTimeFormat', { dateStyle, timeStyle: 'short' }).format(date);
}
