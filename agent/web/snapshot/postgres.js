// Rows of PostgreSQL: the text format of COPY (docs/format.md, section 9.2).

/** @import { Bytes, Column, Value } from './types.js' */
/** @import { Codec } from './cells.js' */
import { latin1 } from './bytes.js';
import { BOOLEAN, ENCODED, NULL, NUMBER, TEXT, TIME, setCell, textOf } from './cells.js';
import { ensure } from './errors.js';

const TAB = 9;
const BACKSLASH = 0x5c;
/** @type {Record<string, number>} */
const ESCAPES = { b: 8, t: 9, n: 10, v: 11, f: 12, r: 13 };
/** The encodings of PostgreSQL whose names a browser does not know. */
const LABELS = new Map(
  Object.entries({
    LATIN7: 'iso-8859-13',
    LATIN8: 'iso-8859-14',
    LATIN9: 'iso-8859-15',
    LATIN10: 'iso-8859-16',
    WIN866: 'ibm866',
    KOI8R: 'koi8-r',
    KOI8U: 'koi8-u',
    EUC_CN: 'gbk',
    EUC_JIS_2004: 'euc-jp',
  }),
);

/**
 * @param {string} before the beginning of the script
 * @param {Column[]} columns
 * @returns {Codec}
 */
export function postgresCodec(before, columns) {
  const encoding = encodingOf(before);
  const converted = /^SET souverain\.source_encoding/m.test(before);
  const toText = decoderOf(encoding);
  const converters = columns.map(({ type }) => converterOf(type));
  const kinds = converters.map((convert) => KINDS.get(convert) ?? (convert || encoding !== 'UTF8' ? ENCODED : TEXT));
  return {
    split(bytes, start, end, cells) {
      let at = start;
      for (let column = 0; column < kinds.length; column++, at++) {
        ensure(at <= end, 'a row has too few values');
        const from = at;
        let kind = kinds[column];
        for (; at < end && bytes[at] !== TAB; at++) if (bytes[at] === BACKSLASH) kind = ENCODED;
        if (kind === TIME && bytes[at - 1] > 0x39) kind = ENCODED;
        const isNull = at - from === 2 && bytes[from] === BACKSLASH && bytes[from + 1] === 0x4e;
        setCell(cells, column, isNull ? NULL : kind, from, at);
      }
      ensure(kinds.length ? at === end + 1 : start === end, 'a row has too many values');
    },
    decode(cell, column) {
      const text = toText(cell.includes(BACKSLASH) ? unescape(cell, converted) : cell);
      return typeof text === 'string' ? (converters[column]?.(text) ?? text) : text;
    },
  };
}

/**
 * Decodes SQL that can be in the encoding of its database.
 * @param {Bytes} script
 */
export function postgresScript(script) {
  const lenient = new TextDecoder().decode(script);
  const exact = decoderOf(encodingOf(lenient))(script);
  return typeof exact === 'string' ? exact : lenient;
}

/** @param {string} before */
const encodingOf = (before) => /client_encoding ?= ?'(\w+)'/.exec(before)?.[1].toUpperCase() ?? 'UTF8';

/** @param {string} number */
const toNumber = (number) => ({ number });

/** @param {string} text */
const toBoolean = (text) => ({ json: String(text === 't') });

/** @type {Map<unknown, number>} */
const KINDS = new Map().set(toNumber, NUMBER).set(toIsoTime, TIME).set(toBoolean, BOOLEAN);

/**
 * @param {string} type
 * @returns {((text: string) => Value) | undefined}
 */
function converterOf(type) {
  const base = type.replace(/\(.*?\)/, '');
  if (['smallint', 'integer', 'bigint', 'numeric', 'real', 'double precision', 'oid'].includes(base)) return toNumber;
  if (base === 'boolean') return toBoolean;
  if (base === 'json' || base === 'jsonb') return (json) => ({ json });
  if (/^timestamp with(out)? time zone$/.test(base)) return toIsoTime;
  return undefined;
}

/** @param {string} text */
function toIsoTime(text) {
  if (text.endsWith(' BC') || !text.includes(' ')) return text;
  const sign = text[text.length - 3];
  return text.replace(' ', 'T') + (sign === '+' || sign === '-' ? ':00' : '');
}

/**
 * @param {string} encoding
 * @returns {(bytes: Bytes) => string | Bytes}
 */
function decoderOf(encoding) {
  if (encoding === 'LATIN1') return latin1;
  try {
    const label = LABELS.get(encoding) ?? encoding.replace(/^WIN/, 'windows-').replaceAll('_', '-');
    const decoder = new TextDecoder(label, { fatal: true, ignoreBOM: true });
    return (bytes) => {
      try {
        return decoder.decode(bytes);
      } catch {
        return bytes.slice();
      }
    };
  } catch {
    // SQL_ASCII says nothing about its bytes. In an encoding that the browser lacks, only ASCII is certain.
    return encoding === 'SQL_ASCII' ? textOf : (bytes) => (bytes.every((byte) => byte < 128) ? latin1(bytes) : bytes.slice());
  }
}

/**
 * @param {Bytes} cell
 * @param {boolean} converted true if `\xHH` is a byte of another encoding. It has no character, and stays as it is.
 */
function unescape(cell, converted) {
  const bytes = new Uint8Array(cell.length);
  let length = 0;
  for (let at = 0; at < cell.length; at++) {
    if (cell[at] !== BACKSLASH || (converted && cell[at + 1] === 0x78)) {
      bytes[length++] = cell[at];
      continue;
    }
    ensure(++at < cell.length, 'a value ends in a backslash');
    const next = String.fromCharCode(cell[at]);
    const digits = next === 'x' || next < '8' ? /^(?:x[0-9a-fA-F]{1,2}|[0-7]{1,3})/.exec(latin1(cell.subarray(at, at + 3)))?.[0] : undefined;
    if (digits) bytes[length++] = next === 'x' ? parseInt(digits.slice(1), 16) : parseInt(digits, 8);
    else bytes[length++] = ESCAPES[next] ?? cell[at];
    at += digits ? digits.length - 1 : 0;
  }
  return bytes.subarray(0, length);
}
