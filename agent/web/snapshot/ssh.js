// SSH keys as identities of age: Ed25519 and RSA, in the format of OpenSSH, and RSA in PEM.

/** @import { Bytes, Identity } from './types.js' */
import { cbc, ctr, gcm } from '@noble/ciphers/aes.js';
import { chacha20poly1305 } from '@noble/ciphers/chacha.js';
import { ed25519, x25519 } from '@noble/curves/ed25519.js';
import { bytesToNumberBE, numberToVarBytesBE } from '@noble/curves/utils.js';
import { hkdf } from '@noble/hashes/hkdf.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { base64nopad, base64urlnopad } from '@scure/base';
import bcrypt from 'bcrypt-pbkdf';
import { concat, latin1, utf8, viewOf } from './bytes.js';
import { ReadError } from './errors.js';

const BCRYPT_ROUNDS_MAX = 2048;
const RSA_OAEP = { name: 'RSA-OAEP', hash: 'SHA-256' };
/** The version and the algorithm of an RSA key in PKCS #8. */
const PKCS8_RSA = [2, 1, 0, 0x30, 13, 6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 13, 1, 1, 1, 5, 0];

/** @type {Map<string, { keySize: number, ivSize: number, open: (key: Bytes, iv: Bytes) => { decrypt(bytes: Uint8Array): Uint8Array } }>} */
const CIPHERS = new Map([
  ['aes128-ctr', { keySize: 16, ivSize: 16, open: (key, iv) => ctr(key, iv) }],
  ['aes192-ctr', { keySize: 24, ivSize: 16, open: (key, iv) => ctr(key, iv) }],
  ['aes256-ctr', { keySize: 32, ivSize: 16, open: (key, iv) => ctr(key, iv) }],
  ['aes256-cbc', { keySize: 32, ivSize: 16, open: (key, iv) => cbc(key, iv, { disablePadding: true }) }],
  ['aes256-gcm@openssh.com', { keySize: 32, ivSize: 12, open: (key, iv) => gcm(key, iv) }],
]);

/**
 * @param {string} label the words after `BEGIN`
 * @param {Bytes} bytes
 * @param {string} [passphrase]
 * @returns {Promise<Identity>}
 */
export async function sshIdentity(label, bytes, passphrase) {
  try {
    if (label === 'OPENSSH PRIVATE KEY') return await readOpenSsh(new Wire(bytes), passphrase);
    if (label === 'RSA PRIVATE KEY') {
      const pkcs8 = der(0x30, concat([PKCS8_RSA, der(4, bytes)]));
      return rsaIdentity(await webCrypto().importKey('pkcs8', pkcs8, RSA_OAEP, false, ['decrypt']));
    }
  } catch (error) {
    throw error instanceof ReadError ? error : new ReadError('not-a-key', 'the SSH key is damaged');
  }
  throw unsupported();
}

const unsupported = () => new ReadError('unsupported-key', 'age cannot use this kind of key');
const wrongPassphrase = () => new ReadError('wrong-passphrase', 'the passphrase of the SSH key is wrong');

/** @type {(tag: number, content: Uint8Array) => Bytes} */
const der = (tag, content) => concat([[tag, 0x82, content.length >> 8, content.length & 255], content]);

function webCrypto() {
  if (!crypto.subtle) throw new ReadError('unsupported-key', 'an RSA key needs a page from a file or from HTTPS');
  return crypto.subtle;
}

/**
 * @param {Wire} file
 * @param {string} [passphrase]
 */
