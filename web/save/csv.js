// CSV for people: a spreadsheet runs none of its cells (docs/spreadsheets.md).

/** @import { Cells } from '../snapshot/cells.js' */
/** @import { Output } from './output.js' */
import { LF, utf8 } from '../snapshot/bytes.js';
import { HEX, NULL, NUMBER, TEXT, byteSet } from '../snapshot/cells.js';
import { valueText } from '../snapshot/values.js';

const QUOTE = 0x22;
const COMMA = 0x2c;
const APOSTROPHE = 0x27;
const NEEDS_QUOTES = byteSet(',;"\t\r\n');
/** A spreadsheet that splits at semicolons or tabs ignores the quotes, and begins a cell after these bytes. */
const BEGINS_CELL = byteSet(';\t\r\n');
const ENDS_CELL = byteSet(';\t\r\n"');
const SIGNS = byteSet('=+-@');
const IGNORED_BEFORE_SIGN = byteSet(' "');
const NEGATIVE_NUMBER = /^-(?:[\d., \u00a0\u202f]*\d(?:[eE][+-]?\d+)?)?$/;
const NUMBER_SIZE_MAX = 1 << 18;
const decoder = new TextDecoder();

/**
 * @param {Output} output
 * @param {string[]} texts
 */
export function writeCsvLine(output, texts) {
  for (const [i, text] of texts.entries()) {
    if (i > 0) output.byte(COMMA);
    writeString(output, text);
  }
  output.byte(LF);
}

/**
 * @param {Output} output
 * @param {Cells} cells
 */
export function writeCsvRow(output, cells) {
  const { bytes, spans, count } = cells;
  for (let column = 0; column < count; column++) {
    const kind = spans[3 * column];
    const start = spans[3 * column + 1];
    const end = spans[3 * column + 2];
    if (column > 0) output.byte(COMMA);
    if (kind === TEXT || kind === NUMBER) writeText(output, bytes, start, end);
    else if (kind === HEX) writeHex(output, bytes, start, end);
    else if (kind !== NULL) writeString(output, valueText(cells.value(column)) ?? '');
  }
  output.byte(LF);
}

/** @type {(output: Output, text: string) => void} */
function writeString(output, text) {
  const bytes = utf8(text);
  writeText(output, bytes, 0, bytes.length);
}

/** @type {(output: Output, bytes: Uint8Array, start: number, end: number) => void} */
function writeHex(output, bytes, start, end) {
  output.reserve(end - start + 2);
  const target = output.bytes;
  let length = output.length;
  target[length++] = 0x5c;
  target[length++] = 0x78;
  for (let at = start; at < end; at++) target[length++] = bytes[at] | 0x20;
  output.length = length;
}

/** @type {(output: Output, bytes: Uint8Array, start: number, end: number) => void} */
function writeText(output, bytes, start, end) {
  output.reserve(2 * (end - start) + 3);
  const target = output.bytes;
  let length = output.length;
  const runs = start < end && (bytes[start] === 9 || bytes[start] === 13 || isFormula(bytes, start, end));
  if (runs) target[length++] = APOSTROPHE;
  let at = start;
  while (at < end && !NEEDS_QUOTES[bytes[at]]) target[length++] = bytes[at++];
  // Quotes tell empty text from NULL, and `\.` from the end of the data for PostgreSQL.
  if (at < end || start === end || (end - start === 2 && bytes[start] === 0x5c && bytes[start + 1] === 0x2e)) {
    length = output.length;
    target[length++] = QUOTE;
    if (runs) target[length++] = APOSTROPHE;
    for (at = start; at < end; at++) {
      const byte = (target[length++] = bytes[at]);
      if (byte === QUOTE) target[length++] = QUOTE;
      else if (BEGINS_CELL[byte] && bytes[at + 1] !== 0x20 && isFormula(bytes, at + 1, end)) target[length++] = APOSTROPHE;
    }
    target[length++] = QUOTE;
  }
  output.length = length;
}

/** @type {(bytes: Uint8Array, start: number, end: number) => boolean} */
function isFormula(bytes, start, end) {
  while (start < end && IGNORED_BEFORE_SIGN[bytes[start]]) start++;
  if (start === end || !SIGNS[bytes[start]]) return false;
  if (bytes[start] !== 0x2d) return true;
  let [at, isInteger] = [start + 1, true];
  for (; at < end && !ENDS_CELL[bytes[at]]; at++) isInteger &&= bytes[at] >= 0x30 && bytes[at] <= 0x39;
  if (at < end && bytes[at] === QUOTE) return true;
  return !isInteger && (at - start > NUMBER_SIZE_MAX || !NEGATIVE_NUMBER.test(decoder.decode(bytes.subarray(start, at))));
}
