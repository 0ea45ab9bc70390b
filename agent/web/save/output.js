/** @import { Bytes } from '../snapshot/types.js' */
import { utf8 } from '../snapshot/bytes.js';

const CHUNK_SIZE = 1 << 20;

/** A growing buffer. Hot loops call `reserve`, and then write to `bytes` and `length` themselves. */
export class Output {
  /** @type {Bytes} */
  bytes = new Uint8Array(0);
  length = 0;

  /** @param {number} size */
  reserve(size) {
    if (this.length + size <= this.bytes.length) return;
    const larger = new Uint8Array(Math.max(this.length + size, 2 * this.bytes.length, 4096));
    larger.set(this.bytes.subarray(0, this.length));
    this.bytes = larger;
  }

  /** @param {number} byte */
  byte(byte) {
    this.reserve(1);
    this.bytes[this.length++] = byte;
  }

  /** @param {Uint8Array} bytes */
  write(bytes) {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** @param {string} text */
  text(text) {
    this.write(utf8(text));
  }

  get isFull() {
    return this.length >= CHUNK_SIZE;
  }

  /** Returns a copy of the content, and empties the buffer. */
  take() {
    const chunk = this.bytes.slice(0, this.length);
    this.length = 0;
    return chunk;
  }
}
