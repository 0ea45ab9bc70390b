// The native identities of age. The package exports neither their classes nor the switch for WebCrypto.

/** @import { Identity, Stanza } from './types.js' */
import { bech32 } from '@scure/base';
import { HybridIdentity, ScryptIdentity, X25519Identity } from '../node_modules/age-encryption/dist/recipients.js';
import { forceWebCryptoOff } from '../node_modules/age-encryption/dist/x25519.js';
import { concat } from './bytes.js';
import { ReadError } from './errors.js';

export { generateHybridIdentity, generateX25519Identity, identityToRecipient } from '../node_modules/age-encryption/dist/recipients.js';

/** 2^20 takes 1 GiB of memory. */
const SCRYPT_WORK_FACTOR_MAX = 20;
/** The bytes before an X25519 key in PKCS #8. */
const PKCS8_X25519 = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x6e, 4, 0x22, 4, 0x20];

// Pages from plain HTTP have no WebCrypto, and the package would not notice.
forceWebCryptoOff(!crypto.subtle);

/**
 * @param {string} text
 * @returns {Identity}
 */
export function nativeIdentity(text) {
  try {
    return text.startsWith('AGE-SECRET-KEY-PQ-') ? new HybridIdentity(text) : x25519Identity(text);
  } catch {
    // The error of the package would contain the key.
    throw new ReadError('mistyped-key', 'a key has a wrong checksum');
  }
}

/**
 * @param {string} passphrase
 * @returns {Identity}
 */
export function passphraseIdentity(passphrase) {
  return {
    unwrapFileKey(/** @type {Stanza[]} */ stanzas) {
      if (stanzas.some(({ args }) => args[0] === 'scrypt' && Number(args[2]) > SCRYPT_WORK_FACTOR_MAX)) throw tooMuchMemory();
      try {
        return new ScryptIdentity(passphrase).unwrapFileKey(stanzas);
      } catch (error) {
        throw error instanceof RangeError ? tooMuchMemory() : error;
      }
    },
  };
}

/**
 * Returns the native identities in a text, wherever they stand: people paste them into letters and documents.
 * @param {string} text
 */
export function findIdentities(text) {
  // A text that only mentions the prefix has no key. RECOVER.md, which is in each snapshot, does so.
  const found = (text.match(/AGE-SECRET-KEY-(?:PQ-)?[0-9A-Z]{3,}/gi) ?? []).map((key) => key.toUpperCase());
  if (found.length) return found;
  if (/AGE-PLUGIN-/i.test(text)) throw new ReadError('plugin-key', 'the key needs an age plugin, which a browser cannot run');
  if (/^\s*(age1[a-z0-9]{50}|ssh-(ed25519|rsa) )/m.test(text)) throw new ReadError('public-key', 'the file has only a public key');
  throw new ReadError('not-a-key', 'the file has no key');
}

/**
 * Imports the key at its first use. The package would import it for each file.
 * @param {string} text
 * @returns {Identity}
 */
function x25519Identity(text) {
  const { prefix, bytes } = bech32.decodeToBytes(text);
  if (prefix !== 'age-secret-key-' || bytes.length !== 32) throw new RangeError('not an X25519 identity');
  const importKey = async () => crypto.subtle.importKey('pkcs8', concat([PKCS8_X25519, bytes]), 'X25519', false, ['deriveBits']);
  /** @type {Promise<X25519Identity> | undefined} */
  let identity;
  return {
    async unwrapFileKey(stanzas) {
      // Older browsers have no X25519.
      identity ??= importKey().catch(() => text).then((key) => new X25519Identity(key));
      return (await identity).unwrapFileKey(stanzas);
    },
  };
}

const tooMuchMemory = () => new ReadError('unsupported', 'the passphrase needs more memory than this browser has');
