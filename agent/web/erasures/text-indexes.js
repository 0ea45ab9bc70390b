// Finds the copies of erased texts in the full-text tables of SQLite. No key links them to their rows.

import { utf8ToBytes } from '@noble/hashes/utils.js';
import { entry } from './collections.js';

/**
 * @import { Database, Row } from './database.js'
 * @import { Outcome } from './outcome.js'
 * @import { Table } from './schema.js'
 */

/** Length in bytes from which a text of one row identifies its copy: inside a text with the key of that row, and anywhere as a whole. */
const [PART_LEN_MIN, WHOLE_LEN_MIN] = [4, 16];

const partOf = (/** @type {Table} */ { isShadow, stream }) => (isShadow ? stream.name.slice(stream.name.lastIndexOf('_') + 1) : '');
const size = (/** @type {string} */ text) => utf8ToBytes(text).length;

/**
 * Leaves out the copies, and each index that can have their words.
 * @param {Database} database
 * @param {Outcome} outcome
 */
export async function clearTextIndexes(database, outcome) {
  const { tables } = database.schema;
  const indexed = tables.filter((table) => ['idx', 'segdir'].includes(partOf(table)));
  if (indexed.length === 0 || outcome.edits.size === 0) return;
  const isCopy = await readRemoved(database, outcome);
  for (const { name } of indexed) {
    const parts = tables.filter((table) => table.isShadow && table.name === name);
    const content = parts.find((table) => partOf(table) === 'content');
    if (content) await database.scan(content, (row) => isCopy(row.text(0) ?? '', textsOf(row, (column) => column > 0)) && outcome.edit(row, null));
    if (content && !outcome.edits.has(content)) continue;
    for (const table of parts.filter((one) => !['content', 'config'].includes(partOf(one)))) await database.scan(table, (row) => outcome.edit(row, null));
  }
}

/**
 * @param {Database} database
 * @param {Outcome} outcome
 * @returns {Promise<(key: string, texts: string[]) => boolean>}
 */
async function readRemoved(database, { edits }) {
  /** @type {Map<string, string[]>} */
  const byKey = new Map();
  /** @type {Set<string>} texts that no remaining row of their tables has */
  const unique = new Set();
  for (const [{ primary }, rows] of edits) {
    for (const { row, values } of rows.values()) {
      const texts = textsOf(row, (column) => values?.has(column) ?? true);
      texts.forEach((text) => unique.add(text));
      if (primary.length === 1) entry(byKey, row.text(primary[0]) ?? '', () => []).push(...texts);
    }
  }
  for (const [table, rows] of edits) {
    await database.scan(table, (row) => {
      const values = rows.get(row.position)?.values;
      if (values !== null) textsOf(row, (column) => !values?.has(column)).forEach((text) => unique.delete(text));
    });
  }
  return (key, texts) => texts.some((text) => (unique.has(text) && (size(text) >= WHOLE_LEN_MIN || text.includes('@')))
    || byKey.get(key)?.some((own) => (own === text && size(text) === Math.max(...texts.map(size)))
      || (size(own) >= PART_LEN_MIN && unique.has(own) && text.includes(own))));
}

/**
 * A number is in too many rows.
 * @param {Row} row
 * @param {(column: number) => boolean} isWanted
 */
const textsOf = (row, isWanted) => [...row.table.columns.keys()].filter(isWanted).map((column) => row.text(column) ?? '')
  .filter((text) => text && !/^[+-]?((\d+\.?\d*|\.\d+)(e[+-]?\d+)?|inf|infinity|nan)$/i.test(text));
