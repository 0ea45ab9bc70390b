// Decrypts, checks and caches the lists and segments of a snapshot.

/** @import { Bytes, Identity, ListRef, Manifest, Place } from './types.js' */
/** @import { Extent, Segment } from './list.js' */
import { blake3 } from '@noble/hashes/blake3.js';
import { decrypt } from './age.js';
import { hex } from './bytes.js';
import { ReadError, ensure } from './errors.js';
import { parseList } from './list.js';
import { ExportOrder } from './order.js';
import { unpack } from './zstd.js';

/** At most 45 MiB. A stream of a later export jumps between the segments of earlier ones. */
const CACHED_SEGMENTS = 48;
const CACHED_LISTS = 8;
const CHECKED_SEGMENTS_MAX = 10_000;

export class Objects {
  #place;
  #identities;
  #version;
  /** @type {Cache<Bytes>} */
  #segments = new Cache(CACHED_SEGMENTS);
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
   */
  constructor(place, identities, manifest) {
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
      ensure(this.#checked.has(key) || hex(blake3(content)) === segment.hash, 'a segment has a wrong hash');
      if (this.#checked.size < CHECKED_SEGMENTS_MAX) this.#checked.add(key);
      return content;
    });
  }

  /** @param {{ cid: string, length: number }} object */
  async #open({ cid, length }) {
    const block = await this.#place.block(cid);
    try {
      return unpack(await decrypt(block, this.#identities), { exactly: length });
    } catch (error) {
      // The block matches its CID, so its writer is at fault, and not the user's key.
      throw error instanceof ReadError ? new ReadError('malformed', `cannot open the object ${cid}: ${error.message}`, cid) : error;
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
