// Builds pages of the API from the log in tests/vectors/log, without the code under test.

import { createHash, createPrivateKey, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { projectPath } from './browser.js';

export const vector = (name) => readFileSync(projectPath('tests/vectors/log', name), 'utf8');
export const rowsOf = (name) => vector(name).trim().split('\n').map((line) => line.split(' '));
export const ENTRIES = rowsOf('entries.txt').map((row) => Buffer.from(row[4], 'hex'));
export const KEYS = rowsOf('keys.txt').filter(([kind]) => kind === 'log').map((row) => row[2]);

/** Returns a page with all entries. With `epoch`, that key signs a new checkpoint. */
export function logPage({ entries = ENTRIES, controls = [0, 3, 6], epoch } = {}) {
  const checkpoint = epoch ? signCheckpoint(entries, epoch) : vector('checkpoint');
  const items = entries.map((entry, seq) => {
    const hashes = inclusion(entries, seq).map((hash) => `${hash.toString('base64')}\n`).join('');
    return { seq, proof: `c2sp.org/tlog-proof@v1\nextra ${entry.toString('base64')}\nindex ${seq}\n${hashes}\n${checkpoint}` };
  });
  return { controls: controls.map((seq) => items[seq]), items: items.toReversed() };
}

/** Changes the last bit of the entry in a proof. The entry stays well-formed. */
export function tamper(proof) {
  return proof.replace(/(?<=^extra ).+/m, (text) => {
    const bytes = Buffer.from(text, 'base64');
    bytes[bytes.length - 1] ^= 1;
    return bytes.toString('base64');
  });
}

/** Replaces hexadecimal digits in an entry, and signs it again with the secret key whose bytes are all `seed`. */
export function forge(index, pattern, replacement, seed) {
  const entry = Buffer.from(ENTRIES[index].toString('hex').replace(pattern, replacement), 'hex');
  signWith(seed, join('souverain/log-entry/v1\n', [entry[0] - 1], entry.subarray(1, 9), entry.subarray(79))).copy(entry, 15);
  return entry;
}

const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const sha256 = (...parts) => createHash('sha256').update(join(...parts)).digest();
const root = (entries) => (entries.length === 1 ? sha256([0], entries[0]) : sha256([1], ...halves(entries).map(root)));

function halves(entries) {
  const half = 2 ** Math.ceil(Math.log2(entries.length) - 1);
  return [entries.slice(0, half), entries.slice(half)];
}

function inclusion(entries, index) {
  if (entries.length === 1) return [];
  const [left, right] = halves(entries);
  return index < left.length ? [...inclusion(left, index), root(right)] : [...inclusion(right, index - left.length), root(left)];
}

function signWith(seed, message) {
  const key = join(Buffer.from('302e020100300506032b657004220420', 'hex'), Buffer.alloc(32, seed));
  return sign(null, message, createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
}

function signCheckpoint(entries, epoch) {
  const [origin, id] = KEYS[epoch - 1].split('+');
  const body = `${origin}\n${entries.length}\n${root(entries).toString('base64')}\n`;
  return `${body}\n— ${origin} ${join(Buffer.from(id, 'hex'), signWith(epoch, join(body))).toString('base64')}\n`;
}
