// Finds the column that names the tenant in each table. A foreign key outranks a name.

import { drain, entry } from './collections.js';
import { ensureFits, ensureSupported } from './errors.js';
import { isNamedAfter, labelOf } from './guesses.js';
import { isPlain, keyText } from './references.js';
import { asciiLower } from './sql.js';

/**
 * @import { Place } from './guesses.js'
 * @import { DatabaseMap } from './map.js'
 * @import { Key, Reference } from './references.js'
 * @import { Schema, Table } from './schema.js'
 * @typedef {object} Layout
 * @property {Schema} schema
 * @property {DatabaseMap} map
 * @property {Reference[]} references
 * @property {(table: Table) => boolean} isInTenantSchema
 * @property {(table: Table) => boolean} matters true for a table with personal data
 */

/**
 * Returns the tenant column of each table that has one. `unproven` are those that only their name connects to the table of tenants.
 * @param {Layout} layout
 * @param {string} name the column, as `--tenant` takes it
 */
export function findTenantColumns(layout, name) {
  const references = forwardReferences(layout.references);
  const groups = new Groups(references);
  const denied = new Set(layout.map.notTenant.flatMap((label) => layout.schema.columnsNamed(label)).map(([table, column]) => table.label(column)));
  const { named, key } = findNamed(layout, name, { groups, references, denied });
  const first = follow(named, references);
  const explained = new Set(references.flatMap((reference) => placesOf(reference.child)
    .filter((place) => !isPlain(reference) || groups.keyOf(place)).map(labelOf)));
  const unexplained = namesakes(layout, name, first, key).filter((place) => !explained.has(labelOf(place)) && !denied.has(labelOf(place)));
  for (const place of unexplained.filter(({ table, column }) => first.get(table) !== column && layout.matters(table))) {
    ensureSupported(false, `cannot tell if ${labelOf(place)} names the tenant`);
  }
  return { byTable: first, unproven: key ? unexplained.filter(({ table, column }) => first.get(table) === column) : [] };
}

/** Groups of the columns that references connect. The columns of a group hold keys of the same table. */
class Groups {
  /** @type {Map<string, Place>} column at which the references of its group end, by the label of each column */
  #ends = new Map();

