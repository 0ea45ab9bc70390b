// Finds the constraints and the types that the manifest lacks, in the statements of a schema.

import { entry } from './collections.js';
import { Cursor, asciiLower, is, statements } from './sql.js';

/**
 * @import { Engine } from './engines.js'
 * @import { Token } from './sql.js'
 * @typedef {'check' | 'unique' | 'full-match' | 'partitioning'} ConstraintKind
 */

const TABLE_CONSTRAINTS = ['CONSTRAINT', 'CHECK', 'PRIMARY', 'UNIQUE', 'FOREIGN'];
/** Tokens that end the base type of a domain. */
const CLAUSES = ['NOT', 'NULL', 'DEFAULT', 'CONSTRAINT', 'CHECK', 'COLLATE', ';'];

/** Declarations by the name of their table or type. */
export class Declarations {
  /** @type {Map<string, Map<string, Token[]>>} tokens after the name of each column */
  columns = new Map();
  /** @type {Map<string, { kind: ConstraintKind, expression: Token[] }[]>} */
  constraints = new Map();
  /** @type {Map<string, string[]>} */
  enums = new Map();
  /** @type {Map<string, { base: string, isRequired: boolean }>} */
  domains = new Map();
  /** @type {Map<string, string>} type of the bounds of each range and multirange that has their usual order */
  ranges = new Map();
  /** @type {Map<string, string[][]>} columns of the keys with WITHOUT OVERLAPS */
  temporalKeys = new Map();
  /** @type {Set<string>} */
  virtualTables = new Set();
  /** @type {Set<string>} */
  schemas = new Set();
  /** @type {{ schema: string, sql: string }[]} functions that triggers call */
  triggerFunctions = [];
  /** @type {Map<string, string>} */
  tableComments = new Map();
  /** @type {Map<string, Map<string, string>>} */
  columnComments = new Map();
  /** @type {Map<string, string[]>} */
  #inherits = new Map();
  /** @type {Map<string, string>} */
  #partitionOf = new Map();
  /** @type {Map<string, string>} name of each table of SQLite as it is declared, by its name in lower case */
  #spellings = new Map();

  /**
   * @param {string} sql
   * @param {Engine} engine
   */
  constructor(sql, engine) {
    for (const statement of statements(sql, engine.lexicon)) {
      const cursor = new Cursor(statement);
      if (cursor.take('CREATE TABLE') || cursor.take('CREATE UNLOGGED TABLE')) this.#createTable(cursor, engine);
      else if (cursor.take('ALTER TABLE')) this.#alterTable(cursor);
      else if (cursor.take('CREATE UNIQUE INDEX')) this.#uniqueIndex(cursor);
      else if (cursor.take('CREATE DOMAIN')) this.#domain(cursor, sql);
      else if (cursor.take('CREATE TYPE')) this.#type(cursor);
      else if (cursor.take('CREATE SCHEMA')) this.schemas.add(cursor.name());
      else if (cursor.take('CREATE FUNCTION')) this.#function(cursor, sql);
      else if (cursor.take('COMMENT ON TABLE') || cursor.take('COMMENT ON COLUMN')) this.#commentOn(cursor);
      else if (cursor.take('INSERT INTO') && cursor.name().includes('sqlite_') && cursor.find('VALUES')) {
        this.virtualTables.add(cursor.group()[2]?.text);
      }
    }
  }

  /**
   * Returns a name, followed by those of the partitioned tables above it.
   * @param {string} name
   */
  withPartitioned(name) {
    const names = new Set([name]);
    for (const known of names) names.add(this.#partitionOf.get(known) ?? known);
    return [...names];
  }

  /**
   * Returns the constraints of a table, with the inherited ones.
   * @param {string} table
   */
  constraintsOf(table) {
    return this.withAncestors(table).flatMap((name) => this.constraints.get(name) ?? []);
  }

  /**
   * Returns a name, followed by those of all tables from which it inherits.
   * @param {string} table
   */
  withAncestors(table) {
    const names = new Set(this.withPartitioned(table));
    for (const known of names) this.#inherits.get(known)?.forEach((parent) => names.add(parent));
    return [...names];
  }

  /** @param {Cursor} cursor */
  #commentOn(cursor) {
    const table = cursor.name();
    const column = cursor.take('.') ? cursor.next()?.text : undefined;
    this.#comment(cursor, 'IS', table, column);
  }

