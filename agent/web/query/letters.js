// Makes strings of short texts. For these, a loop is several times as fast as `TextDecoder` and `normalize`.

/** @import { Bytes } from '../snapshot/types.js' */
import { fold } from '../snapshot/text.js';

const LENGTH_MAX = 100;
/** One reused array of character codes for each length. */
const CODES = Array.from({ length: LENGTH_MAX + 1 }, (_, length) => Array.from({ length }, () => 0));

/** The first byte of the letters from U+00C0 to U+00FF in UTF-8. */
export const ACCENTED = 0xc3;
/** The folded character for each byte of ASCII, and for each byte after `ACCENTED`. It is 0 unless that is one character of ASCII. */
export const FOLDED = Uint8Array.from({ length: 256 }, (_, byte) => (byte < 128 ? foldedCode(byte) : 0));
export const FOLDED_ACCENTED = Uint8Array.from({ length: 256 }, (_, byte) => (byte >> 6 === 2 ? foldedCode(byte + 64) : 0));

/** @typedef {(bytes: Bytes, start: number, end: number) => string | undefined} Decoder undefined asks for the general way */

/** @type {Decoder} */
export function shortAscii(bytes, start, end) {
  if (end - start > LENGTH_MAX) return undefined;
  const codes = CODES[end - start];
  for (let at = start; at < end; at++) {
    if (bytes[at] > 127) return undefined;
    codes[at - start] = bytes[at];
  }
  return String.fromCharCode.apply(null, codes);
}

/** @type {Decoder} */
export function shortFolded(bytes, start, end) {
  if (end - start > LENGTH_MAX) return undefined;
  let length = end - start;
  for (let at = start; at < end; at++) if (bytes[at] === ACCENTED) length--;
  const codes = CODES[length];
  for (let at = start, next = 0; at < end; at++) {
    const code = bytes[at] === ACCENTED ? FOLDED_ACCENTED[bytes[++at]] : FOLDED[bytes[at]];
    if (!code) return undefined;
    codes[next++] = code;
  }
  return String.fromCharCode.apply(null, codes);
}

/** @param {number} code */
function foldedCode(code) {
  const folded = fold(String.fromCharCode(code));
  return /^[ -~]$/.test(folded) ? folded.charCodeAt(0) : 0;
}
