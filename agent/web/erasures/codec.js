// Splits the lines of a table into fields, and converts between fields and values.

import { bytesToHex, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { unescapeText } from '../snapshot/mysql.js';
import { ensureSupported } from './errors.js';

/**
 * @import { Table } from './schema.js'
 * @typedef {{ kind: 'text' | 'number' | 'binary', text: string }} Value bytes are `\x` and hexadecimal digits
 * @typedef {object} Codec
 * @property {string} separator
 * @property {(line: Uint8Array) => number[]} split returns the start of each field, and the position after the end of the last one
 * @property {(field: Uint8Array) => string | null} decode returns the text of a value by docs/format.md, or null for NULL
 * @property {(value: Value | null) => string} encode
 */

const [TAB, QUOTE, COMMA, BACKSLASH] = [9, 39, 44, 92];
/** Characters that COPY escapes, and the letters that stand for them. */
const [ESCAPED, LETTERS] = ['\\\n\t\r\b\v\f', '\\ntrbvf'];
/** @type {Record<string, string>} */
const MYSQL_ESCAPES = { "'": "''", '\\': '\\\\', '\n': '\\n', '\r': '\\r', '\0': '\\0', '\x1a': '\\Z' };
const MYSQL_NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
const BINARY = /^\\x([0-9a-fA-F]{2})*$/;
/** Start of the characters that stand for bytes for which the encoding of a database has no character. */
const STAND_INS = 0xfde00;
const MALFORMED = 'a row of the snapshot is malformed';
const DECODERS = new Map(['utf-8', 'utf-16le', 'utf-16be'].map((name) => [name, new TextDecoder(name, { fatal: true, ignoreBOM: true })]));

/** @type {Codec} */
export const COPY = {
  separator: '\t',
  split(line) {
    const starts = [0];
    for (let at = line.indexOf(TAB); at >= 0; at = line.indexOf(TAB, at + 1)) starts.push(at + 1);
    return [...starts, line.length];
  },
  decode(field) {
    if (!field.includes(BACKSLASH)) return textOrBinary(field);
    return field.length === 2 && field[1] === 78 ? null : textOrBinary(unescape(field));
  },
  encode(value) {
    const escape = (/** @type {string} */ letter) => {
      const byte = (letter.codePointAt(0) ?? 0) - STAND_INS;
      if (byte >= 0x80 && byte <= 0xff) return `\\x${byte.toString(16)}`;
      return ESCAPED.includes(letter) ? `\\${LETTERS[ESCAPED.indexOf(letter)]}` : letter;
    };
    return value ? Array.from(value.text, escape).join('') : '\\N';
  },
};

/**
 * Returns the codec for the statements that insert the rows of a table into SQLite.
 * @param {Table} table
 * @param {string} encoding that of the database, in lower case
 * @returns {Codec}
 */
export function sqliteCodec({ stream, columns }, encoding) {
  const names = [stream.name, ...columns.map(({ name }) => name)].map((name) => `"${name.replaceAll('"', '""')}"`);
  const prefix = utf8ToBytes(`INSERT INTO ${names[0]}(${names.slice(1)}) VALUES(`);
  // Rows are single lines, so a table with a newline in a name is filled through a view.
  const hasView = stream.head > 0 && names.some((name) => /[\n\r]/.test(name));
  return {
    separator: ',',
    split: (line) => splitStatement(line, hasView ? line.subarray(0, line.indexOf(40) + 1) : prefix),
    decode: (field) => decodeLiteral(textOrBinary(field), encoding),
    encode: (value) => (value ? encodeLiteral(value, encoding) : 'NULL'),
  };
}

/**
 * @param {Table} table
 * @returns {Codec}
 */
export function mysqlCodec({ stream, columns }) {
  const quote = (/** @type {{ name: string }} */ { name }) => `\`${name.replaceAll('`', '``')}\``;
  const hasNames = stream.columns?.some(({ generated, type }) => generated !== undefined || type.endsWith(' invisible'));
  const prefix = utf8ToBytes(`INSERT INTO ${quote(stream)}${hasNames ? ` (${columns.map(quote)})` : ''} VALUES(`);
  return {
    separator: ',',
    split: (line) => splitStatement(line, prefix, BACKSLASH),
    decode(field) {
      const literal = textOrBinary(field);
      if (literal.startsWith("'") && literal.endsWith("'")) return unescapeText(literal.slice(1, -1));
      if (MYSQL_NUMBER.test(literal)) return literal;
      ensureSupported(literal === 'NULL' || literal.startsWith("X'"), MALFORMED);
      return decodeLiteral(literal, 'utf-8');
    },
    encode(value) {
      if (!value) return 'NULL';
      if (value.kind === 'number' && MYSQL_NUMBER.test(value.text)) return value.text;
      if (value.kind === 'binary' && BINARY.test(value.text)) return encodeLiteral(value, 'utf-8');
      return `'${Array.from(value.text, (letter) => MYSQL_ESCAPES[letter] ?? letter).join('')}'`;
    },
  };
}

/**
 * @param {Uint8Array} line
 * @param {Uint8Array} prefix
 * @param {number} escape byte after which a quote does not end a text
 */
function splitStatement(line, prefix, escape = -1) {
  ensureSupported(prefix.every((byte, at) => line[at] === byte), MALFORMED);
  const starts = [prefix.length];
  let isQuoted = false;
  for (let at = starts[0]; at < line.length; at++) {
    if (line[at] === QUOTE) isQuoted = !isQuoted;
    else if (line[at] === COMMA && !isQuoted) starts.push(at + 1);
    else if (line[at] === escape) at++;
  }
  ensureSupported(!isQuoted && line.at(-3) === 41 && line.at(-2) === 59, MALFORMED);
  return [...starts, line.length - 2];
}

/**
 * Returns the shortest text of a real number.
 * @param {number} real
 * @returns {string}
 */
function realText(real) {
  if (real < 0 || Object.is(real, -0)) return `-${realText(-real)}`;
  if (real === Infinity) return 'inf';
  if (real >= 1e16 || (real > 0 && real < 1e-4)) return real.toExponential().replace('+', '');
  return Number.isInteger(real) ? `${real}.0` : String(real);
}

/**
 * @param {string} literal
 * @param {string} encoding
 */
function decodeLiteral(literal, encoding) {
  if (literal === 'NULL') return null;
  if (literal.startsWith("'") && literal.endsWith("'")) return literal.slice(1, -1).replaceAll("''", "'");
  if (/^-?\d+$/.test(literal)) return literal;
  const [, blob, text] = /^(?:X'([0-9A-Fa-f]*)'|CAST\(X'([0-9A-Fa-f]*)' AS TEXT\))$/.exec(literal) ?? [];
  ensureSupported((blob ?? text ?? '').length % 2 === 0, MALFORMED);
  if (blob !== undefined) return `\\x${blob.toLowerCase()}`;
  if (text !== undefined) return textOrBinary(hexToBytes(text), encoding);
  // A tiny number is a quotient.
  const real = literal.split('/').map(parseFloat).reduce((left, right) => left / right);
  ensureSupported(!Number.isNaN(real), MALFORMED);
  return realText(real);
}

/**
 * @param {Value} value
 * @param {string} encoding
 */
function encodeLiteral({ kind, text }, encoding) {
  if (kind === 'number' && /^[+-]?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)) return String(BigInt(text));
  if (kind === 'number' && /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text)) return realText(Number(text)).replace('inf', '9e999');
  if (kind === 'binary' && BINARY.test(text)) return `X'${text.slice(2).toUpperCase()}'`;
  if (!['\n', '\r', '\0'].some((letter) => text.includes(letter))) return `'${text.replaceAll("'", "''")}'`;
  const units = new DataView(new ArrayBuffer(2 * text.length));
  text.split('').forEach((unit, at) => units.setUint16(2 * at, unit.charCodeAt(0), encoding === 'utf-16le'));
  return `CAST(X'${bytesToHex(encoding === 'utf-8' ? utf8ToBytes(text) : new Uint8Array(units.buffer)).toUpperCase()}' AS TEXT)`;
}

/** @param {Uint8Array} field */
function unescape(field) {
  const bytes = new Uint8Array(field.length);
  let length = 0;
  for (let at = 0; at < field.length; at++) {
    const escape = field[at] === BACKSLASH ? String.fromCharCode(...field.subarray(at + 1, at + 4)) : undefined;
    if (escape === undefined) {
      bytes[length++] = field[at];
    } else if (/^x[89a-f][0-9a-fA-F]$/.test(escape)) {
      bytes.set(utf8ToBytes(String.fromCodePoint(STAND_INS + parseInt(escape.slice(1), 16))), length);
      [length, at] = [length + 4, at + 3];
    } else {
      ensureSupported(escape !== '' && LETTERS.includes(escape[0]), MALFORMED);
      bytes[length++] = ESCAPED.charCodeAt(LETTERS.indexOf(escape[0]));
      at++;
    }
  }
  return bytes.subarray(0, length);
}

/** @param {Uint8Array} bytes */
function textOrBinary(bytes, encoding = 'utf-8') {
  try {
    return /** @type {TextDecoder} */ (DECODERS.get(encoding)).decode(bytes);
  } catch {
    return `\\x${bytesToHex(bytes)}`;
  }
}
