// Finds blocks in a CAR file without reading all of it.
//
// A CAR file has no index, and a browser needs a millisecond for each read, so following the headers of a gigabyte takes many seconds.
// Instead, this module searches windows of the file for the bytes of a CID. The usual orders of blocks say which window to try first. In
// any other order, the search spreads over the whole file. A match is only a candidate until its hash is checked.

/** @import { Bytes, Ranges, SegmentOrder } from './types.js' */
/** @import { CarHeader } from './car.js' */
import { readVarint } from './bytes.js';
import { readRange, sections, truncated } from './car.js';
import { BLOCK_SIZE_MAX, CID_SIZE, DAG_PB, RAW, changedBlock, cidText, isCidAt, matches, missingBlock } from './cid.js';
import { ReadError } from './errors.js';

const WINDOW_SIZE = 512 << 10;
const LENGTH_SIZE_MAX = 3;
const PARALLEL_READS = 4;
/** The windows that a probe reads to find a block: the largest block covers two. */
const PROBE_WINDOWS = 3;
const CANDIDATES_PER_CID_MAX = 8;
const EMPTY_BLOCK = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';

/** @typedef {{ cid: string, offset: number, lengths: number[] }} Candidate A length that is read backwards has several meanings. */

export class CarSearch {
  /** @type {Map<number, Promise<Candidate[]>>} */
  #windows = new Map();
  /** @type {Map<string, Candidate[]>} */
  #candidates = new Map();
  #blob;
  #header;
  #end;
  #count;
  #scannedAll = false;
  /** True if the root comes first, as when a writer walks the directory. Otherwise, segments follow the order of their streams. */
  #sortedByPath = false;
  /** @type {SegmentOrder | undefined} */
  order;
  truncated = false;

  /**
   * @param {Ranges} blob
   * @param {CarHeader} header
   */
  constructor(blob, header) {
    this.#blob = blob;
    this.#header = header;
    this.#end = Math.min(header.end, blob.size);
    this.#count = Math.ceil((this.#end - header.start) / WINDOW_SIZE);
  }

