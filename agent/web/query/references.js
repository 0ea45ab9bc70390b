// The keys of logical tables, and the references between them.

/** @import { Legend } from '../snapshot/legend-types.js' */
/** @import { Table } from '../snapshot/types.js' */
/** @import { Group } from './groups.js' */
/** @import { LogicalTable, Reference } from './types.js' */

/**
 * Returns the columns of the best key that all partitions have.
 * @param {Table[]} partitions
 */
export function keyOf(partitions) {
  const [{ columns, stream }] = partitions;
  const keysOf = (/** @type {Table} */ table) => [table.stream.keys?.primary ?? [], ...table.stream.keys?.unique ?? []];
  for (const names of keysOf(partitions[0])) {
    const key = positions(columns, names);
    const isFilled = names === stream.keys?.primary || key.every((at) => columns[at].required);
    if (key.length && isFilled && partitions.every((table) => keysOf(table).map(String).includes(String(names)))) return key;
  }
  return [];
}

/**
 * Adds the foreign keys and the links of the map at both their ends. Leaves out those to a table or a column that the snapshot lacks.
 * @param {LogicalTable[]} tables
 * @param {Group[]} groups in the same order
 * @param {Legend} legend
 */
export function addReferences(tables, groups, legend) {
  const byStream = new Map(tables.flatMap((table) => table.parts.map((part) => [part.table.stream.number, table])));
  for (const child of tables) {
    const { schema, tables: partitions } = groups[child.index];
    const keys = partitions.flatMap(({ stream }) => [...stream.keys?.foreign ?? [], ...legend.tables.get(stream.number)?.links ?? []]);
    const seen = new Set();
    for (const key of keys) {
      const [parent, another] = new Set(schema?.named(schema.plainName(key.table)).map(({ stream }) => byStream.get(stream.number)));
      if (!parent || another) continue;
      const columns = positions(child.columns, key.columns);
      const parentColumns = key.references.length ? positions(parent.columns, key.references) : parent.key;
      const reference = { child: child.index, columns, parent: parent.index, parentColumns };
      if (!columns.length || columns.length !== parentColumns.length || seen.has(JSON.stringify(reference))) continue;
      seen.add(JSON.stringify(reference));
      child.references.push(reference);
      parent.referrers.push(reference);
      shareCollation(tables, reference, groups[parent.index]);
    }
    placeNames(child);
  }
}

/**
 * Returns nothing if a column is missing. SQLite keeps the letter case in which a key was declared.
 * @param {{ name: string }[]} columns
 * @param {string[]} names
 */
function positions(columns, names) {
  const found = names.map((wanted) => {
    const exact = columns.findIndex(({ name }) => name === wanted);
    return exact >= 0 ? exact : columns.findIndex(({ name }) => name.toLowerCase() === wanted.toLowerCase());
  });
  return found.includes(-1) ? [] : found;
}

/**
 * Makes both ends of a reference compare their texts as the parent does.
 * @type {(tables: LogicalTable[], reference: Reference, parentGroup: Group) => void}
 */
function shareCollation(tables, { child, columns, parent, parentColumns }, { declared }) {
  for (const [part, at] of parentColumns.entries()) {
    const domain = declared?.columns[at].domain;
    for (const column of [tables[parent].columns[at], tables[child].columns[columns[part]]]) {
      column.ignoresCase ||= domain?.canonical('A') === domain?.canonical('a');
      column.ignoresPadding ||= Boolean(domain?.ignoresPadding);
    }
  }
}

/**
 * Chooses the column beside which each parent is named. In `(tenant_id, customer_id)`, it is the one that fewer keys share.
 * @param {LogicalTable} table
 */
function placeNames({ references, columns, key }) {
  const keys = [key, ...references.map((reference) => reference.columns)];
  const uses = (/** @type {number} */ at) => keys.filter((other) => other.includes(at)).length;
  for (const reference of [...references].sort((first, second) => first.columns.length - second.columns.length)) {
    const free = reference.columns.filter((at) => columns[at].reference === undefined);
    const best = free.sort((first, second) => uses(second) - uses(first)).at(-1);
    if (best !== undefined) columns[best].reference = references.indexOf(reference);
  }
}
