// Types of columns: the values that they consider equal, and the values that say nothing.

import { asciiLower } from './sql.js';

/**
 * @import { Schema } from './schema.js'
 * @typedef {'any' | 'text' | 'integer' | 'decimal' | 'date' | 'boolean' | 'uuid' | 'json' | 'binary' | 'ip' | 'array' | 'enum' | 'other'} Kind
 * @typedef {object} Details Properties of a column of a strict engine whose rows tell numbers, texts and bytes apart.
 * @property {string[]} [labels]
 * @property {bigint} integerMax
 * @property {boolean} isUnsigned
 * @property {number} bytesMax size of a binary value
 * @property {boolean} isZeroFilled the engine fills a binary value with zeros up to `bytesMax`
 * @property {boolean} ignoresPadding
 * @property {(text: string) => string} [fold] returns one text for all that the collation considers equal
 * @property {string} [neutral]
 */

/** Maximum number of domains that are based on each other. */
const NESTING_MAX = 16;
/** @type {Partial<Record<Kind, string>>} */
const NEUTRAL = {
  any: '', text: '', integer: '0', decimal: '0', boolean: '0', date: '2000-01-01', uuid: '00000000-0000-0000-0000-000000000000',
  json: '{}', array: '{}', binary: '\\x', ip: '192.0.2.1',
};
/** @type {[string, RegExp][]} */
const NEUTRAL_OTHERS = [
  ['', /^(tsvector|hstore|xml|ltree)$/], ['00:00:00', /^(time|interval)$/], ['0', /^(money|oid)$/], ['(0,0)', /^point$/],
  ['00:00:00:00:00:00', /^macaddr$/], ['empty', /^(date|ts|tstz|int4|int8|num)range$/],
];

/** Set of the values that a column accepts. */
export class Domain {
  /** @type {string[]} names of the domains of PostgreSQL whose checks apply */
  named = [];

  /**
   * @param {string} sql
   * @param {boolean} isRequired
   * @param {Schema} schema
   * @param {Details} [details]
   */
  constructor(sql, isRequired, schema, details) {
    const { engine, declarations: { domains, enums } } = schema;
    while (this.named.length < NESTING_MAX && !sql.endsWith(']')) {
      const domain = domains.get(schema.plainName(sql));
      if (!domain) break;
      this.named.push(schema.plainName(sql));
      [sql, isRequired] = [domain.base, isRequired || domain.isRequired];
    }
    const name = schema.plainName(sql);
    const numbers = (sql.split(/[()]/)[1] ?? '').split(',').filter((text) => /^\s*[+-]?\d{1,9}\s*$/.test(text)).map(Number);
    this.sql = sql;
    this.isRequired = isRequired;
    this.isStrict = Boolean(engine.isStrict);
    this.details = details;
    this.labels = engine.hasSchemas && sql.includes('.') && !sql.endsWith(']') ? enums.get(name) : details?.labels;
    /** @type {Kind} */
    this.kind = this.labels ? 'enum' : engine.kind(sql, name);
    this.integerMax = details?.integerMax ?? 2n ** (this.isStrict && name !== 'bigint' ? (name === 'smallint' ? 15n : 31n) : 63n) - 1n;
    this.lengthMax = this.kind === 'text' && numbers[0] >= 0 ? numbers[0] : undefined;
    this.scale = Math.max(0, numbers[1] ?? 0);
    this.ignoresPadding = details?.ignoresPadding ?? (this.isStrict && sql.startsWith('character('));
    this.ignoresCase = sql.endsWith('citext') || this.kind === 'uuid';
    this.isText = this.kind === 'any' || this.kind === 'text';
    this.isNumber = this.kind === 'integer' || this.kind === 'decimal';
  }

  /**
   * Returns one text for all values that the database considers equal.
   * @param {string} text
   */
  canonical(text) {
    if (this.isNumber) {
      const whole = text.includes('.') && !/e/i.test(text) ? trimEnd(trimEnd(text, '0'), '.') : text;
      const integer = /^[0+]\d{1,64}$/.test(whole) ? BigInt(whole) : undefined;
      return integer !== undefined && integer < 2n ** 63n ? String(integer) : whole;
    }
    // Users write a binary key as their client shows it, or as the UUID that it holds.
    if (this.details && this.kind === 'binary' && /^0x|^\p{AHex}{8}(-\p{AHex}{4}){3}-\p{AHex}{12}$/u.test(text)) {
      return `\\x${asciiLower(text.replace(/^0x|-/g, ''))}`;
    }
    if (this.details?.fold) return this.details.fold(this.withoutPadding(text));
    // A date can refer to a timestamp.
    if (this.isStrict && this.kind === 'date') return trimEnd(trimEnd(text, '+00'), ' 00:00:00');
    if (!this.ignoresCase) return this.withoutPadding(text);
    return this.sql.endsWith('citext') ? text.toLowerCase() : asciiLower(text);
  }

  /** @param {string} text */
  withoutPadding(text) {
    return this.ignoresPadding ? trimEnd(text, ' ') : text;
  }

  /**
   * Returns a binary value with as many of some hexadecimal digits as the column takes.
   * @param {string} digits
   */
  binary(digits) {
    const { bytesMax = Infinity, isZeroFilled = false } = this.details ?? {};
    return `\\x${digits.slice(0, 2 * bytesMax).padEnd(isZeroFilled ? 2 * bytesMax : 0, '0')}`;
  }

  /** Returns a value that says nothing, as the database writes it, if one is known. */
  neutral() {
    const [sql, base] = [this.sql.toLowerCase(), this.sql.split(/[( ]/)[0].split('.').at(-1) ?? ''];
    const value = this.kind === 'other' ? NEUTRAL_OTHERS.find(([, names]) => names.test(base))?.[0] : NEUTRAL[this.kind] ?? this.labels?.[0];
    if (this.details) return this.details.neutral ?? value;
    if (value === undefined) return undefined;
    if (!this.isStrict) return this.kind === 'decimal' && /real|floa|doub/.test(sql) ? '0.0' : value;
    const zone = sql.endsWith('with time zone') ? '+00' : '';
    if (this.kind === 'boolean') return 'f';
    if (this.kind === 'date' && sql !== 'date') return `${value} 00:00:00${zone}`;
    if (this.kind === 'decimal') return this.scale > 0 ? `0.${'0'.repeat(Math.min(this.scale, 1000))}` : '0';
    if (sql === 'money') return '$0.00';
    return sql === 'cidr' ? `${value}/32` : `${value}${zone}`;
  }
}

/**
 * @param {string} text
 * @param {string} ending
 */
function trimEnd(text, ending) {
  let end = text.length;
  while (text.endsWith(ending, end)) end -= ending.length;
  return text.slice(0, end);
}
