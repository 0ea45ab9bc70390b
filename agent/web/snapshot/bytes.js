/** @import { Bytes } from './types.js' */

export { bytesToHex as hex } from '@noble/hashes/utils.js';

export const LF = 10;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** @param {string} text */
export const utf8 = (text) => encoder.encode(text);

/**
 * Returns null for bytes that are not UTF-8.
 * @param {Uint8Array} bytes
 */
export function fromUtf8(bytes) {
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/**
 * Returns one character for each byte.
 * @param {Uint8Array} bytes
 */
export function latin1(bytes) {
  let text = '';
  for (let at = 0; at < bytes.length; at += 4096) text += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + 4096));
  return text;
}

/**
 * Reverses `latin1`.
 * @param {string} text
 */
export function fromLatin1(text) {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/**
 * @param {ArrayLike<number>[]} parts
 * @returns {Bytes}
 */
export function concat(parts) {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/**
 * @param {Uint8Array} bytes
 * @param {Uint8Array} expected
 * @param {number} [at]
 */
export function startsWith(bytes, expected, at = 0) {
  for (let i = 0; i < expected.length; i++) if (bytes[at + i] !== expected[i]) return false;
  return true;
}

/**
 * @param {Uint8Array} a
 * @param {Uint8Array} b
 */
export const equal = (a, b) => a.length === b.length && startsWith(a, b);

/** @param {Uint8Array} bytes */
export const viewOf = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/**
 * Returns a LEB128 number and its end, or null if it is cut off, not minimal, or above 2^53.
 * @param {Uint8Array} bytes
 * @param {number} at
 */
export function readVarint(bytes, at) {
  let value = 0;
  for (let i = 0; i < 8 && at + i < bytes.length; i++) {
    const byte = bytes[at + i];
    value += (byte & 127) * 128 ** i;
    if (byte < 128) return (byte > 0 || i === 0) && Number.isSafeInteger(value) ? { value, end: at + i + 1 } : null;
  }
  return null;
}

/** @param {number} value */
export function varint(value) {
  const bytes = [];
  for (; value >= 128; value = Math.floor(value / 128)) bytes.push((value % 128) + 128);
  return [...bytes, value];
}

/**
 * Returns the position of the last item that begins at or before `offset`.
 * @param {{ start: number }[]} items sorted
 * @param {number} offset
 */
export function indexAt(items, offset) {
  let [low, high] = [0, items.length];
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (items[middle].start <= offset) low = middle;
    else high = middle;
  }
  return low;
}
