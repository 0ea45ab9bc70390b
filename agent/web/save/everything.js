// A whole snapshot as a ZIP file: a folder for each source, with its files, or with its schema and a CSV file for each table.

/** @import { Bytes, Damage, Entry, SaveOptions, Snapshot, Stream, Table, Tree, ZipOptions } from '../snapshot/types.js' */
/** @import { Output } from './output.js' */
/** @import { Word } from './words.js' */
import { countHiddenFiles } from '../changes/erased-files.js';
import { concat, utf8 } from '../snapshot/bytes.js';
import { TABLE_ENGINES } from '../snapshot/engines.js';
import { report } from '../snapshot/errors.js';
import { readLegend } from '../snapshot/legend.js';
import { writeCsvLine } from './csv.js';
import { Folder } from './names.js';
import { cautions, lackingNotes } from './notes.js';
import { beginCsv, csvChunks, exactChunks } from './tables.js';
import { wordsOf } from './words.js';
import { PATH_SIZE_MAX, ZipWriter } from './zip.js';

/** A smaller file is read before its header is written, so that a damaged one can be left out. */
const SMALL_FILE_SIZE = 1 << 20;
/** CSV doubles quotes, and spells bytes with two digits. */
const CSV_GROWTH_MAX = 4;

/**
 * @param {Snapshot} snapshot
 * @param {ZipOptions} options
 * @returns {AsyncGenerator<Bytes>}
 */
export async function* zipChunks(snapshot, options) {
  for await (const chunk of new Archive(snapshot, options).chunks()) if (chunk.length) yield chunk;
}

class Archive {
  #zip = new ZipWriter();
  /** @type {Output | undefined} */
  #notes;
  #lastNote = '';
  #done = 0;
  #total = 0;
  #snapshot;
  #options;
  #mtime;
  #tables;

  /**
   * @param {Snapshot} snapshot
   * @param {ZipOptions} options
   */
  constructor(snapshot, options) {
    this.#snapshot = snapshot;
    this.#options = options;
    this.#mtime = Date.parse(snapshot.manifest.created) / 1000;
    this.#tables = new Map(snapshot.tables.map((table) => [table.stream, table]));
  }

