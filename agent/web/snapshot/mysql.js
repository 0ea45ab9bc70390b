// Rows of MySQL and MariaDB: `INSERT` statements with literals (docs/format.md, section 9.2).

/** @import { Column, Value } from './types.js' */
/** @import { Codec } from './cells.js' */
import { latin1 } from './bytes.js';
import { ENCODED, NUMBER, TEXT, setCell, textOf } from './cells.js';
import { ensure } from './errors.js';
import { INVALID, QUOTE, insertSplitter } from './inserts.js';

const BACKSLASH = 0x5c;
/** @type {Record<string, string>} */
const ESCAPES = { 0: '\0', b: '\b', n: '\n', r: '\r', t: '\t', Z: '\x1a', '%': '\\%', _: '\\_' };
/** @type {Map<string, (text: string) => Value>} */
const CONVERTERS = new Map();
CONVERTERS.set('json', toJson);
CONVERTERS.set('datetime', (text) => toIsoTime(text, ''));
CONVERTERS.set('timestamp', (text) => toIsoTime(text, '+00:00'));

/**
 * @param {string} _before
 * @param {Column[]} columns
 * @returns {Codec}
 */
export function mysqlCodec(_before, columns) {
  const converters = columns.map(({ type }) => CONVERTERS.get(typeName(type)));
  return {
    split: withErrorValues(columns, insertSplitter('`', (bytes, start, end, cells, column) => {
      let [at, isPlain] = [start + 1, !converters[column]];
      for (; at < end; at++) {
        if (bytes[at] !== QUOTE && bytes[at] !== BACKSLASH) continue;
        if (bytes[at] === QUOTE && bytes[at + 1] !== QUOTE) break;
        isPlain = false;
        at++;
      }
      ensure(bytes[start] === QUOTE && at < end, INVALID);
      setCell(cells, column, isPlain ? TEXT : ENCODED, isPlain ? start + 1 : start, at);
      return at + 1;
    })),
    decode(cell, column) {
      if (cell[0] !== QUOTE) return { number: latin1(cell).replace(/^-0e0$/, '-0.0') };
      const escaped = textOf(cell.subarray(1));
      if (typeof escaped !== 'string') return escaped;
      const text = unescapeText(escaped);
      return converters[column]?.(text) ?? text;
    },
  };
}

/**
 * Makes empty text of the error value of an enum, which a row has as the number 0.
 * @param {Column[]} columns
 * @param {Codec['split']} split
 * @returns {Codec['split']}
 */
function withErrorValues(columns, split) {
  const enums = columns.flatMap(({ type }, column) => (typeName(type) === 'enum' ? [column] : []));
  return (bytes, start, end, cells) => {
    split(bytes, start, end, cells);
    for (const column of enums) {
      const from = cells[3 * column + 1];
      if (cells[3 * column] === NUMBER && bytes[from] === 0x30) setCell(cells, column, TEXT, from, from);
    }
  };
}

/**
 * Returns the first word of a type such as `int(10) unsigned`.
 * @param {string} type
 */
export const typeName = (type) => type.split(/[( ]/, 1)[0];

/**
 * Returns the value of the text between two `'`.
 * @param {string} text
 */
export const unescapeText = (text) => text.replace(/''|\\[^]/g, (pair) => ESCAPES[pair[1]] ?? pair[1]);

/**
 * MariaDB stores any text in a JSON column while its checks are off.
 * @param {string} json
 */
function toJson(json) {
  try {
    JSON.parse(json);
    return { json };
  } catch {
    return json;
  }
}

/** @type {(text: string, zone: string) => string} */
const toIsoTime = (text, zone) => (text.includes('-00') ? text : text.replace(' ', 'T') + zone);
