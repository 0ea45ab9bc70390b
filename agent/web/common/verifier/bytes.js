// Encodings, hashes and signatures for the verifier. Each decoder accepts only the canonical form.

const FIELD_PRIME = 2n ** 255n - 19n;
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;
const ORDER_8_Y = 0x7a03ac9277fdc74ec6cc392cfa53202a0f67100d760b3cba4fd84d3d706a17c7n;
/** Y coordinates of the eight points of small order. */
const SMALL_ORDER_Y = [0n, 1n, FIELD_PRIME - 1n, ORDER_8_Y, FIELD_PRIME - ORDER_8_Y];
const CBOR_DEPTH_MAX = 16;

/** Reason for a refusal. Only the code `invalid` means that the data is false; docs/console.md lists the others. */
export class VerifyError extends Error {
  constructor(message, code = 'invalid') {
    super(message);
    this.code = code;
  }
}

export function ensure(condition, message, code) {
  if (!condition) throw new VerifyError(message, code);
}

export const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
export const equal = (left, right) => left.length === right.length && left.every((byte, index) => byte === right[index]);
export const bigEndian = (bytes) => BigInt(`0x${toHex(bytes)}`);
const littleEndian = (bytes) => bigEndian(bytes.toReversed());

/** Joins lists of bytes, and texts in UTF-8. */
export function join(...parts) {
  const lists = parts.map((part) => (typeof part === 'string' ? new TextEncoder().encode(part) : part));
  const joined = new Uint8Array(lists.reduce((length, list) => length + list.length, 0));
  for (let index = 0, offset = 0; index < lists.length; offset += lists[index++].length) joined.set(lists[index], offset);
  return joined;
}

export function toText(bytes) {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
  ensure(equal(join(text), bytes), 'the text is not UTF-8');
  return text;
}

export function fromBase64(text) {
  ensure(/^[A-Za-z0-9+/]*={0,2}$/.test(text) && text.length % 4 === 0 && btoa(atob(text)) === text, 'the Base64 is not canonical');
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

export class Cid {
  constructor(bytes) {
    this.bytes = bytes;
  }

  /** Returns the CID as version 1 in base32. */
  toString() {
    const bytes = this.bytes[0] === 0x12 ? join([1, 0x70], this.bytes) : this.bytes;
    const bits = Array.from(bytes, (byte) => byte.toString(2).padStart(8, '0')).join('');
    return `b${bits.replace(/.{1,5}/g, (digit) => 'abcdefghijklmnopqrstuvwxyz234567'[parseInt(digit.padEnd(5, '0'), 2)])}`;
  }
}

/** Decodes the types of DAG-CBOR that logs use. Numbers above 2^53 lose precision. */
export function decodeCbor(bytes) {
  let offset = 0;
  function take(length) {
    ensure(length <= bytes.length - offset, 'the CBOR ends too early');
    return bytes.slice(offset, (offset += length));
  }
  function readArgument(short) {
    if (short < 24) return short;
    ensure(short < 28, 'the CBOR has an indefinite length');
    const value = Number(bigEndian(take(2 ** (short - 24))));
    ensure(value >= [24, 2 ** 8, 2 ** 16, 2 ** 32][short - 24], 'a number in the CBOR is longer than necessary');
    return value;
  }
  function readMap(count, depth) {
    const map = Object.create(null);
    for (let previous = ''; count > 0; count--) {
      const [start, key] = [offset, read(depth)];
      const encoded = toHex(bytes.slice(start, offset));
      ensure(typeof key === 'string' && encoded > previous, 'the keys in the CBOR are not sorted and unique');
      [previous, map[key]] = [encoded, read(depth)];
    }
    return map;
  }
  function read(depth) {
    ensure(depth < CBOR_DEPTH_MAX, 'the CBOR is nested too deeply');
    const [head] = take(1);
    const [type, argument] = [head >> 5, readArgument(head & 31)];
    if (type === 0) return argument;
    if (type === 2) return take(argument);
    if (type === 3) return toText(take(argument));
    if (type === 4 && argument < bytes.length) return Array.from({ length: argument }, () => read(depth + 1));
    if (type === 5) return readMap(argument, depth + 1);
    const link = type === 6 && argument === 42 && read(depth + 1);
    ensure(link instanceof Uint8Array && link[0] === 0 && isCid(link.slice(1)), 'the CBOR has an unknown type');
    return new Cid(link.slice(1));
  }
  const value = read(0);
  ensure(offset === bytes.length, 'bytes follow the CBOR');
  return value;
}

function isCid(bytes) {
  // Version 1 has two varints, the codec and the hash function, before the length of the digest.
  const parts = /^(?:12(?=20)|01(?:(?:(?:[89a-f].){1,9}(?!00))?[0-7].){2})(..)(.{0,128})$/.exec(toHex(bytes));
  return parts !== null && parseInt(parts[1], 16) * 2 === parts[2].length;
}

/** Replacements for WebCrypto, which a page can set: `sha256(bytes)`, and `verify(key, message, signature)` without the cofactor. */
export const fallbacks = {};

function webCrypto() {
  ensure(globalThis.crypto?.subtle, 'this page has no WebCrypto', 'unsupported');
  return crypto.subtle;
}

export async function sha256(...parts) {
  if (fallbacks.sha256 && !globalThis.crypto?.subtle) return fallbacks.sha256(join(...parts));
  return new Uint8Array(await webCrypto().digest('SHA-256', join(...parts)));
}

/** Returns false if a point has small order or is not canonical. Browsers differ in which of these points they accept. */
export function isStrongPoint(bytes) {
  const y = bytes.length === 32 ? littleEndian(bytes) % 2n ** 255n : 0n;
  return y < FIELD_PRIME && !SMALL_ORDER_Y.includes(y);
}

/** Returns true if a signature of ML-DSA-44 is valid. Throws if the browser lacks that algorithm. */
export async function verifyMlDsa(key, message, signature) {
  if (fallbacks.verifyMlDsa) return fallbacks.verifyMlDsa(key, message, signature);
  const imported = await webCrypto().importKey('raw-public', key, 'ML-DSA-44', false, ['verify']).catch(() => undefined);
  ensure(imported, 'this browser cannot check ML-DSA-44 signatures', 'unsupported');
  return webCrypto().verify('ML-DSA-44', imported, signature, message);
}

/** Returns true if an Ed25519 signature passes the strict check. Throws if the browser has no Ed25519. */
export async function verifySignature(key, message, signature) {
  if (signature.length !== 64 || littleEndian(signature.slice(32)) >= GROUP_ORDER) return false;
  if (!isStrongPoint(key) || !isStrongPoint(signature.slice(0, 32))) return false;
  try {
    const imported = await webCrypto().importKey('raw', key, 'Ed25519', false, ['verify']);
    return await webCrypto().verify('Ed25519', imported, signature, message);
  } catch (error) {
    if (fallbacks.verify) return fallbacks.verify(key, message, signature);
    ensure(error.name === 'DataError', 'this browser cannot check Ed25519 signatures', 'unsupported');
    return false;
  }
}
