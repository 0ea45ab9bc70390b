// Values that the columns of MySQL accept, and those that they consider equal. It follows store/connectors/src/mysql/syntax/types.rs.

import { typeName } from '../snapshot/mysql.js';
import { Cursor, asciiLower } from './sql.js';

/**
 * @import { Details, Kind } from './domain.js'
 * @typedef {object} Folding Letters that a collation considers equal, beside those that differ only in case.
 * @property {string} [accented] if set, only the accents of these letters count
 * @property {Record<string, string>} exceptions
 */

/** @type {[Kind, RegExp][]} */
const KINDS = [
  ['boolean', /^(tinyint|bit)\(1\)/], ['integer', /^((tiny|small|medium|big)?int|bit|year)\b/], ['decimal', /^(decimal|float|double)\b/],
  ['date', /^(date|datetime|timestamp)\b/], ['text', /^((var)?char|(tiny|medium|long)?text)\b/], ['json', /^json\b/],
  ['binary', /^((var)?binary|(tiny|medium|long)?blob|vector)\b/], ['uuid', /^uuid\b/], ['ip', /^inet4\b/],
];
const BITS = new Map(Object.entries({ tinyint: 8, smallint: 16, mediumint: 24, int: 32 }));
/** `POINT(0 0)` without a reference system. */
const ORIGIN = '\\x00000000010100000000000000000000000000000000000000';
/** The letters outside of ASCII whose case and accents all collations know. */
const KNOWN = /(?=\p{Alphabetic})[\xc0-\u012f\u0131-\u017fƠơƯư\u0218-\u021b\u0386-\u03ce\u0400-\u045fҐґ\u1e00-\u1e95\u1ea0-\u1ef9]/u;
const unchanged = (/** @type {string} */ letters) => Object.fromEntries(Array.from(letters, (letter) => [letter, letter]));
const UNICODE = { ß: 'ss', ς: 'σ', İ: 'i', ſ: 's', Ĳ: 'ij', ĳ: 'ij', Œ: 'oe', œ: 'oe' };
const LATER_UNICODE = {
  ...UNICODE, Æ: 'ae', æ: 'ae', Ð: 'd', ð: 'd', Đ: 'd', đ: 'd', Ħ: 'h', ħ: 'h', Ŀ: 'l', ŀ: 'l', Ł: 'l', ł: 'l', Ø: 'o', ø: 'o',
};
/** @type {[RegExp, Folding][]} The first pattern that matches a collation without `_nopad` applies. */
const FOLDINGS = [
  [/^latin1_swedish_ci$/, { accented: 'äåöüÿšž', exceptions: { ...unchanged('ŒŠŸŽ'), Ð: 'd', ð: 'd', Ü: 'y', ü: 'y' } }],
  [/^latin1_.*_ci$/, { exceptions: unchanged('ŒŠŸŽ') }],
  [/(turkish|^[^_]*_tr_).*_ci$/, { exceptions: { I: 'ı', İ: 'i', ...unchanged('ÌÍÎÏĨĪĬĮḬḮỈỊ') } }],
  [/^(utf[^_]*|ucs2)_general_ci$/, { accented: 'й', exceptions: { ß: 's', ς: 'σ', İ: 'i', ı: 'i', ſ: 's' } }],
  [/^[^_]*_unicode_ci$/, { accented: 'йѓїќў', exceptions: UNICODE }],
  [/^[^_]*_unicode_520_ci$/, { accented: 'йѓїќў', exceptions: LATER_UNICODE }],
  [/^[^_]*_(0900|uca1400)_ai_ci$/, { accented: 'й', exceptions: LATER_UNICODE }],
  [/_ci$/, { exceptions: {} }],
];

/** @type {(sql: string) => Kind} */
export const mysqlKind = (sql) => KINDS.find(([, pattern]) => pattern.test(sql))?.[0] ?? 'other';

/**
 * @param {import('./types.js').Column} column
 * @param {import('./sql.js').Token[]} definition
 * @returns {Details}
 */
export function mysqlDetails({ type, collation: declared }, definition) {
  const [name, cursor] = [typeName(type), new Cursor(definition)];
  const [size = 0, scale = 0] = type.split(/[(,)]/, 3).slice(1).map((text) => (/^\d{1,5}$/.test(text) ? Number(text) : 0));
  const hasLabels = cursor.take('enum') || cursor.take('set');
  const collation = (hasLabels || mysqlKind(type) === 'text' ? declared : undefined) ?? '';
  const folding = FOLDINGS.find(([pattern]) => pattern.test(collation.replace('_nopad', '')))?.[1];
  const isUnsigned = type.includes(' unsigned') || name === 'bit' || name === 'year';
  const bits = (name === 'bit' ? size || 1 : BITS.get(name) ?? 64) - Number(!isUnsigned);
  return {
    labels: hasLabels ? cursor.group().filter(({ kind }) => kind === 'literal').map(({ text }) => text) : undefined,
    integerMax: name === 'year' ? 2155n : 2n ** BigInt(Math.min(bits, 63)) - 1n,
    isUnsigned,
    bytesMax: name.endsWith('binary') ? size : Infinity,
    isZeroFilled: name === 'binary',
    ignoresPadding: collation !== '' && !/_(0900|nopad)_/.test(collation),
    fold: folding && ((text) => fold(text, folding)),
    neutral: neutral(name, size, scale),
  };
}

/** @type {(name: string, size: number, scale: number) => string | undefined} */
function neutral(name, size, scale) {
  const fraction = (/** @type {number} */ digits) => (digits > 0 ? `.${'0'.repeat(digits)}` : '');
  switch (name) {
    case 'decimal': return `0${fraction(scale)}`;
    case 'float': case 'double': return '0.0';
    case 'datetime': case 'timestamp': return `2000-01-01 00:00:00${fraction(size)}`;
    case 'time': return `00:00:00${fraction(size)}`;
    case 'year': return '2000';
    case 'set': return '';
    case 'binary': return `\\x${'00'.repeat(size)}`;
    case 'point': case 'geometry': return ORIGIN;
    case 'inet6': return '2001:db8::1';
    default: return undefined;
  }
}

/** @type {(text: string, folding: Folding) => string} */
function fold(text, { accented, exceptions }) {
  return text.replace(/[A-Z\x80-\uffff]/g, (letter) => {
    if (letter in exceptions) return exceptions[letter];
    if (!KNOWN.test(letter)) return asciiLower(letter);
    const lower = letter.toLowerCase();
    return accented === undefined || accented.includes(lower) ? lower : lower.normalize('NFD')[0];
  });
}