  /**
   * @param {Cursor} cursor
   * @param {string} words those before the text
   * @param {string} table
   * @param {string} [column]
   */
  #comment(cursor, words, table, column) {
    const token = cursor.find(words) ? cursor.next() : undefined;
    if (token?.kind !== 'literal') return;
    if (column === undefined) this.tableComments.set(table, token.text);
    else entry(this.columnComments, table, () => new Map()).set(column, token.text);
  }

  /**
   * @param {Cursor} cursor
   * @param {Engine} engine
   */
  #createTable(cursor, engine) {
    const table = cursor.name();
    if (engine.ignoresCase) this.#spellings.set(asciiLower(table), table);
    for (const item of new Cursor(cursor.group()).items().filter(({ length }) => length > 0)) {
      if (engine.hasInlineIndexes && item[0].kind === 'word' && this.#inlineIndex(table, item)) continue;
      const isColumn = !TABLE_CONSTRAINTS.some((word) => is(item[0], word));
      if (isColumn) entry(this.columns, table, () => new Map()).set(item[0].text, item.slice(1));
      if (isColumn && engine.hasInlineIndexes) this.#comment(new Cursor(item), 'COMMENT', table, item[0].text);
      this.#checks(table, new Cursor(item.slice(Number(isColumn))));
    }
    this.#comment(new Cursor(cursor.rest), 'COMMENT =', table);
    if (cursor.take('INHERITS')) {
      this.#inherits.set(table, new Cursor(cursor.group()).items().map((item) => new Cursor(item).name()));
    } else if (cursor.find('PARTITION BY') && (cursor.take('LIST') || cursor.take('RANGE'))) {
      cursor.take('COLUMNS');
      this.#add(table, 'partitioning', cursor.group());
    }
  }

  /**
   * Returns true if an item of a table is an index or a period.
   * @param {string} table
   * @param {Token[]} item
   */
  #inlineIndex(table, item) {
    const cursor = new Cursor(item);
    if (!cursor.take('UNIQUE KEY')) return cursor.take('PERIOD FOR') || item.slice(0, 2).some((token) => is(token, 'KEY'));
    if (!is(cursor.rest[0], '(')) cursor.next();
    const parts = cursor.group();
    // The manifest has the keys without expressions.
    if (new Cursor(parts).items().some(([first]) => is(first, '('))) this.#add(table, 'unique', parts);
    return true;
  }

  /** @param {Cursor} cursor */
  #alterTable(cursor) {
    cursor.take('ONLY');
    const table = cursor.name();
    if (cursor.take('ATTACH PARTITION')) this.#partitionOf.set(cursor.name(), table);
    if (!cursor.take('ADD')) return;
    this.#checks(table, new Cursor(cursor.rest));
    this.#temporalKey(table, new Cursor(cursor.rest));
    const columns = cursor.find('FOREIGN KEY') ? cursor.group() : [];
    if (columns.length > 1 && cursor.find('MATCH FULL')) this.#add(table, 'full-match', columns);
  }

  /**
   * @param {string} table
   * @param {Cursor} cursor
   */
  #temporalKey(table, cursor) {
    if (cursor.take('CONSTRAINT')) cursor.name();
    if (!cursor.take('PRIMARY KEY') && !cursor.take('UNIQUE')) return;
    cursor.take('NULLS NOT DISTINCT');
    const key = cursor.group();
    if (!new Cursor(key).find('WITHOUT OVERLAPS')) return;
    entry(this.temporalKeys, table, () => []).push(new Cursor(key).items().map((item) => new Cursor(item).name()));
  }

  /** @param {Cursor} cursor */
  #uniqueIndex(cursor) {
    cursor.name();
    if (!cursor.take('ON')) return;
    cursor.take('ONLY');
    const table = cursor.name();
    if (cursor.take('USING')) cursor.next();
    this.#add(this.#spellings.get(asciiLower(table)) ?? table, 'unique', cursor.group());
  }

  /**
   * @param {Cursor} cursor
   * @param {string} sql
   */
  #domain(cursor, sql) {
    const name = cursor.name();
    cursor.take('AS');
    const type = cursor.skip();
    while (!cursor.isEmpty && !CLAUSES.some((word) => is(cursor.list[cursor.at], word))) type.push(...cursor.skip());
    this.#checks(name, new Cursor(cursor.rest));
    this.domains.set(name, { base: sql.slice(type[0]?.start ?? 0, type.at(-1)?.end ?? 0), isRequired: cursor.find('NOT NULL') });
  }

  /** @param {Cursor} cursor */
  #type(cursor) {
    const name = cursor.name();
    if (cursor.take('AS ENUM')) this.enums.set(name, cursor.group().filter(({ kind }) => kind === 'literal').map(({ text }) => text));
    if (!cursor.take('AS RANGE')) return;
    const options = new Map(new Cursor(cursor.group()).items().map((item) => [item[0]?.text, item.slice(2)]));
    if (options.has('subtype_opclass')) return;
    const bound = (options.get('subtype') ?? []).map(({ text }) => text).join(' ');
    this.ranges.set(name, bound).set(new Cursor(options.get('multirange_type_name') ?? []).name() || name, bound);
  }

  /**
   * @param {Cursor} cursor
   * @param {string} sql
   */
  #function(cursor, sql) {
    const first = cursor.next();
    if (!first || !cursor.find('RETURNS trigger')) return;
    this.triggerFunctions.push({ schema: first.text, sql: sql.slice(first.start, cursor.list.at(-1)?.end) });
  }

  /**
   * @param {string} owner
   * @param {Cursor} cursor
   */
  #checks(owner, cursor) {
    while (cursor.find('CHECK')) {
      const expression = cursor.group();
      if (!cursor.take('NOT VALID')) this.#add(owner, 'check', expression);
    }
  }

  /**
   * @param {string} owner
   * @param {ConstraintKind} kind
   * @param {Token[]} expression
   */
  #add(owner, kind, expression) {
    entry(this.constraints, owner, () => []).push({ kind, expression });
  }
}
