// Reads key files and pasted keys. No result contains a secret.

import { sha256 } from '@noble/hashes/sha2.js';
import { base64 } from '@scure/base';
import { decrypt } from '../snapshot/age.js';
import { concat, utf8 } from '../snapshot/bytes.js';
import { readKeyFile } from '../snapshot/keys.js';
import { recipientsOf } from '../snapshot/new-key.js';
import { editorText } from '../snapshot/text.js';

/** Line with a public key. The comment of an SSH key can name a person, so it is left out. */
const PUBLIC_KEY = /^[ \t]*(?:recipient: |[Pp]ublic key: )?(age1[0-9a-z]+|ssh-(?:ed25519|rsa) AAAA[0-9A-Za-z+/=]+)(?:\s|$)/m;

/**
 * Returns the first public key in a text, or that of a key file. Returns nothing for a secret key of SSH, and for an encrypted file.
 * @param {Uint8Array<ArrayBuffer>} bytes
 */
export async function publicKeyIn(bytes) {
  const text = editorText(bytes);
  const written = PUBLIC_KEY.exec(text)?.[1];
  if (written) return { recipient: written, isSecret: false };
  if (/-----BEGIN |^age-encryption\.org|^PuTTY-/.test(text)) return undefined;
  return { recipient: (await recipientsOf(bytes))[0], isSecret: true };
}

/**
 * Returns the solution of a challenge, as docs/delivery-protocol.md defines it. It is a hash, so the server cannot have other files decrypted.
 * @param {{subscription: string, challenge: string}} task
 * @param {Uint8Array<ArrayBuffer>} bytes the key file
 * @param {string} [passphrase]
 */
export async function solveChallenge({ subscription, challenge }, bytes, passphrase) {
  const { identities } = await readKeyFile(bytes, passphrase);
  const secret = await decrypt(Uint8Array.from(base64.decode(challenge)), identities);
  return base64.encode(sha256(concat([utf8('souverain/challenge/v1\n'), base64.decode(subscription), secret])));
}
