// The sentences of the portal, and its reading of keys.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CATALOGUE } from '../portal/catalogue.js';
import { publicKeyIn } from '../portal/key-files.js';
import { nodeLine, systemsFor } from '../portal/node-line.js';
import { deliveryToSave, verdict } from '../portal/verdict.js';
import { utf8 } from '../snapshot/bytes.js';
import { ReadError } from '../snapshot/errors.js';
import { newKey } from '../snapshot/new-key.js';

test('both languages have the same values and plurals in each sentence', () => {
  const marks = (/** @type {string} */ sentence) => sentence.split('|').map((form) => form.match(/\{\w+\}/g)?.sort());
  for (const [key, [english, french]] of Object.entries(CATALOGUE)) assert.deepEqual(marks(french), marks(english), key);
});

test('the verdict says "delivered" only to a tenant with a recent copy of each part', () => {
  const periods = [['files', true], ['rows', false], ['rows', true]].map(([plan, available]) => (
    { plan, available, snapshot: 'cid', state: 'unconfirmed', time: '2026-03-01T03:00:00Z' }));
  /** @type {(copy: string | null, unsaved: string[]) => any} */
  const overview = (copy, unsaved) => (
    { now: '2026-03-01T09:00:00Z', recipients: ['key'], promises: [], orders: {}, unconfirmed: [], periods, copy, unsaved });
  assert.equal(verdict(overview(null, ['rows'])).title, 'You have no copy yet.');
  assert.match(verdict(overview(null, ['rows'])).text, /Still to save: rows\.$/);
  assert.equal(deliveryToSave(overview(null, ['rows'])), periods[2]);
  assert.equal(verdict(overview('2026-01-20T03:00:00Z', ['rows'])).title, 'Your copy is old: it was made 40 days ago.');
  assert.equal(verdict(overview('2026-02-20T03:00:00Z', [])).title, 'Your data was delivered 6 hours ago.');
  assert.equal(deliveryToSave(overview('2026-02-20T03:00:00Z', [])), undefined);
  assert.equal(verdict({ ...overview('2026-02-20T03:00:00Z', []), may_lack_data: true }).title, 'Your last delivery may lack data.');
  assert.match(verdict({ ...overview(null, ['rows']), may_lack_data: true }).text, /may lack data/);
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

test('the first line that subscribes a computer is that for the system of the visitor', () => {
  const first = (/** @type {string} */ agent, hasKey = false) => nodeLine(systemsFor(`Mozilla/5.0 (${agent})`)[0], hasKey);
  assert.equal(first('Windows NT 10.0; Win64; x64'), 'souverain subscribe "$HOME\\Downloads\\ticket.txt" --install');
  assert.equal(first('Macintosh; Intel Mac OS X 10_15_7'), 'souverain subscribe ~/Downloads/ticket.txt --install');
  assert.equal(first('X11; Linux aarch64', true), 'souverain subscribe ticket.txt --identity KEY_FILE --install');
});
