// Reads the value of a cell as the path of a file.

/** @import { Reading } from './types.js' */

const VALUE_LENGTH_MAX = 20_000;
/** A random name, such as a key of Active Storage or a UUID. */
const KEY = /^([a-z\d]{24,}|[a-f\d]{8}(-[a-f\d]{4}){3}-[a-f\d]{12})$/i;
const HOST = /^([a-z][a-z\d]*:)?\/\/[^/]*/i;
const LIST_ITEM = /"(?:[^"\\]|\\.)*"?|[^\s,"[\]{}]+/gs;

export const baseName = (/** @type {string} */ path) => path.slice(path.lastIndexOf('/') + 1);
export const hasExtension = (/** @type {string} */ name) => /.\.\d?[a-z][a-z\d]{0,9}$/i.test(name);

/**
 * Returns the paths that a value can mean. A word or a number means none, even if a file has that name.
 * @param {string} text
 * @returns {Reading[]}
 */
export function readingsOf(text) {
  if (text.length > VALUE_LENGTH_MAX) return [];
  return [text, ...itemsOf(text)].flatMap(spellingsOf).filter(({ path }) => {
    return !path.split('/').includes('..') && (path.includes('/') || hasExtension(path) || KEY.test(path));
  });
}

/**
 * Compares a value with a file. They are `similar` if one path is the end of the other.
 * @param {Reading} reading
 * @param {{tree: string, path: string}} file
 * @returns {'same' | 'similar' | 'other'}
 */
export function compare({ path, start }, file) {
  const inTree = file.path.normalize();
  const whole = `${file.tree.normalize()}/${inTree}`;
  // The host may be a stranger's, with a file of the same name.
  if (path === inTree || path === whole) return start === 'host' ? 'similar' : 'same';
  if (whole.endsWith(`/${path}`)) return KEY.test(path) && start === 'relative' ? 'same' : 'similar';
  // In a URL, the top folder often has another name than on the disk.
  return path.endsWith(`/${start === 'relative' ? whole : inTree}`) ? 'similar' : 'other';
}

/**
 * Returns the strings in JSON, or in an array of PostgreSQL.
 * @param {string} text
 * @returns {string[]}
 */
function itemsOf(text) {
  if (!/^[[{"].*[\]}"]$/s.test(text)) return [];
  return (text.match(LIST_ITEM) ?? []).map((item) => (item.startsWith('"') ? decoded(item, JSON.parse) : item));
}

/**
 * @param {string} text
 * @returns {Reading[]}
 */
function spellingsOf(text) {
  // pretix writes a relative path after `file://`.
  const local = text.replace(/^file:\/\//i, '').replaceAll('\\', '/');
  const path = local.replace(HOST, '');
  const localStart = /^([a-z]:)?\//i.test(path) ? 'root' : 'relative';
  const start = path === local ? localStart : 'host';
  const spellings = new Set([path]);
  if (start !== 'relative') spellings.add(decoded(path.replace(/[?#].*/s, ''), decodeURIComponent));
  return [...spellings].map((spelling) => ({ start, path: spelling.replace(/\/(\.?\/)+/g, '/').replace(/^\.?\//, '').normalize() }));
}

/**
 * Returns the text itself if its escapes are invalid.
 * @param {string} text
 * @param {(text: string) => string} decode
 */
function decoded(text, decode) {
  try {
    return decode(text);
  } catch {
    return text;
  }
}
