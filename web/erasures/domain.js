// Types of columns: the values that they consider equal, and the values that say nothing.

import { asciiLower } from './sql.js';

/**
 * @import { Schema } from './schema.js'
 * @typedef {'any' | 'text' | 'integer' | 'decimal' | 'date' | 'boolean' | 'uuid' | 'json' | 'binary' | 'ip' | 'array' | 'enum' | 'other'} Kind
 */

/** Maximum number of domains that are based on each other. */
const NESTING_MAX = 16;
/** @type {[Kind, RegExp][]} */
const SQLITE_KINDS = [
  ['integer', /int/], ['text', /char|clob|text/], ['binary', /blob/], ['decimal', /real|floa|doub|numeric|decimal/],
  ['date', /date|timestamp/], ['boolean', /bool/], ['json', /json/],
];
/** @type {[Kind, RegExp][]} */
const POSTGRES_KINDS = [
  ['text', /^(text|character|bpchar)$/], ['integer', /^(smallint|integer|bigint)$/], ['decimal', /^(numeric|real|double)$/],
  ['date', /^(date|timestamp)$/], ['boolean', /^boolean$/], ['uuid', /^uuid$/], ['json', /^jsonb?$/], ['binary', /^bytea$/], ['ip', /^(inet|cidr)$/],
];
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
   */
  constructor(sql, isRequired, schema) {
    const { isPostgres, declarations: { domains, enums } } = schema;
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
    this.isStrict = isPostgres;
    this.labels = isPostgres && sql.includes('.') && !sql.endsWith(']') ? enums.get(name) : undefined;
    /** @type {Kind} */
    this.kind = this.labels ? 'enum' : kindOf(sql, name, isPostgres);
    this.integerMax = 2n ** (isPostgres && name !== 'bigint' ? (name === 'smallint' ? 15n : 31n) : 63n) - 1n;
    this.lengthMax = this.kind === 'text' && numbers[0] >= 0 ? numbers[0] : undefined;
    this.scale = Math.max(0, numbers[1] ?? 0);
    this.ignoresPadding = isPostgres && sql.startsWith('character(');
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
    // A date can refer to a timestamp.
    if (this.isStrict && this.kind === 'date') return trimEnd(trimEnd(text, '+00'), ' 00:00:00');
    if (!this.ignoresCase) return this.withoutPadding(text);
    return this.sql.endsWith('citext') ? text.toLowerCase() : asciiLower(text);
  }

  /** @param {string} text */
  withoutPadding(text) {
    return this.ignoresPadding ? trimEnd(text, ' ') : text;
  }

  /** Returns a value that says nothing, as the database writes it, if one is known. */
  neutral() {
    const [sql, base] = [this.sql.toLowerCase(), this.sql.split(/[( ]/)[0].split('.').at(-1) ?? ''];
    const value = this.kind === 'other' ? NEUTRAL_OTHERS.find(([, names]) => names.test(base))?.[0] : NEUTRAL[this.kind] ?? this.labels?.[0];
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
 * @param {string} sql
 * @param {string} name
 * @param {boolean} isPostgres
 * @returns {Kind}
 */
function kindOf(sql, name, isPostgres) {
  if (!isPostgres) return SQLITE_KINDS.find(([, parts]) => parts.test(asciiLower(sql)))?.[0] ?? 'any';
  if (sql.endsWith(']')) return 'array';
  if (sql.includes('.')) return sql.endsWith('.citext') ? 'text' : 'other';
  return POSTGRES_KINDS.find(([, names]) => names.test(name))?.[0] ?? 'other';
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
