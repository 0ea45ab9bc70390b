// Finds the rows of a person in one state of a database.
//
// 1. The roots are the rows of persons that have an identifier or a known key. Their other identifiers find more roots.
// 2. Rows that refer to the person's rows by `via` are the person's too, over any number of steps.
// 3. A row with an identifier that belongs to nobody else, such as the order of a guest, is the person's.

import { addAll, entry, overlaps } from './collections.js';
import { Graph } from './graph.js';
import { limit } from './limit.js';
import { Person, digest, evidenceOf, identifiersOf, keyOf, matchingIdentifiers, tellingColumns } from './person.js';
import { namedKeys } from './references.js';
import { findUnused } from './shared.js';

/**
 * @import { Database, Row } from './database.js'
 * @import { KnownRow } from './person.js'
 * @import { Reference } from './references.js'
 * @import { Rule, Rules } from './rules.js'
 * @import { Table } from './schema.js'
 * @import { Located, Tenants } from './tenants.js'
 * @typedef {{ database: Database, rules: Rules, tenants: Tenants }} Search
 */

/** Rows that concern a person, by their numbers in the graph. */
export class Found {
  /** @type {Set<number>} */
  own = new Set();
  /** @type {Set<number>} rows of the person that `personal-via` has found */
  private = new Set();
  /** @type {Set<number>} rows of the person that other tenants need, or that the tenant of the erasure does not have */
  spared = new Set();
  /** @type {Set<number>} rows that refer to the person's rows, and that an erasure for one tenant must not change */
  foreign = new Set();
  /** @type {Map<number, number[]>} rows of others that contain an identifier of the person, with its columns */
  naming = new Map();
  /** @type {Set<number>} rows of shared tables that nothing needs after the erasure, with their parts */
  unused = new Set();
  /** @type {Set<number>} rows that belong to a row that an earlier erasure deleted */
  orphans = new Set();
  /** @type {Set<number>} rows that the person used until an earlier erasure */
  left = new Set();

  /**
   * @param {Search} search
   * @param {Graph} graph
   */
  constructor({ database, rules, tenants }, graph) {
    this.database = database;
    this.rules = rules;
    this.tenants = tenants;
    this.graph = graph;
  }

  /** @param {number} row */
  ruleOf(row) {
    return this.rules.byTable.get(this.graph.locate(row).table);
  }

  /** @param {number} row */
  claims(row) {
    return this.tenants.claims(this.graph.locate(row));
  }

  /**
   * Passes some rows to `visit`. Reads only the tables that have one.
   * @param {Iterable<number>} rows
   * @param {(number: number, row: Row) => void} visit
   */
  async read(rows, visit) {
    const wanted = new Set(rows);
    for (const table of new Set([...wanted].map((row) => this.graph.locate(row).table))) {
      await this.database.scan(table, (row) => {
        if (wanted.has(this.graph.number(row))) visit(this.graph.number(row), row);
      });
    }
  }
}

/**
 * @param {Search} search
 * @param {Person} person gets the references of the rows that are found
 */
export async function find(search, person) {
  const { database, rules, tenants } = search;
  let matches, known;
  do {
    [matches, known] = [await match(search, person), person.identifiers.size];
    for (const [table, positions] of matches.roots) person.extend(await describe(search, table, positions));
  } while (person.identifiers.size > known);
  const found = new Found(search, await Graph.read(database, rules.tables, rules.references));
  const { graph, own, naming } = found;
  await trace(found, person);
  for (const [table, positions] of matches.roots) positions.forEach((position) => own.add(graph.number({ table, position })));
  const roots = new Set(own);
  addAll(own, found.orphans);
  for (const { columns, ...located } of matches.naming) {
    const row = graph.number(located);
    if (graph.parents(row).some(({ reference }) => rules.isVia(reference))) naming.set(row, columns);
    else own.add(row);
  }
  graph.spread(own, (reference) => rules.isVia(reference));

  addAll(roots, await withoutTenant(found));
  found.private = findPrivate(found, roots);
  addAll(own, [...roots, ...found.private]);
  graph.spread(own, (reference) => rules.isVia(reference));
  own.forEach((row) => naming.delete(row));
  if (tenants.isLimited) await limit(found, person);
  found.unused = findUnused(found);
  return found;
}

/**
 * Returns her rows in the tables with `personal-without`.
 * @param {Found} found
 */
async function withoutTenant({ database, graph, rules, own }) {
  /** @type {number[]} */
  const rows = [];
  for (const [table, { about, personalWithout }] of rules.byTable) {
    if (personalWithout === undefined) continue;
    await database.scan(table, (row) => {
      const isHers = graph.parents(graph.number(row)).some((one) => own.has(one.row) && one.reference.child.columns.some((column) => about.includes(column)));
      if (isHers && row.text(personalWithout) === null) rows.push(graph.number(row));
    });
  }
  return rows;
}

/**
 * Returns the rows whose owners are only the roots, or such rows.
 * @param {Found} found
 * @param {Set<number>} roots
 */
function findPrivate({ graph, rules }, roots) {
  const reached = new Set(roots);
  graph.spread(reached, (reference) => rules.namesAnOwner(reference));
  const rows = [...reached].filter((row) => !roots.has(row));
  const hasOtherOwner = (/** @type {number} */ row) => graph.parents(row).some((one) => rules.namesAnOwner(one.reference) && !reached.has(one.row));
  const ofOthers = new Set(rows.filter(hasOtherOwner));
  graph.spread(ofOthers, (reference) => rules.namesAnOwner(reference));
  return new Set(rows.filter((row) => !ofOthers.has(row)));
}

