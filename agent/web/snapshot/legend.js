// The legend of a snapshot: labels, the links of the map, and the generated columns that its tables lack.

/** @import { GeneratedColumn, Legend, TableLegend } from './legend-types.js' */
/** @import { Snapshot, Stream, Table } from './types.js' */
import { entry } from '../erasures/collections.js';
import { engineNamed } from '../erasures/engines.js';
import { Schema } from '../erasures/schema.js';
import { Cursor } from '../erasures/sql.js';
import { concat } from './bytes.js';
import { SQL_ENGINES } from './engines.js';
import { fromComments, fromMap } from './labels.js';
import { postgresScript } from './postgres.js';

const SCRIPT_SIZE_MAX = 32 << 20;

/** @type {WeakMap<Snapshot, Legend>} */
const legends = new WeakMap();

/**
 * Does not fail at damage: see `Legend.incomplete`.
 * @param {Snapshot} snapshot
 * @returns {Promise<Legend>}
 */
export async function readLegend(snapshot) {
  const legend = legends.get(snapshot) ?? await collect(snapshot);
  // A gateway can deliver a block at the next try.
  if (!legend.incomplete) legends.set(snapshot, legend);
  return legend;
}

/**
 * Returns the legend of each table of one database.
 * @param {string} sql the statements before the rows
 * @param {Table[]} tables at least one
 * @returns {TableLegend[]}
 */
export function describeTables(sql, tables) {
  const { source } = tables[0];
  const schema = new Schema(sql, [], engineNamed(source.engine), source.name);
  const { declarations } = schema;
  const entries = fromMap(source, sql);
  const namings = fromComments(declarations.tableComments);
  return tables.map((table) => {
    const top = declarations.withPartitioned(schema.plainName(table.name)).at(-1) ?? '';
    const mapped = entries.get(table.name);
    const columns = fromComments(declarations.columnComments.get(top) ?? new Map());
    mapped?.columns.forEach((column, name) => columns.set(name, { ...columns.get(name), ...column }));
    const lacking = generatedColumns(sql, schema, table.stream);
    return { ...namings.get(top), ...(mapped?.label && { label: mapped.label }), columns, lacking, links: mapped?.links ?? [] };
  });
}

/** @param {Snapshot} snapshot */
async function collect(snapshot) {
  /** @type {Legend} */
  const legend = { masked: snapshot.manifest.sources.some(({ masked }) => masked), incomplete: false, tables: new Map() };
  /** @type {Map<number, Table[]>} */
  const databases = new Map();
  for (const table of snapshot.tables) {
    legend.tables.set(table.stream.number, { columns: new Map(), lacking: [], links: [] });
    if (SQL_ENGINES.has(table.source.engine)) entry(databases, table.stream.source, () => []).push(table);
  }
  for (const [source, tables] of databases) {
    const sql = await readScript(snapshot, source).catch(() => undefined);
    legend.incomplete ||= sql === undefined;
    describeTables(sql ?? '', tables).forEach((described, at) => legend.tables.set(tables[at].stream.number, described));
  }
  return legend;
}

/** @type {(snapshot: Snapshot, source: number) => Promise<string | undefined>} */
async function readScript(snapshot, source) {
  const { sources, streams } = snapshot.manifest;
  const before = streams.find((stream) => stream.source === source && stream.kind === 'before');
  if (!before || before.bytes > SCRIPT_SIZE_MAX) return undefined;
  const pieces = [];
  for await (const piece of snapshot.read(before)) pieces.push(piece.slice());
  return sources[source].engine === 'postgres' ? postgresScript(concat(pieces)) : new TextDecoder().decode(concat(pieces));
}

/**
 * Joins the manifest and the SQL. The manifests of SQLite and those of format 1 list no generated columns, and masked ones no formulas.
 * @type {(sql: string, schema: Schema, stream: Stream) => GeneratedColumn[]}
 */
function generatedColumns(sql, schema, stream) {
  const formulas = new Map(stream.columns?.map(({ name, generated }) => [name, generated]));
  for (const table of schema.declarations.withAncestors(schema.plainName(stream.name))) {
    for (const [name, definition] of schema.declarations.columns.get(table) ?? []) {
      const cursor = new Cursor(definition);
      const isUnknown = !formulas.has(name) || formulas.get(name) === '';
      const tokens = isUnknown && cursor.find('AS') ? cursor.group() : [];
      if (tokens.length > 0) formulas.set(name, sql.slice(tokens[0].start, tokens.at(-1)?.end));
    }
  }
  return [...formulas].flatMap(([name, formula]) => (formula === undefined ? [] : [{ name, formula: formula || '?' }]));
}
