// Bundles of the log in tests/vectors/log: true ones, forged ones, and those that the reader cannot judge.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { ed25519 } from '@noble/curves/ed25519.js';
import { bytesToNumberLE, concatBytes, numberToBytesLE } from '@noble/curves/utils.js';
import { sha512 } from '@noble/hashes/sha2.js';
import { verifySignature } from '../common/verifier.js';
import { decodeCbor } from '../common/verifier/bytes.js';
import { VerifyError, findSigner, verifyBundle } from '../log/index.js';
import { ENTRIES, encodeBundle, encodeCbor, vectorBundle, vectorLines, vectorText } from './bundles.js';
import { Scratch, seeded, vector } from './support.js';

const KEYS = vectorLines('keys.txt').filter(([kind]) => kind === 'log').map((fields) => fields[2]);
const key = KEYS[2];

/** Returns `valid`, or the code of the refusal. */
async function verdict(file, trust = { key }) {
  return verifyBundle(file, trust).then(() => 'valid', (error) => (error instanceof VerifyError ? error.code : Promise.reject(error)));
}

function changed(change, ...range) {
  const bundle = vectorBundle(...range);
  change(bundle);
  return encodeBundle(bundle);
}

test('verifies each range with each key, and marks the revoked entry', async () => {
  const expected = vectorLines('entries.txt').map(([, state, cid]) => [cid, state === 'revoked']);
  for (let first = 0; first < ENTRIES.length; first++) {
    for (let count = 1; first + count <= ENTRIES.length; count++) {
      const log = await verifyBundle(encodeBundle(vectorBundle(first, count)), { key: KEYS[count % 3] });
      assert.deepEqual(log.entries.map(({ cid, revoked }) => [cid, revoked]), expected.slice(first, first + count));
      assert.deepEqual([log.keys, log.vkey, log.trusted, log.size], [KEYS, key, true, 8]);
    }
  }
});

test('says that a part of a log may lack a snapshot, and that no key was checked', async () => {
  const log = await verifyBundle(encodeBundle(vectorBundle(2, 1)));
  assert.deepEqual([log.trusted, findSigner(log, 'bafkqaaa')], [false, { status: 'absent', complete: false, until: 1767323047000 }]);
});

test('uses the time of the witnesses of a policy', async () => {
  const policy = vectorText('policy.txt');
  assert.equal((await verifyBundle(encodeBundle(vectorBundle()), { key, policy })).witnessed, 1767323060000);
  const unwitnessed = changed(({ root }) => (root.checkpoint = root.checkpoint.replace(/— witness.*\n/, '')));
  assert.deepEqual([await verdict(unwitnessed), await verdict(unwitnessed, { key, policy })], ['valid', 'no-quorum']);
});

test('verifies a witness with ML-DSA-44, but only if it names a time', async () => {
  const [policy, good, timeless] = ['policy.txt', 'checkpoint', 'checkpoint-without-time'].map((name) => Buffer.from(vector(`ml-dsa/${name}`)).toString());
  const withCheckpoint = (text) => changed(({ root }) => (root.checkpoint = text));
  assert.equal((await verifyBundle(withCheckpoint(good), { key, policy })).witnessed, 1767323060000);
  const forged = `${good.slice(0, -100)}${good.at(-100) === 'A' ? 'B' : 'A'}${good.slice(-99)}`;
  for (const text of [timeless, forged]) assert.equal(await verdict(withCheckpoint(text), { key, policy }), 'invalid');
});

