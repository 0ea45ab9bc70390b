// Makes key files. It imports nothing that reads snapshots, so that the portal stays small.

import { findIdentities, generateHybridIdentity, generateX25519Identity, identityToRecipient, nativeIdentity } from './identities.js';
import { editorText } from './text.js';

/**
 * Returns the text of a new key file, as `age-keygen` writes it, and its public key.
 * @param {{ postQuantum?: boolean }} [options]
 */
export async function newKey({ postQuantum = false } = {}) {
  const identity = await (postQuantum ? generateHybridIdentity() : generateX25519Identity());
  const recipient = await identityToRecipient(identity);
  const created = new Date().toISOString().replace(/\.\d+/, '');
  return { text: `# created: ${created}\n# public key: ${recipient}\n${identity}\n`, recipient };
}

/**
 * Returns the public keys of a key file without a passphrase.
 * @param {Uint8Array} file
 */
export async function recipientsOf(file) {
  const identities = findIdentities(editorText(file));
  identities.forEach(nativeIdentity);
  return Promise.all(identities.map((identity) => identityToRecipient(identity)));
}
