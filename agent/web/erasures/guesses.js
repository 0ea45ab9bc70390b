// Finds references without a constraint by their names, as store/owners/src/model/guess.rs does. They only decide on the tenants of rows.

import { entry } from './collections.js';
import { hasPersons } from './map.js';
import { entity, singular, wordSet, words } from './names.js';
import { isPlain } from './references.js';

/**
 * @import { Domain } from './domain.js'
 * @import { DatabaseMap } from './map.js'
 * @import { Reference } from './references.js'
 * @import { Schema, Table } from './schema.js'
 * @typedef {{ table: Table, column: number }} Place
 */

/** Words before the name of a table that say which of its rows is meant: `source_account_id`. */
const QUALIFIERS = wordSet(`parent child source target from to created updated deleted modified by last first current default previous prev next
  original owner primary main root related linked`);
const KEY_ENDINGS = wordSet('id uuid guid fk');
const PERSONS = wordSet(`user customer person member employee client contact patient student subscriber candidate utilisateur personne membre
  salarie kunde kunden benutzer usuario cliente`);
const STAFF = wordSet('admin administrator operator staff backoffice support agent moderator superuser');
const GROUPS = wordSet(`company organization organisation org tenant team shop store workspace supplier vendor clinic school agency business
  merchant entreprise societe mandant`);

export class Guesses {
  /** @type {Reference[]} */
  clear = [];
  /** @type {Place[]} columns that look like references, but have no clear parent */
  open = [];
  /** @type {Map<string, Table[]>} first partitions by a scope and their entity */
  #exact = new Map();
  /** @type {Map<string, Table[]>} the same by the last words of their names: `user` for `auth_user` */
  #endings = new Map();
  /** @type {Map<string, Place[]>} parents of the references that start at columns with a name */
  #precedents = new Map();
  /** @type {Map<string, Place | undefined>} columns with a reference, each with the key that it alone refers to */
  #declared = new Map();

