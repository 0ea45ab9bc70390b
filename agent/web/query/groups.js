// Finds the partitions of each table, which only the SQL of the schema names.

/** @import { Table as DeclaredTable } from '../erasures/schema.js' */
/** @import { Snapshot, Table } from '../snapshot/types.js' */
import { entry } from '../erasures/collections.js';
import { engineNamed } from '../erasures/engines.js';
import { Schema } from '../erasures/schema.js';
import { concat } from '../snapshot/bytes.js';
import { SQL_ENGINES } from '../snapshot/engines.js';
import { report } from '../snapshot/errors.js';
import { postgresScript } from '../snapshot/postgres.js';

const SCRIPT_SIZE_MAX = 32 << 20;

/**
 * @typedef {object} Group A table, or all its partitions. Plain files have no schema.
 * @property {string} name
 * @property {Table[]} tables
 * @property {boolean} isOfEngine
 * @property {Schema} [schema]
 * @property {DeclaredTable} [declared] the first of `tables`
 */

/** @param {Snapshot} snapshot */
export async function groupTables(snapshot) {
  /** @type {Map<number, Table[]>} */
  const bySource = new Map();
  for (const table of snapshot.tables) entry(bySource, table.stream.source, () => []).push(table);
  /** @type {Group[][]} */
  const groups = [];
  for (const [source, tables] of bySource) {
    if (SQL_ENGINES.has(tables[0].source.engine)) groups.push(groupDatabase(tables, await readScript(snapshot, source)));
    else groups.push(tables.map((table) => ({ name: table.name, tables: [table], isOfEngine: false })));
  }
  return groups.flat();
}

/** @type {(tables: Table[], sql: string) => Group[]} */
function groupDatabase(tables, sql) {
  const [{ source }] = tables;
  const schema = new Schema(sql, tables.map(({ stream }) => stream), engineNamed(source.engine), source.name);
  /** @type {Map<string | number, Group>} */
  const groups = new Map();
  for (const declared of schema.tables) {
    const table = tables[declared.index];
    const isPartition = declared.names.length > 1 && !declared.isShadow;
    const name = isPartition ? declared.name : declared.names[0];
    // A full-text table can have the only copy of its texts.
    const isOfEngine = declared.isInternal || (declared.isShadow && !name.endsWith('_content'));
    const key = isPartition ? JSON.stringify([name, table.columns.map((column) => column.name).sort()]) : declared.index;
    entry(groups, key, () => ({ name, tables: [], isOfEngine, schema, declared })).tables.push(table);
  }
  const joined = [...groups.values()];
  const names = joined.filter((group) => group.name !== group.declared?.names[0]).map((group) => group.name);
  // Partitions with different generated columns cannot be joined, and then no part may pass for the whole table.
  const isSplit = (/** @type {string} */ name) => names.indexOf(name) !== names.lastIndexOf(name);
  return joined.flatMap((group) => (isSplit(group.name) ? group.tables.map((table) => {
    const declared = schema.tables[tables.indexOf(table)];
    return { ...group, name: declared.names[0], tables: [table], declared };
  }) : [group]));
}

/**
 * Returns all SQL around the rows, or nothing if it is damaged or too large. Each partition then keeps its own name.
 * @param {Snapshot} snapshot
 * @param {number} source
 */
async function readScript(snapshot, source) {
  const streams = snapshot.manifest.streams
    .filter((stream) => stream.source === source && stream.kind !== 'table' && stream.name !== 'large objects');
  if (streams.reduce((sum, { bytes }) => sum + bytes, 0) > SCRIPT_SIZE_MAX) return '';
  const pieces = [];
  try {
    for (const stream of streams) {
      for await (const piece of snapshot.read(stream)) pieces.push(piece.slice());
    }
    const script = concat(pieces);
    return snapshot.manifest.sources[source].engine === 'postgres' ? postgresScript(script) : new TextDecoder().decode(script);
  } catch (error) {
    report(error, '', () => {});
    return '';
  }
}
