// The rows of a table (docs/format.md, sections 9.2 and 9.3).

/** @import { Bytes, Changes, Cursor, Damage, Row, Source, Stream, Table, TableScan } from './types.js' */
/** @import { Codec } from './cells.js' */
/** @import { Objects } from './objects.js' */
import { LF, concat, latin1, viewOf } from './bytes.js';
import { Cells } from './cells.js';
import { SQL_ENGINES, TABLE_ENGINES } from './engines.js';
import { ReadError, ensure, report } from './errors.js';
import { jsonCodec } from './json-rows.js';
import { StreamReader } from './stream.js';

const ROW_SIZE_MAX = 200 << 20;
const PAGE_SIZE_MAX = 16 << 20;
/** The beginning of `before`, which names the encoding. */
const SETTINGS_SIZE = 256;

/** @typedef {{ objects: Objects, before?: Stream, changes: () => Changes }} Context */

/** @implements {Table} */
export class TableReader {
  #context;

  /**
   * @param {Stream} stream
   * @param {Source} source
   * @param {Context} context
   */
  constructor(stream, source, context) {
    this.stream = stream;
    this.source = source;
    this.name = stream.name;
    this.columns = (stream.columns ?? []).filter(({ generated }) => generated === undefined);
    this.#context = context;
  }

  /** @type {Table['page']} */
  async page({ cursor, limit = 100, ...options } = {}) {
    /** @type {Damage[]} */
    const damage = [];
    /** @type {Row[]} */
    const rows = [];
    const onDamage = (/** @type {Damage} */ found) => void (damage.some(({ message }) => message === found.message) || damage.push(found));
    let size = 0;
    const cells = await this.cells({ ...options, onDamage });
    const scan = this.scan({ ...options, cursor, onDamage, readAhead: false }, (bytes, start, end) => {
      if (rows.length >= limit || size > PAGE_SIZE_MAX) return false;
      cells.load(bytes, start, end);
      rows.push(cells.row());
      size += end - start;
      return true;
    });
    let step = await scan.next();
    while (!step.done) step = await scan.next();
    // A page of nothing but damage would look like an empty table.
    if (!cursor && !rows.length && damage.length) throw new ReadError(damage[0].code, damage[0].message, this.name);
    return { rows, next: step.value, damage };
  }

  /** @type {Table['rows']} */
  async *rows(options = {}) {
    const cells = await this.cells(options);
    /** @type {Row[]} */
    const rows = [];
    const scan = this.scan(options, (bytes, start, end) => {
      cells.load(bytes, start, end);
      rows.push(cells.row());
      return true;
    });
    while (!(await scan.next()).done) if (rows.length) yield rows.splice(0);
  }

