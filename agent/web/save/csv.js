// CSV for people: a spreadsheet runs none of its cells (docs/plain-files.md).

/** @import { Language } from '../common/language.js' */
/** @import { Cells } from '../snapshot/cells.js' */
/** @import { Value } from '../snapshot/types.js' */
/** @import { Output } from './output.js' */
import { LF, utf8 } from '../snapshot/bytes.js';
import { BOOLEAN, HEX, NULL, NUMBER, TEXT, TIME, byteSet } from '../snapshot/cells.js';
import { valueText } from '../snapshot/values.js';

const QUOTE = 0x22;
const COMMA = 0x2c;
const POINT = 0x2e;
const APOSTROPHE = 0x27;
const NEEDS_QUOTES = byteSet(',;"\t\r\n');
const ENDS_CELL = byteSet(';\t\r\n"');
const DIGITS = byteSet('0123456789');
const SIGNS = byteSet('=+-@');
const IGNORED_BEFORE_SIGN = byteSet(' "');
const NEGATIVE_NUMBER = /^-(?:[\d., \u00a0\u202f]*\d(?:[eE][+-]?\d+)?)?$/;
const NUMBER_SIZE_MAX = 1 << 18;
const ZERO_MINUTES = utf8(':00');
const decoder = new TextDecoder();
/** A call of `TextEncoder` costs as much as copying hundreds of characters to this buffer. */
const shortText = new Uint8Array(256);

/**
 * Excel expects the separator and the decimal mark of its language.
 * A spreadsheet that splits at another separator ignores the quotes, and begins a cell after the bytes of `beginsCell`.
 */
const DIALECTS = {
  en: { separator: COMMA, decimalMark: POINT, beginsCell: byteSet(';\t\r\n') },
  fr: { separator: 0x3b, decimalMark: COMMA, beginsCell: byteSet(',;\t\r\n') },
};

/** @typedef {typeof DIALECTS.en} Dialect */

/**
 * @param {Output} output
 * @param {Value[]} values
 * @param {Language} [language]
 */
export function writeCsvLine(output, values, language = 'en') {
  const dialect = DIALECTS[language];
  for (const [i, value] of values.entries()) {
    if (i > 0) output.byte(dialect.separator);
    writeValue(output, value, dialect);
  }
  output.byte(LF);
}

/**
 * @param {Output} output
 * @param {Cells} cells
 * @param {Language} [language]
 */
export function writeCsvRow(output, cells, language = 'en') {
  const dialect = DIALECTS[language];
  const { bytes, spans, count } = cells;
  for (let column = 0; column < count; column++) {
    const kind = spans[3 * column];
    const start = spans[3 * column + 1];
    const end = spans[3 * column + 2];
    if (column > 0) output.byte(dialect.separator);
    const { length } = output;
    if (kind === TEXT || kind === NUMBER) writeText(output, bytes, start, end, dialect);
    else if (kind === HEX) writeHex(output, bytes, start, end);
    else if (kind === TIME) writeTime(output, bytes, start, end, dialect);
    else if (kind === BOOLEAN) writeString(output, String(bytes[start] === 0x74), dialect);
    else if (kind !== NULL) writeValue(output, cells.value(column), dialect);
    if (kind === NUMBER) setDecimalMark(output, length, dialect);
  }
  output.byte(LF);
}

/** @type {(output: Output, value: Value, dialect: Dialect) => void} */
function writeValue(output, value, dialect) {
  if (value === null) return;
  const { length } = output;
  writeString(output, valueText(value) ?? '', dialect);
  if (typeof value === 'object' && 'number' in value) setDecimalMark(output, length, dialect);
}

/**
 * Changes the number that was written last.
 * @type {(output: Output, start: number, dialect: Dialect) => void}
 */
function setDecimalMark({ bytes, length }, start, { decimalMark }) {
  if (decimalMark === POINT) return;
  for (let at = start; at < length - 1; at++) if (bytes[at] === POINT && DIGITS[bytes[at + 1]]) bytes[at] = decimalMark;
}

/** @type {(output: Output, text: string, dialect: Dialect) => void} */
function writeString(output, text, dialect) {
  let at = 0;
  if (text.length <= shortText.length) for (; at < text.length && text.charCodeAt(at) < 128; at++) shortText[at] = text.charCodeAt(at);
  const bytes = at === text.length ? shortText : utf8(text);
  writeText(output, bytes, 0, at === text.length ? at : bytes.length, dialect);
}

/**
 * Writes a timestamp of PostgreSQL as ISO 8601.
 * @type {(output: Output, bytes: Uint8Array, start: number, end: number, dialect: Dialect) => void}
 */
function writeTime(output, bytes, start, end, dialect) {
  let length = 0;
  for (let at = start; at < end && length < shortText.length - 3; at++) shortText[length++] = bytes[at] === 0x20 ? 0x54 : bytes[at];
  if (length > 3 && SIGNS[shortText[length - 3]]) for (const byte of ZERO_MINUTES) shortText[length++] = byte;
  writeText(output, shortText, 0, length, dialect);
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

/** @type {(output: Output, bytes: Uint8Array, start: number, end: number, dialect: Dialect) => void} */
function writeText(output, bytes, start, end, { beginsCell }) {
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
      else if (beginsCell[byte] && bytes[at + 1] !== 0x20 && isFormula(bytes, at + 1, end)) target[length++] = APOSTROPHE;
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
  let at = start + 1;
  let isPlain = true;
  for (; at < end && !ENDS_CELL[bytes[at]]; at++) isPlain &&= DIGITS[bytes[at]] === 1 || (bytes[at] === 0x2e && at + 1 < end && DIGITS[bytes[at + 1]] === 1);
  if (at < end && bytes[at] === QUOTE) return true;
  return !isPlain && (at - start > NUMBER_SIZE_MAX || !NEGATIVE_NUMBER.test(decoder.decode(bytes.subarray(start, at))));
}
