// The sentences of the portal, and its reading of keys.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CATALOGUE } from '../portal/catalogue.js';
import { publicKeyIn } from '../portal/key-files.js';
import { utf8 } from '../snapshot/bytes.js';
import { ReadError } from '../snapshot/errors.js';
import { newKey } from '../snapshot/new-key.js';

test('both languages have the same values and plurals in each sentence', () => {
  const marks = (/** @type {string} */ sentence) => sentence.split('|').map((form) => form.match(/\{\w+\}/g)?.sort());
  for (const [key, [english, french]] of Object.entries(CATALOGUE)) assert.deepEqual(marks(french), marks(english), key);
});

test('a key file gives the public key of its secret, whatever its comment says', async () => {
  const [own, other] = [await newKey(), await newKey()];
  assert.deepEqual(await publicKeyIn(utf8(own.text.replace(own.recipient, other.recipient))), { recipient: own.recipient, isSecret: true });
  assert.deepEqual(await publicKeyIn(utf8(` ${own.recipient}\r\n`)), { recipient: own.recipient, isSecret: false });
  assert.equal(await publicKeyIn(utf8('-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA')), undefined);
});

test('no damage of a key file makes a part of its secret count as a public key', async () => {
  const { text } = await newKey();
  const secret = text.trim().slice(-40, -20).toLowerCase();
  for (let at = 0; at < text.length; at += 3) {
    for (const put of ['', '\n', ' ', '\nage1']) {
      const damaged = utf8(text.slice(0, at) + put + text.slice(at + 1));
      const found = await publicKeyIn(damaged).catch((error) => assert.ok(error instanceof ReadError, error));
      assert.ok(!found?.recipient.toLowerCase().includes(secret), `${at} ${put}`);
    }
  }
});
