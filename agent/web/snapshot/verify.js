// Reads a whole snapshot, and checks the rules that span several parts.

/** @import { Damage, Entry, Identity, ListRef, Manifest, Options, Place, Stream, Verification } from './types.js' */
/** @import { Link } from './node.js' */
import { blake3 } from '@noble/hashes/blake3.js';
import { hexToBytes } from '@noble/hashes/utils.js';
import { LF, hex, utf8, viewOf } from './bytes.js';
import { ensure, report } from './errors.js';
import { Objects } from './objects.js';
import { readRoot, readRootFile } from './root.js';
import { StreamReader } from './stream.js';
import { readMember } from './tar.js';
import { TreeReader, isSameEntry } from './tree.js';
import { Builder, SHARD_ABOVE, readDirectory } from './unixfs.js';

const REPORTED_DAMAGE_MAX = 100;
const FOLDERS_MAX = 256;
/** A check reads each stream once, and runs beside the questions. */
const CACHED_FRAME_BYTES = 12 << 20;

/**
 * @param {{ place: Place, root: string, manifest: Manifest, identities: Identity[] }} snapshot
 * @param {Options} options
 * @returns {Promise<Verification>}
 */
export async function verify({ place, root, manifest, identities }, options) {
  const check = new Check(place, manifest, identities, options);
  for (const stream of manifest.streams) await check.stream(stream);
  const sizes = new Map(check.sizes);
  const complete = check.damaged === 0;
  const entries = await readRoot(check.place, root);
  for (const link of Object.values(entries)) if (link.name !== 's') await check.part(link.name, () => readRootFile(check.place, link));
  await check.part('s', () => checkObjects(check.place, entries.s, complete ? sizes : undefined, manifest.version));
  const bytes = [...check.sizes.values()].reduce((sum, size) => sum + size, 0);
  return { blocks: check.sizes.size, bytes, damage: check.damage, damaged: check.damaged };
}

class Check {
  /**
   * The sizes of the intact blocks.
   * @type {Map<string, number>}
   */
  sizes = new Map();
  /** @type {Damage[]} */
  damage = [];
  damaged = 0;
  /** @type {Set<string>} */
  #reported = new Set();
  #done = 0;
  #total;
  #manifest;
  #objects;
  #options;

