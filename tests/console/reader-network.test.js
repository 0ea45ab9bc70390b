// The reader with a gateway and a server, and the policy that keeps its key from the network.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { TIMEOUT_MS } from './browser.js';
import { DESKTOP, environment, KEY, path, PHONE, problems, Reader, setUp, shell } from './reader-page.js';
import { Server } from './server.js';

let cid;

setUp(async () => {
  cid = await shell(`sqlite3 app.sqlite "CREATE TABLE a AS SELECT 'first' AS word; CREATE TABLE b AS SELECT hex(randomblob(2000)) FROM generate_series(1, 500)"
    souverain export -q sqlite:app.sqlite`);
  await shell(`souverain car export ${cid} app.car; souverain share ${cid} --with public`);
});

/** Listens on a free port until the test ends, and returns the address. */
async function listen(context, answer) {
  const server = createServer(answer).listen(0, '127.0.0.1');
  context.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

/** Runs the gateway of the home until the test ends, and returns its address. */
async function startGateway(context) {
  const options = ['agent', 'run', '--listen', '/ip4/127.0.0.1/tcp/0', '--http', '127.0.0.1:0', '--gateway'];
  const agent = spawn('souverain', options, { env: environment, stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(agent, 'close');
  context.after(() => agent.kill('SIGKILL') && closed);
  let url;
  for await (const line of createInterface({ input: agent.stdout, signal: AbortSignal.timeout(TIMEOUT_MS) })) {
    url ??= /http:\/\/[\d.:]+/.exec(line)?.[0];
    if (line === 'ready') break;
  }
  agent.stdout.resume();
  return url;
}

test('neither the page nor the worker with the key can reach a host', async (context) => {
  const arrived = [];
  const trap = await listen(context, (request, response) => response.setHeader('Access-Control-Allow-Origin', '*').end(String(arrived.push(request.url))));
  const { page } = await Reader.open('app.car');
  const reaches = (url) => fetch(url).then(() => true, () => false);
  const [gatewayWorker, keyWorker] = page.workers();
  assert.equal(await page.evaluate(reaches, `${trap}/page`), false);
  assert.equal(await keyWorker.evaluate(reaches, `${trap}/key`), false);
  // The worker that fetches blocks shows that the trap works.
  assert.equal(await gatewayWorker.evaluate(reaches, `${trap}/blocks`), true);
  assert.deepEqual(arrived, ['/blocks']);
  await page.context().close();
  assert.deepEqual(problems.splice(0).filter((problem) => !problem.includes(trap) && !problem.includes('connect-src')), []);
});

test('a gateway is asked only for the blocks that are shown, and the reading can be cancelled', async (context) => {
  const gateway = await startGateway(context);
  const [asked, stalled] = [new Set(), []];
  let stalls = false;
  // The proxy counts and delays requests, and changes no answer.
  const proxy = await listen(context, async (request, response) => {
    if (stalls) await new Promise((resume) => stalled.push(resume));
    asked.add(request.url);
    const forwarded = get(gateway + request.url, { agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    forwarded.on('error', () => response.destroy());
  });
  const reader = await Reader.start(DESKTOP, { host: proxy });
  await reader.page.locator('summary').click();
  await reader.choose('Key file', KEY);
  await reader.submit('Address of a gateway', 'ftp://127.0.0.1');
  await reader.alert('This is not the address of a gateway.');
  await reader.submit('Address of a gateway', proxy);
  await reader.alert('This is not the CID of a snapshot.');
  await reader.submit('CID of the snapshot', 'bafybeifdh5emp7wpau6rs5n5grnp4oklph46wgaypjeaqphao33ss4dbhq');
  await reader.alert('The gateway does not have this snapshot.');
  asked.clear();
  await reader.submit('CID of the snapshot', cid);
  await Promise.all([reader.cell('first'), reader.verdict('is open.'), reader.sees('the other blocks are not checked yet')]);
  const shown = asked.size;

  stalls = true;
  await reader.button('b').click();
  await reader.button('Cancel').click();
  await reader.sees('You stopped the reading.');
  stalls = false;
  for (const resume of stalled) resume();
  await reader.button('Try again').click();
  await reader.sees('1 to 50');
  await reader.button('Check all blocks').click();
  await reader.verdict('is intact.');
  assert.ok(shown < asked.size, `${shown} of ${asked.size} blocks`);
  assert.deepEqual([...asked].filter((url) => !/^\/ipfs\/b[a-z2-7]{58}\?format=raw$/.test(url)), []);
});

test('a server hands over a delivery with its erasures and its log', async (context) => {
  const server = new Server();
  context.after(() => server.stop());
  await server.start('--tenants', `${server.folder}/tenants`, '--p2p', '/ip4/127.0.0.1/tcp/0');
  const logKey = await server.shell(`{
    sqlite3 app.sqlite "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (42);
      CREATE TABLE people (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
      INSERT INTO people VALUES (1, 42, 'alice@example.org'), (2, 42, 'bob@example.org')"
    souverain plan add nightly sqlite:app.sqlite --each-tenant tenants.id
    souverain tenant invite acme --id 42 | souverain --home acme subscribe -
    souverain run nightly; souverain --home acme sync; souverain --home acme car export latest delivery.car
    souverain subject map sqlite:app.sqlite; souverain subject erase alice@example.org --yes
    souverain --home tenants/acme subject erasures erasures.txt; souverain --home tenants/acme log bundle log.car
    } >&2; souverain --home tenants/acme log vkey`);
  const file = (name) => join(server.folder, name);
  const files = ['delivery.car', 'erasures.txt', 'log.car'].map((name) => [...readFileSync(file(name))]);
  const host = await Reader.start({ ...PHONE, locale: 'en-GB' }, { host: server.url, url: `${server.url}/reader` });
  const [popup] = await Promise.all([host.page.waitForEvent('popup'), host.page.evaluate(([files, logKey]) => {
    const [snapshot, erasures, bundle] = files.map((bytes) => new File([new Uint8Array(bytes)], 'handed over'));
    const reader = open('/reader');
    addEventListener('message', () => reader.postMessage({ type: 'souverain-open', snapshot, erasures, bundle, logKey, language: 'fr' }, location.origin));
  }, [files, logKey])]);
  const reader = new Reader(popup);
  await reader.verdict('Choisissez maintenant votre clé.');
  // Only the opener may hand over.
  await popup.evaluate(() => postMessage({ type: 'souverain-open', snapshot: new File(['text'], 'other') }, '*'));
  await reader.choose('Fichier de clé', file('acme/identity.txt'));
  await Promise.all([reader.verdict('est intact.'), reader.sees(/^Signé par /), reader.sees(/^Livrée /), reader.sees('omettent ou remplacent 1 ligne')]);
  await reader.checkAccessibility();

  await reader.button('English').click();
  await reader.button('people').click();
  await reader.cell('bob@example.org');
  assert.deepEqual(await reader.rows(), [['2', '42', 'bob@example.org']]);
  assert.doesNotMatch((await reader.save('Save as CSV')).text, /alice/);

  await reader.choose('List of erasures', path('app.car'));
  await reader.alert('The list of erasures is damaged');
  assert.deepEqual([await reader.rows(), await reader.button('Save everything (ZIP)').isDisabled()], [[], true]);
  await reader.button('Show the data without erasures').click();
  await reader.button('people').click();
  await Promise.all([reader.cell('alice@example.org'), reader.sees('You ignore the erasures')]);
});
