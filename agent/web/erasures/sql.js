// Splits the SQL of a schema into statements and tokens.

import { unescapeText } from '../snapshot/mysql.js';

/** @typedef {{ kind: 'word' | 'name' | 'literal' | 'symbol', text: string, start: number, end: number }} Token */
/** @typedef {{ skipped: RegExp, quotes: string, hasDollarQuotes?: boolean, hasEscapes?: boolean }} Lexicon */

const SKIPPED = /\s+|--.*|\/\*[^]*?(?:\*\/|$)|(?<=^|\n)\\.*/y;
const WORD = /[\w$\u0080-\uffff]+/y;
const DOLLAR_TAG = /\$[A-Za-z_]*\$/y;

/** @type {Lexicon} */
export const SQLITE_LEXICON = { skipped: SKIPPED, quotes: '\'"`[' };
/** @type {Lexicon} */
export const POSTGRES_LEXICON = { skipped: SKIPPED, quotes: '\'"', hasDollarQuotes: true };
/** @type {Lexicon} Skips routines, triggers and events: each has its own rules for quotes, and can contain `CREATE TABLE`. */
export const MYSQL_LEXICON = {
  skipped: /\s+|(?:#|--(?=\s)).*|\/\*[^]*?(?:\*\/|$)|DELIMITER (;{2,15})\n[^]*?(?:\n\1\nDELIMITER ;|$)/y, quotes: '"`', hasEscapes: true,
};

/**
 * Returns the statements of a script, without comments. The body of a trigger counts as several statements.
 * @param {string} sql
 * @param {Lexicon} lexicon
 */
export function* statements(sql, lexicon) {
  let statement = [];
  for (const token of tokens(sql, lexicon)) {
    statement.push(token);
    if (is(token, ';')) {
      yield statement;
      statement = [];
    }
  }
  yield statement;
}

/**
 * @param {string} sql
 * @param {Lexicon} lexicon
 * @returns {Generator<Token>}
 */
export function* tokens(sql, lexicon) {
  for (let start = 0; start < sql.length;) {
    const skipped = matchAt(lexicon.skipped, sql, start);
    const token = skipped ? undefined : quoted(sql, start, lexicon) ?? plain(sql, start);
    if (token) yield token;
    start = token?.end ?? start + skipped.length;
  }
}

/**
 * Returns true if a token is this keyword or symbol.
 * @param {Token | undefined} token
 * @param {string} word
 */
export function is(token, word) {
  return (token?.kind === 'word' || token?.kind === 'symbol') && asciiLower(token.text) === asciiLower(word);
}

export const asciiLower = (/** @type {string} */ text) => text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** Tokens that a parser has not read yet. */
export class Cursor {
  at = 0;

  /** @param {Token[]} list */
  constructor(list) {
    this.list = list;
  }

  get isEmpty() {
    return this.at >= this.list.length;
  }

  get rest() {
    return this.list.slice(this.at);
  }

  /** @returns {Token | undefined} */
  next() {
    return this.list[this.at++];
  }

  /**
   * Skips keywords or symbols, which spaces separate, if they come next.
   * @param {string} words
   */
  take(words) {
    const wanted = words.split(' ');
    const isNext = wanted.every((word, offset) => is(this.list[this.at + offset], word));
    if (isNext) this.at += wanted.length;
    return isNext;
  }

  /**
   * Skips to the end of the next occurrence of keywords outside of parentheses.
   * @param {string} words
   */
  find(words) {
    while (!this.isEmpty) {
      if (this.take(words)) return true;
      this.skip();
    }
    return false;
  }

  /** Skips a token, or a pair of parentheses or brackets with their content. Returns the skipped tokens. */
  skip() {
    const start = this.at;
    let depth = 0;
    do {
      const token = this.next();
      if (token?.kind === 'symbol') depth += Number('(['.includes(token.text)) - Number(')]'.includes(token.text));
    } while (depth > 0 && !this.isEmpty);
    return this.list.slice(start, this.at);
  }

  /** Returns the content of the parentheses that come next. */
  group() {
    return is(this.list[this.at], '(') ? this.skip().slice(1, -1) : [];
  }

  /** Reads a name that can have a schema. Leaves out the schema `public`. */
  name() {
    const first = this.next()?.text ?? '';
    if (!this.take('.')) return first;
    return `${first === 'public' ? '' : `${first}.`}${this.next()?.text ?? ''}`;
  }

  /** Splits the rest at commas outside of parentheses. */
  items() {
    const items = [];
    while (!this.isEmpty) {
      const start = this.at;
      const comma = Number(this.find(','));
      items.push(this.list.slice(start, this.at - comma));
    }
    return items;
  }
}

/**
 * @param {RegExp} pattern
 * @param {string} sql
 * @param {number} start
 */
function matchAt(pattern, sql, start) {
  pattern.lastIndex = start;
  return pattern.exec(sql)?.[0] ?? '';
}

/**
 * @param {string} sql
 * @param {number} start
 * @returns {Token}
 */
function plain(sql, start) {
  const word = matchAt(WORD, sql, start);
  return { kind: word ? 'word' : 'symbol', text: word || sql[start], start, end: start + (word.length || 1) };
}

/**
 * @param {string} sql
 * @param {number} start
 * @param {Lexicon} lexicon
 * @returns {Token | undefined}
 */
function quoted(sql, start, lexicon) {
  if (lexicon.hasEscapes && sql[start] === "'") return escaped(sql, start);
  const open = lexicon.quotes.includes(sql[start]) ? sql[start] : lexicon.hasDollarQuotes && matchAt(DOLLAR_TAG, sql, start);
  if (!open) return undefined;
  const [close, isDoubled] = [open === '[' ? ']' : open, '\'"`'.includes(open)];
  let last = sql.indexOf(close, start + open.length);
  while (isDoubled && last >= 0 && sql[last + 1] === close) last = sql.indexOf(close, last + 2);
  if (last < 0) last = sql.length;
  const inside = sql.slice(start + open.length, last);
  const text = isDoubled ? inside.replaceAll(close + close, close) : inside;
  return { kind: '"`['.includes(open) ? 'name' : 'literal', text, start, end: last + close.length };
}

/** @type {(sql: string, start: number) => Token} */
function escaped(sql, start) {
  let last = start + 1;
  while (last < sql.length && (sql[last] !== "'" || sql[last + 1] === "'")) last += "'\\".includes(sql[last]) ? 2 : 1;
  return { kind: 'literal', text: unescapeText(sql.slice(start + 1, last)), start, end: last + 1 };
}