test('gives the verdict of the program on forged bundles', async () => {
  const disclosure = () => decodeCbor(vector('log/disclosure.cbor'));
  const cases = [
    ['a disclosed detail', 'valid', changed(({ root }) => root.disclosures.push(disclosure()), 1, 2)],
    ['a detail of another entry', 'invalid', changed(({ root }) => root.disclosures.push({ ...disclosure(), seq: 2 }))],
    ['a detail outside of the range', 'invalid', changed(({ root }) => root.disclosures.push(disclosure()), 2, 2)],
    ['a missing entry', 'invalid', changed(({ root, entries }) => entries.splice(1, 1) && root.count--)],
    ['a missing last entry', 'invalid', changed(({ root, entries }) => entries.pop() && root.count--)],
    ['swapped entries', 'invalid', changed(({ entries }) => entries.splice(1, 2, entries[2], entries[1]))],
    ['a hidden recovery', 'invalid', changed(({ root, entries }) => root.controls.pop() && entries.splice(2, 1), 5, 1)],
    ['a hidden genesis', 'invalid', changed(({ root, entries }) => root.controls.shift() && entries.shift(), 1, 2)],
    ['a change of keys twice', 'invalid', changed(({ root, entries }) => root.controls.unshift(root.controls[0]) && entries.unshift(entries[0]), 1, 2)],
    ['a longer proof', 'invalid', changed(({ root }) => (root.range = Buffer.alloc(32)))],
    ['details that no entry names', 'invalid', changed(({ root, entries }) => entries.push(entries[1]) && root.sealed++)],
    ['a block after the last', 'invalid', changed(({ entries }) => entries.push(entries[1]))],
    ['an unknown member', 'invalid', changed(({ root }) => (root.more = 1))],
    ['a later version', 'later-version', changed(({ root }) => (root.v = 2))],
    ['a fork of entries', 'forked', changed(({ root }) => root.forks.push(vectorText('fork-entries.txt')))],
    ['a fork of checkpoints', 'forked', changed(({ root }) => root.forks.push(vectorText('fork-growth.txt')))],
    ['a false fork', 'invalid', changed(({ root }) => root.forks.push(vectorText('fork-growth.txt').replace(/hash .*\n$/, '')))],
    ['a fork of a witness', 'unsupported', changed(({ root }) => root.forks.push(vectorText('fork-roots.txt')))],
  ];
  const scratch = new Scratch();
  for (const [name, expected, file] of cases) {
    scratch.write('log.car', file);
    const { status } = spawnSync(process.env.SOUVERAIN, ['--home', 'none', 'log', 'verify', 'log.car', '--vkey', key], { cwd: scratch.folder });
    assert.deepEqual([await verdict(file), status === 0], [expected, expected === 'valid'], name);
  }
});

test('refuses the entries that no writer may write', async () => {
  for (const [name, hex] of vectorLines('refused.txt')) {
    const file = changed(({ entries }) => (entries[2] = Buffer.from(hex, 'hex')));
    assert.equal(await verdict(file), name === 'later-version' ? name : 'invalid', name);
  }
});

test('accuses no log of what the user gave wrongly', async () => {
  const file = encodeBundle(vectorBundle());
  assert.equal(await verdict(file, { key: ` ${key.slice(0, 50)}\r\n${key.slice(50)}\n` }), 'valid');
  for (const text of ['', 'age1abc', key.slice(0, -1), key.replace('+5', '+6')]) assert.equal(await verdict(file, { key: text }), 'bad-key');
  assert.equal(await verdict(file, { key, policy: 'quorum nobody' }), 'bad-policy');
  for (const other of [new Uint8Array(), vector('snapshot/snapshot.car'), Buffer.from(key)]) assert.equal(await verdict(other), 'not-a-bundle');
});

test('passes no mutation of a file, of its root block or of an entry', async () => {
  const [random, policy] = [seeded(1), vectorText('policy.txt')];
  const mutate = (bytes) => {
    const [at, copy] = [random(bytes.length), Buffer.from(bytes)];
    copy[at] ^= 1 + random(255);
    return [copy, copy, bytes.subarray(0, at), Buffer.concat([bytes.subarray(0, at), Buffer.of(random(256)), bytes.subarray(at)])][random(4)];
  };
  for (let round = 0; round < 600; round++) {
    const { root, entries } = vectorBundle(1, 4);
    const position = random(entries.length);
    const file = [
      () => mutate(encodeBundle({ root, entries })),
      () => encodeBundle({ root: mutate(encodeCbor(root)), entries }),
      () => encodeBundle({ root, entries: entries.with(position, mutate(entries[position])) }),
    ][round % 3]();
    assert.notEqual(await verdict(file, { key, policy }), 'valid', `round ${round}`);
  }
});

for (const [lack, remove] of [
  ['Ed25519', (mock) => mock.method(crypto.subtle, 'importKey', () => Promise.reject(new DOMException('', 'NotSupportedError')))],
  ['WebCrypto', (mock) => mock.getter(Object.getPrototypeOf(crypto), 'subtle', () => undefined)],
]) {
  test(`verifies as strictly in a browser without ${lack}`, async ({ mock }) => {
    remove(mock);
    const forged = changed(({ root }) => (root.checkpoint = root.checkpoint.replace('XblMc+/sY6', 'XblMc+/sY7')));
    assert.deepEqual([await verdict(encodeBundle(vectorBundle())), await verdict(forged)], ['valid', 'invalid']);
    // A commitment with a part of order 2 satisfies only the equation with the cofactor.
    const { Point } = ed25519;
    const [message, publicKey] = [Uint8Array.of(1), Point.BASE.multiply(5n).toBytes()];
    const commitment = Point.BASE.multiply(7n).add(Point.fromAffine({ x: 0n, y: Point.Fp.ORDER - 1n })).toBytes();
    const scalar = (7n + 5n * bytesToNumberLE(sha512(concatBytes(commitment, publicKey, message)))) % Point.Fn.ORDER;
    const signature = concatBytes(commitment, numberToBytesLE(scalar, 32));
    assert.deepEqual([ed25519.verify(signature, message, publicKey), await verifySignature(publicKey, message, signature)], [true, false]);
  });
}
