// Reads the members of a ZIP file in place (APPNOTE.TXT, section 4). Only a compressed member is copied into memory.

/** @import { Bytes, Ranges, ZipEntry, ZipMember } from './types.js' */
import { equal, fromUtf8, latin1, viewOf } from './bytes.js';
import { readRange } from './car.js';
import { ReadError } from './errors.js';
import { rangesOf } from './ranges.js';

/** The records of the format, with the size of their fixed part. */
const LOCAL = { signature: 0x04034b50, size: 30 };
const CENTRAL = { signature: 0x02014b50, size: 46 };
const END = { signature: 0x06054b50, size: 22 };
const END_64 = { signature: 0x06064b50, size: 56 };
const LOCATOR_64 = { signature: 0x07064b50, size: 20 };
const EXTRA_64 = 1;
/** The value of a field whose real value is in the extra field of ZIP64. */
const IN_EXTRA = 0xffffffff;
const STORED = 0;
const DEFLATED = 8;
const ENCRYPTED_FLAG = 1;
const COMMENT_SIZE_MAX = 0xffff;
const DIRECTORY_SIZE_MAX = 32 << 20;
/** Deflate cannot compress more than this. */
const RATIO_MAX = 1032;
/** A browser inflates a whole chunk before the reader can stop it. */
const CHUNK_SIZE = 128 << 10;
export const INFLATED_BYTES_MAX = 512 << 20;

/**
 * Lists the files of an archive. A damaged member throws only when it is read, and the caller checks its `crc`.
 * @param {Ranges} archive
 * @param {{bytes: number}} budget the memory that is left for compressed members
 * @returns {Promise<ZipMember[]>}
 */
export async function readZip(archive, budget = { bytes: INFLATED_BYTES_MAX }) {
  const { start, size, count } = await findDirectory(archive);
  if (size > DIRECTORY_SIZE_MAX) throw new ReadError('zip-unsupported', 'the ZIP file has too many members');
  const entries = [...parseDirectory(await readRange(archive, start, start + size))];
  // Some writers let the count of 16 bits overflow.
  ensureIntact((entries.length - count) % 0x10000 === 0, 'its number of members is wrong');
  return entries.map((entry) => toMember(archive, entry, budget)).filter(({ path, file }) => !path.endsWith('/') || file.size > 0);
}

/** @param {Ranges} archive */
async function findDirectory(archive) {
  const base = Math.max(0, archive.size - COMMENT_SIZE_MAX - END.size - LOCATOR_64.size - END_64.size);
  const tail = viewOf(await readRange(archive, base, archive.size));
  let hasEnd = false;
  for (let at = tail.byteLength - END.size; at >= 0; at--) {
    if (!isAt(tail, at, END)) continue;
    hasEnd = true;
    const directory = parseEnd(tail, at);
    // A comment or a member can have the signature too.
    if (directory.start + directory.size === base + directory.endAt) return directory;
  }
  ensureIntact(!hasEnd, 'its directory is not where its end says');
  throw new ReadError('zip-truncated', 'the ZIP file has no end');
}

/**
 * @param {DataView} tail
 * @param {number} at
 */
function parseEnd(tail, at) {
  const endAt = at - LOCATOR_64.size - END_64.size;
  if (isAt(tail, at - LOCATOR_64.size, LOCATOR_64) && isAt(tail, endAt, END_64)) {
    return { endAt, count: uint64(tail, endAt + 32), size: uint64(tail, endAt + 40), start: uint64(tail, endAt + 48) };
  }
  return { endAt: at, count: tail.getUint16(at + 10, true), size: tail.getUint32(at + 12, true), start: tail.getUint32(at + 16, true) };
}

/**
 * @param {Bytes} bytes
 * @returns {Generator<ZipEntry>}
 */
function* parseDirectory(bytes) {
  const view = viewOf(bytes);
  for (let at = 0; at < bytes.length;) {
    ensureIntact(isAt(view, at, CENTRAL), 'its directory has an invalid entry');
    const nameEnd = at + CENTRAL.size + view.getUint16(at + 28, true);
    const extraEnd = nameEnd + view.getUint16(at + 30, true);
    const wide = wideFields(viewOf(bytes.subarray(nameEnd, extraEnd)));
    const narrow = [24, 20, 42].map((field) => view.getUint32(at + field, true));
    const [size, packedSize, offset] = narrow.map((value) => (value === IN_EXTRA ? wide.shift() ?? value : value));
    yield {
      name: bytes.subarray(at + CENTRAL.size, nameEnd),
      flags: view.getUint16(at + 8, true),
      method: view.getUint16(at + 10, true),
      crc: view.getUint32(at + 16, true),
      size,
      packedSize,
      offset,
    };
    at = extraEnd + view.getUint16(at + 32, true);
  }
}