  /**
   * @param {Schema} schema
   * @param {DatabaseMap} map
   * @param {Reference[]} references
   */
  constructor(schema, map, references) {
    const tables = schema.userTables.filter((table) => !table.isShadow && schema.named(table.name)[0] === table);
    this.schema = schema;
    this.persons = new Set(map.personal.filter(([, rule]) => hasPersons(rule)).flatMap(([name]) => schema.named(name)));
    this.tenants = new Set(schema.columnsNamed(map.tenant ?? '').filter(([table, column]) => table.isPrimary([column])).map(([table]) => table));
    this.frameworks = new Set(map.framework.flatMap((pattern) => schema.matching(pattern)));
    for (const table of tables) {
      const parts = words(table.shortName);
      for (const scope of [namespace(table), '*']) entry(this.#exact, `${scope} ${entity(parts)}`, () => []).push(table);
      parts.slice(1).forEach((_, start) => entry(this.#endings, `${namespace(table)} ${entity(parts.slice(start + 1))}`, () => []).push(table));
    }
    references.forEach((reference) => this.#addReference(reference));
    for (const table of tables.filter((one) => !this.frameworks.has(one))) table.columns.forEach((_, column) => this.#guess({ table, column }));
  }

  /**
   * Returns true for a table of organisations.
   * @param {Table} table
   */
  hasTenants(table) {
    const parts = words(table.shortName).map(singular);
    return !this.persons.has(table) && (this.tenants.has(table) || GROUPS.has(parts.at(-1) ?? '') || String(parts) === 'account');
  }

  /** @param {Table} table */
  #hasPersons(table) {
    return this.persons.has(table) || PERSONS.has(entity(words(table.shortName)));
  }

  /** @param {Reference} reference */
  #addReference(reference) {
    const { child, parents: [key] } = reference;
    const table = this.schema.named(key.table.name)[0];
    for (const [part, column] of child.columns.entries()) {
      const [label, parent] = [child.table.label(column), { table, column: table.position(key.table.columns[key.columns[part]].name) }];
      const isAlone = isPlain(reference) && child.columns.length === 1 && parent.column >= 0;
      this.#declared.set(label, isAlone ? parent : this.#declared.get(label));
      if (isAlone) entry(this.#precedents, `${namespace(child.table)} ${snake(child.table.columns[column].name)}`, () => []).push(parent);
    }
  }

  /** @param {Place} place */
  #guess(place) {
    const { table, column } = place;
    const { name, domain } = table.columns[column];
    const [stem, own] = [words(name), entity(words(table.shortName))];
    const last = stem.pop() ?? '';
    if (!KEY_ENDINGS.has(last)) stem.push(last.replace(/id$/, ''));
    const isPolymorphic = table.columns.some((other) => snake(other.name) === [...stem, 'type'].join('_'));
    const canBeKey = (domain.isText || domain.isNumber || domain.kind === 'uuid') && (KEY_ENDINGS.has(last) || last.endsWith('id'));
    if (!canBeKey || isPolymorphic || this.#declared.has(labelOf(place)) || stem.length === 0 || own === entity(stem)) return;
    const isOwnKey = own.endsWith(entity(stem)) && table.isPrimary([column]);
    for (let start = 0; start < stem.length; start++) {
      if (this.#choose(place, entity(stem.slice(start)), isOwnKey) || !QUALIFIERS.has(stem[start])) return;
    }
  }

  /**
   * Records a guess or an open column. Returns false if no table can have this name.
   * @param {Place} place
   * @param {string} name
   * @param {boolean} isOwnKey
   */
  #choose(place, name, isOwnKey) {
    const { table, column } = place;
    const columnName = snake(table.columns[column].name);
    const exact = this.#named(table, name);
    const precedents = (nearest(this.#precedents, table, columnName) ?? []).filter((key) => labelOf(key) !== labelOf(place));
    const hasPrefix = (/** @type {Table} */ other) => words(other.shortName)[0] === words(table.shortName)[0];
    const longer = (nearest(this.#endings, table, name) ?? []).filter((other) => {
      const same = other.columns.findIndex((one) => snake(one.name) === columnName);
      const isParent = same < 0 || (exact.length === 0 && other.isPrimary([same]) && !this.#declared.has(other.label(same)));
      return other !== table && !isOwnKey && isParent && (exact.length + precedents.length === 0 || hasPrefix(other));
    });
    const all = new Map(precedents.map((key) => [labelOf(key), key]));
    for (const other of [...exact, ...longer, ...(exact.some((one) => this.#hasPersons(one)) ? this.#otherPersons(table) : [])]) {
      const key = { table: other, column: keyColumn(other, columnName) };
      if (key.column >= 0 && [...all.values()].every((known) => known.table !== other)) all.set(labelOf(key), key);
    }
    // The key of a table that extends another candidate has the same values.
    const isExtension = (/** @type {Place} */ key) => {
      const above = labelOf(this.#declared.get(labelOf(key)) ?? key);
      return above !== labelOf(key) && all.has(above);
    };
    const keys = [...all.values()].filter((key) => !isExtension(key));
    if (keys.length === 0) return false;
    const [parent] = keys;
    const isWeak = exact.length + precedents.length === 0 && !hasPrefix(parent.table)
      && !this.#hasPersons(parent.table) && !this.hasTenants(parent.table);
    const isFitting = fits(table.columns[column].domain, parent.table.columns[parent.column].domain);
    if (isWeak && keys.length === 1 && !isFitting) return false;
    if (keys.length > 1 || isWeak || !isFitting) this.open.push(place);
    else this.#add(place, parent);
    return true;
  }

  /**
   * @param {Place} child
   * @param {Place} parent
   */
  #add(child, parent) {
    const keys = (/** @type {Place} */ place) => this.schema.findColumn(labelOf(place)).map(([table, column]) => ({ table, columns: [column] }));
    for (const key of keys(child)) this.clear.push({ child: key, parents: keys(parent), when: [], isOwned: true, isConstraint: false });
  }

  /**
   * @param {Table} from
   * @param {string} name
   */
  #named(from, name) {
    return nearest(this.#exact, from, name) ?? this.#exact.get(`* ${name}`) ?? [];
  }

  /**
   * Returns the tables of persons that the first word of a name suggests: `admins` for `admin_sessions`.
   * @param {Table} table
   */
  #otherPersons(table) {
    const start = singular(words(table.shortName).slice(0, -1)[0] ?? '');
    const found = (STAFF.has(start) ? [...STAFF] : [start]).flatMap((name) => [...this.#named(table, name), ...this.#named(table, `${name}user`)]);
    return found.filter((other) => other !== table && this.#hasPersons(other));
  }
}

export const labelOf = (/** @type {Place} */ { table, column }) => table.label(column);

/**
 * Returns true if a column such as `account_id` has the name of a table such as `accounts`.
 * @param {string} column
 * @param {Table} table
 */
export function isNamedAfter(column, table) {
  const name = entity(words(table.shortName));
  return [name, `${name}id`].includes(words(column).join(''));
}

const namespace = (/** @type {Table} */ { name, shortName }) => name.slice(0, name.length - shortName.length);
const snake = (/** @type {string} */ name) => words(name).join('_');

/**
 * Looks for a name in the schema of a table, and then in `public`.
 * @template T
 * @param {Map<string, T>} index
 * @param {Table} from
 * @param {string} name
 */
function nearest(index, from, name) {
  return index.get(`${namespace(from)} ${name}`) ?? index.get(` ${name}`);
}

/**
 * Returns the unique column of a table that a column with this name would refer to, or -1.
 * @param {Table} table
 * @param {string} name
 */
function keyColumn(table, name) {
  const primary = table.primary.length === 1 ? table.primary : [];
  const keys = [...primary, ...table.keys.unique.filter((key) => key.length === 1).map(([key]) => table.position(key)).filter((key) => key >= 0)];
  const [names, ending] = [table.columns.map((column) => snake(column.name)), name.slice(name.lastIndexOf('_') + 1)];
  const named = keys.find((key) => names[key] === name) ?? keys.find((key) => names[key] === ending);
  if (named !== undefined) return named;
  if (ending.endsWith('uid') && names.includes(ending)) return names.indexOf(ending);
  return primary.length === 1 || keys.length === 1 ? keys[0] : -1;
}

/**
 * Returns true if the values of a key would be stored in a column of this type.
 * @param {Domain[]} ends
 */
function fits(...ends) {
  return ends.some(({ kind }) => kind === 'any') || ends.every(({ kind }) => kind === 'text' || kind === 'uuid')
    || ends.every(({ isNumber }) => isNumber);
}