  /** @param {Reference[]} references */
  constructor(references) {
    const links = references.filter(isPlain).flatMap(pairs);
    /** @type {Map<string, string[]>} */
    const neighbours = new Map();
    const children = new Set();
    for (const [from, to] of links.map((link) => link.map(labelOf)).filter(([from, to]) => from !== to)) {
      entry(neighbours, from, () => []).push(to);
      entry(neighbours, to, () => []).push(from);
      children.add(from);
    }
    const rank = (/** @type {Place} */ place) => 2 * Number(children.has(labelOf(place))) + Number(!place.table.isPrimary([place.column]));
    for (const end of links.map(([, to]) => to).sort((left, right) => rank(left) - rank(right))) {
      const pending = [labelOf(end)];
      for (const label of drain(pending)) {
        if (this.#ends.has(label)) continue;
        this.#ends.set(label, end);
        pending.push(...(neighbours.get(label) ?? []));
      }
    }
  }

  /**
   * Returns the key that a column is, or refers to in any number of steps.
   * @param {Place} place
   */
  keyOf(place) {
    const end = this.#ends.get(labelOf(place));
    // Composite keys end at `users.tenant_id` if there is no table of tenants.
    return end && (lowerName(end) !== lowerName(place) || end.table.isUnique([end.column])) ? end : undefined;
  }
}

/**
 * Returns the columns that `--tenant` names, without their homonyms, and the key of the tenants.
 * @param {Layout} layout
 * @param {string} name
 * @param {{ groups: Groups, references: Reference[], denied: Set<string> }} known
 * @returns {{ named: Place[], key?: Place }}
 */
function findNamed({ schema, map, isInTenantSchema }, name, { groups, references, denied }) {
  const findColumn = (/** @type {string} */ label) => schema.findColumn(label).map(([table, column]) => ({ table, column }));
  let named = name.includes('.')
    ? findColumn(name)
    : schema.userTables.map((table) => ({ table, column: table.position(name) })).filter(({ column }) => column >= 0);
  if (named.some(({ table }) => !isInTenantSchema(table))) named = named.filter(({ table }) => !isInTenantSchema(table));
  const [first] = named;
  ensureFits(first && (asciiLower(name) !== 'id' || named.every(({ table }) => table.name === first.table.name)), `no clear column is named ${name}`);
  if (name.includes('.')) return { named, key: groups.keyOf(first) ?? (first.table.isUnique([first.column]) ? first : undefined) };
  named = named.filter((place) => !denied.has(labelOf(place)));
  const key = chooseKey(name, named, groups, schema.columnsNamed(map.tenant ?? '').map(([table, column]) => ({ table, column })));
  if (!key) return { named };
  const polymorphic = new Set(references.filter(({ when }) => when.length > 0).map(({ child }) => child.table.label(child.columns[0])));
  named = named.filter((place) => labelOf(groups.keyOf(place) ?? key) === labelOf(key) && (groups.keyOf(place) || !polymorphic.has(labelOf(place))));
  // `accounts.account_id` names the parent of an account.
  const elsewhere = named.filter(({ table }) => table.name !== key.table.name);
  return { named: elsewhere.length > 0 ? [...elsewhere, ...findColumn(labelOf(key))] : named, key };
}

/**
 * Chooses among the keys that the columns with a name refer to.
 * @param {string} name
 * @param {Place[]} named
 * @param {Groups} groups
 * @param {Place[]} inMap
 */
function chooseKey(name, named, groups, inMap) {
  const keys = [...new Map(named.map((place) => [place.table.name, groups.keyOf(place)])).values()].filter((key) => key !== undefined);
  const count = (/** @type {Place} */ key) => keys.filter((other) => labelOf(other) === labelOf(key)).length;
  if (keys.length === 0) return undefined;
  const chosen = inMap.find((key) => count(key) > 0 || isNamedAfter(name, key.table))
    ?? keys.find((key) => count(key) === keys.length || (2 * count(key) > keys.length && isNamedAfter(name, key.table)));
  ensureFits(chosen, `the column ${name} has several meanings`);
  return chosen;
}

/**
 * Returns the columns that have the name of a tenant column, and that could be the one of their table.
 * @param {Layout} layout
 * @param {string} name
 * @param {Map<Table, number>} found
 * @param {Place} [key]
 */
function namesakes({ schema, isInTenantSchema }, name, found, key) {
  const isDotted = name.includes('.');
  const known = [...found].filter(([table, column]) => !table.isPrimary([column])).map(([table, column]) => lowerName({ table, column }));
  const names = new Set(isDotted ? known : [asciiLower(name)]);
  return schema.userTables.filter((table) => !table.isShadow && !isInTenantSchema(table) && table.name !== key?.table.name).flatMap((table) => {
    const own = found.get(table);
    ensureFits(own !== undefined || [...table.generated.keys()].every((column) => !names.has(asciiLower(column))), 'a tenant column is generated');
    const places = table.columns.map((_, column) => ({ table, column }));
    return places.filter((place) => names.has(lowerName(place)) && (own === undefined || (own === place.column && !isDotted)));
  });
}

/**
 * Returns the column that names the tenant in each table: a named one, the key that it refers to, or the only column that refers to
 * one of these.
 * @param {Place[]} named
 * @param {Reference[]} references
 */
function follow(named, references) {
  const columns = new Map(named.map(({ table, column }) => [table, column]));
  const links = references.filter((reference) => isPlain(reference) && reference.isOwned).flatMap(pairs);
  const isKnown = (/** @type {Place} */ { table, column }) => columns.get(table) === column;
  const hasRival = (/** @type {Place} */ child) => links
    .some(([other, key]) => other.table === child.table && other.column !== child.column && isKnown(key));
  for (let size = -1; size < columns.size;) {
    size = columns.size;
    const found = links.flatMap(([child, parent]) => {
      if (isKnown(child)) return [parent];
      return !columns.has(child.table) && isKnown(parent) && !hasRival(child) ? [child] : [];
    });
    for (const { table, column } of found) entry(columns, table, () => column);
  }
  return columns;
}

/**
 * Leaves out declared references that lead from a key to the rows that refer to it.
 * @param {Reference[]} references
 */
function forwardReferences(references) {
  const ends = new Set(references.filter(isPlain).flatMap(({ child, parents }) => parents.map((key) => `${keyText(child)} ${keyText(key)}`)));
  const rank = (/** @type {Key} */ { table, columns }) => 2 * Number(table.isUnique(columns)) + Number(table.isPrimary(columns));
  return references.filter(({ child, parents: [parent], isConstraint, path }) => isConstraint || path
    || rank(child) < rank(parent) || (rank(child) === rank(parent) && !ends.has(`${keyText(parent)} ${keyText(child)}`)));
}

const placesOf = (/** @type {Key} */ { table, columns }) => columns.map((column) => ({ table, column }));
const lowerName = (/** @type {Place} */ { table, column }) => asciiLower(table.columns[column].name);

/** @param {Reference} reference */
function pairs({ child, parents }) {
  return parents.flatMap((parent) => placesOf(child).map((from, part) => [from, placesOf(parent)[part]]));
}