  /**
   * @param {Place} place
   * @param {Manifest} manifest
   * @param {Identity[]} identities
   * @param {Options} options
   */
  constructor(place, manifest, identities, options) {
    /** @type {Place} */
    this.place = {
      ...place,
      block: async (cid) => {
        await options.giveWay?.();
        options.signal?.throwIfAborted();
        const block = await place.block(cid);
        this.sizes.set(cid, block.length);
        return block;
      },
    };
    this.#manifest = manifest;
    this.#options = options;
    this.#objects = new Objects(this.place, identities, manifest, CACHED_FRAME_BYTES);
    this.#total = manifest.streams.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /**
   * Returns false if `work` finds damage.
   * @param {string} name
   * @param {() => Promise<unknown>} work
   */
  async part(name, work) {
    try {
      await work();
      return true;
    } catch (error) {
      report(error, name, (damage) => {
        if (this.#reported.has(`${name} ${damage.message}`)) return;
        this.#reported.add(`${name} ${damage.message}`);
        if (this.damaged++ < REPORTED_DAMAGE_MAX) this.damage.push(damage);
      });
      return false;
    }
  }

  /** @param {Stream} stream */
  async stream(stream) {
    const intact = await this.part(stream.name, () => (stream.kind === 'tree' ? this.#tree(stream) : this.#script(stream)));
    // The first pass stops at damage.
    if (!intact) for (const lists of [stream.lists, stream.index]) await this.#extents(stream.name, lists);
    else await this.part(stream.name, () => this.#lists(stream));
    this.#done += stream.bytes;
    this.#progress(0);
  }

  /** @param {number} offset in the current stream */
  #progress(offset) {
    this.#options.onProgress?.(this.#done + offset, this.#total);
  }

  /** @param {ListRef[]} lists */
  #reader(lists) {
    return new StreamReader(this.#objects, lists, { signal: this.#options.signal, readAhead: true });
  }

  /**
   * @param {string} name
   * @param {ListRef[]} lists
   */
  async #extents(name, lists) {
    const reader = this.#reader(lists);
    for (let at = 0; at < reader.size; at = await reader.skip(at)) await this.part(name, () => reader.piece(at));
  }

  /** @param {Stream} stream */
  async #script({ kind, lists, head, tail, bytes, rows }) {
    const reader = this.#reader(lists);
    let at = 0;
    for (const [part, end] of [head, bytes - tail, bytes].entries()) {
      let [lines, last] = [0, LF];
      for await (const piece of reader.range(at, end)) {
        for (let found = piece.indexOf(LF); found >= 0; found = piece.indexOf(LF, found + 1)) lines++;
        last = piece[piece.length - 1];
        this.#progress((at += piece.length));
      }
      ensure(kind !== 'table' || (last === LF && (part !== 1 || lines === rows)), 'a table has other rows than the manifest says');
    }
  }

  /** @param {Stream} stream */
  async #tree(stream) {
    const archive = this.#reader(stream.lists);
    const tree = new TreeReader(stream, this.#manifest.sources[stream.source], this.#objects);
    let end = 0;
    /** @param {Entry} [listed] */
    const next = async (listed) => {
      const member = await readMember(archive, end);
      ensure(member && (listed ? isSameEntry(member.entry, listed) : !member.entry.path), 'the path index and the archive differ');
      const [hash, stored] = [listed?.hash ? blake3.create() : undefined, member.regions.reduce((sum, { length }) => sum + length, 0)];
      for await (const piece of archive.range(end, end + member.entry.length)) {
        hash?.update(piece.subarray(Math.max(0, member.dataOffset - end), Math.max(0, member.dataOffset + stored - end)));
        this.#progress((end += piece.length));
      }
      ensure(!hash || hex(hash.digest()) === listed?.hash, 'a file has another hash than the path index says');
    };
    for await (const entries of tree.entries({ signal: this.#options.signal })) {
      for (const entry of entries) {
        // The entries do not include the top folder.
        while (end < entry.offset) await next();
        await next(entry);
      }
    }
    while (await readMember(archive, end)) await next();
    ensure(stream.bytes - end >= 1024, 'the archive has no end');
    for await (const piece of archive.range(end, stream.bytes)) ensure(!piece.some(Boolean), 'the archive has bytes after its end');
  }

  /** @param {Stream} stream */
  async #lists(stream) {
    const content = blake3.create({ context: utf8('souverain 1 stream content') });
    let rows = 0;
    for (const list of stream.lists) {
      for (const extent of await this.#objects.list(list)) {
        ensure(extent.covers === undefined, 'only the extents of a path index cover entries');
        if (extent.rows === undefined) continue;
        const length = new Uint8Array(4);
        viewOf(length).setUint32(0, extent.length, true);
        content.update(length).update(hexToBytes(extent.segment.hash));
        rows += extent.rows;
      }
    }
    if (this.#manifest.version > 1) return;
    ensure(rows === (stream.rows ?? 0) && hex(content.digest()) === stream.content, 'the lists have other rows or hashes than the manifest says');
  }
}

/**
 * Checks that `s` has the one valid form, and exactly the objects of the streams.
 * @param {Place} place
 * @param {Link} link
 * @param {Map<string, number> | undefined} sizes those of the objects, if none is damaged
 * @param {1 | 2 | 3} version
 */
async function checkObjects(place, link, sizes, version) {
  const folders = await readDirectory(place, link.cid);
  ensure(folders.length <= FOLDERS_MAX, 'the snapshot has too many folders');
  for (const folder of folders) await readDirectory(place, folder.cid);
  if (!sizes) return;
  const expected = await new Builder().objects(sizes, SHARD_ABOVE[version]);
  ensure(expected.cid === link.cid && expected.size === link.size, 'the folder s does not have exactly the objects of the streams');
}
