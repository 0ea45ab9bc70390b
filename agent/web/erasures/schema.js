// Tables, columns and constraints of a database, in one form for all engines.

import { entry } from './collections.js';
import { Declarations } from './declarations.js';
import { Domain } from './domain.js';
import { ensureFits, ensureSupported } from './errors.js';
import { isTelling } from './names.js';
import { Cursor, asciiLower, is, tokens } from './sql.js';

/**
 * @import { ConstraintKind } from './declarations.js'
 * @import { Token } from './sql.js'
 * @typedef {import('./types.js').StreamMeta & { number: number }} Stream
 * @typedef {{ name: string, domain: Domain, isRowid: boolean, isTelling: boolean }} Column
 */

/** Endings of the tables in which virtual tables of SQLite keep their data. */
const SHADOW_NAME = /^([^]*)_(?:data|idx|content|docsize|config|segments|segdir|stat|node|parent|rowid)$/;

export class Schema {
  /** @type {Map<string, Table[]>} */
  #byName = new Map();

  /**
   * @param {string} sql the statements before and after the rows
   * @param {Stream[]} streams the tables
   * @param {import('./engines.js').Engine} engine
   * @param {string} database its name
   */
  constructor(sql, streams, engine, database) {
    this.engine = engine;
    /** Schema of the tables whose names have none. */
    this.defaultName = engine.isOneSchema ? database : 'public';
    this.declarations = new Declarations(sql, engine);
    /** @type {Table[]} */
    this.tables = streams.map((stream, index) => new Table(this, stream, index));
    this.userTables = this.tables.filter((table) => !table.isInternal);
    for (const table of this.userTables) {
      for (const name of new Set(table.names.map((name) => this.#fold(name)))) entry(this.#byName, name, () => []).push(table);
    }
  }

  /**
   * Converts the name of a table or a type in a manifest: without quotes, and without the schema `public`.
   * @param {string} name
   * @returns {string}
   */
  plainName(name) {
    return this.engine.hasSchemas ? new Cursor([...tokens(name, this.engine.lexicon)]).name() : name;
  }

  /**
   * Returns the table with a name, or all its partitions.
   * @param {string} name
   */
  named(name) {
    return this.#byName.get(this.#fold(this.engine.hasSchemas ? name.replace(/^public\./, '') : name)) ?? [];
  }

  /**
   * Returns the table with a name or, if there is none, those that match it as a pattern.
   * @param {string} text
   */
  matching(text) {
    if (this.named(text).length > 0) return this.named(text);
    ensureSupported(!/[[{\\]/.test(text), `this reader does not know patterns such as ${text}`);
    const pattern = asciiLower(text.replace(/^public\./, ''));
    return this.userTables.filter(({ names }) => names.some((name) => matchesGlob(pattern, asciiLower(name))));
  }

  /**
   * Returns the columns with a name such as `orders.id` or `*.orders.id`, or none.
   * @param {string} name
   * @returns {[Table, number][]}
   */
  columnsNamed(name) {
    const [table, column] = splitLabel(name);
    return this.matching(table).flatMap((found) => (found.position(column) < 0 ? [] : [[found, found.position(column)]]));
  }

  /**
   * Returns the column with a name such as `orders.id`, in each partition.
   * @param {string} name
   * @returns {[Table, number][]}
   */
  findColumn(name) {
    const [table, column] = splitLabel(name);
    ensureFits(this.named(table).length > 0, `the snapshot has no column ${name}`);
    return this.named(table).map((found) => [found, found.column(column)]);
  }

  /** @param {string} name */
  #fold(name) {
    return this.engine.ignoresCase ? asciiLower(name) : name;
  }
}

/** Table with rows of its own. */
export class Table {
  /**
   * @param {Schema} schema
   * @param {Stream} stream
   * @param {number} index
   */
  constructor(schema, stream, index) {
    const { declarations, engine } = schema;
    const own = schema.plainName(stream.name);
    const [owner, parts] = [SHADOW_NAME.exec(own)?.[1] ?? '', [...tokens(stream.name, engine.lexicon)]];
    const definitions = declarations.columns.get(own) ?? new Map();
    this.index = index;
    this.stream = stream;
    this.keys = { primary: stream.keys?.primary ?? [], unique: stream.keys?.unique ?? [], foreign: stream.keys?.foreign ?? [] };
    this.isInternal = engine.internalPrefix !== undefined && own.startsWith(engine.internalPrefix);
    this.isShadow = declarations.virtualTables.has(owner);
    /** @type {string[]} name of the table, and those of the partitioned or virtual tables above it */
    this.names = [...declarations.withPartitioned(own), ...(this.isShadow ? [owner] : [])];
    /** Name for rules and reports. All partitions of a table have the same. */
    this.name = this.names[this.names.length - 1];
    this.shortName = this.name.slice(this.name.lastIndexOf('.') + 1);
    this.schemaName = engine.hasSchemas && parts.length === 3 ? parts[0].text : schema.defaultName;
    /** @type {Column[]} columns that have a value in each row */
    this.columns = (stream.columns ?? []).filter(({ generated }) => generated === undefined).map((column, position) => {
      const { name, type, required } = column;
      const cursor = new Cursor(definitions.get(name) ?? []);
      const domain = new Domain(type, Boolean(required) || this.keys.primary.includes(name), schema, engine.details?.(column, cursor.list));
      const collation = cursor.find('COLLATE') && asciiLower(cursor.name());
      domain.ignoresCase ||= collation === engine.caselessCollation;
      domain.ignoresPadding ||= collation === engine.unpaddedCollation;
      const isRowid = position === 0 && !definitions.has(name) && (engine.rowNumberNames ?? []).includes(name);
      return { name, domain, isRowid, isTelling: isTelling(name, domain) };
    });
    this.primary = this.keys.primary.map((key) => this.columns.findIndex(({ name }) => name === key)).filter((position) => position >= 0);
    /** @type {number[][]} keys with WITHOUT OVERLAPS, whose last column is the period */
    this.temporalKeys = this.names.flatMap((name) => declarations.temporalKeys.get(name) ?? []).map((key) => key.map((name) => this.position(name)));
    /** @type {Map<string, Token[]>} definitions of the columns that the database computes */
    this.generated = new Map([...definitions].filter(([name]) => this.columns.every((column) => column.name !== name)));
    this.constraints = declarations.constraintsOf(own).map(({ kind, expression }) => ({ kind, columns: this.#mentioned(expression) }));
  }

  /**
   * Returns the position of a column, or -1.
   * @param {string} name
   */
  position(name) {
    const forms = [String, asciiLower, (/** @type {string} */ text) => text.normalize('NFC').toLowerCase()];
    return forms.map((form) => this.columns.findIndex((column) => form(column.name) === form(name))).find((found) => found >= 0) ?? -1;
  }

  /** @param {string} name */
  column(name) {
    ensureFits(this.position(name) >= 0, `the table ${this.name} has no column ${name}`);
    return this.position(name);
  }

  /** @param {number} column */
  label(column) {
    return `${this.name}.${this.columns[column].name}`;
  }

  /** @param {number[]} columns */
  isPrimary(columns) {
    return String(this.primary) === String(columns);
  }

  /**
   * Returns true if no two rows have the same values in these columns.
   * @param {number[]} columns
   */
  isUnique(columns) {
    const names = columns.map((column) => this.columns[column].name);
    return [...this.keys.unique, this.keys.primary].some((key) => key.length > 0 && key.every((name) => names.includes(name)));
  }

  /**
   * @param {number} column
   * @param {ConstraintKind[]} kinds
   */
  isConstrained(column, ...kinds) {
    return this.constraints.some(({ kind, columns }) => kinds.includes(kind) && columns.includes(column));
  }

  /**
   * Returns the columns that an expression depends on, also through generated columns.
   * @param {Token[]} expression
   */
  #mentioned(expression) {
    const names = new Set(operands(expression));
    for (const name of names) {
      for (const [column, definition] of this.generated) {
        if (asciiLower(column) === name) operands(definition).forEach((operand) => names.add(operand));
      }
    }
    return [...this.columns.keys()].filter((column) => names.has(asciiLower(this.columns[column].name)));
  }
}

/**
 * Returns the names in an expression in lower case, without those of functions and types.
 * @param {Token[]} expression
 */
function operands(expression) {
  const isOperand = (/** @type {Token} */ { kind }, /** @type {number} */ at) => (kind === 'word' || kind === 'name')
    && !is(expression[at + 1], '(') && !is(expression[at - 1], ':');
  return expression.filter(isOperand).map(({ text }) => asciiLower(text));
}

/** @param {string} label */
function splitLabel(label) {
  const dot = label.lastIndexOf('.');
  return dot < 0 ? ['', ''] : [label.slice(0, dot), label.slice(dot + 1)];
}

/**
 * Matches `*` and `?`. A regular expression could take exponential time.
 * @param {string} pattern
 * @param {string} text
 */
function matchesGlob(pattern, text) {
  let ends = Array.from({ length: text.length + 1 }, (_, end) => end === 0);
  for (const letter of pattern.split('')) {
    const [before, first] = [ends, ends.indexOf(true)];
    ends = before.map((_, end) => (letter === '*' ? first >= 0 && end >= first : before[end - 1] && ['?', text[end - 1]].includes(letter)));
  }
  return Boolean(ends[text.length]);
}
