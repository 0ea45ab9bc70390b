// Keeps the user's keys, and tries them on a delivery.

import { readRange } from '../../snapshot/car.js';
import { joinKeys, KEY_FILE_SIZE_MAX, passphraseKeys, readKeyFile } from '../../snapshot/keys.js';
import { inspect, openSnapshot } from '../../snapshot/snapshot.js';
import { Problem, toProblem } from '../calls.js';
import { borrow } from '../lending.js';

/** @import { Keys, Ranges } from '../../snapshot/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Held, Inputs, Lent } from '../types.js' */

/**
 * The keys by the `id` of their file, so that each file can have its own passphrase. `problem` is that of a file that gave no key.
 * @type {{fromFiles: Map<number, Keys>, passphrase?: string, problem?: Problem}}
 */
let secrets = { fromFiles: new Map() };

/**
 * Returns true if there is a key or a passphrase.
 * @param {Pick<Inputs, 'keyFiles' | 'passphrase'>} request
 * @param {Context} context
 */
export async function useKeys({ keyFiles = [], passphrase }, { signal }) {
  /** @type {typeof secrets} */
  const next = { fromFiles: new Map(), passphrase };
  for (const file of keyFiles) {
    try {
      next.fromFiles.set(file.id, secrets.fromFiles.get(file.id) ?? await readKeyFile(await readKeyBytes(file), passphrase || undefined));
    } catch (error) {
      next.problem = toProblem(error);
    }
  }
  signal.throwIfAborted();
  if (next.problem && !next.fromFiles.size) throw next.problem;
  secrets = next;
  return Boolean(next.fromFiles.size || passphrase);
}

/** Returns all keys of the user. An erasure can need a newer key than the delivery to which it applies. */
export function allKeys(withPassphrase = true) {
  const { fromFiles, passphrase } = secrets;
  return joinKeys(...fromFiles.values(), ...(passphrase && withPassphrase ? [passphraseKeys(passphrase)] : []));
}

/**
 * @param {Held} delivery
 * @param {Lent[]} capsuleFiles
 */
export async function openDelivery(delivery, capsuleFiles) {
  const { place, root } = delivery;
  const { fromFiles, problem } = secrets;
  const { needs } = await inspect(place, root);
  const keys = allKeys(needs !== 'key');
  if (!fromFiles.size && !keys.hasPassphrase) throw new Problem(needs === 'passphrase' ? 'needs-passphrase' : 'needs-key');
  if (needs === 'capsule' && (capsuleFiles.length || keys.capsule)) {
    const givenAsKeys = [...fromFiles.values()].flatMap(({ capsule }) => (capsule ? [capsule] : []));
    return openWithCapsules(delivery, [...await Promise.all(capsuleFiles.map(readKeyBytes)), ...givenAsKeys], keys);
  }
  return openSnapshot(place, root, keys).catch((error) => {
    throw problem && error.code === 'wrong-key' ? problem : error;
  });
}

/**
 * Reads a whole file, unless it is too large to be what the user takes it for.
 * @param {Ranges} file
 * @param {string} code the problem of a file that is too large
 * @param {number} bytesMax
 */
export async function readSmall(file, code, bytesMax) {
  if (file.size > bytesMax) throw new Problem(code, `the file has more than ${bytesMax} bytes`);
  return readRange(file, 0, file.size);
}

/** @param {Lent} file */
const readKeyBytes = (file) => readSmall(borrow(file), 'not-a-key', KEY_FILE_SIZE_MAX);

/**
 * @param {Held} delivery
 * @param {Uint8Array[]} capsules
 * @param {Keys} keys
 */
async function openWithCapsules({ place, root }, capsules, keys) {
  let detail = '';
  for (const capsule of capsules) {
    try {
      return await openSnapshot(place, root, joinKeys(keys, await readKeyFile(capsule, undefined, keys)));
    } catch (error) {
      const { code, message } = toProblem(error);
      if (!/-key$|^needs-capsule$/.test(code)) throw error;
      detail = message;
    }
  }
  throw new Problem('wrong-capsule', detail);
}
