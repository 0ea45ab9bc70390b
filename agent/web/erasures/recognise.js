// Recognises erased persons in an older state of their database, in which a key or an identifier can be somebody else's.

import { addAll, overlaps } from './collections.js';
import { Person, evidenceOf, keyOf, matchingIdentifiers, tellingColumns } from './person.js';

/**
 * @import { Database, Row } from './database.js'
 * @import { KnownRow } from './person.js'
 * @import { Table } from './schema.js'
 * @import { Search } from './search.js'
 * @import { Located } from './tenants.js'
 */

/**
 * Returns the references that strong agreement confirms, and all rows that have a key or an identifier of the persons.
 * @param {Search} search
 * @param {Person} erased
 */
export async function recognise({ database, rules, tenants }, erased) {
  const confirmed = new Person();
  /** @type {Located[]} */
  let similar = [];
  // Identifiers of rows that the erased persons had at this time, and of rows that seem to be those of others.
  const [held, contradicted] = /** @type {Set<bigint>[]} */ ([new Set(), new Set()]);
  for (const [table, rule] of rules.byTable) {
    /** @type {Map<bigint, KnownRow>} */
    const known = erased.rows.get(table.name) ?? new Map();
    if (known.size + rule.identifiers.length === 0) continue;
    const telling = tellingColumns(table).filter((column) => !rule.identifiers.includes(column));
    // Such a key says nothing that the identifier does not say.
    const isNaturalKey = table.primary.length === 0 || table.primary.some((column) => rule.identifiers.includes(column));
    /** @type {Map<number, KnownRow | undefined>} rows that only have a key, with its erased row */
    const keyed = new Map();
    /** @type {Set<bigint>} */
    const heldHere = new Set();
    await database.scan(table, (row) => {
      const [key, identifiers] = [known.size > 0 ? keyOf(row) : 0n, matchingIdentifiers(row, rule.identifiers)];
      const named = identifiers.filter((digest) => erased.identifiers.has(digest));
      if ((named.length === 0 && !known.has(key)) || rules.isTenant(row) || tenants.isForeign(row)) return;
      similar.push({ table, position: row.position });
      const values = evidenceOf(row, telling);
      const byKey = named.length === 0 || !isNaturalKey ? known.get(key) : undefined;
      const holders = [...known.values()].filter((one) => overlaps(named, one.identifiers));
      if (byKey && isSameHolder(row, byKey, identifiers, values)) {
        confirmed.addRow(table.name, key);
        addAll(heldHere, named);
      } else if (named.length === 0) {
        keyed.set(row.position, known.get(key));
      } else if (holders.length > 0) {
        addAll(holders.some((one) => agreement(one, values) >= Number(!isNaturalKey)) ? heldHere : confirmed.disputed, named);
      } else if (rule.via.length === 0 && differsFromOtherTables(erased, named, values)) {
        addAll(contradicted, named);
      }
    });
    // She had another key then.
    similar = similar.filter((row) => row.table !== table || rule.via.length > 0 || !overlaps([...keyed.get(row.position)?.identifiers ?? []], heldHere));
    addAll(held, heldHere);
  }
  addAll(confirmed.disputed, [...contradicted].filter((digest) => !held.has(digest)));
  confirmed.extend(Object.assign(new Person(), erased, { rows: new Map() }));
  return { confirmed, similar };
}

/**
 * Returns the rows of a table that have an identifier of the persons in one of some columns.
 * @param {Database} database
 * @param {Table} table
 * @param {(column: Table['columns'][number]) => boolean} isSearched
 * @param {Person} erased
 */
export async function mentions(database, table, isSearched, { identifiers }) {
  /** @type {Located[]} */
  const rows = [];
  const columns = table.columns.flatMap((column, position) => (isSearched(column) ? [position] : []));
  if (!table.isShadow && columns.length > 0 && identifiers.size > 0) {
    await database.scan(table, (row) => {
      if (overlaps(matchingIdentifiers(row, columns), identifiers)) rows.push({ table, position: row.position });
    });
  }
  return rows;
}

/**
 * Returns true if a row has values such as a name, and the erased rows with its identifiers had only other ones.
 * @param {Person} erased
 * @param {bigint[]} named
 * @param {bigint[]} values
 */
function differsFromOtherTables(erased, named, values) {
  const rows = [...erased.rows.values()].flatMap((byKey) => [...byKey.values()]);
  // The values of a row include its identifiers.
  const telling = rows.filter((known) => overlaps(named, known.identifiers) && known.values.size > known.identifiers.size);
  return values.length > 0 && telling.length > 0 && !telling.some((known) => overlaps(values, known.values));
}

/**
 * Returns true if a row is that of the erased person who had its key.
 * @param {Row} row
 * @param {KnownRow} known
 * @param {bigint[]} identifiers
 * @param {bigint[]} values
 */
function isSameHolder({ table: { primary, columns } }, known, identifiers, values) {
  const isNeverReused = primary.length === 1 && columns[primary[0]].domain.kind === 'uuid';
  // One value, such as a last name, does not outweigh another address.
  const needed = identifiers.length > 0 && known.identifiers.size > 0 ? 2 : Number(values.length + known.values.size > 0);
  return isNeverReused || overlaps(identifiers, known.identifiers) || agreement(known, values) >= needed;
}

/**
 * Returns the number of values that only the erased row had, or -1 if it did not have one of them.
 * @param {KnownRow} known
 * @param {bigint[]} values
 */
function agreement(known, values) {
  return values.every((value) => known.values.has(value)) ? values.filter((value) => known.evidence.has(value)).length : -1;
}
