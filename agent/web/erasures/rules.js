// The meaning of a map for the schema of a snapshot, which can be older than the map.

import { ensureFits, ensureSupported } from './errors.js';
import { resolveReferences, tablesOf } from './references.js';

/**
 * @import { Row } from './database.js'
 * @import { Guesses } from './guesses.js'
 * @import { DatabaseMap, PersonalTable } from './map.js'
 * @import { Reference } from './references.js'
 * @import { Schema, Table } from './schema.js'
 * @typedef {object} Rule
 * @property {number[]} identifiers
 * @property {number[]} via
 * @property {number[]} about
 * @property {number[]} personalVia
 * @property {number} [personalWithout]
 * @property {[number, string[]][]} tenantsWhen values of the tenants in a table whose other rows are persons
 * @property {boolean} isShared
 * @property {PersonalTable['erase']} treatment absent if an erasure leaves the rows of a shared table alone
 * @property {number[]} overwrite
 * @property {Map<number, string>} replacements
 * @property {{ until: string } | { years: number, since: number }} [retention]
 */

export const LAST_DAY = '9999-12-31';

/** @type {Map<string, (string | null)[]>} */
const SPELLINGS = new Map([['NULL', [null]], ['true', ['true', 't', '1']], ['false', ['false', 'f', '0']]]);

export class Rules {
  /** @type {Map<Table, Rule>} */
  byTable = new Map();
  /** @type {Table[]} tables that are not searched, because the export left out the table that says whose their rows are */
  detached = [];
  /** @type {Table[]} tables whose rule can find no row in this schema */
  #lost = [];
  /** @type {Table[]} tables that lack all their `via` columns, so that rows of others could seem to be the person's */
  #ownerless = [];

  /**
   * @param {DatabaseMap} map
   * @param {Schema} schema
   * @param {boolean} isPartial true if the snapshot has only a part of the database
   */
  constructor(map, schema, isPartial) {
    this.allReferences = resolveReferences(schema, map.references);
    for (const [name, declared] of map.personal) {
      for (const table of schema.named(name)) {
        const rule = adapt(declared, table, this.allReferences);
        const [hadVia, hadIdentifiers] = [declared.via?.length, declared.identifiers?.length];
        const isLost = (hadVia || hadIdentifiers) && rule.via.length + rule.identifiers.length === 0;
        if (isLost && table.stream.rows) this.#lost.push(table);
        if (hadVia && table.stream.rows && declared.via?.every((column) => table.position(column) < 0)) this.#ownerless.push(table);
        if (isPartial && hadVia && rule.via.length === 0) this.detached.push(table);
        else if (!isLost) this.byTable.set(table, rule);
      }
    }
    this.references = this.allReferences.filter((reference) => tablesOf(reference).some((table) => this.byTable.has(table)));
    const linked = new Set(this.references.flatMap(tablesOf));
    /** Tables with personal data, and their neighbours. */
    this.tables = schema.tables.filter((table) => this.byTable.has(table) || linked.has(table));
    const classified = new Set([
      ...map.personal.flatMap(([name]) => schema.named(name)),
      ...[...map.notPersonal, ...map.framework].flatMap((pattern) => schema.matching(pattern)),
    ]);
    this.unclassified = schema.userTables.filter((table) => !classified.has(table) && !table.isShadow);
  }

  /**
   * Returns true if a row belongs to the person of the row that it refers to in this way.
   * @param {Reference} reference
   */
  isVia({ isOwned, child }) {
    return isOwned && child.columns.some((column) => this.byTable.get(child.table)?.via.includes(column));
  }

  /**
   * Returns true for a reference in `personal-via`.
   * @param {Reference} reference
   */
  namesAnOwner({ child }) {
    return child.columns.some((column) => this.byTable.get(child.table)?.personalVia.includes(column));
  }

