// The two ways to write a file. Neither leaves a file that looks complete unless `close` succeeds.

import { download } from '../common/dom.js';
import { Problem } from './calls.js';

/**
 * @typedef {object} Sink
 * @property {string} name
 * @property {(chunk: ArrayBuffer) => Promise<void>} write
 * @property {() => Promise<void>} close
 * @property {() => Promise<void>} discard
 */

/**
 * Collects the file in the browser's storage for blobs, and then downloads it.
 * @param {{name: string, type: string}} file
 * @returns {Sink}
 */
export function downloadSink({ name, type }) {
  /** @type {Blob[]} */
  const parts = [];
  return {
    name,
    async write(chunk) {
      try {
        const part = new Blob([chunk]);
        // A browser without room says so only when the blob is read.
        await part.slice(-1).arrayBuffer();
        parts.push(part);
      } catch (error) {
        throw new Problem('browser-full', String(error));
      }
    },
    close: async () => download(new Blob(parts.splice(0), { type }), name),
    discard: async () => void parts.splice(0),
  };
}

/**
 * Asks where to save, and writes there. Returns nothing if the browser cannot ask.
 * @param {{name: string}} file
 * @returns {Promise<Sink | undefined>}
 */
export async function pickedSink({ name }) {
  /** @type {FileSystemFileHandle & {remove?: () => Promise<void>}} */
  let handle;
  try {
    handle = await /** @type {any} */ (window).showSaveFilePicker({ suggestedName: name });
  } catch (error) {
    if (Object(error).name === 'AbortError') throw new Problem('no-place');
    return undefined;
  }
  const stream = await handle.createWritable().catch(failToWrite);
  return {
    name: handle.name,
    write: (chunk) => stream.write(chunk).catch(failToWrite),
    close: () => stream.close().catch(failToWrite),
    // The browser writes to a temporary file until `close`, so only the empty file of the dialog remains.
    async discard() {
      await stream.abort().catch(() => {});
      await handle.getFile().then((file) => (file.size ? undefined : handle.remove?.())).catch(() => {});
    },
  };
}

/**
 * @param {unknown} error
 * @returns {never}
 */
function failToWrite(error) {
  throw new Problem(Object(error).name === 'QuotaExceededError' ? 'disk-full' : 'unwritable', String(error));
}
