import { viewOf } from './bytes.js';

const C1 = 0x87c37b91114253d5n;
const C2 = 0x4cf5ad432745937fn;

/** @param {bigint} value */
const wrap = (value) => BigInt.asUintN(64, value);

/** @type {(value: bigint, bits: bigint) => bigint} */
const rotate = (value, bits) => wrap((value << bits) | (value >> (64n - bits)));

/**
 * Returns the first half of MurmurHash3 x64 128 with seed 0, big-endian.
 * @param {Uint8Array} bytes
 */
export function murmur64(bytes) {
  const padded = new Uint8Array(bytes.length + 16);
  padded.set(bytes);
  const words = viewOf(padded);
  let [h1, h2] = [0n, 0n];
  for (let at = 0; at < bytes.length; at += 16) {
    const whole = at + 16 <= bytes.length;
    h1 ^= wrap(rotate(wrap(words.getBigUint64(at, true) * C1), 31n) * C2);
    if (whole) h1 = wrap((rotate(h1, 27n) + h2) * 5n + 0x52dce729n);
    h2 ^= wrap(rotate(wrap(words.getBigUint64(at + 8, true) * C2), 33n) * C1);
    if (whole) h2 = wrap((rotate(h2, 31n) + h1) * 5n + 0x38495ab5n);
  }
  const length = BigInt(bytes.length);
  h1 = wrap((h1 ^ length) + (h2 ^ length));
  h2 = wrap((h2 ^ length) + h1);
  const hash = new Uint8Array(8);
  viewOf(hash).setBigUint64(0, wrap(mix(h1) + mix(h2)));
  return hash;
}

/** @param {bigint} value */
function mix(value) {
  value = wrap((value ^ (value >> 33n)) * 0xff51afd7ed558ccdn);
  value = wrap((value ^ (value >> 33n)) * 0xc4ceb9fe1a85ec53n);
  return value ^ (value >> 33n);
}
