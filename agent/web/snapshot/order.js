// Predicts where an export writes each object: for one source after the other, its segments in the order of the streams, then its lists.

/** @import { ListRef, Manifest, SegmentOrder } from './types.js' */
/** @import { Extent } from './list.js' */

/** Shorter lists say little about where a segment is. */
const RANKED_LIST_BYTES_MIN = 1 << 20;
const PARALLEL_LISTS = 8;

/**
 * A rank is a position in all streams together.
 * @implements {SegmentOrder}
 */
export class ExportOrder {
  /** @type {Map<string, { rank: number, source: number, isList: boolean }>} */
  #objects = new Map();
  /** @type {Map<ListRef, { position: number, source: number }>} */
  #lists = new Map();
  /** @type {{ end: number, lists: ListRef[], ranked?: Promise<unknown> }[]} */
  #sources;
  #loadList;

  /**
   * @param {Manifest} manifest
   * @param {(list: ListRef) => Promise<unknown>} loadList calls `add`
   */
  constructor({ sources, streams }, loadList) {
    this.#loadList = loadList;
    this.#sources = sources.map(() => ({ end: 0, lists: [] }));
    let position = 0;
    for (const { source, lists, index } of streams) {
      for (const list of [...lists, ...index]) {
        this.#lists.set(list, { position, source });
        this.#sources[source].lists.push(list);
        this.#sources[source].end = (position += list.bytes) - 0.5;
      }
    }
    for (const [{ cid }, { source }] of this.#lists) this.#objects.set(cid, { rank: this.#sources[source].end, source, isList: true });
  }

  /**
   * @param {ListRef} list
   * @param {Extent[]} extents
   */
  add(list, extents) {
    const { position, source } = this.#lists.get(list) ?? { position: 0, source: 0 };
    for (const { segment, start } of extents) {
      if (!this.#objects.has(segment.cid)) this.#objects.set(segment.cid, { rank: position + start, source, isList: false });
    }
  }

  /** @param {string} cid */
  rank(cid) {
    return this.#objects.get(cid)?.rank;
  }

  /** @param {string} cid */
  async expectedRanks(cid) {
    const object = this.#objects.get(cid);
    if (!object) return [];
    // From the last source backwards, because the lists of a source lie just before the segments of the next one.
    for (const source of this.#sources.slice(object.source + Number(object.isList)).reverse()) await (source.ranked ??= this.#load(source.lists));
    // Small streams share a segment, which is written when it is full, or at the end of the source.
    return object.isList ? [object.rank] : [object.rank, this.#sources[object.source].end];
  }

  /** @param {ListRef[]} lists */
  #load(lists) {
    const queue = lists.filter(({ bytes }) => bytes >= RANKED_LIST_BYTES_MIN);
    const work = async () => {
      // Whoever needs a damaged list gets its error.
      for (let list; (list = queue.pop()); ) await this.#loadList(list).catch(() => {});
    };
    return Promise.all(Array.from({ length: PARALLEL_LISTS }, work));
  }
}
