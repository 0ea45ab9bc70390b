// The key files and passphrases of users (docs/keys.md).

/** @import { Bytes, Keys } from './types.js' */
import { base64 } from '@scure/base';
import { decrypt, hasPassphrase, isAge } from './age.js';
import { utf8 } from './bytes.js';
import { ReadError } from './errors.js';
import { findIdentities, nativeIdentity, passphraseIdentity } from './identities.js';
import { sshIdentity } from './ssh.js';
import { editorText } from './text.js';

/** The size of the largest capsule. */
export const KEY_FILE_SIZE_MAX = 4 << 20;

/**
 * Reads a file with identities, an SSH key or a capsule. A capsule stays encrypted until `openSnapshot`, unless `keys` are given.
 * @param {Uint8Array} file
 * @param {string} [passphrase]
 * @param {Keys} [keys]
 * @returns {Promise<Keys>}
 */
export async function readKeyFile(file, passphrase, keys) {
  if (file.length > KEY_FILE_SIZE_MAX) throw new ReadError('not-a-key', 'the file is too large for a key');
  const armor = isAge(file) ? undefined : findArmor(editorText(file));
  const encrypted = armor?.label === 'AGE ENCRYPTED FILE' ? armor.bytes : file;
  if (!isAge(encrypted)) return readPlain(file, passphrase);
  try {
    if (hasPassphrase(encrypted)) return await readPlain(await unlock(encrypted, passphrase ? passphraseKeys(passphrase) : keys), passphrase);
    return keys ? await readPlain(await unlock(encrypted, keys)) : { identities: [], capsule: encrypted.slice() };
  } catch (error) {
    throw error instanceof ReadError && error.code === 'changed' ? new ReadError('not-a-key', 'the key file is damaged') : error;
  }
}

/**
 * Tries both Unicode forms of accents, because keyboards differ.
 * @param {string} passphrase
 * @returns {Keys}
 */
export function passphraseKeys(passphrase) {
  const forms = new Set([passphrase, passphrase.normalize('NFC'), passphrase.normalize('NFD')]);
  return { identities: [...forms].map(passphraseIdentity), hasPassphrase: true };
}

/**
 * @param {Keys[]} all
 * @returns {Keys}
 */
export function joinKeys(...all) {
  return {
    identities: all.flatMap(({ identities }) => identities),
    capsule: all.findLast(({ capsule }) => capsule)?.capsule,
    hasPassphrase: all.some((keys) => keys.hasPassphrase),
  };
}

/**
 * Decrypts a file of the user, with errors that tell keys and passphrases apart.
 * @param {Uint8Array} file
 * @param {Keys} [keys]
 * @returns {Promise<Bytes>}
 */
export async function unlock(file, keys) {
  const needsPassphrase = hasPassphrase(file);
  if (needsPassphrase && !keys?.hasPassphrase) throw new ReadError('needs-passphrase', 'the file has a passphrase');
  try {
    return await decrypt(file, keys?.identities ?? []);
  } catch (error) {
    if (needsPassphrase && error instanceof ReadError && error.code === 'wrong-key') throw new ReadError('wrong-passphrase', 'the passphrase is wrong');
    throw error;
  }
}

/**
 * @param {Uint8Array} file
 * @param {string} [passphrase]
 * @returns {Promise<Keys>}
 */
async function readPlain(file, passphrase) {
  const text = editorText(file).trim();
  if (text.startsWith('# souverain capsule ')) return { identities: [], capsule: utf8(`${text}\n`) };
  const armor = findArmor(text);
  if (armor?.label.endsWith('PRIVATE KEY')) return { identities: [await sshIdentity(armor.label, armor.bytes, passphrase)] };
  if (text.startsWith('PuTTY-User-Key-File')) throw new ReadError('unsupported-key', 'the key is in the format of PuTTY');
  return { identities: findIdentities(text).map(nativeIdentity) };
}

/** @param {string} text */
function findArmor(text) {
  const begin = /-----BEGIN ([A-Z0-9 ]{1,40})-----/.exec(text);
  if (!begin) return undefined;
  const [body] = text.slice(begin.index + begin[0].length).split(`-----END ${begin[1]}-----`);
  if (body.includes('Proc-Type:')) throw new ReadError('unsupported-key', 'the key is encrypted in the old format of OpenSSL');
  try {
    return { label: begin[1], bytes: /** @type {Bytes} */ (base64.decode(body.replace(/\s/g, ''))) };
  } catch {
    throw new ReadError('not-a-key', 'the key file is damaged');
  }
}