  /** @type {Table['cells']} */
  async cells(options = {}) {
    return new Cells(await this.#codec(options), this.columns.length);
  }

  /** @type {Table['scan']} */
  async *scan({ cursor, signal, onProgress, onDamage, readAhead = true }, visit) {
    const { head, tail, bytes: size, lists, number } = this.stream;
    const reader = new StreamReader(this.#context.objects, lists, { signal, readAhead });
    const changes = this.#context.changes().get(number);
    const lines = new Lines(cursor || { offset: head, row: 0 }, { changes, visit, onError: (error) => report(error, this.name, onDamage) });
    for (let at = lines.offset; at < size - tail; ) {
      let piece;
      try {
        piece = (await reader.piece(at)).subarray(0, size - tail - at);
      } catch (error) {
        report(error, this.name, onDamage);
        // Without the positions of the next rows, erased ones would appear.
        if (changes?.size) return null;
        at = await reader.skip(at);
        lines.resume(at);
        continue;
      }
      if (!lines.add(piece)) return { offset: lines.offset, row: lines.row };
      at += piece.length;
      onProgress?.(at, size - tail);
      yield;
    }
    if (lines.row >= 0 && (lines.row !== this.stream.rows || lines.offset !== size - tail)) {
      report(new ReadError('malformed', 'a table has other rows than the manifest says'), this.name, onDamage);
    }
    return null;
  }

  /**
   * @param {TableScan} options
   * @returns {Promise<Codec>}
   */
  async #codec({ signal, onDamage }) {
    const { engine } = this.source;
    if (!TABLE_ENGINES.includes(engine)) throw new ReadError('unsupported', `the engine ${engine} is unknown`, this.name);
    const codec = SQL_ENGINES.get(engine)?.codec;
    if (!codec) return jsonCodec(this.columns);
    const reader = new StreamReader(this.#context.objects, this.#context.before?.lists ?? [], { signal });
    let settings = '';
    try {
      settings = latin1(await reader.bytes(0, Math.min(SETTINGS_SIZE, reader.size)));
    } catch (error) {
      // The rows are then read as UTF-8, and other text stays bytes.
      report(error, this.source.name, onDamage);
    }
    return codec(settings, this.columns);
  }
}

/** Cuts pieces into lines, and applies changes to them. */
class Lines {
  /** @type {Bytes[]} */
  #parts = [];
  #partsSize = 0;
  /** True while the rest of a line is dropped whose beginning is lost or too long. */
  #dropping = false;
  #handlers;

  /**
   * @param {Cursor} cursor
   * @param {{ changes?: Map<number, Uint8Array | null>, visit: Parameters<Table['scan']>[1], onError: (error: unknown) => void }} handlers
   */
  constructor({ offset, row }, handlers) {
    /** The beginning of the next line. */
    this.offset = offset;
    /** The position of the next row, or -1 after damage. */
    this.row = row;
    this.#handlers = handlers;
    ensure(row >= 0 || !handlers.changes?.size, 'erasures cannot be applied behind a damaged part');
  }

  /** @param {number} offset the end of a damaged part */
  resume(offset) {
    [this.offset, this.row, this.#parts, this.#partsSize, this.#dropping] = [offset, -1, [], 0, true];
  }

  /**
   * Returns false if the visitor refused a line.
   * @param {Bytes} piece
   */
  add(piece) {
    let start = 0;
    const view = viewOf(piece);
    for (let end; (end = lineEnd(view, start, piece.length)) >= 0; start = end + 1) {
      const length = this.#partsSize + end + 1 - start;
      if (this.#partsSize > 0 || this.#dropping) {
        if (!this.#dropping && !this.#visit(concat([...this.#parts, piece.subarray(0, end + 1)]), 0, length - 1)) return false;
        [this.#parts, this.#partsSize, this.#dropping] = [[], 0, false];
      } else if (!this.#visit(piece, start, end)) return false;
      this.offset += length;
      if (this.row >= 0) this.row++;
    }
    this.#partsSize += piece.length - start;
    if (this.#dropping || start === piece.length) return true;
    this.#parts.push(piece.slice(start));
    if (this.#partsSize > ROW_SIZE_MAX) {
      this.#handlers.onError(new ReadError('unsupported', 'a row is larger than 200 MiB'));
      [this.#parts, this.#dropping] = [[], true];
    }
    return true;
  }

  /**
   * @param {Bytes} bytes
   * @param {number} start
   * @param {number} end
   */
  #visit(bytes, start, end) {
    const { changes, visit, onError } = this.#handlers;
    const changed = /** @type {Bytes | null | undefined} */ (changes?.get(this.row));
    try {
      return changed === null || (changed ? visit(changed, 0, changed.length - 1, this) : visit(bytes, start, end, this));
    } catch (error) {
      onError(error);
      return true;
    }
  }
}

/**
 * Returns the position of the next LF, or -1. It tests four bytes at a time, while `indexOf` tests one.
 * @type {(view: DataView, start: number, end: number) => number}
 */
function lineEnd(view, start, end) {
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true) ^ 0x0a0a0a0a;
    const hasZeroByte = (word - 0x01010101) & ~word & 0x80808080;
    if (hasZeroByte) break;
  }
  for (; at < end; at++) if (view.getUint8(at) === LF) return at;
  return -1;
}
