// The capsule (docs/format.md, section 5).

import { ReadError, ensure } from './errors.js';
import { nativeIdentity } from './identities.js';
import { readVersion, splitLines } from './lines.js';

const IDENTITIES_MAX = 4096;

/**
 * Returns the class identities, the latest epoch first.
 * @param {Uint8Array} bytes
 */
export function parseCapsule(bytes) {
  readVersion(bytes, '# souverain capsule', [1]);
  const lines = splitLines(bytes, 'capsule').slice(1);
  ensure(lines.length > 0 && lines.length <= 2 * IDENTITIES_MAX, 'the capsule has no or too many identities');
  const identities = [];
  let previous = { name: '', epoch: 0n };
  for (let i = 0; i < lines.length; i += 2) {
    const match = /^# class ([a-z0-9-]{1,32}) epoch ([1-9][0-9]{0,18})$/.exec(lines[i]);
    ensure(match && /^AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{58}$/.test(lines[i + 1]), 'the capsule has an invalid line');
    const [name, epoch] = [match[1], BigInt(match[2])];
    ensure(name === previous.name ? epoch > previous.epoch : name > previous.name, 'the identities of the capsule are not in order');
    previous = { name, epoch };
    try {
      identities.push(nativeIdentity(lines[i + 1]));
    } catch {
      throw new ReadError('malformed', 'the capsule has an invalid identity');
    }
  }
  return identities.reverse();
}
