// Finds the schemas of the tenants, in a database of PostgreSQL with one schema for each.

import { entry } from './collections.js';
import { ensureFits, ensureSupported } from './errors.js';

/**
 * @import { Database } from './database.js'
 * @import { Guesses } from './guesses.js'
 * @import { Table } from './schema.js'
 * @typedef {{ table: Table, column: number, keys: Map<string, string>, rank: number }} Registry
 */

export class TenantSchemas {
  /** @type {Map<string, Set<string>>} each schema but `public`, with the names of its tables */
  #tables = new Map();
  /** @type {Map<string, Set<string>>} the same for the tables with a foreign key to a table of tenants in another schema */
  #linked = new Map();

  /**
   * @param {Database} database
   * @param {Guesses} guesses
   */
  constructor(database, guesses) {
    const { schema } = database;
    this.database = database;
    this.guesses = guesses;
    for (const name of schema.declarations.schemas) this.#tables.set(name, new Set());
    for (const table of schema.tables) {
      const names = entry(this.#tables, table.schemaName, () => new Set());
      if (!guesses.frameworks.has(table)) names.add(table.shortName);
      const parents = table.keys.foreign.flatMap((key) => schema.named(schema.plainName(key.table)));
      if (parents.some((parent) => parent.schemaName !== table.schemaName && guesses.hasTenants(parent))) {
        entry(this.#linked, table.schemaName, () => new Set()).add(table.shortName);
      }
    }
    this.#tables.delete(schema.defaultName);
  }

  /**
   * Returns the other schemas that look like one: by their tables, or by a name with another number.
   * @param {string} own
   */
  twins(own) {
    const known = this.#tables.get(own) ?? new Set();
    const stem = (/** @type {string} */ name) => (/\d$/.test(name) ? name.replace(/\d+$/, '') : undefined);
    // A table with a key to the tenants serves all of them, if its namesake does without one.
    const servesAll = (/** @type {string} */ name) => [...this.#linked.get(name) ?? []]
      .some((table) => known.has(table) && !this.#linked.get(own)?.has(table));
    const twins = new Set([...this.#tables].filter(([name, tables]) => {
      const common = [...tables].filter((table) => known.has(table)).length;
      const isAlike = common > 0 && 2 * common >= Math.max(tables.size, known.size) && !servesAll(name);
      return name !== own && (isAlike || (stem(name) !== undefined && stem(name) === stem(own)));
    }).map(([name]) => name));
    // A schema with the history of the tables looks the same, and triggers write to it.
    for (const { schema, sql } of this.database.schema.declarations.triggerFunctions) {
      if (twins.has(schema)) continue;
      for (const [, name, dot] of sql.matchAll(/([\p{L}\p{N}_]+)(\.?)/gu)) if (dot) twins.delete(name);
    }
    return twins;
  }

  /** Returns all schemas that look like another one. */
  allTwins() {
    /** @type {Set<string>} */
    const all = new Set();
    for (const name of [...new Set(this.database.schema.tables.map(({ schemaName }) => schemaName))].sort()) {
      const twins = all.has(name) ? [] : [...this.twins(name)];
      if (twins.some((twin) => this.twins(twin).has(name))) [name, ...twins].forEach((twin) => all.add(twin));
    }
    return all;
  }

  /**
   * Returns the schemas of the other tenants, and the row of a table of tenants that names the own schema, as `--tenant` takes it.
   * @param {string} own
   * @returns {Promise<{ others: Set<string>, key?: { column: string, value: string } }>}
   */
  async find(own) {
    ensureFits(this.database.schema.engine.isOneSchema || own !== 'public', 'all tenants share the schema public');
    const others = this.twins(own);
    const found = [];
    for (const table of this.database.schema.tables.filter(({ schemaName }) => schemaName !== own && !others.has(schemaName))) {
      found.push(...await this.#registry(table, own, others));
    }
    const [best, second] = found.sort((left, right) => right.rank - left.rank);
    if (!best) return { others };
    ensureFits(best.rank !== second?.rank, `several columns name the schema ${own}`);
    const { table, column, keys } = best;
    for (const name of keys.keys()) if (name !== own && name !== table.schemaName) others.add(name);
    ensureSupported(!table.isShadow && table.names.length === 1, 'the table of tenants has partitions');
    return { others, key: { column: table.label(table.primary.length === 1 ? table.primary[0] : column), value: keys.get(own) ?? own } };
  }

  /**
   * Returns the column of a table that most likely names the schemas of the tenants, if there is one.
   * @param {Table} table
   * @param {string} own
   * @param {Set<string>} twins
   * @returns {Promise<Registry[]>}
   */
  async #registry(table, own, twins) {
    const hasTenants = this.guesses.hasTenants(table);
    const isExplicit = (/** @type {number} */ column) => /schema/i.test(table.columns[column].name);
    const canName = (/** @type {number} */ column) => ['text', 'uuid'].includes(table.columns[column].domain.kind)
      || table.columns[column].domain.sql === 'name';
    const columns = [...table.columns.keys()].filter((column) => canName(column) && (hasTenants || twins.size > 0 || isExplicit(column)));
    const found = columns.map((column) => ({ table, column, keys: new Map(), isRepeated: false }));
    if (found.length === 0) return [];
    await this.database.scan(table, (row) => found.forEach((one) => {
      const name = row.text(one.column) ?? '';
      one.isRepeated ||= one.keys.has(name);
      if (this.#tables.has(name)) one.keys.set(name, table.primary.length === 1 ? row.text(table.primary[0]) : name);
    }));
    const ranked = found.filter(({ keys, isRepeated }) => keys.has(own) && !isRepeated).flatMap((one) => {
      const count = 1 + [...one.keys.keys()].filter((name) => twins.has(name)).length;
      const isLikely = isExplicit(one.column) || (2 * count > twins.size && (count > 1 || hasTenants));
      const rank = 4 * ((twins.size + 2) * Number(isExplicit(one.column)) + count) + 2 * Number(hasTenants) + Number(table.isUnique([one.column]));
      return isLikely ? [{ ...one, rank }] : [];
    });
    return ranked.sort((left, right) => left.rank - right.rank).slice(-1);
  }
}
