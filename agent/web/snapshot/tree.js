// The entries of a file tree (docs/format.md, section 9.1).

/** @import { Bytes, Cursor, Damage, Entry, SaveOptions, Source, Stream, Tree } from './types.js' */
/** @import { Objects } from './objects.js' */
/** @import { Member } from './tar.js' */
import { equal, latin1 } from './bytes.js';
import { ReadError, ensure, report } from './errors.js';
import { displayName, parsePaths, pathOf } from './paths.js';
import { StreamReader } from './stream.js';
import { readMember } from './tar.js';
import { matcher } from './text.js';

const ARCHIVE_BATCH = 64;
const ZEROS = new Uint8Array(1 << 20);

/**
 * In a cursor, `row` is the position of an entry in the archive, and `offset` that of its extent in the path index.
 * @implements {Tree}
 */
export class TreeReader {
  /** @type {Tree['hidden']} */
  hidden;
  /** @type {Tree['erased']} */
  erased;
  #objects;
  /** @type {Map<string, Entry> | undefined} */
  #files;

  /**
   * @param {Stream} stream
   * @param {Source} source
   * @param {Objects} objects
   */
  constructor(stream, source, objects) {
    this.stream = stream;
    this.source = source;
    this.name = source.name;
    this.#objects = objects;
  }