  /**
   * Returns true for a tenant in a table of persons. It is nobody, even with the address of a person.
   * @param {Row} row
   */
  isTenant(row) {
    const when = this.byTable.get(row.table)?.tenantsWhen ?? [];
    return when.length > 0 && when.every(([column, accepted]) => {
      const canonical = (/** @type {string | null} */ text) => text && row.table.columns[column].domain.canonical(text);
      return accepted.flatMap((text) => SPELLINGS.get(text) ?? [text]).map(canonical).includes(canonical(row.text(column)));
    });
  }

  /**
   * Throws if the program would replace a rule that does not fit by one of its own. The rows of other tables can depend on it.
   * @param {Guesses} guesses
   */
  checkLost({ clear }) {
    const links = [...this.allReferences, ...clear].filter(({ parents }) => parents.some(({ table }) => this.byTable.has(table)));
    const lost = this.#lost.filter((table) => !this.detached.includes(table) || links.some(({ child }) => child.table === table));
    lost.push(...this.#ownerless.filter((table) => links.some(({ child, parents }) => child.table === table
      && parents.some((key) => this.byTable.get(key.table)?.isShared === false))));
    ensureSupported(lost.length === 0, `the map of an erasure does not fit the older columns of ${lost[0]?.name}`);
  }

  /**
   * Returns the tables that the database no longer had, and that may have personal data. The program proposes rules for them.
   * @param {string[]} laterTables the tables that the database had at the erasure
   * @param {Guesses} guesses
   */
  dropped(laterTables, { clear, open }) {
    const linked = new Set([...this.allReferences, ...clear].flatMap(tablesOf).concat(open.map(({ table }) => table)));
    const mayHavePersons = (/** @type {Table} */ table) => linked.has(table)
      || table.columns.some(({ name, isTelling }) => isTelling || /mail/i.test(name));
    return this.unclassified.filter((table) => table.stream.rows && !laterTables.includes(table.name) && mayHavePersons(table));
  }
}

/**
 * Finds the columns of a rule, and leaves out those that the table does not have.
 * @param {PersonalTable} declared
 * @param {Table} table
 * @param {Reference[]} references
 * @returns {Rule}
 */
function adapt(declared, table, references) {
  const { identifiers, via, personalVia = [], tenantsWhen = {}, shared = false, erase, overwrite, replacements = {}, until, years, since } = declared;
  const positions = (/** @type {string[]} */ names = []) => names.map((name) => table.position(name)).filter((column) => column >= 0);
  const refers = (/** @type {number} */ column) => references.some(({ child }) => child.table === table && child.columns.includes(column));
  ensureFits(!table.isShadow, `cannot search the rows of the virtual table ${table.name}`);
  const hasEnd = until === undefined ? years !== undefined && since !== undefined : /^\d{4}-\d\d-\d\d$/.test(until);
  ensureFits(hasEnd === (erase === 'keep'), `the map does not say until which day the rows of ${table.name} are kept`);
  const [start] = positions(since === undefined ? [] : [since]);
  const retention = start === undefined ? { until: until ?? LAST_DAY } : { years: Number(years), since: start };
  const owners = positions(personalVia).filter(refers);
  /** @type {[number, string[]][]} */
  const when = Object.entries(tenantsWhen).map(([name, accepted]) => [table.position(name), accepted]);
  return {
    identifiers: positions(identifiers),
    via: positions(via).filter(refers),
    about: positions(declared.about).filter(refers),
    personalWithout: positions(declared.personalWithout ? [declared.personalWithout] : [])[0],
    // Without one of its owners, the row of a tenant could seem to be personal.
    personalVia: owners.length === personalVia.length ? owners : [],
    tenantsWhen: when.every(([column]) => column >= 0) ? when : [],
    isShared: shared,
    treatment: erase ?? (shared ? undefined : 'delete'),
    overwrite: positions(overwrite),
    replacements: new Map(Object.entries(replacements).flatMap(([name, text]) => positions([name]).map((column) => [column, text]))),
    retention: hasEnd ? retention : undefined,
  };
}