  /** Reads both ends of the file, and sets `truncated`. */
  async start() {
    const [first] = await this.#scan(0);
    this.#sortedByPath = Boolean(first?.cid.startsWith('bafybei'));
    let from = this.#header.start;
    for await (const candidate of this.#backwards()) {
      const block = await this.#read(candidate);
      if (!block) continue;
      from = candidate.offset + block.length;
      break;
    }
    try {
      for await (const section of sections(this.#blob, from, this.#header.end)) void section;
    } catch (error) {
      if (!(error instanceof ReadError && error.code === 'truncated')) throw error;
      this.truncated = true;
    }
  }

  /** Returns the CID of the last intact dag-pb block. */
  async lastNode() {
    for await (const candidate of this.#backwards()) if (candidate.cid.startsWith('bafybei') && (await this.#read(candidate))) return candidate.cid;
    return undefined;
  }

  /**
   * @param {string} cid
   * @returns {Promise<Bytes>}
   */
  async block(cid) {
    // Its header looks like a link in a directory.
    if (cid === EMPTY_BLOCK) return new Uint8Array(0);
    let [tried, distance] = [0, 0];
    /** @type {number[] | undefined} */
    let centers;
    for (;;) {
      const scannedAll = this.#scannedAll;
      const candidates = this.#candidates.get(cid) ?? [];
      while (tried < candidates.length) {
        const block = await this.#read(candidates[tried++]);
        if (block) return block;
      }
      if (scannedAll) throw this.#absence(cid, candidates);
      if (centers) distance = await this.#spread(centers, distance);
      else centers = await this.#guess(cid);
    }
  }

  /**
   * @param {string} cid
   * @param {Candidate[]} candidates
   */
  #absence(cid, candidates) {
    const complete = candidates.some(({ offset, lengths }) => offset + Math.max(...lengths) <= this.#end);
    if (this.truncated && !complete) return truncated();
    return candidates.length ? changedBlock(cid) : missingBlock(cid);
  }

  /**
   * Scans the next windows around each center, and returns the distance at which to continue.
   * @param {number[]} centers
   * @param {number} distance
   */
  async #spread(centers, distance) {
    const next = distance + (distance < PARALLEL_READS ? 1 : PARALLEL_READS / 2);
    const scans = [];
    for (const center of centers) {
      for (let step = distance; step < next; step++) scans.push(this.#scan(center + step), this.#scan(center - step - 1));
    }
    await Promise.all(scans);
    if (centers.some((center) => center + next >= this.#count && center - next <= 0)) this.#scannedAll = true;
    return next;
  }

  /**
   * Returns the windows near which the block should be.
   * @param {string} cid
   */
  async #guess(cid) {
    const { order } = this;
    const path = pathOf(cid);
    if (this.#sortedByPath) return [path ? await this.#bisect(cid, pathOf, path) : 0];
    const centers = [];
    for (const rank of (await order?.expectedRanks(cid)) ?? []) centers.push(await this.#bisect(cid, (other) => order?.rank(other), rank));
    return centers.length ? centers : [this.#count];
  }

  /**
   * Returns the first window whose blocks come after `wanted`, or any window once the block is found.
   * @template Rank
   * @param {string} cid
   * @param {(cid: string) => Rank | undefined} rankOf
   * @param {Rank} wanted
   */
  async #bisect(cid, rankOf, wanted) {
    let [low, high] = [0, this.#count];
    while (high - low > 1 && !this.#candidates.has(cid)) {
      const middle = (low + high) >>> 1;
      /** @type {Rank[]} */
      let ranks = [];
      for (let window = middle; !ranks.length && window < middle + PROBE_WINDOWS; window++) {
        ranks = (await this.#scan(window)).flatMap((candidate) => rankOf(candidate.cid) ?? []);
      }
      if (ranks.some((rank) => rank > wanted)) high = middle;
      else low = middle;
    }
    return high;
  }

  async *#backwards() {
    for (let window = this.#count - 1; window >= 0; window--) yield* [...(await this.#scan(window))].reverse();
  }

  /** @param {Candidate} candidate */
  async #read({ cid, offset, lengths }) {
    const possible = lengths.filter((length) => offset + length <= this.#end);
    if (!possible.length) return undefined;
    const bytes = await readRange(this.#blob, offset, offset + possible[0]);
    for (const length of possible) if (await matches(cid, bytes.subarray(0, length))) return bytes.subarray(0, length);
    return undefined;
  }

  /**
   * @param {number} window
   * @returns {Promise<Candidate[]>}
   */
  async #scan(window) {
    if (window < 0 || window >= this.#count) return [];
    let scan = this.#windows.get(window);
    if (!scan) this.#windows.set(window, (scan = this.#scanOnce(window)));
    return scan;
  }

  /** @param {number} window */
  async #scanOnce(window) {
    const start = this.#header.start + window * WINDOW_SIZE;
    const base = Math.max(this.#header.start, start - LENGTH_SIZE_MAX);
    const bytes = await readRange(this.#blob, base, Math.min(start + WINDOW_SIZE + CID_SIZE - 1, this.#end));
    const found = [];
    for (let at = bytes.indexOf(1, start - base); at >= 0; at = bytes.indexOf(1, at + 1)) {
      if ((bytes[at + 1] !== RAW && bytes[at + 1] !== DAG_PB) || !isCidAt(bytes, at)) continue;
      const lengths = lengthsBefore(bytes, at);
      if (!lengths.length) continue;
      const candidate = { cid: cidText(bytes.subarray(at, at + CID_SIZE)), offset: base + at + CID_SIZE, lengths };
      const others = this.#candidates.get(candidate.cid) ?? [];
      if (others.length < CANDIDATES_PER_CID_MAX) others.push(candidate);
      this.#candidates.set(candidate.cid, others);
      found.push(candidate);
    }
    return found;
  }
}

/**
 * Returns a text that sorts like the path of an object.
 * @param {string} cid
 */
const pathOf = (cid) => (cid.startsWith('bafkrei') ? cid.slice(-2) + cid : undefined);

/**
 * Returns the block lengths that the varint before a CID can mean, the longest first.
 * @param {Uint8Array} bytes
 * @param {number} at
 */
function lengthsBefore(bytes, at) {
  const lengths = [];
  for (let size = Math.min(LENGTH_SIZE_MAX, at); size > 0; size--) {
    const length = readVarint(bytes, at - size);
    if (length?.end === at && length.value > CID_SIZE && length.value <= CID_SIZE + BLOCK_SIZE_MAX) lengths.push(length.value - CID_SIZE);
  }
  return lengths;
}
