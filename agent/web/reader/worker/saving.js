// Makes the bytes of a download. The page asks for each chunk, so nothing is read faster than it is written.

import { saveChanges } from '../../changes/workbook.js';
import { catalogOf } from '../../query/index.js';
import { saveAllTables, saveAnswer } from '../../save/answers.js';
import { saveBytes, saveEverything, saveFile } from '../../save/downloads.js';
import { Problem } from '../calls.js';
import { ifCurrent } from './changes.js';
import { current } from './opening.js';

/** @import { Download, ZipOptions } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { SaveRequest } from '../types.js' */

const CHUNK_BYTES = 4 << 20;

/**
 * @typedef {object} Save
 * @property {Download['chunks']} chunks
 * @property {Uint8Array} [rest]
 * @property {AbortController} controller
 * @property {{damaged: number, notes: Set<string>}} outcome
 * @property {Context['onProgress']} [onProgress]
 */

/** @type {Map<number, Save>} */
const saves = new Map();
let lastId = 0;

/**
 * Returns the name of the file, an estimate of its size, and the notes that are known before it is written.
 * @param {SaveRequest & Pick<ZipOptions, 'language' | 'erasures' | 'remarks'>} request
 * @param {Context} context
 */
export async function startSave(request, { signal }) {
  const { language, erasures, remarks, partial } = request;
  const id = ++lastId;
  const controller = new AbortController();
  signal.addEventListener('abort', () => controller.abort());
  /** @type {Save['outcome']} */
  const outcome = { damaged: 0, notes: new Set() };
  /** @type {string[]} */
  const forecast = [];
  const { bytes, download: { name, type, chunks } } = await prepare(request, {
    language,
    erasures,
    remarks,
    signal: controller.signal,
    onProgress: (done, total) => saves.get(id)?.onProgress?.(done, total),
    onDamage: partial ? () => outcome.damaged++ : undefined,
    onNote: (note) => outcome.notes.add(note),
    onForecast: (note) => forecast.push(note),
  });
  signal.throwIfAborted();
  saves.set(id, { chunks, controller, outcome });
  return { id, name: partial ? `incomplete-${name}` : name, type, bytes, notes: [...forecast, ...outcome.notes] };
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
 * Stops a save if it still runs, and returns its notes and the number of damaged parts that it met.
 * @param {number} id
 */
export function endSave(id) {
  const save = saves.get(id);
  saves.delete(id);
  save?.controller.abort();
  return { damaged: save?.outcome.damaged ?? 0, notes: [...save?.outcome.notes ?? []] };
}

/**
 * @param {SaveRequest} request
 * @param {ZipOptions} options
 * @returns {Promise<{bytes: number, download: Download}>}
 */
async function prepare(request, options) {
  const { snapshot } = current();
  if (request.what === 'file') return { bytes: request.entry.size, download: saveFile(snapshot.trees[request.index], request.entry, options) };
  if (request.what === 'bytes') return { bytes: request.bytes.length, download: saveBytes(request.name, request.bytes) };
  if (request.what === 'changes') return saveChanges(ifCurrent(), options);
  if (request.what === 'rows') {
    const catalog = await catalogOf(snapshot, options);
    return { bytes: catalog.tables[request.question.table].bytes, download: await saveAnswer(catalog, request, options) };
  }
  if (request.what === 'workbook') {
    const catalog = await catalogOf(snapshot, options);
    return { bytes: catalog.tables.reduce((sum, { bytes }) => sum + bytes, 0), download: await saveAllTables(catalog, options) };
  }
  const { exact } = request;
  const bytes = snapshot.manifest.streams.reduce((sum, { bytes, kind }) => sum + (exact && kind === 'table' ? 2 * bytes : bytes), 0);
  return { bytes, download: saveEverything(snapshot, { ...options, exact }) };
}
