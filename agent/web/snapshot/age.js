// Decrypts binary age files (docs/format.md, section 4). The library's own decrypter has no error codes, and copies each chunk twice.

/** @import { Bytes, Identity } from './types.js' */
import { chacha20poly1305 } from '@noble/ciphers/chacha.js';
import { hkdf } from '@noble/hashes/hkdf.js';
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { base64nopad } from '@scure/base';
import { LF, equal, latin1, startsWith, utf8, viewOf } from './bytes.js';
import { ReadError } from './errors.js';

const MAGIC = utf8('age-encryption.org/');
const NONCE_SIZE = 16;
const TAG_SIZE = 16;
const CHUNK_SIZE = 64 << 10;
const BODY_LINE_SIZE = 64;

/** @param {Uint8Array} file */
export const isAge = (file) => startsWith(file, MAGIC);

/** @param {Uint8Array} file */
export const hasPassphrase = (file) => parseHeader(file).stanzas.some(({ args }) => args[0] === 'scrypt');

/**
 * Moves the identity that fits to the front, because the next file probably has the same one.
 * @param {Uint8Array} file
 * @param {Identity[]} identities
 * @returns {Promise<Bytes>}
 */
export async function decrypt(file, identities) {
  const { stanzas, signed, mac, end } = parseHeader(file);
  for (const identity of [...identities]) {
    const fileKey = await Promise.resolve()
      .then(() => identity.unwrapFileKey(stanzas))
      .catch((error) => Promise.reject(error instanceof ReadError ? error : damaged('has an invalid stanza')));
    if (!fileKey) continue;
    identities.unshift(...identities.splice(identities.indexOf(identity), 1));
    if (!equal(hmac(sha256, hkdf(sha256, fileKey, undefined, utf8('header'), 32), signed), mac)) throw damaged('has a wrong header');
    const key = hkdf(sha256, fileKey, file.subarray(end, end + NONCE_SIZE), utf8('payload'), 32);
    return decryptPayload(key, file.subarray(end + NONCE_SIZE));
  }
  throw new ReadError('wrong-key', 'no key fits');
}

/** @param {string} problem */
const damaged = (problem) => new ReadError('changed', `an encrypted file ${problem}`);

/** @param {Uint8Array} file */
function parseHeader(file) {
  let at = 0;
  const nextLine = () => {
    const end = file.indexOf(LF, at);
    if (end < 0) throw damaged('is cut off');
    const line = latin1(file.subarray(at, end));
    at = end + 1;
    return line;
  };
  if (!isAge(file)) throw damaged('is not in the binary format of age');
  const version = nextLine().slice(MAGIC.length);
  if (version !== 'v1') throw /^v\d+$/.test(version) ? new ReadError('unknown-version', `age ${version} is unknown`) : damaged('has no version');
  const stanzas = [];
  for (;;) {
    const start = at;
    const line = nextLine();
    if (line.startsWith('--- ')) return { stanzas, signed: file.subarray(0, start + 3), mac: fromBase64(line.slice(4)), end: at };
    const [arrow, ...args] = line.split(' ');
    if (arrow !== '->' || !args.length || !args.every((arg) => /^[!-~]+$/.test(arg))) throw damaged('has an invalid stanza');
    let [body, part] = ['', ''];
    do body += part = nextLine();
    while (part.length === BODY_LINE_SIZE);
    if (part.length > BODY_LINE_SIZE) throw damaged('has an invalid stanza');
    stanzas.push({ args, body: fromBase64(body) });
  }
}

/** @param {string} text */
function fromBase64(text) {
  try {
    return base64nopad.decode(text);
  } catch {
    throw damaged('has invalid Base64');
  }
}

/**
 * @param {Uint8Array} key
 * @param {Uint8Array} payload
 */
function decryptPayload(key, payload) {
  const chunks = Math.ceil(payload.length / (CHUNK_SIZE + TAG_SIZE));
  const lastSize = payload.length - (chunks - 1) * (CHUNK_SIZE + TAG_SIZE) - TAG_SIZE;
  if (chunks === 0 || lastSize < (chunks > 1 ? 1 : 0)) throw damaged('is cut off');
  const plain = new Uint8Array(payload.length - chunks * TAG_SIZE);
  // The cipher is much faster on aligned bytes.
  const aligned = new Uint8Array(Math.min(payload.length, CHUNK_SIZE + TAG_SIZE));
  for (let i = 0; i < chunks; i++) {
    const nonce = new Uint8Array(12);
    viewOf(nonce).setUint32(7, i);
    nonce[11] = Number(i === chunks - 1);
    const chunk = payload.subarray(i * (CHUNK_SIZE + TAG_SIZE), (i + 1) * (CHUNK_SIZE + TAG_SIZE));
    aligned.set(chunk);
    try {
      chacha20poly1305(key, nonce).decrypt(aligned.subarray(0, chunk.length), plain.subarray(i * CHUNK_SIZE, (i + 1) * CHUNK_SIZE));
    } catch {
      throw damaged('is damaged');
    }
  }
  return plain;
}
