// References between tables: the foreign keys, and those that a map declares.

import { Mismatch, ensureFits } from './errors.js';
import { parsePath, valuesAt } from './json-path.js';

/**
 * @import { Row } from './database.js'
 * @import { DeclaredReference } from './map.js'
 * @import { Schema, Table } from './schema.js'
 * @typedef {{ table: Table, columns: number[] }} Key
 * @typedef {object} Reference
 * @property {Key} child
 * @property {Key[]} parents key in the parent table, or in each of its partitions
 * @property {import('./json-path.js').JsonPath} [path]
 * @property {[number, string][]} when values of other columns in the rows that have the reference
 * @property {boolean} isOwned
 * @property {boolean} isConstraint
 */

/**
 * Returns the references between all tables. Leaves out declared ones that an older schema lacks.
 * @param {Schema} schema
 * @param {DeclaredReference[]} declared
 */
export function resolveReferences(schema, declared) {
  const references = schema.userTables.filter(({ isShadow }) => !isShadow).flatMap((table) => foreignKeys(schema, table));
  const byText = new Map(references.map((reference) => [describe(reference), reference]));
  for (const reference of declared.flatMap((one) => resolveIfPossible(schema, one))) {
    // A declared reference replaces an equal one.
    byText.delete(describe(reference));
    if (!reference.child.table.isShadow) byText.set(describe(reference), reference);
  }
  return [...byText.values()];
}

/** Returns true for a reference that every row has in whole columns. */
export const isPlain = (/** @type {Reference} */ { path, when }) => !path && when.length === 0;

export const tablesOf = (/** @type {Reference} */ { parents, child }) => [...parents, child].map(({ table }) => table);

export const keyText = (/** @type {Key} */ { table, columns }) => `${table.index}:${columns}`;

/**
 * Returns the keys that a row names by a reference. As in SQL, a key with a NULL refers to nothing.
 * @param {Reference} reference
 * @param {Row} row
 * @returns {string[][]}
 */
export function namedKeys({ child, path, when }, row) {
  const hasValues = when.every(([column, wanted]) => {
    const [text, { domain }] = [row.text(column), row.table.columns[column]];
    return text !== null && domain.canonical(text) === domain.canonical(wanted);
  });
  const texts = hasValues ? child.columns.map((column) => row.text(column)) : [null];
  if (path) return texts[0] ? valuesAt(texts[0], path).map((text) => [text]) : [];
  return texts.every((text) => text !== null) ? [texts] : [];
}

/** @param {Reference} reference */
function describe({ child, parents, path, when }) {
  return JSON.stringify([keyText(child), parents.map(keyText), path?.map(String), when]);
}

/**
 * Returns the foreign keys of a table. One that only some partitions have counts for all.
 * @param {Schema} schema
 * @param {Table} table
 * @returns {Reference[]}
 */
function foreignKeys(schema, table) {
  const keys = [...table.keys.foreign];
  for (const key of schema.named(table.name).flatMap((partition) => partition.keys.foreign)) {
    if (keys.every(({ columns }) => JSON.stringify(columns) !== JSON.stringify(key.columns))) keys.push(key);
  }
  return keys.flatMap((foreign) => {
    /** @type {(end: Table, names: string[]) => Key} */
    const key = (end, names) => {
      const columns = (names.length > 0 ? names : end.keys.primary).map((name) => end.position(name));
      const isUsable = columns.length === foreign.columns.length && columns.length > 0 && !columns.includes(-1);
      ensureFits(isUsable, `cannot follow the foreign key from ${table.name} to ${foreign.table}: a column is generated or missing`);
      return { table: end, columns };
    };
    const parents = schema.named(schema.plainName(foreign.table)).map((parent) => key(parent, foreign.references ?? []));
    return parents.length > 0 ? [{ child: key(table, foreign.columns), parents, when: [], isOwned: true, isConstraint: true }] : [];
  });
}

/**
 * @param {Schema} schema
 * @param {DeclaredReference} declared
 * @returns {Reference[]}
 */
function resolveIfPossible(schema, { from, to, path, when = {}, owned = true }) {
  try {
    const [sources, targets] = [[from].flat(), [to].flat()];
    ensureFits(sources.length > 0 && sources.length === targets.length && !(path && sources.length > 1), 'the ends do not fit each other');
    const parents = keysNamed(schema, targets);
    return keysNamed(schema, sources).map((child) => {
      const isCompound = child.columns.some((column) => ['array', 'json'].includes(child.table.columns[column].domain.kind));
      ensureFits(path !== undefined || !isCompound, 'the column is not a single value');
      /** @type {[number, string][]} */
      const values = Object.keys(when).sort().map((name) => [child.table.column(name), String(when[name])]);
      return { child, parents, path: path === undefined ? undefined : parsePath(path), when: values, isOwned: owned, isConstraint: false };
    });
  } catch (error) {
    if (error instanceof Mismatch) return [];
    throw error;
  }
}

/**
 * Returns the key with columns such as `orders.id`, in each partition.
 * @param {Schema} schema
 * @param {string[]} names
 */
function keysNamed(schema, names) {
  const found = names.flatMap((name) => schema.findColumn(name));
  return [...new Set(found.map(([table]) => table))].map((table) => {
    const columns = found.filter(([other]) => other === table).map(([, column]) => column);
    ensureFits(columns.length === names.length, 'the columns are in different tables');
    return { table, columns };
  });
}
