/** @import { Bytes } from '../snapshot/types.js' */
import { SaveError } from './errors.js';

/**
 * Compresses with the browser's own code. A pipe would read ahead as far as the browser likes, so this takes one chunk at a time.
 * @param {AsyncIterable<Bytes>} chunks
 * @returns {AsyncGenerator<Bytes>}
 */
export async function* deflate(chunks) {
  const { readable, writable } = compressor();
  const writer = writable.getWriter();
  /** @type {Bytes[]} */
  const ready = [];
  const collected = readable.pipeTo(new WritableStream({ write: (chunk) => void ready.push(chunk) }));
  // An early end aborts the pipe while nobody waits for it.
  collected.catch(() => {});
  try {
    for await (const chunk of chunks) {
      if (chunk.length) await writer.write(chunk);
      yield* ready.splice(0);
    }
    await writer.close();
    await collected;
    yield* ready;
  } finally {
    writer.abort().catch(() => {});
  }
}

function compressor() {
  try {
    return new CompressionStream('deflate-raw');
  } catch (error) {
    throw new SaveError('old-browser', String(error));
  }
}
