// The reader and the verifier of a release open the downloads of today's server. tests/tests/upgrade/long.rs runs this file.

import assert from 'node:assert/strict';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DESKTOP, path, Reader, setUp } from './reader-page.js';

const download = (name) => join(process.env.DOWNLOADS, name);
const old = (name) => join(process.env.OLD_BUILD, name);

setUp(() => copyFileSync(old('reader.html'), path('reader.html')));

test('the reader opens a delivery, applies its erasures, and checks its log', async () => {
  const reader = await Reader.open(download('first.car'), download('acme/identity.txt'));
  const column = async (table, firstCell, name) => {
    await reader.button(table).click();
    await reader.cell(firstCell);
    return JSON.parse((await reader.save('Save as JSON')).text).map((row) => row[name]);
  };
  assert.deepEqual(await column('notes', 'anvil', 'text'), ['anvil', 'bellows', 'easel']);
  assert.equal((await reader.save('Save 1/contract.txt')).text, 'signed\n');

  await reader.choose('List of erasures', download('erasures.txt'));
  await reader.sees('Erasures leave out or overwrite 5 rows');
  assert.deepEqual(await column('users', 'ann@acme.test', 'email'), ['ann@acme.test', 'nobody@acme.test']);
  assert.deepEqual(await column('notes', 'anvil', 'text'), ['anvil']);

  await reader.drop(download('log.car'), download('log-key.txt'));
  await reader.sees(/^Signed by /);
  await reader.sees('Confirmed: 2. Without a receipt: 0. Late: 0. Missing: 0.');
});

test('the verifier accepts each entry of the log', async () => {
  // The test answers all requests itself.
  const host = 'https://verifier.example';
  const { page } = await Reader.start(DESKTOP, { host, url: 'about:blank' });
  await page.route('**/*', (route) => {
    const { pathname } = new URL(route.request().url());
    return route.fulfill(pathname.endsWith('.js') ? { path: old(pathname) } : { contentType: 'text/html', body: '' });
  });
  await page.goto(host);
  const statuses = await page.evaluate(async ([log, key]) => {
    const { verifyPage } = await import('/verifier.js');
    return (await verifyPage(JSON.parse(log), { key })).map(({ status }) => status);
  }, ['log.json', 'log-key.txt'].map((name) => readFileSync(download(name), 'utf8')));
  assert.deepEqual(new Set(statuses), new Set(['verified']));
});
