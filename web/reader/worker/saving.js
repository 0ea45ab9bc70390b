// Makes the bytes of a download. The page asks for each chunk, so nothing is read faster than it is written.

import { saveEverything, saveFile, saveTable } from '../../save/downloads.js';
import { Problem } from '../calls.js';
import { current } from './opening.js';

/** @import { Download, SaveOptions } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { SaveRequest } from '../types.js' */

const CHUNK_BYTES = 4 << 20;

/** @typedef {{chunks: Download['chunks'], rest?: Uint8Array, controller: AbortController, damaged: number, onProgress?: Context['onProgress']}} Save */
/** @type {Map<number, Save>} */
const saves = new Map();
let lastId = 0;

/**
 * Returns the name of the file, and an estimate of its size.
 * @param {SaveRequest} request
 */
export function startSave(request) {
  const controller = new AbortController();
  const { bytes, download: { name, type, chunks } } = prepare(request, {
    signal: controller.signal,
    onProgress: (done, total) => save.onProgress?.(done, total),
    onDamage: request.partial ? () => save.damaged++ : undefined,
  });
  /** @type {Save} */
  const save = { chunks, controller, damaged: 0 };
  saves.set(++lastId, save);
  return { id: lastId, name: request.partial ? `incomplete-${name}` : name, type, bytes };
}

/**
 * Returns null at the end.
 * @param {number} id
 * @param {Context} context
 */
export async function nextChunk(id, { onProgress }) {
  const save = saves.get(id);
  if (!save) throw new Problem('cancelled');
  save.onProgress = onProgress;
  const chunk = new Uint8Array(CHUNK_BYTES);
  for (let length = 0; length < CHUNK_BYTES;) {
    const bytes = save.rest ?? (await save.chunks.next()).value;
    if (!bytes) return length ? chunk.buffer.slice(0, length) : null;
    const taken = Math.min(bytes.length, CHUNK_BYTES - length);
    chunk.set(bytes.subarray(0, taken), length);
    length += taken;
    save.rest = taken < bytes.length ? bytes.subarray(taken) : undefined;
  }
  return chunk.buffer;
}

/**
 * Stops a save if it still runs, and returns the number of damaged parts that it met.
 * @param {number} id
 */
export function endSave(id) {
  const save = saves.get(id);
  saves.delete(id);
  save?.controller.abort();
  return save?.damaged ?? 0;
}

/**
 * @param {SaveRequest} request
 * @param {SaveOptions} options
 */
function prepare(request, options) {
  const { snapshot } = current();
  if (request.what === 'file') return { bytes: request.entry.size, download: saveFile(snapshot.trees[request.index], request.entry, options) };
  if (request.what === 'table') {
    const table = snapshot.tables[request.index];
    return { bytes: table.stream.bytes, download: saveTable(table, request.format, options) };
  }
  const { exact, language, erasures } = request;
  const bytes = snapshot.manifest.streams.reduce((sum, { bytes, kind }) => sum + (exact && kind === 'table' ? 2 * bytes : bytes), 0);
  return { bytes, download: saveEverything(snapshot, { ...options, exact, language, erasures }) };
}