async function readOpenSsh(file, passphrase) {
  if (latin1(file.take(15)) !== 'openssh-key-v1\0') throw new RangeError('no magic');
  const [cipher, kdf, options, count, publicKey] = [file.text(), file.text(), file.bytes(), file.number(), file.bytes()];
  const type = new Wire(publicKey).text();
  if (count !== 1 || !['ssh-ed25519', 'ssh-rsa'].includes(type) || !['none', 'bcrypt'].includes(kdf)) throw unsupported();
  const stored = concat([file.bytes(), cipher.includes('gcm') ? file.take(16) : []]);
  const secret = new Wire(cipher === 'none' ? stored : decryptSecret(stored, cipher, new Wire(options), passphrase));
  if (secret.number() !== secret.number()) throw cipher === 'none' ? new RangeError('wrong check') : wrongPassphrase();
  secret.text();
  if (type === 'ssh-ed25519') return ed25519Identity(publicKey, [secret.bytes(), secret.bytes()][1].slice(0, 32));
  const [n, e, d, qi, p, q] = Array.from({ length: 6 }, () => bytesToNumberBE(secret.bytes()));
  const numbers = Object.entries({ n, e, d, qi, p, q, dp: d % (p - 1n), dq: d % (q - 1n) });
  const jwk = Object.fromEntries(numbers.map(([name, value]) => [name, base64urlnopad.encode(numberToVarBytesBE(value))]));
  return rsaIdentity(await webCrypto().importKey('jwk', { kty: 'RSA', ...jwk }, RSA_OAEP, false, ['decrypt']));
}

/**
 * @param {Uint8Array} stored
 * @param {string} name
 * @param {Wire} options
 * @param {string} [passphrase]
 */
function decryptSecret(stored, name, options, passphrase) {
  const [cipher, salt, rounds] = [CIPHERS.get(name), options.bytes(), options.number()];
  if (!cipher || rounds > BCRYPT_ROUNDS_MAX) throw unsupported();
  if (!passphrase) throw new ReadError('needs-passphrase', 'the SSH key has a passphrase');
  const [typed, derived] = [utf8(passphrase), new Uint8Array(cipher.keySize + cipher.ivSize)];
  bcrypt.pbkdf(typed, typed.length, salt, salt.length, derived, derived.length, rounds);
  try {
    return cipher.open(derived.slice(0, cipher.keySize), derived.slice(cipher.keySize)).decrypt(stored);
  } catch {
    throw wrongPassphrase();
  }
}

/**
 * @param {Uint8Array} publicKey in the wire format of SSH
 * @param {Uint8Array} seed
 * @returns {Identity}
 */
function ed25519Identity(publicKey, seed) {
  const label = utf8('age-encryption.org/v1/ssh-ed25519');
  const secret = ed25519.utils.toMontgomerySecret(seed);
  const tag = base64nopad.encode(sha256(publicKey).subarray(0, 4));
  return {
    unwrapFileKey(stanzas) {
      for (const { args, body } of stanzas.filter(({ args }) => args[0] === 'ssh-ed25519' && args[1] === tag)) {
        const share = base64nopad.decode(args[2]);
        const shared = x25519.getSharedSecret(hkdf(sha256, new Uint8Array(0), publicKey, label, 32), x25519.getSharedSecret(secret, share));
        const key = hkdf(sha256, shared, concat([share, x25519.getPublicKey(secret)]), label, 32);
        try {
          return chacha20poly1305(key, new Uint8Array(12)).decrypt(body);
        } catch {
          // Another key can have the same short tag.
        }
      }
      return null;
    },
  };
}

/**
 * @param {CryptoKey} key
 * @returns {Identity}
 */
function rsaIdentity(key) {
  const algorithm = { name: 'RSA-OAEP', label: utf8('age-encryption.org/v1/ssh-rsa') };
  return {
    async unwrapFileKey(stanzas) {
      for (const { body } of stanzas.filter(({ args }) => args[0] === 'ssh-rsa')) {
        const fileKey = await crypto.subtle.decrypt(algorithm, key, body.slice()).catch(() => null);
        if (fileKey) return new Uint8Array(fileKey);
      }
      return null;
    },
  };
}

/** A reader of the wire format of SSH. */
class Wire {
  #rest;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.#rest = bytes;
  }

  /** @param {number} size */
  take(size) {
    if (size > this.#rest.length) throw new RangeError('cut off');
    const taken = this.#rest.subarray(0, size);
    this.#rest = this.#rest.subarray(size);
    return taken;
  }

  number() {
    return viewOf(this.take(4)).getUint32(0);
  }

  bytes() {
    return this.take(this.number());
  }

  text() {
    return latin1(this.bytes());
  }
}
