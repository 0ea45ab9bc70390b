// The plaintext of objects: a Zstandard frame and its padding (docs/format.md, section 4).

/** @import { Bytes } from './types.js' */
import { decompress, init } from '@bokuweb/zstd-wasm';
import { viewOf } from './bytes.js';
import { ReadError, ensure } from './errors.js';

const FRAME_MAGIC = 0xfd2fb528;
const PADDING_MAGIC = 0x184d2a50;
const WINDOW_SIZE_MAX = 128 << 20;

/** @type {Promise<void> | undefined} */
let loaded;

/**
 * Prepares `unpack`.
 * @param {Uint8Array} [wasm] the package's zstd.wasm. Node finds it alone.
 */
export function loadZstd(wasm) {
  return (loaded ??= /** @type {(wasm?: Uint8Array) => Promise<void>} */ (init)(wasm));
}

/**
 * @param {Uint8Array} plain
 * @param {{ exactly: number } | { atMost: number }} size
 * @returns {Bytes}
 */
export function unpack(plain, size) {
  const { contentSize, end } = measureFrame(plain);
  if ('exactly' in size) ensure(contentSize === size.exactly, `an object has ${contentSize} bytes, but ${size.exactly} are expected`);
  else ensure(contentSize <= size.atMost, 'an object is too large');
  ensure(end === plain.length || isPadding(plain, end), 'an object has unexpected bytes after the frame');
  let content;
  try {
    content = /** @type {Bytes} */ (decompress(plain.subarray(0, end)));
  } catch (error) {
    if (error instanceof TypeError) throw error;
    throw new ReadError('malformed', 'an object has an invalid frame');
  }
  ensure(content.length === contentSize, 'a frame has another size than it states');
  return content;
}

/**
 * Reads the headers of a frame and its blocks (RFC 8878, section 3.1.1).
 * @param {Uint8Array} plain
 */
function measureFrame(plain) {
  ensure(plain.length > 5 && viewOf(plain).getUint32(0, true) === FRAME_MAGIC, 'an object is not a zstd frame');
  let at = 5;
  /** @param {number} size */
  const number = (size) => {
    ensure(at + size <= plain.length, 'a frame is cut off');
    at += size;
    return plain.subarray(at - size, at).reduceRight((sum, byte) => sum * 256 + byte, 0);
  };
  const flags = plain[4];
  const singleSegment = Boolean(flags & 0x20);
  const window = singleSegment ? 0 : number(1);
  ensure(2 ** (10 + (window >> 3)) * (1 + (window & 7) / 8) <= WINDOW_SIZE_MAX, 'the window of a frame is too large');
  ensure(number([0, 1, 2, 4][flags & 3]) === 0, 'a frame needs a dictionary');
  const sizeBytes = [Number(singleSegment), 2, 4, 8][flags >> 6];
  ensure(sizeBytes, 'a frame does not state its size');
  const contentSize = number(sizeBytes) + (sizeBytes === 2 ? 256 : 0);
  for (let last = 0; !last; ) {
    const header = number(3);
    last = header & 1;
    at += ((header >> 1) & 3) === 1 ? 1 : header >> 3;
  }
  number(flags & 4);
  return { contentSize, end: at };
}

/**
 * @param {Uint8Array} plain
 * @param {number} start
 */
function isPadding(plain, start) {
  const exponent = 31 - Math.clz32(start + 8);
  const step = 2 ** (exponent - (32 - Math.clz32(exponent)));
  if (plain.length !== Math.ceil((start + 8) / step) * step) return false;
  const view = viewOf(plain);
  if (view.getUint32(start, true) !== PADDING_MAGIC || view.getUint32(start + 4, true) !== plain.length - start - 8) return false;
  for (let at = start + 8; at < plain.length; at++) if (plain[at]) return false;
  return true;
}
