// Reads a stream at any position (docs/format.md, section 7).

/** @import { Bytes, ListRef } from './types.js' */
/** @import { Extent } from './list.js' */
/** @import { Objects } from './objects.js' */
import { concat, indexAt } from './bytes.js';
import { ensure } from './errors.js';

/** The segments that load while the caller works on the current one. */
const SEGMENTS_AHEAD = 4;
const EXTENTS_AHEAD_MAX = 64;

export class StreamReader {
  #objects;
  #lists;
  #signal;
  #readAhead;
  /** @type {{ start: number, bytes: Bytes }} */
  #current = { start: 0, bytes: new Uint8Array(0) };
  size = 0;

  /**
   * @param {Objects} objects
   * @param {ListRef[]} lists
   * @param {{ signal?: AbortSignal, readAhead?: boolean }} [options]
   */
  constructor(objects, lists, { signal, readAhead = false } = {}) {
    this.#objects = objects;
    this.#signal = signal;
    this.#readAhead = readAhead;
    this.#lists = lists.map((list) => ({ list, start: (this.size += list.bytes) - list.bytes }));
  }

  /**
   * Returns the bytes from `offset` to the end of its extent.
   * @param {number} offset
   */
  async piece(offset) {
    this.#signal?.throwIfAborted();
    if (offset < this.#current.start || offset >= this.#current.start + this.#current.bytes.length) {
      const { extents, at, start } = await this.#find(offset);
      const extent = extents[at];
      const loading = this.#objects.segment(extent.segment);
      if (this.#readAhead) this.#loadAfter(extents, at);
      this.#current = { start, bytes: (await loading).subarray(extent.offset, extent.offset + extent.length) };
    }
    return this.#current.bytes.subarray(offset - this.#current.start);
  }

  /**
   * Returns the extent that has `offset`, and its end in the stream.
   * @param {number} offset
   */
  async extent(offset) {
    const { extents, at, start } = await this.#find(offset);
    return { ...extents[at], end: start + extents[at].length };
  }

  /**
   * Returns the position at which reading can continue if `piece` fails.
   * @param {number} offset
   */
  async skip(offset) {
    const { list, start } = this.#lists[indexAt(this.#lists, offset)];
    return this.extent(offset).then(({ end }) => end, () => start + list.bytes);
  }

  /**
   * @param {number} start
   * @param {number} end
   * @returns {AsyncGenerator<Bytes>}
   */
  async *range(start, end) {
    for (let at = start; at < end; ) {
      const piece = (await this.piece(at)).subarray(0, end - at);
      at += piece.length;
      yield piece;
    }
  }

  /**
   * @param {number} start
   * @param {number} length
   * @returns {Promise<Bytes>}
   */
  async bytes(start, length) {
    const inCurrent = start - this.#current.start;
    if (inCurrent >= 0 && inCurrent + length <= this.#current.bytes.length) return this.#current.bytes.subarray(inCurrent, inCurrent + length);
    const parts = [];
    for (let at = start; at < start + length; at += parts[parts.length - 1].length) {
      parts.push((await this.piece(at)).subarray(0, start + length - at));
    }
    return parts.length === 1 ? parts[0] : concat(parts);
  }

  /** @param {number} offset */
  async #find(offset) {
    ensure(offset >= 0 && offset < this.size, 'a stream ends too early');
    const { list, start } = this.#lists[indexAt(this.#lists, offset)];
    const extents = await this.#objects.list(list);
    const at = indexAt(extents, offset - start);
    return { extents, at, start: start + extents[at].start };
  }

  /**
   * @param {Extent[]} extents
   * @param {number} at
   */
  #loadAfter(extents, at) {
    const segments = new Set([extents[at].segment]);
    for (const { segment } of extents.slice(at + 1, at + EXTENTS_AHEAD_MAX)) {
      if (segments.has(segment)) continue;
      this.#objects.segment(segment).catch(() => {});
      if (segments.add(segment).size > SEGMENTS_AHEAD) return;
    }
  }
}
