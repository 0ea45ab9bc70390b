// The files that the reader saves.

/** @import { Bytes, Download, Entry, SaveOptions, Snapshot, Table, Tree, ZipOptions } from '../snapshot/types.js' */
/** @import { Workbook } from './types.js' */
import { zipChunks } from './everything.js';
import { safeName } from './names.js';
import { csvChunks, jsonChunks } from './tables.js';
import { MEDIA_TYPE } from './workbook/parts.js';
import { WorkbookWriter } from './workbook/writer.js';

export const TEXT_TYPES = { csv: 'text/csv', json: 'application/json' };
/** A browser never shows this type as a page. */
const OPAQUE_TYPE = 'application/octet-stream';

/**
 * @param {Tree} tree
 * @param {Entry} entry a file or a hard link
 * @param {SaveOptions} [options]
 * @returns {Download}
 */
export function saveFile(tree, entry, options = {}) {
  async function* chunks() {
    yield* (await tree.open(entry, options)).chunks;
  }
  return { name: safeName(entry.path.slice(entry.path.lastIndexOf('/') + 1)), type: OPAQUE_TYPE, chunks: chunks() };
}

/**
 * @param {string} name
 * @param {Uint8Array} bytes
 * @returns {Download}
 */
export function saveBytes(name, bytes) {
  async function* chunks() {
    yield /** @type {Bytes} */ (bytes);
  }
  return { name: safeName(name), type: OPAQUE_TYPE, chunks: chunks() };
}

/**
 * @param {Table} table
 * @param {'csv' | 'json'} format
 * @param {ZipOptions} [options]
 * @returns {Download}
 */
export function saveTable(table, format, options = {}) {
  const chunks = format === 'csv' ? csvChunks : jsonChunks;
  return { name: safeName(`${table.name}.${format}`), type: TEXT_TYPES[format], chunks: chunks(table, options) };
}

/**
 * @param {Workbook} workbook
 * @param {ZipOptions} [options]
 * @returns {Download}
 */
export function saveWorkbook(workbook, options = {}) {
  return { name: safeName(`${workbook.name}.xlsx`), type: `${MEDIA_TYPE}.sheet`, chunks: new WorkbookWriter(workbook, options).chunks() };
}

/**
 * @param {Snapshot} snapshot
 * @param {ZipOptions} [options]
 * @returns {Download}
 */
export function saveEverything(snapshot, options = {}) {
  return { name: safeName(`${snapshotName(snapshot)}.zip`), type: 'application/zip', chunks: zipChunks(snapshot, options) };
}

/** @param {Snapshot} snapshot */
export function snapshotName({ manifest: { sources, created } }) {
  return `${sources.length === 1 ? sources[0].name : 'snapshot'}-${created.slice(0, 10)}`;
}
