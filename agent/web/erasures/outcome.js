// Searches one source of a snapshot for erased persons, and collects the changes and the doubts.

import { entry } from './collections.js';
import { Mismatch } from './errors.js';
import { Guesses } from './guesses.js';
import { Likeness } from './likeness.js';
import { parseMap } from './map.js';
import { Person, keyOf } from './person.js';
import { Plan } from './plan.js';
import { mentions, recognise } from './recognise.js';
import { Rules } from './rules.js';
import { find } from './search.js';
import { Tenants } from './tenants.js';
import { WARNINGS } from './warnings.js';

/**
 * @import { Value } from './codec.js'
 * @import { Database, Row } from './database.js'
 * @import { Erasure } from './list.js'
 * @import { Table } from './schema.js'
 * @import { Found } from './search.js'
 * @import { Located } from './tenants.js'
 * @import { Input, RowChanges, Warning, WarningCode } from './types.js'
 * @import { Facts } from './warnings.js'
 * @typedef {Pick<Erasure, 'map' | 'tables' | 'tenant' | 'person' | 'files'> & { timeMs: number }} Group persons who were erased with the same rules
 * @typedef {{ row: Row, values: Map<number, Value | null> | null }} Edit new values by column, or null if the row is left out
 */

/** Table in which SQLite keeps samples of the values in indexes. */
const SAMPLES = 'sqlite_stat4';
/** Maximum number of rows that one warning names. */
const NAMED_MAX = 10;

export class Outcome {
  /** @type {Map<Table, Map<number, Edit>>} */
  edits = new Map();
  /** @type {Map<Table, Set<number>>} rows that name no file after the erasures */
  released = new Map();
  /** @type {Map<Table, Set<number>>} rows in doubt that a search has taken for those of erased persons */
  #taken = new Map();
  /** @type {Set<Table>} tables that this reader cannot search as the program would */
  refused = new Set();
  /** @type {Map<Table, Set<number>>} rows that the searches have attributed to erased persons, or found to name them */
  #settled = new Map();
  /** @type {Map<WarningCode, Map<Table, Set<number>>>} rows that may be those of erased persons */
  #doubts = new Map();
  /** @type {Map<string, Warning>} */
  #warnings = new Map();

  /**
   * @param {number} index
   * @param {Input['sources'][number]} source
   */
  constructor(index, { name, selection, omissions = [] }) {
    this.likeness = new Likeness(omissions);
    this.index = index;
    this.name = name;
    this.isPartial = Boolean(selection?.only?.length || selection?.without?.length);
  }

