// The tenants of the rows in one database, for an erasure that is limited to one tenant.

import { entry } from './collections.js';
import { ensureFits, ensureSupported } from './errors.js';
import { Graph } from './graph.js';
import { labelOf } from './guesses.js';
import { tablesOf } from './references.js';
import { findTenantColumns } from './tenant-columns.js';
import { TenantSchemas } from './tenant-schemas.js';

/**
 * @import { Database } from './database.js'
 * @import { Guesses, Place } from './guesses.js'
 * @import { TenantName } from './list.js'
 * @import { DatabaseMap } from './map.js'
 * @import { Rules } from './rules.js'
 * @import { Table } from './schema.js'
 * @import { Layout } from './tenant-columns.js'
 * @typedef {{ table: Table, position: number }} Located
 */

/** Flags for the claims on a row: of the tenant of the erasure, and of other tenants. */
export const [OWN, OTHERS] = [1, 2];
/** Numbers of the tenant of the erasure, and of no tenant. */
const [LIMIT, NONE] = [0, -1];

export class Tenants {
  isLimited = false;
  /** @type {Map<string, number>} tenant of each schema */
  #ofSchemas = new Map();
  /** @type {Map<Table, Int32Array>} tenant that each row names */
  #named = new Map();
  /** @type {Graph | undefined} references through which a row belongs to the tenants of its parent */
  #graph;
  #count = 1;

  /**
   * Throws a `Mismatch` if the snapshot does not show the tenants of its rows.
   * @param {Database} database
   * @param {TenantName} name
   * @param {{ map: DatabaseMap, rules: Rules, guesses: Guesses }} known
   */
  static async read(database, name, { map, rules, guesses }) {
    const [tenants, schemas, { schema }] = [new Tenants(), new TenantSchemas(database, guesses), database];
    const own = 'schema' in name && schema.tables.some(({ schemaName }) => schemaName === name.schema) ? name.schema : undefined;
    tenants.isLimited = true;
    let { others, key } = own === undefined ? { others: new Set(), key: undefined } : await schemas.find(own);
    if ('key' in name) key = name.key;
    else if (own === undefined) others = schema.engine.isOneSchema ? new Set([schema.defaultName]) : schemas.allTwins();
    for (const other of others) tenants.#ofSchemas.set(other, tenants.#count++);
    if (own !== undefined) tenants.#ofSchemas.set(own, LIMIT);
    if (!key) return tenants;
    const references = [...rules.allReferences, ...guesses.clear].filter(({ child }) => !others.has(child.table.schemaName));
    const isInTenantSchema = (/** @type {Table} */ table) => tenants.#ofSchemas.has(table.schemaName);
    const matters = (/** @type {Table} */ table) => rules.byTable.has(table);
    const owning = await tenants.#readKeys(database, { schema, map, references, isInTenantSchema, matters }, key, rules);
    const twins = 'key' in name ? schemas.allTwins() : new Set();
    ensureFits(twins.size === 0 || owning.some(({ schemaName }) => twins.has(schemaName)), 'the tenants of this database have schemas');
    return tenants;
  }

  /**
   * Returns the tenant that a row names, or else those of its parents.
   * @param {Located} row
   * @returns {Set<number>}
   */
  of(row) {
    const [graph, tenants] = [this.#graph, new Set()];
    const named = (/** @type {Located} */ { table, position }) => this.#named.get(table)?.[position] ?? NONE;
    const own = this.#ofSchemas.get(row.table.schemaName) ?? named(row);
    if (own !== NONE) return tenants.add(own);
    if (!graph?.has(row.table)) return tenants;
    const seen = new Set([graph.number(row)]);
    for (const number of seen) {
      const tenant = named(graph.locate(number));
      if (tenant === NONE) graph.parents(number).forEach((parent) => seen.add(parent.row));
      else tenants.add(tenant);
    }
    return tenants;
  }

  /** @param {Located} row */
  claims(row) {
    return [...this.of(row)].reduce((claims, tenant) => claims | (tenant === LIMIT ? OWN : OTHERS), 0);
  }

  /**
   * Returns true if a row belongs only to other tenants.
   * @param {Located} row
   */
  isForeign(row) {
    return this.claims(row) === OTHERS;
  }

  /**
   * Reads the keys that lead to tenants. Returns the tables whose rows can have one.
   * @param {Database} database
   * @param {Layout} layout
   * @param {{ column: string, value: string }} key
   * @param {Rules} rules
   */
  async #readKeys(database, layout, key, rules) {
    const { byTable, unproven } = findTenantColumns(layout, key.column);
    const places = layout.schema.tables.flatMap((table) => {
      const column = byTable.get(table);
      return column === undefined || layout.isInTenantSchema(table) ? [] : [{ table, column }];
    });
    await this.#readColumns(database, places, key.value);
    await this.#dropPersons(database, rules);
    for (const place of unproven) {
      const isHarmless = this.#named.get(place.table)?.every((tenant) => tenant === LIMIT || tenant === NONE);
      ensureSupported(isHarmless, `cannot tell if ${labelOf(place)} names the tenant`);
    }
    const owned = layout.references.filter(({ isOwned }) => isOwned);
    const owning = new Set([...this.#named.keys(), ...layout.schema.tables.filter(({ schemaName }) => this.#ofSchemas.get(schemaName) === LIMIT)]);
    for (const parent of owning) {
      for (const { child, parents } of owned) if (parents.some(({ table }) => table === parent)) owning.add(child.table);
    }
    const hasOwners = (/** @type {Table} */ table) => owning.has(table) && !layout.isInTenantSchema(table);
    // The parents of a row that names its tenant do not matter.
    const needing = new Set([...owning].filter((table) => this.#named.get(table)?.includes(NONE) ?? true));
    const references = owned.filter((reference) => tablesOf(reference).every(hasOwners) && needing.has(reference.child.table));
    this.#graph = await Graph.read(database, [...new Set(references.flatMap(tablesOf))], references);
    return [...owning].filter(hasOwners);
  }

  /**
   * Leaves only the ids of tenants, if their table also has persons.
   * @param {Database} database
   * @param {Rules} rules
   */
  async #dropPersons(database, rules) {
    const mixed = [...this.#named].filter(([table]) => rules.byTable.get(table)?.tenantsWhen.length);
    if (mixed.length === 0) return;

    const tenants = new Set();
    for (const [table, named] of mixed) {
      await database.scan(table, (row) => {
        if (rules.isTenant(row)) tenants.add(named[row.position]);
      });
    }
    for (const [table, named] of this.#named) this.#named.set(table, named.map((tenant) => (tenants.has(tenant) ? tenant : NONE)));
  }

  /**
   * @param {Database} database
   * @param {Place[]} places
   * @param {string} value
   */
  async #readColumns(database, places, value) {
    const key = places.findLast(({ table, column }) => table.isPrimary([column])) ?? places[0];
    const canonical = (/** @type {string} */ text) => key?.table.columns[key.column].domain.canonical(text) ?? text;
    const numbers = new Map([[canonical(value), LIMIT]]);
    for (const { table, column } of places) {
      /** @type {number[]} */
      const named = [];
      await database.scan(table, (row) => {
        const text = row.text(column);
        named.push(text === null ? NONE : entry(numbers, canonical(text), () => this.#count++));
      });
      this.#named.set(table, Int32Array.from(named));
    }
  }
}