/**
 * Returns the roots, and the rows with an identifier in tables with `via`.
 * @param {Search} search
 * @param {Person} person
 */
async function match({ database, rules, tenants }, person) {
  /** @type {Map<Table, Set<number>>} */
  const roots = new Map();
  /** @type {(Located & { columns: number[] })[]} */
  const naming = [];
  for (const [table, { identifiers, via }] of rules.byTable) {
    const [rows, telling] = [person.rows.get(table.name), tellingColumns(table, identifiers)];
    if (!rows && (identifiers.length === 0 || person.identifiers.size === 0)) continue;
    await database.scan(table, (row) => {
      const columns = identifiers.filter((column) => overlaps(matchingIdentifiers(row, [column]), person.identifiers));
      const evidence = rows?.get(keyOf(row))?.evidence;
      const isKnown = evidence !== undefined && (evidence.size === 0 || overlaps(evidenceOf(row, telling), evidence));
      if ((!isKnown && columns.length === 0) || rules.isTenant(row) || tenants.isForeign(row)) return;
      if (isKnown || via.length === 0) entry(roots, table, () => new Set()).add(row.position);
      else naming.push({ table, position: row.position, columns });
    });
  }
  return { roots, naming };
}

/**
 * Returns references to some rows. They leave out values that other rows have too, such as the address of a family.
 * @param {Search} search
 * @param {Table} table
 * @param {Set<number>} positions
 */
async function describe({ database, rules, tenants }, table, positions) {
  const rule = /** @type {Rule} */ (rules.byTable.get(table));
  // An order can have the address of somebody else.
  const [telling, identity] = [tellingColumns(table, rule.identifiers), rule.via.length === 0 ? rule.identifiers : []];
  /** @type {Map<bigint, KnownRow>} */
  const rows = new Map();
  const [names, unique, ownTenants] = [new Set(), new Set(), new Set()];
  /** @type {Map<number, Set<string | null>>} the texts behind `unique`, so that most rows need no hash */
  const texts = new Map(telling.map((column) => [column, new Set()]));
  await database.scan(table, (row) => {
    if (!positions.has(row.position)) return;
    const [values, identifiers] = [new Set(evidenceOf(row, telling)), new Set(identifiersOf(row, identity))];
    rows.set(keyOf(row), { identifiers, values, evidence: values });
    addAll(names, identifiers);
    addAll(unique, [...values, ...identifiers]);
    addAll(ownTenants, tenants.of(row));
    texts.forEach((known, column) => known.add(row.text(column)));
  });
  // In another tenant, the same address is that of the same person.
  const isApart = (/** @type {Set<number>} */ others) => others.size > 0 && ownTenants.size > 0 && !overlaps(others, ownTenants);
  await database.scan(table, (row) => {
    if (positions.has(row.position)) return;
    const common = matchingIdentifiers(row, identity).filter((hash) => unique.has(hash));
    const repeated = evidenceOf(row, telling.filter((column) => texts.get(column)?.has(row.text(column))));
    for (const hash of common.length > 0 && !isApart(tenants.of(row)) ? [...repeated, ...common] : repeated) unique.delete(hash);
  });
  const person = new Person();
  person.identifiers = new Set([...names].filter((hash) => unique.has(hash)));
  for (const [key, row] of rows) {
    const rare = [...row.values].filter((hash) => unique.has(hash));
    person.addRow(table.name, key, rare.length > 0 ? { ...row, evidence: new Set(rare) } : row);
  }
  return person;
}

/**
 * Finds the rows that lost their link to the person in an earlier erasure. A key that another row has taken leads to nothing.
 * @param {Found} found
 * @param {Person} person
 */
async function trace({ database, rules, tenants, graph, orphans, left }, { traces }) {
  for (const reference of rules.references.filter((one) => rules.isVia(one))) {
    const keys = traces.keys.get(reference.parents[0].table.name);
    if (!keys) continue;
    await database.scan(reference.child.table, (row) => {
      const number = graph.number(row);
      const isOrphan = graph.parents(number).every((parent) => parent.reference !== reference);
      if (isOrphan && overlaps(parentKeys(reference, row), keys) && !tenants.isForeign(row)) orphans.add(number);
    });
  }
  for (const table of rules.tables) {
    const [fingerprints, telling] = [traces.left.get(table.name), tellingColumns(table)];
    if (!fingerprints) continue;
    await database.scan(table, (row) => {
      const values = evidenceOf(row, telling);
      const sum = (values.length > 0 ? values : evidenceOf(row, [...table.columns.keys()])).reduce((total, hash) => total + hash, keyOf(row));
      if (fingerprints.has(BigInt.asUintN(128, sum))) left.add(graph.number(row));
    });
  }
}

/**
 * Returns the hashes that `keyOf` or `evidenceOf` would give for the parents that a row names.
 * @param {Reference} reference
 * @param {Row} row
 */
function parentKeys(reference, row) {
  const [{ table, columns }] = reference.parents;
  const isPrimary = columns.length === table.primary.length && columns.every((column) => table.primary.includes(column));
  const order = [...columns.keys()].sort((first, second) => columns[first] - columns[second]);
  const forms = namedKeys(reference, row).flatMap((texts) => [texts, texts.map((text, part) => table.columns[columns[part]].domain.canonical(text))]);
  if (isPrimary) return forms.map((texts) => digest(table.name, ...order.map((part) => texts[part])));
  return columns.length === 1 ? forms.map(([text]) => digest(table.columns[columns[0]].name, text)) : [];
}
