// Reads the schema and the rows of one source of a snapshot.

import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { ensureSupported } from './errors.js';
import { Schema } from './schema.js';

/**
 * @import { Codec, Value } from './codec.js'
 * @import { Table } from './schema.js'
 * @import { Input } from './types.js'
 */

/** Maximum size in bytes of the SQL before and after the rows. */
const SCRIPT_SIZE_MAX = 32 << 20;
const ROW_SIZE_MAX = 256 << 20;
/** Maximum size in bytes of all tables that stay in memory. A search reads most tables several times. */
const CACHE_SIZE_MAX = 32 << 20;
const LARGE_OBJECTS = 'large objects';
const LF = 10;

export class Database {
  /** @type {Map<Table, Uint8Array[]>} */
  #cache = new Map();
  #cachedBytes = 0;

  /**
   * @param {Input} input
   * @param {number} source
   * @param {import('./engines.js').Engine} engine
   */
  static async open(input, source, engine) {
    ensureSupported(input.version > 1, 'the snapshot has the format of the first release, whose manifest has no keys');
    const streams = input.streams.map((stream, number) => ({ ...stream, number })).filter((stream) => stream.source === source);
    const decoder = new TextDecoder();
    let sql = '';
    for (const { number } of streams.filter(({ kind, name }) => kind !== 'table' && name !== LARGE_OBJECTS)) {
      for await (const bytes of input.read(number)) {
        sql += decoder.decode(bytes, { stream: true });
        ensureSupported(sql.length <= SCRIPT_SIZE_MAX, 'the schema is too large for this reader');
      }
    }
    const [encoding, tables] = [engine.encoding(sql), streams.filter(({ kind }) => kind === 'table')];
    return new Database(input, new Schema(sql, tables, engine, input.sources[source].name), encoding);
  }

  /**
   * @param {Input} input
   * @param {Schema} schema
   * @param {string} encoding
   */
  constructor(input, schema, encoding) {
    this.input = input;
    this.schema = schema;
    this.encoding = encoding;
  }

  /**
   * Passes each row of a table to `visit`.
   * @param {Table} table
   * @param {(row: Row) => void} visit
   */
  async scan(table, visit) {
    const { number, head, tail, rows = 0 } = table.stream;
    const [codec, cached] = [this.schema.engine.codec(table, this.encoding), this.#cache.get(table)];
    const lines = new Lines(head);
    /** @type {Uint8Array[] | undefined} */
    let kept = cached ? undefined : [];
    let [position, size, rowBytes] = [0, 0, 0];
    for await (const bytes of cached ?? this.input.read(number)) {
      size += bytes.length;
      if (this.#cachedBytes + size > CACHE_SIZE_MAX) kept = undefined;
      // A piece can be a small part of a large buffer.
      kept?.push(new Uint8Array(bytes));
      for (const line of lines.split(bytes)) {
        if (position === rows) continue;
        rowBytes += line.length;
        visit(new Row(table, position++, line, codec));
      }
      this.input.onProgress?.(bytes.length);
    }
    ensureSupported(position === rows && head + rowBytes + tail === size, `the table ${table.name} has other rows than the manifest says`);
    if (!kept) return;
    this.#cache.set(table, kept);
    this.#cachedBytes += size;
  }
}

/** Row whose values are decoded on demand. Its line is valid only while it is visited. */
export class Row {
  /** @type {number[] | undefined} */
  #starts;

  /**
   * @param {Table} table
   * @param {number} position
   * @param {Uint8Array} line
   * @param {Codec} codec
   */
  constructor(table, position, line, codec) {
    this.table = table;
    this.position = position;
    this.line = line;
    this.codec = codec;
  }

  /**
   * Returns the text of a value, or null for NULL.
   * @param {number} column
   */
  text(column) {
    return this.codec.decode(this.#field(column));
  }

  copy() {
    return new Row(this.table, this.position, new Uint8Array(this.line), this.codec);
  }

  /**
   * Returns the line with new values in some columns.
   * @param {Map<number, Value | null>} values
   */
  with(values) {
    const { line, codec } = this;
    const fields = this.table.columns.flatMap((_, column) => {
      const value = values.get(column);
      return [utf8ToBytes(column > 0 ? codec.separator : ''), value === undefined ? this.#field(column) : utf8ToBytes(codec.encode(value))];
    });
    const starts = this.#split();
    return concatBytes(line.subarray(0, starts[0]), ...fields, line.subarray(starts[starts.length - 1] - 1));
  }

  /** @param {number} column */
  #field(column) {
    const starts = this.#split();
    return this.line.subarray(starts[column], starts[column + 1] - 1);
  }

  #split() {
    this.#starts ??= this.codec.split(this.line);
    ensureSupported(this.#starts.length === this.table.columns.length + 1, 'a row of the snapshot is malformed');
    return this.#starts;
  }
}

/** Splits the pieces of a stream into lines. */
class Lines {
  /** @type {Uint8Array[]} start of a line that continues in the next piece */
  #pending = [];
  #pendingSize = 0;

  /** @param {number} head number of bytes before the first line */
  constructor(head) {
    this.head = head;
  }

  /** @param {Uint8Array} bytes */
  *split(bytes) {
    let start = Math.min(this.head, bytes.length);
    this.head -= start;
    for (let end = bytes.indexOf(LF, start) + 1; end > 0; [start, end] = [end, bytes.indexOf(LF, end) + 1]) {
      const last = bytes.subarray(start, end);
      yield this.#pending.length > 0 ? concatBytes(...this.#pending.splice(0), last) : last;
      this.#pendingSize = 0;
    }
    if (start < bytes.length) this.#pending.push(new Uint8Array(bytes.subarray(start)));
    ensureSupported((this.#pendingSize += bytes.length - start) <= ROW_SIZE_MAX, 'a row is too large for this reader');
  }
}