  async *chunks() {
    const top = new Folder();
    for (const note of await cautions(this.#snapshot, this.#options)) this.#writeNote('*', note);
    const count = countHiddenFiles(this.#snapshot);
    if (count > 0) this.#writeNote('*', wordsOf(this.#options)('hiddenFiles', { count }));
    const steps = this.#snapshot.manifest.sources.flatMap((_, source) => this.#plan(source, top));
    this.#total = steps.reduce((sum, { streams }) => sum + sizeOf(streams), 0);
    for (const { write } of steps) yield* write();
    if (this.#notes) yield* this.#zip.add({ path: top.file('NOTES.csv'), mtime: this.#mtime }, this.#notes.take());
    yield* this.#zip.finish();
  }

  /**
   * Returns the steps that save a source, each with the streams that it reads.
   * @param {number} number
   * @param {Folder} top
   * @returns {{ streams: Stream[], write: () => AsyncIterable<Bytes> }[]}
   */
  #plan(number, top) {
    const { manifest, withheld, trees } = this.#snapshot;
    const { name, engine } = manifest.sources[number];
    const all = manifest.streams.filter(({ source }) => source === number);
    if (withheld.has(number)) this.#note(name, 'withheld');
    if (withheld.has(number) || !all.length) return [];
    const folder = top.newFolder(name);
    /** @type {(file: string, streams: Stream[]) => { streams: Stream[], write: () => AsyncIterable<Bytes> }} */
    const joined = (file, streams) => ({ streams, write: () => this.#file(folder.file(file), this.#join(streams), 2 * sizeOf(streams)) });
    if (engine === 'tree') {
      return trees.filter(({ stream }) => stream.source === number).map((tree) => ({ streams: [tree.stream], write: () => this.#tree(tree, folder) }));
    }
    if (!TABLE_ENGINES.includes(engine)) return [joined(all[0].file, all)];
    const schema = all.filter(({ kind }) => kind !== 'table');
    const tables = all.flatMap((stream) => this.#tables.get(stream) ?? []);
    return [
      ...tables.map((table) => ({ streams: [table.stream], write: () => this.#table(table, folder) })),
      ...(schema.length ? [joined('schema.sql', schema)] : []),
      ...(this.#options.exact ? [joined(all[0].file, all)] : []),
    ];
  }

  /**
   * @param {string} path
   * @param {AsyncIterable<Bytes>} chunks
   * @param {number} sizeMax
   */
  #file(path, chunks, sizeMax) {
    return this.#zip.stream({ path, mtime: this.#mtime }, chunks, sizeMax);
  }

  /**
   * @param {Table} table
   * @param {Folder} folder
   */
  async *#table(table, folder) {
    const path = this.#renamed(folder.path, `${table.name}.csv`, folder.file(`${table.name}.csv`));
    const sizeMax = CSV_GROWTH_MAX * table.stream.bytes + (table.stream.rows ?? 0) * table.columns.length;
    const lacking = (await readLegend(this.#snapshot)).tables.get(table.stream.number)?.lacking ?? [];
    for (const note of lackingNotes({ label: table.name, lacking }, this.#options)) {
      this.#writeNote(path, note);
      this.#options.onNote?.(note);
    }
    yield* this.#file(path, csvChunks(table, { ...this.#reading(path), language: this.#options.language }), sizeMax);
    this.#finished(table.stream);
  }

  /** @param {Stream[]} streams */
  async *#join(streams) {
    for (const stream of streams) {
      const [table, options] = [this.#tables.get(stream), this.#reading(stream.file)];
      try {
        yield* table ? exactChunks(this.#snapshot, table, options) : this.#snapshot.read(stream, options);
      } catch (error) {
        // The rest of a script would run in the middle of a statement.
        return report(error, stream.name, options.onDamage);
      }
      this.#finished(stream);
    }
  }

  /**
   * @param {Tree} tree
   * @param {Folder} top
   */
  async *#tree(tree, top) {
    yield* this.#zip.add({ path: top.path, mtime: this.#mtime });
    const cache = {};
    for await (const entries of tree.entries({ ...this.#reading(top.path), onProgress: undefined })) {
      for (const entry of entries) yield* this.#entry(tree, entry, top, cache);
    }
    this.#finished(tree.stream);
  }

  /**
   * @param {Tree} tree
   * @param {Entry} entry
   * @param {Folder} top
   * @param {object} cache
   */
  async *#entry(tree, entry, top, cache) {
    const { kind, mtime } = entry;
    const { signal, onDamage, onProgress } = this.#reading(top.path + entry.path);
    try {
      if (kind === 'symlink' || kind === 'fifo') return this.#note(top.path + entry.path, kind, await tree.target(entry));
      const names = entry.path.split('/');
      const name = names.pop() ?? '';
      const parent = names.reduce((folder, part) => folder.folder(part), top);
      const path = this.#renamed(parent.path, name, kind === 'directory' ? parent.folder(name).path : parent.file(name));
      if (utf8(path).length > PATH_SIZE_MAX) return this.#note(top.path + entry.path, 'long');
      if (kind === 'directory') return yield* this.#zip.add({ path, mtime });
      const file = { path, mtime, executable: Boolean(entry.mode & 0o100) };
      const { size, chunks } = await tree.open(entry, {
        signal,
        cache,
        onDamage: entry.size > SMALL_FILE_SIZE || kind === 'hardlink' ? onDamage : undefined,
        onProgress: (done, total) => onProgress?.(entry.offset + Math.floor((entry.length * done) / total), 0),
      });
      if (size > SMALL_FILE_SIZE) return yield* this.#zip.stream(file, chunks, size);
      const parts = [];
      for await (const chunk of chunks) parts.push(chunk);
      yield* this.#zip.add(file, parts.length === 1 ? parts[0] : concat(parts));
    } catch (error) {
      report(error, entry.path, onDamage);
    }
  }

  /**
   * Returns the options for reading one stream.
   * @param {string} path its name in a note
   * @returns {SaveOptions}
   */
  #reading(path) {
    const { signal, onProgress, onDamage } = this.#options;
    /** @param {Damage} damage */
    const noteDamage = (damage) => {
      this.#note(path, 'damaged');
      onDamage?.(damage);
    };
    return { signal, onProgress: (done) => onProgress?.(this.#done + done, this.#total), onDamage: onDamage && noteDamage };
  }

  /** @param {Stream} stream */
  #finished(stream) {
    this.#done += stream.bytes;
    this.#options.onProgress?.(this.#done, this.#total);
  }

  /**
   * Returns `path`, and notes if it lacks the wanted name.
   * @param {string} parent
   * @param {string} name
   * @param {string} path
   */
  #renamed(parent, name, path) {
    if (path.replace(/\/$/, '') !== parent + name) this.#note(parent + name, 'renamed', path);
    return path;
  }

  /**
   * @param {string} name
   * @param {Word} note
   * @param {string} [detail]
   */
  #note(name, note, detail) {
    if (this.#lastNote === `${note} ${name}`) return;
    this.#lastNote = `${note} ${name}`;
    this.#writeNote(name, wordsOf(this.#options)(note), detail);
  }

  /**
   * @param {string} name
   * @param {string} sentence
   * @param {string} [detail]
   */
  #writeNote(name, sentence, detail = '') {
    const say = wordsOf(this.#options);
    this.#notes ??= beginCsv([say('name'), say('note'), say('detail')], this.#options);
    writeCsvLine(this.#notes, [name, sentence, detail], this.#options.language);
  }
}

/** @param {Stream[]} streams */
const sizeOf = (streams) => streams.reduce((sum, { bytes }) => sum + bytes, 0);