  /**
   * Plans the erasure of persons from their own database. Returns the rows in doubt for `leaveOut`.
   * @param {Database} database
   * @param {Group} group
   */
  async erase(database, { map: text, tables, tenant, person, timeMs }) {
    const { map, rules, guesses } = this.#resolve(database, text);
    const search = { database, rules, tenants: new Tenants() };
    rules.dropped(tables, guesses).forEach((table) => this.refused.add(table));
    const declared = new Map(map.personal);
    /** @type {Located[]} */
    let doubtful = [];
    for (const table of database.schema.userTables) {
      const isHandled = this.refused.has(table) || rules.detached.includes(table) || rules.byTable.get(table)?.identifiers.length;
      if (!isHandled && (!tables.includes(table.name) || declared.get(table.name)?.identifiers?.length)) {
        doubtful = doubtful.concat(this.#doubt('doubt-table', await mentions(database, table, ({ domain }) => domain.isText, person)));
      }
    }
    if (!await limitToTenant(search, tenant, { map, guesses })) return doubtful.concat(this.#doubt('doubt-tenant', (await recognise(search, person)).similar));
    const { confirmed, similar } = await recognise(search, person);
    this.#doubt('doubt-similar', similar);
    const found = await find(search, confirmed);
    await this.likeness.compare(search, ownRows(found, similar), person);
    for (const row of [...found.own, ...found.spared, ...found.naming.keys()]) addRow(this.#settled, found.graph.locate(row));
    if (this.isPartial) this.#doubt('doubt-orphans', [...orphans(found)]);
    await new Plan(found, this).apply(timeMs);
    // The program cuts such a reference if it would propose a rule for the table.
    for (const { child: { table }, parents } of guesses.clear) {
      const isOpen = rules.unclassified.includes(table) && table.stream.rows && !this.refused.has(table);
      if (isOpen && parents.some((key) => this.edits.has(key.table))) this.warn('unclassified', { table: table.name });
    }
    return doubtful.concat(similar);
  }

  /**
   * Erases those of some rows that no search has settled, as if they were the rows of erased persons.
   * @param {Database} database
   * @param {Group} group
   * @param {Located[]} doubtful
   */
  async leaveOut(database, { map: text, tenant, timeMs }, doubtful) {
    /** @type {Map<Table, Set<number>>} */
    const rows = new Map();
    for (const row of doubtful) if (!this.#settled.get(row.table)?.has(row.position)) [rows, this.#taken].forEach((all) => addRow(all, row));
    if (rows.size === 0) return;
    const { map, rules, guesses } = this.#resolve(database, text);
    const [search, taken, { schema }] = [{ database, rules, tenants: new Tenants() }, new Person(), database];
    await limitToTenant(search, tenant, { map, guesses });
    for (const [table, positions] of rows) {
      // Nothing says what becomes of the rows that refer to a table without a rule.
      const isFree = !schema.tables.some(({ keys }) => keys.foreign.some((key) => schema.named(key.table)[0]?.name === table.name));
      await database.scan(table, (row) => {
        if (!positions.has(row.position)) return;
        if (rules.byTable.has(table)) taken.addRow(table.name, keyOf(row));
        else if (isFree) this.edit(row, null);
      });
    }
    await new Plan(await find(search, taken), this).apply(timeMs);
  }

  /** @param {Located} row */
  release(row) {
    addRow(this.released, row);
  }

  /**
   * Looks for persons who were erased from another database, which can be the same one with a new name or address.
   * Returns the rows for `leaveOut`: those in which more agrees than a key or an identifier.
   * @param {Database} database
   * @param {Group} group
   */
  async compare(database, { map, tables, person }) {
    const names = new Set(database.schema.userTables.map(({ name }) => name));
    if (2 * tables.filter((table) => names.has(table)).length < names.size) {
      const declared = parseMap(map).personal.flatMap(([, { identifiers = [] }]) => identifiers);
      for (const table of database.schema.userTables) {
        this.#doubt('doubt-table', await mentions(database, table, ({ name }) => declared.includes(name) || /mail/i.test(name), person));
      }
      return [];
    }
    const search = { database, rules: this.#resolve(database, map).rules, tenants: new Tenants() };
    const { confirmed, similar } = await recognise(search, person);
    const { own, graph } = await find(search, Object.assign(new Person(), { rows: confirmed.rows }));
    // A tenant gets entries for the earlier names of its database.
    return this.#doubt('doubt-database', similar).filter((row) => !this.isPartial && own.has(graph.number(row)));
  }

  /**
   * Adds a change. A deletion overrides new values.
   * @param {Row} row
   * @param {Edit['values']} values
   */
  edit(row, values) {
    const edit = entry(entry(this.edits, row.table, () => new Map()), row.position, () => ({ row: row.copy(), values: new Map() }));
    edit.values = edit.values && values && new Map([...edit.values, ...values]);
  }

  /**
   * Returns true for a row that an earlier erasure has left out, or that nobody will see.
   * @param {Located} row
   */
  isGone({ table, position }) {
    return this.refused.has(table) || this.edits.get(table)?.get(position)?.values === null;
  }

  /**
   * @param {WarningCode} code
   * @param {Facts} [facts]
   */
  warn(code, { detail, ...facts } = {}) {
    const text = `${this.name}: ${WARNINGS[code]({ detail, ...facts })}`;
    this.#warnings.set(text, { code, source: this.index, ...facts, text });
  }

  /** Returns all warnings, with one for each table with rows in doubt. */
  warnings() {
    for (const [code, tables] of this.#doubts) {
      /** @type {Map<string, number>} */
      const counts = new Map();
      /** @type {Map<string, string[]>} */
      const leftOut = new Map();
      for (const [table, positions] of tables) {
        for (const position of [...positions].filter((one) => !this.#settled.get(table)?.has(one)).sort((left, right) => left - right)) {
          const edit = this.#taken.get(table)?.has(position) && this.edits.get(table)?.get(position);
          if (edit) entry(leftOut, table.name, () => []).push(nameOf(edit.row));
          else counts.set(table.name, 1 + (counts.get(table.name) ?? 0));
        }
      }
      counts.forEach((rows, table) => this.warn(code, { table, rows }));
      leftOut.forEach((names, table) => this.warn(code, { table, rows: names.length, leftOut: names.slice(0, NAMED_MAX).join(', ') }));
    }
    return [...this.#warnings.values()].sort((left, right) => (left.text < right.text ? -1 : 1));
  }

  /**
   * Returns the changed lines of each table, by the number of its stream.
   * @param {Table[]} tables
   * @returns {[number, RowChanges][]}
   */
  changes(tables) {
    return tables.flatMap((table) => {
      const { number, rows = 0 } = table.stream;
      const edits = this.edits.get(table);
      if (edits) return [[number, new Map([...edits].map(([position, { row, values }]) => [position, values && row.with(values)]))]];
      const hasSamples = table.isInternal && table.name === SAMPLES && this.edits.size > 0;
      return hasSamples ? [[number, new Map(Array.from({ length: rows }, (_, position) => [position, null]))]] : [];
    });
  }

  /**
   * @param {Database} database
   * @param {string} text
   */
  #resolve({ schema }, text) {
    const map = parseMap(text);
    const rules = new Rules(map, schema, this.isPartial);
    const guesses = new Guesses(schema, map, rules.allReferences);
    rules.checkLost(guesses);
    return { map, rules, guesses };
  }

  /**
   * @param {WarningCode} code
   * @param {Located[]} rows
   */
  #doubt(code, rows) {
    for (const row of rows) addRow(entry(this.#doubts, code, () => new Map()), row);
    return rows;
  }
}

/**
 * Returns false if the erasure is limited to a tenant that the snapshot does not show.
 * @param {import('./search.js').Search} search
 * @param {Group['tenant']} tenant
 * @param {{ map: ReturnType<typeof parseMap>, guesses: Guesses }} layout
 */
async function limitToTenant(search, tenant, { map, guesses }) {
  try {
    if (tenant) search.tenants = await Tenants.read(search.database, tenant, { map, rules: search.rules, guesses });
    return true;
  } catch (error) {
    if (error instanceof Mismatch) return false;
    throw error;
  }
}

/**
 * Names a row by its key. Any other key than a number or a UUID can be personal, so such a row has its position instead.
 * @param {Row} row
 */
function nameOf(row) {
  const { primary, columns } = row.table;
  const key = primary.length === 1 ? row.text(primary[0]) : null;
  return key !== null && /^[0-9a-f-]*$/i.test(key) ? `${columns[primary[0]].name}=${key}` : `row ${row.position + 1}`;
}

/**
 * Returns those of some rows that belong to the erased persons.
 * @param {Found} found
 * @param {Located[]} rows
 */
function ownRows({ graph, own }, rows) {
  /** @type {Map<Table, Set<number>>} */
  const taken = new Map();
  for (const row of rows) if (own.has(graph.number(row))) addRow(taken, row);
  return taken;
}

/**
 * Yields the rows that belong to rows which are not in the snapshot.
 * @param {Found} found
 */
function* orphans({ graph, rules }) {
  const withVia = [...rules.byTable].filter(([, { via }]) => via.length > 0).map(([table]) => table);
  for (const table of [...rules.detached, ...withVia]) {
    for (let position = 0; position < (table.stream.rows ?? 0); position++) {
      const row = { table, position };
      if (!rules.byTable.has(table) || graph.dangling(graph.number(row)).some((reference) => rules.isVia(reference))) yield row;
    }
  }
}

/**
 * @param {Map<Table, Set<number>>} rows
 * @param {Located} row
 */
function addRow(rows, { table, position }) {
  entry(rows, table, () => new Set()).add(position);
}
