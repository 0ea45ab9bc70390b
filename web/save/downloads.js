// The files that the reader saves.

/** @import { Download, Entry, SaveOptions, Snapshot, Table, Tree, ZipOptions } from '../snapshot/types.js' */
import { zipChunks } from './everything.js';
import { safeName } from './names.js';
import { csvChunks, jsonChunks } from './tables.js';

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
  // A browser never shows this type as a page.
  return { name: safeName(entry.path.slice(entry.path.lastIndexOf('/') + 1)), type: 'application/octet-stream', chunks: chunks() };
}

/**
 * @param {Table} table
 * @param {'csv' | 'json'} format
 * @param {SaveOptions} [options]
 * @returns {Download}
 */
export function saveTable(table, format, options = {}) {
  const [type, chunks] = format === 'csv' ? ['text/csv', csvChunks] : ['application/json', jsonChunks];
  return { name: safeName(`${table.name}.${format}`), type, chunks: chunks(table, options) };
}

/**
 * @param {Snapshot} snapshot
 * @param {ZipOptions} [options]
 * @returns {Download}
 */
export function saveEverything(snapshot, options = {}) {
  const { sources, created } = snapshot.manifest;
  const name = `${sources.length === 1 ? sources[0].name : 'snapshot'}-${created.slice(0, 10)}.zip`;
  return { name: safeName(name), type: 'application/zip', chunks: zipChunks(snapshot, options) };
}
