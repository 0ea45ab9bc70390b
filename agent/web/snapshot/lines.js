// The text of capsules, manifests and lists.

import { fromUtf8 } from './bytes.js';
import { ReadError, ensure } from './errors.js';

/** The sources of regular expressions with one group. */
export const NUMBER = '(0|[1-9][0-9]{0,18})';
export const HASH = '([0-9a-f]{64})';

/**
 * @param {Uint8Array} bytes
 * @param {string} part its name in errors
 */
export function splitLines(bytes, part) {
  const text = fromUtf8(bytes);
  ensure(text?.endsWith('\n'), `the ${part} is cut off, or is not UTF-8`);
  return String(text).slice(0, -1).split('\n');
}

/**
 * Returns the version at the end of a first line. It looks at nothing else, because a later version can have any form.
 * @param {Uint8Array} bytes
 * @param {string} prefix
 * @param {number[]} known
 */
export function readVersion(bytes, prefix, known) {
  const [line] = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes.subarray(0, 64)).split('\n');
  const version = line.slice(prefix.length + 1);
  ensure(line.startsWith(`${prefix} `) && /^[1-9][0-9]*$/.test(version), `the text does not begin with "${prefix}" and a version`);
  if (!known.includes(Number(version))) throw new ReadError('unknown-version', `"${line}" is a later version of the format`, version);
  return Number(version);
}

/** @param {string} digits */
export function toNumber(digits) {
  ensure(Number.isSafeInteger(Number(digits)), 'a number is too large');
  return Number(digits);
}
