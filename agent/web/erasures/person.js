// Hashes that recognise a person in any state of a database.

import { blake3 } from '@noble/hashes/blake3.js';
import { hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { addAll, entry } from './collections.js';

/**
 * @import { Row } from './database.js'
 * @import { Table } from './schema.js'
 * @typedef {{ identifiers: Set<bigint>, values: Set<bigint>, evidence: Set<bigint> }} KnownRow
 */

const CONTEXT = utf8ToBytes('souverain 1 erased person');
/** Byte that no text contains. */
const SEPARATOR = Uint8Array.of(0xff);

/** References to one or more persons in one database. */
export class Person {
  /** @type {Set<bigint>} */
  identifiers = new Set();
  /** @type {Map<string, Map<bigint, KnownRow>>} rows by their table and their key */
  rows = new Map();
  /** @type {Record<'keys' | 'left', Map<string, Set<bigint>>>} ends of the links that an earlier erasure has cut, by table */
  traces = { keys: new Map(), left: new Map() };
  /** @type {Map<bigint, boolean>} for the keys in `rows`, true if the erasure left the row to other tenants */
  isSpared = new Map();
  /** @type {Set<bigint>} identifiers that may be somebody else's in the searched state */
  disputed = new Set();

  /** @param {any} json the member `person` of an entry, whose form was checked */
  static from({ identifiers, rows, traces = { keys: {}, left: {} }, is_spared: isSpared = {} }) {
    const [person, digests] = [new Person(), (/** @type {string[]} */ list) => new Set(list.map(BigInt))];
    person.identifiers = digests(identifiers);
    for (const [table, byKey] of Object.entries(rows)) {
      for (const [key, row] of Object.entries(byKey)) {
        person.addRow(table, BigInt(key), { identifiers: digests(row.identifiers), values: digests(row.values), evidence: digests(row.evidence) });
      }
    }
    for (const kind of /** @type {const} */ (['keys', 'left'])) {
      for (const [table, list] of Object.entries(traces[kind])) person.traces[kind].set(table, digests(list));
    }
    for (const [key, value] of Object.entries(isSpared)) person.isSpared.set(BigInt(key), value);
    return person;
  }

  /**
   * @param {string} table
   * @param {bigint} key
   * @param {KnownRow} [row]
   */
  addRow(table, key, row) {
    const own = entry(entry(this.rows, table, () => new Map()), key, () => ({ identifiers: new Set(), values: new Set(), evidence: new Set() }));
    for (const part of /** @type {const} */ (['identifiers', 'values', 'evidence'])) addAll(own[part], row?.[part] ?? []);
  }

  /** @param {Person} other */
  extend(other) {
    addAll(this.identifiers, [...other.identifiers].filter((digest) => !this.disputed.has(digest)));
    for (const kind of /** @type {const} */ (['keys', 'left'])) {
      for (const [table, digests] of other.traces[kind]) addAll(entry(this.traces[kind], table, () => new Set()), digests);
    }
    for (const [key, isSpared] of other.isSpared) this.isSpared.set(key, isSpared && (this.isSpared.get(key) ?? true));
    for (const [table, rows] of other.rows) rows.forEach((row, key) => this.addRow(table, key, row));
  }

  /**
   * Adds what `other` knows about the rows that both have. So a row is still recognised if an earlier erasure overwrote it.
   * @param {Person} other
   */
  addEvidence(other) {
    for (const [table, rows] of this.rows) {
      for (const key of rows.keys()) this.addRow(table, key, other.rows.get(table)?.get(key));
    }
  }
}

/** @param {string[]} parts */
export function digest(...parts) {
  const hasher = blake3.create({ dkLen: 16 }).update(CONTEXT);
  for (const part of parts) hasher.update(SEPARATOR).update(utf8ToBytes(part));
  const hash = new DataView(hasher.digest().buffer);
  return hash.getBigUint64(0, true) | (hash.getBigUint64(8, true) << 64n);
}

/**
 * Hashes the primary key of a row, or all its values if it has none.
 * @param {Row} row
 */
export function keyOf(row) {
  const { name, primary, columns } = row.table;
  const key = primary.length > 0 ? primary.toSorted((left, right) => left - right) : [...columns.keys()];
  return digest(name, ...key.map((column) => row.text(column) ?? ''));
}

/**
 * Hashes the values that a row has in some identity columns, whatever their case.
 * @param {Row} row
 * @param {number[]} columns
 */
export function identifiersOf(row, columns) {
  return columns.flatMap((column) => identifier(readable(row.text(column) ?? '')));
}

/**
 * Does the same as `identifiersOf`, also with accents composed and decomposed.
 * @param {Row} row
 * @param {number[]} columns
 */
export function matchingIdentifiers(row, columns) {
  return columns.flatMap((column) => {
    const text = row.text(column) ?? '';
    return [...new Set([text, text.normalize('NFC'), text.normalize('NFD'), readable(text)])].flatMap(identifier);
  });
}

/**
 * Hashes the values other than NULL and empty text, each with the name of its column.
 * @param {Row} row
 * @param {number[]} columns
 */
export function evidenceOf(row, columns) {
  return columns.flatMap((column) => {
    const text = row.text(column);
    return text ? [digest(row.table.columns[column].name, text)] : [];
  });
}

/**
 * Returns the identity columns, and those whose values tell a row from another one with the same key.
 * @param {Table} table
 * @param {number[]} [identifiers]
 */
export function tellingColumns({ columns }, identifiers = []) {
  return [...columns.keys()].filter((column) => identifiers.includes(column) || columns[column].isTelling);
}

/**
 * Returns no hash for blank text.
 * @param {string} text
 */
function identifier(text) {
  // `trim` differs from the white space of Unicode in two characters.
  const trimmed = /\P{White_Space}(?:[^]*\P{White_Space})?/u.exec(text)?.[0];
  return trimmed && readable(trimmed) ? [digest('identifier', trimmed.toLowerCase())] : [];
}

/**
 * Returns the text that a binary value holds, without the zeros that fill its column. Returns other values as they are.
 * @param {string} value
 */
function readable(value) {
  if (!/^\\x[0-9a-f]*$/.test(value)) return value;
  try {
    const bytes = hexToBytes(value.slice(2));
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes.subarray(0, bytes.findLastIndex(Boolean) + 1));
  } catch {
    return value;
  }
}
