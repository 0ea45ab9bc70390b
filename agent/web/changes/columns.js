// Pairs the columns of two versions of a table by name, and chooses the key that pairs their rows.

/** @import { LogicalTable } from '../query/types.js' */
/** @import { Both, ColumnPair, Named, Note, Pair } from './types.js' */
/** @import { Withheld } from './withheld.js' */

/** @type {(item: Named) => Named} */
export const named = ({ name, labels }) => ({ name, labels });

/**
 * Returns the items of the newer list, and then those that only the older one has.
 * @template {{name: string}} Item
 * @param {Item[]} older
 * @param {Item[]} newer
 * @returns {(Pair<Item> & {latest: Item})[]}
 */
export function pairByName(older = [], newer = []) {
  const left = new Set(older);
  /** @type {Map<string, Item[]>} */
  const byName = new Map(older.map(({ name }) => [name, []]));
  for (const item of older) byName.get(item.name)?.push(item);
  const pairs = newer.map((item) => {
    const match = byName.get(item.name)?.shift();
    if (match) left.delete(match);
    return { older: match, newer: item, latest: item };
  });
  return [...pairs, ...[...left].map((item) => ({ older: item, latest: item }))];
}

/**
 * Leaves out the row numbers of SQLite, which a VACUUM can change.
 * @param {Pair<LogicalTable> & {latest: LogicalTable}} tables
 * @param {Both<Withheld>} omissions
 * @returns {ColumnPair[]}
 */
export function pairColumns(tables, omissions) {
  const visible = (/** @type {LogicalTable | undefined} */ table) => table?.columns.filter(({ isHidden }) => !isHidden);
  const columns = pairByName(visible(tables.older), visible(tables.newer)).map(({ older, newer, latest }) => {
    const extents = Object.values(omissions).map((own) => own.placeholders(tables.latest.name, latest.name));
    const withheld = extents.find((extent) => extent === 'all') ?? extents.find(Boolean);
    return {
      info: latest,
      older: older && tables.older?.columns.indexOf(older),
      newer: newer && tables.newer?.columns.indexOf(newer),
      isCompared: Boolean(older && newer) && withheld !== 'all',
      isRetyped: Boolean(older && newer) && (older?.type !== newer?.type || tables.older?.engine !== tables.newer?.engine),
      kinds: [older?.kind, newer?.kind],
      isKey: false,
      withheld,
    };
  });
  const usable = columns.filter(({ isCompared }) => isCompared || !tables.older || !tables.newer).map(({ info }) => info.name);
  const key = [tables.newer, tables.older].map(keyOf).find((names) => names.length > 0 && names.every((name) => usable.includes(name)));
  return columns.map((column) => ({ ...column, isKey: key?.includes(column.info.name) ?? false }));
}

/**
 * Returns the changes of the table itself.
 * @param {Pair<LogicalTable>} tables
 * @param {ColumnPair[]} columns
 * @returns {Note[]}
 */
export function structureNotes({ older, newer }, columns) {
  if (!older || !newer) return [{ code: newer ? 'new-table' : 'gone-table' }];
  const where = (/** @type {(column: ColumnPair) => boolean} */ test) => columns.filter(test).map(({ info }) => named(info));
  const formulas = pairByName(older.lacking, newer.lacking).filter((pair) => pair.older?.formula !== pair.newer?.formula);
  /** @type {Note[]} */
  const notes = [
    { code: 'new-columns', columns: where((column) => column.older === undefined) },
    { code: 'gone-columns', columns: where((column) => column.newer === undefined) },
    { code: 'other-types', columns: where((column) => column.isRetyped) },
    { code: 'other-formulas', columns: formulas.map(({ latest }) => named(latest)) },
  ];
  if (JSON.stringify(keyOf(older)) !== JSON.stringify(keyOf(newer))) notes.push({ code: 'other-key' });
  return notes.filter((note) => note.columns?.length !== 0);
}

/** @param {LogicalTable} [table] */
const keyOf = (table) => table?.key.map((position) => table.columns[position].name).sort() ?? [];
