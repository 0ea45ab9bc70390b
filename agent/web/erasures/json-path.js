// Finds the keys that a reference has inside JSON, by paths such as `$.items[*].id` or `$..user`.

import { ensureFits } from './errors.js';
import { parseExactly } from './shape.js';

/** @typedef {(string | number | typeof ANY | typeof DESCENT)[]} JsonPath */

const ANY = Symbol('any step');
const DESCENT = Symbol('any number of steps');
const STEP = /^(?:\["([^]*?)"\]|\[(\*|\d+)\]|\.([^.[\]]+))/;
const DEPTH_MAX = 512;

/**
 * @param {string} text
 * @returns {JsonPath}
 */
export function parsePath(text) {
  /** @type {JsonPath} */
  const path = [];
  ensureFits(text.startsWith('$'), `${text} is not a JSON path`);
  for (let rest = text.slice(1); rest !== '';) {
    if (rest.startsWith('..') && !path.includes(DESCENT)) {
      path.push(DESCENT);
      rest = rest.slice(rest.startsWith('..[') ? 2 : 1);
    }
    const [step, quoted, index, name] = STEP.exec(rest) ?? [];
    ensureFits(step, `${text} is not a JSON path`);
    path.push((index ?? name) === '*' ? ANY : quoted ?? name ?? Number(index));
    rest = rest.slice(step.length);
  }
  return path;
}

/**
 * Returns the texts, numbers and truth values at a path.
 * @param {string} json
 * @param {JsonPath} path
 */
export function valuesAt(json, path) {
  /** @type {string[]} */
  const found = [];
  /** @type {(value: unknown, place: (string | number)[]) => void} */
  const visit = (value, place) => {
    ensureFits(place.length <= DEPTH_MAX, 'a reference leads into JSON that is nested too deeply');
    if (typeof value !== 'object') found.push(...(matches(path, place) ? [String(value)] : []));
    else for (const [step, child] of Array.isArray(value) ? value.entries() : Object.entries(value ?? {})) visit(child, [...place, step]);
  };
  let parsed;
  try {
    parsed = parseExactly(json);
  } catch {
    ensureFits(false, 'a reference leads into a value that is not valid JSON');
  }
  visit(parsed, []);
  return found;
}

/**
 * @param {JsonPath} path
 * @param {(string | number)[]} place
 */
function matches(path, place) {
  const descent = path.indexOf(DESCENT);
  if (descent < 0 ? path.length !== place.length : path.length > place.length + 1) return false;
  const stepAt = (/** @type {number} */ at) => place[at > descent ? at + place.length - path.length : at];
  return path.every((selector, at) => at === descent || selector === ANY || selector === stepAt(at));
}
