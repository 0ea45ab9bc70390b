// Finds the rows that are taken for an erased person's, although they can be those of an earlier holder of her key or identifier.

import { entry, overlaps } from './collections.js';
import { evidenceOf, keyOf, matchingIdentifiers, tellingColumns } from './person.js';

/**
 * @import { KnownRow, Person } from './person.js'
 * @import { Table } from './schema.js'
 * @import { Search } from './search.js'
 */

export class Likeness {
  /** @type {Map<Table, Map<number, boolean>>} for each compared row, true if any erasure has recorded it as it is */
  #rows = new Map();
  /** @type {Set<string>} columns, as `TABLE.COLUMN`, whose placeholders differ from every recorded value */
  #withheld;

  /** @param {import('../snapshot/types.js').Omission[]} omissions of the source */
  constructor(omissions) {
    const columns = omissions.filter(({ kind }) => kind.startsWith('columns'));
    this.#withheld = new Set(columns.flatMap(({ name, items }) => items.map((column) => `${name}.${column}`)));
  }

  /**
   * Compares those of the `taken` rows that are in tables of persons.
   * @param {Search} search
   * @param {Map<Table, Set<number>>} taken
   * @param {Person} erased
   */
  async compare({ database, rules }, taken, erased) {
    const all = [...erased.rows.values()].flatMap((byKey) => [...byKey.values()]);
    for (const [table, positions] of taken) {
      const rule = rules.byTable.get(table);
      if (!rule || rule.isShared || rule.via.length > 0) continue;
      const telling = tellingColumns(table)
        .filter((column) => !rule.identifiers.includes(column) && !this.#withheld.has(`${table.name}.${table.columns[column].name}`));
      const compared = entry(this.#rows, table, () => new Map());
      await database.scan(table, (row) => {
        if (!positions.has(row.position) || compared.get(row.position)) return;
        const identifiers = matchingIdentifiers(row, rule.identifiers);
        const values = evidenceOf(row, telling);
        /** @type {(known: KnownRow | undefined) => boolean} */
        const agrees = (known) => known !== undefined && values.every((value) => known.values.has(value));
        compared.set(row.position, agrees(erased.rows.get(table.name)?.get(keyOf(row)))
          || (values.length > 0 && all.some((known) => overlaps(identifiers, known.identifiers) && agrees(known))));
      });
    }
  }

  /**
   * Counts the rows of each table that are changed, and that no erasure has recorded.
   * @param {Map<Table, Map<number, unknown>>} edits
   */
  uncertain(edits) {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const [table, compared] of this.#rows) {
      for (const [position, isRecorded] of compared) {
        if (!isRecorded && edits.get(table)?.has(position)) counts.set(table.name, (counts.get(table.name) ?? 0) + 1);
      }
    }
    return [...counts].map(([table, rows]) => ({ table, rows }));
  }
}