/**
 * Returns the numbers in the extra field of ZIP64.
 * @param {DataView} extra
 */
function wideFields(extra) {
  for (let at = 0; at + 4 <= extra.byteLength;) {
    const length = Math.min(extra.getUint16(at + 2, true), extra.byteLength - at - 4);
    if (extra.getUint16(at, true) === EXTRA_64) return Array.from({ length: length >> 3 }, (_, index) => uint64(extra, at + 4 + 8 * index));
    at += 4 + length;
  }
  return [];
}

/**
 * @param {Ranges} archive
 * @param {ZipEntry} entry
 * @param {{bytes: number}} budget
 * @returns {ZipMember}
 */
function toMember(archive, entry, budget) {
  /** @type {Promise<Ranges> | undefined} */
  let content;
  const file = rangesOf(entry.size, async (start, end) => {
    content ??= openMember(archive, entry, budget);
    return (await content).slice(start, end).arrayBuffer();
  });
  // PowerShell writes the separator of Windows.
  return { path: (fromUtf8(entry.name) ?? latin1(entry.name)).replaceAll('\\', '/'), file, crc: entry.crc };
}

/**
 * @param {Ranges} archive
 * @param {ZipEntry} entry
 * @param {{bytes: number}} budget
 */
async function openMember(archive, entry, budget) {
  const { flags, method, size, packedSize } = entry;
  if (flags & ENCRYPTED_FLAG) throw new ReadError('zip-unsupported', 'the ZIP file has a password');
  if (method !== STORED && method !== DEFLATED) throw new ReadError('zip-unsupported', `the ZIP file uses the method ${method}`);
  ensureIntact(method === STORED ? size === packedSize : size <= RATIO_MAX * packedSize, 'the sizes of a member do not fit');
  const packed = await findData(archive, entry);
  if (method === STORED) return packed;
  if (size > budget.bytes) throw new ReadError('zip-unsupported', 'the compressed members are too large for memory');
  budget.bytes -= size;
  const { buffer } = await inflate(packed, size);
  return rangesOf(size, async (start, end) => buffer.slice(start, end));
}

/**
 * @param {Ranges} archive
 * @param {ZipEntry} entry
 */
async function findData(archive, { name, offset, packedSize }) {
  ensureIntact(offset < archive.size, 'a member begins after its end');
  const header = await readRange(archive, offset, offset + LOCAL.size + name.length);
  const view = viewOf(header);
  ensureIntact(isAt(view, 0, LOCAL) && equal(header.subarray(LOCAL.size), name), 'a member differs from its entry');
  const base = offset + header.length + view.getUint16(28, true);
  ensureIntact(base + packedSize <= archive.size, 'a member ends after its end');
  return rangesOf(packedSize, (start, end) => archive.slice(base + start, base + end).arrayBuffer());
}

/**
 * @param {Ranges} packed
 * @param {number} size
 */
async function inflate(packed, size) {
  const { bytes, reader } = startInflating(packed, size);
  let length = 0;
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      ensureIntact(length + chunk.value.length <= size, 'a member is longer than its entry says');
      bytes.set(chunk.value, length);
      length += chunk.value.length;
    }
  } catch (error) {
    await reader.cancel().catch(() => {});
    throw error instanceof ReadError ? error : changedZip('a compressed member is invalid');
  }
  ensureIntact(length === size, 'a member is shorter than its entry says');
  return bytes;
}

/**
 * Throws if the browser lacks the memory or the method.
 * @param {Ranges} packed
 * @param {number} size
 */
function startInflating(packed, size) {
  let position = 0;
  const chunks = new ReadableStream({
    async pull(controller) {
      if (position >= packed.size) return controller.close();
      controller.enqueue(await readRange(packed, position, position + CHUNK_SIZE));
      position += CHUNK_SIZE;
    },
  });
  try {
    return { bytes: new Uint8Array(size), reader: chunks.pipeThrough(new DecompressionStream('deflate-raw')).getReader() };
  } catch (error) {
    throw new ReadError('zip-unsupported', String(error));
  }
}

/** @param {string} reason */
export const changedZip = (reason) => new ReadError('zip-changed', `the ZIP file is damaged: ${reason}`);

/**
 * @param {boolean} condition
 * @param {string} reason
 */
function ensureIntact(condition, reason) {
  if (!condition) throw changedZip(reason);
}

/** @type {(view: DataView, at: number, record: typeof END) => boolean} */
const isAt = (view, at, { signature, size }) => at >= 0 && at + size <= view.byteLength && view.getUint32(at, true) === signature;

/** @type {(view: DataView, at: number) => number} */
const uint64 = (view, at) => Number(view.getBigUint64(at, true));
