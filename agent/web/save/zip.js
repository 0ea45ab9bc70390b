// Writes a ZIP file as a stream. It uses ZIP64 only where a size, a position or a count needs it.

/** @import { Bytes } from '../snapshot/types.js' */
import { concat, utf8 } from '../snapshot/bytes.js';
import { crc32 } from './crc32.js';
import { deflate } from './deflate.js';
import { Output } from './output.js';

export const PATH_SIZE_MAX = 0xffff;
/** A copy of such a chunk costs more than another write. */
const UNBUFFERED_SIZE_MIN = 1 << 20;
const U16_MAX = 0xffff;
const U32_MAX = 0xffffffff;
const UTF8_FLAG = 0x800;
const DESCRIPTOR_FLAG = 8;
const DEFLATE_METHOD = 8;
const [DOS_TIME_MIN, DOS_TIME_MAX] = [+new Date(1980, 0, 1), +new Date(2107, 11, 31)];
const MADE_ON_UNIX = 0x300;
const [VERSION, VERSION_ZIP64] = [20, 45];

/**
 * @typedef {object} ZipEntry
 * @property {string} path with a final `/` for a folder
 * @property {number} mtime seconds since 1970
 * @property {boolean} [executable]
 * @typedef {{ crc: number, size: number, offset: number, streamed: boolean, compressedSize?: number }} Stored
 */

export class ZipWriter {
  #output = new Output();
  #directory = new Output();
  /** @type {Bytes[]} */
  #directoryChunks = [];
  #offset = 0;
  #count = 0;

