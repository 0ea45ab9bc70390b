// Describes the tables of a snapshot as a user sees them.

/** @import { Legend } from '../snapshot/legend-types.js' */
/** @import { Changes, Options, Row, Snapshot, Table } from '../snapshot/types.js' */
/** @import { Group } from './groups.js' */
/** @import { Catalog, ColumnInfo, LogicalTable, TableInfo } from './types.js' */
import { entry } from '../erasures/collections.js';
import { ReadError } from '../snapshot/errors.js';
import { labelText } from '../snapshot/labels.js';
import { readLegend } from '../snapshot/legend.js';
import { isAmount, isInternal, namingOf } from './conventions.js';
import { groupTables } from './groups.js';
import { enforcesTypes, typingOf } from './kinds.js';
import { addReferences, keyOf } from './references.js';
import { plainText } from './show.js';
import { isNumeric } from './typed.js';

const SAMPLE_ROWS = 200;
const SAMPLE_BYTES = 64 << 10;

/** @type {WeakMap<Snapshot, { changes: Changes, built: Promise<Catalog>, byLanguage: Map<string, Catalog> }>} */
const cache = new WeakMap();

/**
 * Returns the catalog for the current erasures. A question to an earlier catalog is cancelled.
 * @param {Snapshot} snapshot
 * @param {Options & { language?: string }} [options]
 */
export async function catalogOf(snapshot, { signal, language = 'en' } = {}) {
  if (cache.get(snapshot)?.changes !== snapshot.changes) cache.delete(snapshot);
  // Callers share the work, so no signal stops it.
  const known = cache.get(snapshot) ?? { changes: snapshot.changes, built: build(snapshot), byLanguage: new Map() };
  cache.set(snapshot, known);
  const catalog = await known.built.catch((error) => {
    cache.delete(snapshot);
    throw error;
  });
  signal?.throwIfAborted();
  return /** @type {Catalog} */ (entry(known.byLanguage, language, () => inLanguage(catalog, language)));
}

/**
 * Returns the part of a table that survives `postMessage`.
 * @param {LogicalTable} table
 * @returns {TableInfo}
 */
export function tableInfo(table) {
  const info = { ...table };
  Reflect.deleteProperty(info, 'parts');
  return info;
}

/** @type {(snapshot: Snapshot) => Promise<Catalog>} */
async function build(snapshot) {
  const { changes } = snapshot;
  const legend = await readLegend(snapshot);
  const groups = await groupTables(snapshot);
  const tables = [];
  for (const [index, group] of groups.entries()) {
    tables.push(describe(group, { index, legend, changes, sample: await sampleOf(group.tables[0], snapshot) }));
  }
  addReferences(tables, groups, legend);
  for (const table of tables) {
    const keys = [...table.references.flatMap(({ columns }) => columns), ...table.referrers.flatMap(({ parentColumns }) => parentColumns)];
    for (const at of [...table.key, ...keys]) table.columns[at].hasSum = false;
    Object.assign(table, namingOf(table));
  }
  return { snapshot, changes, tables };
}

/** @typedef {{ index: number, legend: Legend, changes: Changes, sample: Row[] }} Facts */

/** @type {(group: Group, facts: Facts) => LogicalTable} */
function describe(group, facts) {
  const { name, tables } = group;
  const [{ source, stream, columns }] = tables;
  const legend = facts.legend.tables.get(stream.number);
  const erased = tables.flatMap((table) => [...facts.changes.get(table.stream.number)?.values() ?? []]).filter((line) => line === null);
  return {
    index: facts.index,
    name,
    label: name,
    labels: legend?.label,
    description: legend?.description,
    source: source.name,
    engine: source.engine,
    isHidden: group.isOfEngine || (Boolean(group.schema) && !legend?.label && isInternal(name, columns)),
    rows: tables.reduce((sum, table) => sum + (table.stream.rows ?? 0), 0) - erased.length,
    bytes: tables.reduce((sum, table) => sum + table.stream.bytes, 0),
    columns: columns.map((_, at) => describeColumn(group, at, facts)),
    mayLackMore: facts.legend.incomplete,
    lacking: (legend?.lacking ?? []).map((column) => ({ ...column, label: column.name, labels: legend?.columns.get(column.name)?.label })),
    key: keyOf(tables),
    naming: [],
    spareNaming: [],
    references: [],
    referrers: [],
    parts: tables.map((table) => {
      const positions = new Map(table.columns.map((column, at) => [column.name, at]));
      return { table, positions: columns.map((column, at) => (table === tables[0] ? at : Number(positions.get(column.name)))) };
    }),
  };
}

/** @type {(group: Group, at: number, facts: Facts) => ColumnInfo} */
function describeColumn({ tables: [table], declared }, at, { legend, sample }) {
  const { name, type } = table.columns[at];
  const { label, description, values } = legend.tables.get(table.stream.number)?.columns.get(name) ?? {};
  const baseType = (table.source.engine === 'postgres' && declared?.columns[at].domain.sql) || type;
  const typing = typingOf({ name, type: baseType }, table.source, sample.map((row) => row[at]));
  const isHidden = declared?.columns[at].isRowid ?? false;
  const hasSum = isNumeric(typing) && !isHidden && !values?.size && !/^(year|oid|date|time)/i.test(type) && isAmount(name);
  const column = { name, label: name, labels: label, description, type, ...typing, isHidden, hasSum };
  if (!values?.size) return column;
  return { ...column, values: new Map([...values].map(([text, labels]) => [plainText(text, column) ?? text, labels])) };
}

/**
 * Returns the first rows of a table whose types say too little. A gateway is not asked for large tables of a database.
 * @param {Table} table
 * @param {Snapshot} snapshot
 */
async function sampleOf(table, { isRemote }) {
  const { source, stream } = table;
  if (enforcesTypes(source) || !stream.rows || (isRemote && source.engine === 'sqlite' && stream.bytes > SAMPLE_BYTES)) return [];
  const limit = Math.min(SAMPLE_ROWS, Math.ceil((SAMPLE_BYTES * stream.rows) / stream.bytes));
  try {
    return (await table.page({ limit })).rows;
  } catch (error) {
    // Each question to this table reports the damage.
    if (error instanceof ReadError) return [];
    throw error;
  }
}

/** @type {(catalog: Catalog, language: string) => Catalog} */
function inLanguage(catalog, language) {
  /** @type {<Item extends Pick<ColumnInfo, 'name' | 'labels'>>(item: Item) => Item} */
  const labelled = (item) => ({ ...item, label: labelText(item.labels, language) ?? item.name });
  const tables = catalog.tables.map((table) => ({ ...table, columns: table.columns.map(labelled), lacking: table.lacking.map(labelled) }));
  return { ...catalog, tables: tables.map(labelled) };
}
