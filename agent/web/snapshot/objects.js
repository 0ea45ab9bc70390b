// Decrypts, checks and caches the lists and segments of a snapshot.

/** @import { Bytes, Identity, ListRef, Manifest, Place } from './types.js' */
/** @import { Extent, Segment } from './list.js' */
import { blake3 } from 'hash-wasm';
import { decrypt } from './age.js';
import { ReadError, ensure } from './errors.js';
import { parseList } from './list.js';
import { ExportOrder } from './order.js';
import { unpack } from './zstd.js';

/** A stream of a later export jumps between the segments of earlier ones, and each question reads its table again. */
const CACHED_FRAME_BYTES = 48 << 20;
const CACHED_SEGMENTS = 16;
const CACHED_LISTS = 8;
const CHECKED_SEGMENTS_MAX = 10_000;

export class Objects {
  #place;
  #identities;
  #version;
  /** @type {Cache<Bytes>} */
  #segments = new Cache(CACHED_SEGMENTS);
  /** @type {Map<string, Bytes>} the decrypted objects that were used last, still compressed */
  #frames = new Map();
  #frameBytes = 0;
  #frameBytesMax;
  /** @type {Cache<Extent[]>} */
  #lists = new Cache(CACHED_LISTS);
  /** @type {Set<string>} the segments whose hash was right. The CID, which each read checks, fixes their content. */
  #checked = new Set();
  /** @type {ExportOrder | undefined} */
  #order;

  /**
   * @param {Place} place
   * @param {Identity[]} identities those of the capsule
   * @param {Manifest} manifest
   * @param {number} [frameBytesMax] the size of the cache
   */
  constructor(place, identities, manifest, frameBytesMax = CACHED_FRAME_BYTES) {
    this.#frameBytesMax = frameBytesMax;
    this.#place = place;
    this.#identities = identities;
    this.#version = manifest.version;
    place.useOrder?.((this.#order = new ExportOrder(manifest, (list) => this.list(list))));
  }

  /** @param {ListRef} list */
  list(list) {
    return this.#lists.load(list, async () => {
      const extents = parseList(await this.#open(list), this.#version);
      const { start, length } = extents[extents.length - 1];
      ensure(extents.length === list.extents && start + length === list.bytes, 'a list is not what the manifest says');
      this.#order?.add(list, extents);
      return extents;
    });
  }

  /** @param {Segment} segment */
  segment(segment) {
    const key = `${segment.cid} ${segment.length} ${segment.hash}`;
    return this.#segments.load(key, async () => {
      const content = await this.#open(segment);
      ensure(this.#checked.has(key) || await blake3(content) === segment.hash, 'a segment has a wrong hash');
      if (this.#checked.size < CHECKED_SEGMENTS_MAX) this.#checked.add(key);
      return content;
    });
  }

  /** @param {{ cid: string, length: number }} object */
  async #open({ cid, length }) {
    const known = this.#frames.get(cid);
    const bytes = known ?? await this.#place.block(cid);
    try {
      const frame = known ?? await decrypt(bytes, this.#identities);
      this.#keep(cid, frame);
      return unpack(frame, { exactly: length });
    } catch (error) {
      // The block matches its CID, so its writer is at fault, and not the user's key.
      throw error instanceof ReadError ? new ReadError('malformed', `cannot open the object ${cid}: ${error.message}`, cid) : error;
    }
  }

  /** @type {(cid: string, frame: Bytes) => void} */
  #keep(cid, frame) {
    if (!this.#frames.delete(cid)) this.#frameBytes += frame.length;
    this.#frames.set(cid, frame);
    for (const [oldest, { length }] of this.#frames) {
      if (this.#frameBytes <= this.#frameBytesMax) break;
      this.#frames.delete(oldest);
      this.#frameBytes -= length;
    }
  }
}

/**
 * Keeps the results that were used last. Keeps errors only if another attempt would fail too.
 * @template T
 */
class Cache {
  /** @type {Map<unknown, Promise<T>>} */
  #results = new Map();
  #capacity;

  /** @param {number} capacity */
  constructor(capacity) {
    this.#capacity = capacity;
  }

  /**
   * @param {unknown} key
   * @param {() => Promise<T>} compute
   */
  load(key, compute) {
    let result = this.#results.get(key);
    if (!result) {
      result = compute();
      result.catch((error) => error instanceof ReadError && error.code === 'malformed' ? undefined : this.#results.delete(key));
    }
    this.#results.delete(key);
    this.#results.set(key, result);
    if (this.#results.size > this.#capacity) this.#results.delete(this.#results.keys().next().value);
    return result;
  }
}