  /**
   * Adds a folder or a small file.
   * @param {ZipEntry} entry
   * @param {Uint8Array} [content]
   */
  *add(entry, content = new Uint8Array(0)) {
    const stored = { crc: crc32(content), size: content.length, offset: this.#offset, streamed: false };
    this.#write(localHeader(entry, stored, false));
    this.#write(content);
    this.#register(entry, stored);
    if (this.#output.isFull) yield this.#output.take();
  }

  /**
   * @param {ZipEntry} entry
   * @param {AsyncIterable<Bytes>} chunks
   * @param {number} sizeMax an upper bound, because the header must announce ZIP64
   */
  async *stream(entry, chunks, sizeMax) {
    const stored = { crc: 0, size: 0, offset: this.#offset, streamed: true };
    this.#write(localHeader(entry, stored, sizeMax >= U32_MAX));
    for await (const chunk of measured(chunks, stored)) {
      if (chunk.length < UNBUFFERED_SIZE_MIN) {
        this.#write(chunk);
        if (this.#output.isFull) yield this.#output.take();
        continue;
      }
      if (this.#output.length) yield this.#output.take();
      this.#offset += chunk.length;
      yield chunk;
    }
    const width = Math.max(sizeMax, stored.size) >= U32_MAX ? 8 : 4;
    this.#write(pack([4, 0x08074b50], [4, stored.crc], [width, stored.size], [width, stored.size]));
    this.#register(entry, stored);
  }

  /**
   * Adds a file of less than 4 GiB, compressed.
   * @param {ZipEntry} entry
   * @param {AsyncIterable<Bytes> | Iterable<Bytes>} chunks
   */
  async *compress(entry, chunks) {
    const stored = { crc: 0, size: 0, compressedSize: 0, offset: this.#offset, streamed: true };
    this.#write(localHeader(entry, stored, false));
    for await (const chunk of deflate(measured(chunks, stored))) {
      stored.compressedSize += chunk.length;
      this.#write(chunk);
      if (this.#output.isFull) yield this.#output.take();
    }
    if (Math.max(stored.size, stored.compressedSize) >= U32_MAX) throw new RangeError(`${entry.path} is larger than 4 GiB`);
    this.#write(pack([4, 0x08074b50], [4, stored.crc], [4, stored.compressedSize], [4, stored.size]));
    this.#register(entry, stored);
  }

  *finish() {
    const chunks = [...this.#directoryChunks, this.#directory.take()];
    const [count, start, size] = [this.#count, this.#offset, chunks.reduce((sum, { length }) => sum + length, 0)];
    yield this.#output.take();
    yield* chunks;
    if (count >= U16_MAX || start >= U32_MAX || size >= U32_MAX) {
      yield pack([4, 0x06064b50], [8, 44], [2, VERSION_ZIP64], [2, VERSION_ZIP64], [8, 0], [8, count], [8, count], [8, size], [8, start]);
      yield pack([4, 0x07064b50], [4, 0], [8, start + size], [4, 1]);
    }
    const short = Math.min(count, U16_MAX);
    yield pack([4, 0x06054b50], [4, 0], [2, short], [2, short], [4, Math.min(size, U32_MAX)], [4, Math.min(start, U32_MAX)], [2, 0]);
  }

  /** @param {Uint8Array} bytes */
  #write(bytes) {
    this.#output.write(bytes);
    this.#offset += bytes.length;
  }

  /**
   * @param {ZipEntry} entry
   * @param {Stored} stored
   */
  #register(entry, stored) {
    this.#count++;
    this.#directory.write(centralHeader(entry, stored));
    if (this.#directory.isFull) this.#directoryChunks.push(this.#directory.take());
  }
}

/**
 * Adds each chunk to the size and the checksum of a file.
 * @param {AsyncIterable<Bytes> | Iterable<Bytes>} chunks
 * @param {Stored} stored
 */
async function* measured(chunks, stored) {
  for await (const chunk of chunks) {
    stored.crc = crc32(chunk, stored.crc);
    stored.size += chunk.length;
    yield chunk;
  }
}

/** @type {(entry: ZipEntry, stored: Stored, zip64: boolean) => Bytes} */
function localHeader(entry, stored, zip64) {
  const [name, extra] = [utf8(entry.path), extraFields(entry, zip64 ? [0, 0] : [])];
  const size = zip64 ? U32_MAX : stored.size;
  const fixed = pack([4, 0x04034b50], ...commonFields(entry, { ...stored, size }, zip64), [2, name.length], [2, extra.length]);
  return concat([fixed, name, extra]);
}

/** @type {(entry: ZipEntry, stored: Stored) => Bytes} */
function centralHeader(entry, stored) {
  const large = [stored.size, stored.size, stored.offset].filter((value) => value >= U32_MAX);
  const [name, extra] = [utf8(entry.path), extraFields(entry, large)];
  const attributes = entry.path.endsWith('/') ? 0o40755 * 0x10000 + 0x10 : (entry.executable ? 0o100755 : 0o100644) * 0x10000;
  const fixed = pack(
    [4, 0x02014b50],
    [2, MADE_ON_UNIX + VERSION_ZIP64],
    ...commonFields(entry, { ...stored, size: Math.min(stored.size, U32_MAX) }, large.length > 0),
    [2, name.length],
    [2, extra.length],
    [6, 0],
    [4, attributes],
    [4, Math.min(stored.offset, U32_MAX)],
  );
  return concat([fixed, name, extra]);
}

/** @type {(entry: ZipEntry, stored: Stored, zip64: boolean) => [number, number][]} */
function commonFields({ mtime }, { crc, size, streamed, compressedSize }, zip64) {
  const version = zip64 ? VERSION_ZIP64 : VERSION;
  const method = compressedSize === undefined ? 0 : DEFLATE_METHOD;
  const flags = UTF8_FLAG + (streamed ? DESCRIPTOR_FLAG : 0);
  return [[2, version], [2, flags], [2, method], [4, dosTime(mtime)], [4, crc], [4, compressedSize ?? size], [4, size]];
}

/** @type {(entry: ZipEntry, large: number[]) => Bytes} */
function extraFields({ mtime }, large) {
  const zip64 = large.length ? [pack([2, 1], [2, 8 * large.length]), ...large.map((value) => pack([8, value]))] : [];
  return concat([...zip64, mtime >= 0 && mtime < 2 ** 31 ? pack([2, 0x5455], [2, 5], [1, 1], [4, Math.floor(mtime)]) : []]);
}

/**
 * Returns the local time in the format of MS-DOS, which has the years 1980 to 2107.
 * @param {number} seconds
 */
function dosTime(seconds) {
  const time = new Date(Math.min(Math.max(1000 * seconds, DOS_TIME_MIN), DOS_TIME_MAX));
  const day = ((time.getFullYear() - 1980) << 9) | ((time.getMonth() + 1) << 5) | time.getDate();
  return day * 0x10000 + ((time.getHours() << 11) | (time.getMinutes() << 5) | (time.getSeconds() >> 1));
}

/**
 * Returns little-endian numbers.
 * @param {[number, number][]} fields the size and the value of each
 */
function pack(...fields) {
  const bytes = new Uint8Array(fields.reduce((sum, field) => sum + field[0], 0));
  let at = 0;
  for (const field of fields) {
    for (let i = 0, rest = field[1]; rest > 0 && i < field[0]; i++, rest = Math.floor(rest / 256)) bytes[at + i] = rest;
    at += field[0];
  }
  return bytes;
}