  /** @type {Tree['entries']} */
  async *entries(options = {}) {
    for await (const { entries } of this.#batches({ offset: 0, row: 0 }, options)) {
      yield entries.filter((entry) => entry.path && (options.withHidden || !this.#isHidden(entry)));
    }
  }

  /** @type {Tree['paths']} */
  async *paths(options) {
    for await (const entries of this.entries({ ...options, withHidden: true, onDamage() {} })) yield* entries.map(({ path }) => `${this.name}/${path}`);
  }

  /** @type {Tree['page']} */
  async page({ cursor, limit = 100, search = '', folder, ...options } = {}) {
    /** @type {Damage[]} */
    const damage = [];
    const onDamage = (/** @type {Damage} */ found) => void (damage.some(({ message }) => message === found.message) || damage.push(found));
    const matches = matcher(search);
    /** @param {string} path */
    const fits = (path) => (folder === undefined || path.slice(0, Math.max(0, path.lastIndexOf('/'))) === folder) && (!search || matches(path));
    const entries = [];
    for await (const batch of this.#batches(cursor || { offset: 0, row: 0 }, { ...options, onDamage })) {
      for (const entry of batch.entries) {
        if (!entry.path || entry.offset < (cursor?.skipTo ?? 0) || !fits(entry.path) || this.#isHidden(entry)) continue;
        if (entries.length >= limit) return { entries, next: { ...batch.cursor, skipTo: entry.offset }, damage };
        entries.push(entry);
      }
    }
    if (!cursor && !search && !entries.length && damage.length) throw new ReadError(damage[0].code, damage[0].message, this.name);
    return { entries, next: null, damage };
  }

  /** @type {Tree['open']} */
  async open(entry, options = {}) {
    const archive = options.cache?.archive ?? this.#archive({ signal: options.signal, readAhead: Boolean(options.cache) || entry.length > ZEROS.length });
    if (options.cache) options.cache.archive = archive;
    let member = await this.#member(archive, entry);
    if (entry.kind === 'hardlink') {
      const target = (await this.#filesByPath(options.signal)).get(latin1(pathOf(member.link).pathBytes));
      ensure(target && target.offset < entry.offset, 'the target of a hard link is missing');
      member = await this.#member(archive, target);
    }
    if (member.entry.kind !== 'file') throw new ReadError('unsupported', 'the entry is not a file', entry.path);
    return { size: member.entry.size, chunks: content(archive, member, { ...options, part: entry.path }) };
  }

  /** @type {Tree['target']} */
  async target(entry) {
    const { link } = await this.#member(this.#archive({}), entry);
    return entry.kind === 'hardlink' ? pathOf(link).path : displayName(link);
  }

  /** @param {Entry} entry */
  #isHidden(entry) {
    return this.hidden?.has(entry) || this.erased?.has(`${this.name}/${entry.path}`);
  }

  /** @param {{ signal?: AbortSignal, readAhead?: boolean }} options */
  #archive(options) {
    return new StreamReader(this.#objects, this.stream.lists, options);
  }

  /**
   * @param {StreamReader} archive
   * @param {Entry} entry
   */
  async #member(archive, entry) {
    const member = await readMember(archive, entry.offset);
    ensure(member && isSameEntry(member.entry, entry), 'the path index and the archive differ');
    return member;
  }

  /** @param {AbortSignal} [signal] */
  async #filesByPath(signal) {
    if (this.#files) return this.#files;
    const files = new Map();
    for await (const entries of this.entries({ signal, withHidden: true, onDamage() {} })) {
      for (const entry of entries) if (entry.kind === 'file') files.set(latin1(entry.pathBytes), entry);
    }
    return (this.#files = files);
  }

  /**
   * Yields entries, with the cursor at which they begin.
   * @param {Cursor} cursor
   * @param {SaveOptions} options
   * @returns {AsyncGenerator<{ cursor: Cursor, entries: Entry[] }>}
   */
  async *#batches({ offset, row }, { signal, onProgress, onDamage }) {
    const index = new StreamReader(this.#objects, this.stream.index, { signal });
    try {
      while (offset < index.size) {
        const { end, covers } = await index.extent(offset);
        ensure(covers, 'an extent of the path index does not say what it covers');
        const entries = await readPaths(index, { offset, row }, covers).catch((error) => report(error, this.name, onDamage));
        if (entries) yield { cursor: { offset, row }, entries };
        [offset, row] = [end, row + covers];
        onProgress?.(row, this.stream.bytes);
      }
      if (index.size) return;
    } catch (error) {
      report(error, this.name, onDamage);
    }
    // Version 1 has no index. Behind a damaged list, the index no longer says where its entries are.
    yield* this.#batchesOfArchive({ offset: index.size, row }, { signal, onProgress, onDamage });
  }

  /**
   * @param {Cursor} cursor
   * @param {SaveOptions} options
   */
  async *#batchesOfArchive({ offset, row }, { signal, onProgress, onDamage }) {
    const archive = this.#archive({ signal });
    let batch = { cursor: { offset, row }, entries: /** @type {Entry[]} */ ([]) };
    for (;;) {
      const member = await readMember(archive, row).catch((error) => report(error, this.name, onDamage));
      if (!member) break;
      row += member.entry.length;
      if (batch.entries.push(member.entry) < ARCHIVE_BATCH) continue;
      onProgress?.(row, this.stream.bytes);
      yield batch;
      batch = { cursor: { offset, row }, entries: [] };
    }
    yield batch;
  }
}

/** @type {(a: Entry, b: Entry) => boolean} */
export const isSameEntry = (a, b) => a.kind === b.kind && a.size === b.size && a.length === b.length && equal(a.pathBytes, b.pathBytes);

/**
 * @param {StreamReader} index
 * @param {Cursor} cursor
 * @param {number} covers
 */
async function readPaths(index, { offset, row }, covers) {
  const entries = parsePaths(await index.piece(offset), row);
  ensure(entries.reduce((sum, { length }) => sum + length, 0) === covers, 'an extent of the path index covers other entries than it says');
  return entries;
}

/**
 * Yields a file with its holes. With `onDamage`, zeros replace damaged parts.
 * @param {StreamReader} archive
 * @param {Member} member
 * @param {SaveOptions & { part: string }} options
 * @returns {AsyncGenerator<Bytes>}
 */
async function* content(archive, { entry, regions, dataOffset }, { signal, onProgress, onDamage, part }) {
  let [done, at] = [0, dataOffset];
  for (const { start, length } of [...regions, { start: entry.size, length: 0 }]) {
    for (let zerosEnd = start; done < start + length; ) {
      signal?.throwIfAborted();
      let chunk = ZEROS.subarray(0, Math.max(0, zerosEnd - done));
      if (!chunk.length) {
        const position = at + done - start;
        try {
          chunk = (await archive.piece(position)).subarray(0, start + length - done);
        } catch (error) {
          report(error, part, position < archive.size ? onDamage : undefined);
          zerosEnd = Math.min(start + length, done + (await archive.skip(position)) - position);
          continue;
        }
      }
      done += chunk.length;
      onProgress?.(done, entry.size);
      yield chunk;
    }
    at += length;
  }
}
