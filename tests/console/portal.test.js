// Drives the portal of a real server. `S3_ENDPOINT` is a server with the bucket `portal`. `BLESS=1` updates docs/screens/portal.png.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { launch, projectPath } from './browser.js';
import { Visitor } from './portal-visitor.js';
import { CHANGED_CELLS_MAX, capture, changedCells } from './screenshots.js';
import { Server } from './server.js';

const [DESKTOP, PHONE] = [{ width: 1440, height: 960 }, { width: 360, height: 740 }];
const ENDPOINT = process.env.S3_ENDPOINT;
const ADD_PLAN = 'souverain plan add nightly sqlite:shop.db --each-tenant tenants.id';
const server = new Server();
/** @type {string[]} */
const problems = [];
/** @type {import('playwright-core').Browser} */
let browser;

before(async () => {
  assert.match(ENDPOINT ?? '', /^http:\/\/127\.0\.0\.1:/, 'S3_ENDPOINT must name a server of the test');
  const config = join(server.folder, 'portal.toml');
  writeFileSync(config, `min-free-space = "1KiB"\nbucket-endpoints = ["${ENDPOINT}"]\n`, { mode: 0o600 });
  Object.assign(server.env, { SOUVERAIN_CONFIG: config });
  await server.start('--tenants', `${server.folder}/tenants`);
  await server.shell(`sqlite3 shop.db "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants SELECT value FROM generate_series(1, 10);
    CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
    INSERT INTO users SELECT id, id, 'ann' || id || '@example.org' FROM tenants; INSERT INTO users VALUES (11, 1, 'bob@example.org')"
    ${ADD_PLAN}; souverain subject map sqlite:shop.db`);
  browser = await launch();
});
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(problems.splice(0), []);
});
after(() => Promise.all([browser?.close(), server.stop()]));

/**
 * Follows a new link in a new profile.
 * @param {number} id
 * @param {'en' | 'fr'} language
 */
async function visit(id, language = 'en', viewport = DESKTOP) {
  const visitor = await Visitor.create({ browser, server, problems, language, viewport });
  await visitor.logIn(id);
  return visitor;
}

/**
 * Returns the folder with the members of a download.
 * @param {string} zip
 */
async function unpack(zip) {
  assert.match(zip, /-\d{4}-\d\d-\d\d-\w{8}\.zip$/);
  await server.shell(`python3 -m zipfile -e ${zip} ${zip}.d`);
  return `${zip}.d`;
}

/** @param {number} id */
const lastDownload = async (id) => (await server.call('GET', `/tenants/tenant-${id}`)).last_download;

/** @param {number} id */
const subscribers = async (id) => (await server.call('GET', `/tenants/tenant-${id}`)).subscribers;

for (const [id, language, viewport] of /** @type {const} */ ([[2, 'en', DESKTOP], [3, 'fr', PHONE]])) {
  test(`a tenant makes a key, gets a delivery, and opens it from saved files (${language}, ${viewport.width} px)`, async () => {
    const user = await visit(id, language, viewport);
    await user.verdict('Make a key to get copies of your data.', 'Créez une clé pour recevoir des copies de vos données.');
    await user.check();
    await user.press('Make a key', 'Créer une clé');
    await user.press('Use this key', 'Utiliser cette clé');
    await user.alert('Choose the key file first.', 'Choisissez d’abord le fichier de clé.');
    await user.check();
    assert.deepEqual(await subscribers(id), [], 'no key may be sent before its file is saved');
    const key = await user.saveAndUseKey();
    await user.verdict('Your key is ready.', 'Votre clé est prête.');
    const [{ fingerprint, recipients }] = await subscribers(id);
    assert.deepEqual(recipients, [await server.shell(`age-keygen -y ${key}`)]);
    await user.page.getByRole('heading', { name: fingerprint }).waitFor();
    await user.read('Your log is not yet in a round.', 'Votre journal ne figure pas encore dans une tournée.');

    await user.press('Get a delivery now', 'Recevoir une livraison maintenant');
    await user.verdict('You have no copy yet.', 'Vous n’avez pas encore de copie.');
    assert.equal(await user.page.locator('button.main').count(), 1);
    await user.read('Your log is in round ', 'Votre journal figure dans la tournée ');
    const delivery = await user.save('Save a copy', 'Enregistrer une copie');
    await user.verdict('Your data was delivered', 'Vos données ont été livrées');
    await user.read('Last download', 'Dernier téléchargement');
    const reader = join(await unpack(delivery), 'reader.html');
    await user.check();
    assert.ok(!user.sent.join().toUpperCase().includes('AGE-SECRET-KEY'));
    await noticesFalseProof(user);

    await user.page.context().setOffline(true);
    await user.page.goto(pathToFileURL(reader).href);
    await user.choose('Snapshot file', 'Fichier de l’instantané', delivery);
    await user.choose('Key file', 'Fichier de clé', key);
    await user.page.getByRole('button', { name: 'users', exact: true }).click();
    await user.page.getByText(`ann${id}@example.org`).waitFor();
  });
}

/** @param {Visitor} user */
async function noticesFalseProof(user) {
  await user.page.route('**/api/round', async (route) => {
    const evidence = await (await route.fetch()).json();
    const proof = Buffer.from(evidence.proof, 'base64');
    proof[proof.indexOf('salt') + 10] ^= 1;
    await route.fulfill({ json: { ...evidence, proof: proof.toString('base64') } });
  });
  await user.page.reload();
  await user.read('Auditors may not see your true log.', 'Les auditeurs ne voient peut-être pas votre vrai journal.');
  await user.read('The check of your log has failed.', 'La vérification de votre journal a échoué.');
  await user.read('the path does not lead to the root of the round');
  await user.page.unrouteAll({ behavior: 'ignoreErrors' });
}

test('a delivery opens in the reader with its erasures, and the saved log verifies', async () => {
  const user = await visit(1);
  await server.shell('ssh-keygen -q -t ed25519 -N "" -C ann@laptop -f ssh.key');
  await user.press('Use a key that I have');
  await user.page.getByLabel('Or a public key').fill('<img src=x>');
  await user.press('Use this key');
  await user.alert('This is not a key.');
  await user.check();
  await user.page.getByLabel('Or a public key').fill(await server.shell('cat ssh.key.pub'));
  await user.press('Use this key');
  await user.verdict('Your key is ready.');
  assert.ok(!user.sent.join().includes('ann@laptop'));
  await server.shell('souverain run nightly --only tenant-1 && souverain subject erase bob@example.org --yes');
  await user.page.reload();

  const [reader] = await Promise.all([user.page.waitForEvent('popup'), user.press('Open')]);
  await user.page.getByText('The delivery is open in another tab.').waitFor();
  await reader.getByLabel('Key file', { exact: true }).setInputFiles(join(server.folder, 'ssh.key'));
  await reader.getByRole('button', { name: 'users', exact: true }).click();
  await reader.getByText('ann1@example.org').waitFor();
  assert.equal(await reader.getByText('bob@example.org').count(), 0);
  await reader.close();

  assert.equal(await lastDownload(1), null);
  const folder = await unpack(await user.save('Save'));
  const delivery = join(folder, 'delivery.car');
  const erasures = join(folder, 'erasures.txt');
  assert.deepEqual(readFileSync(await user.save('Save the list')), readFileSync(erasures));
  const rows = await server.shell(`souverain --home elsewhere init -q >&2; souverain --home elsewhere dump ${delivery} users -i ssh.key --erasures ${erasures}`);
  assert.ok(rows.includes('ann1@') && !rows.includes('bob@'), rows);
  const [log, logKey] = [await user.save('Save the log'), await user.save('Save its key')];
  assert.match(await server.shell(`souverain --home elsewhere log deliveries ${log} --vkey "$(cat ${logKey})"`), /1 without a receipt, 0 late/);
});

for (const [id, language, viewport] of /** @type {const} */ ([[4, 'en', PHONE], [5, 'fr', DESKTOP]])) {
  test(`a second key, a node and a bucket (${language}, ${viewport.width} px)`, async () => {
    const user = await visit(id, language, viewport);
    const first = join(server.folder, `${id}.key`);
    await server.shell(`age-keygen -o ${first}`);
    await user.press('Use a key that I have', 'Utiliser une clé existante');
    await user.choose('Key file', 'Fichier de clé', first);
    await user.press('Use this key', 'Utiliser cette clé');
    await user.press('Make another key', 'Créer une autre clé');
    const second = await user.saveAndUseKey();
    await user.confirmWith(second);
    await user.alert('This key does not open your deliveries.', 'Cette clé n’ouvre pas vos livraisons.');
    await user.check();
    await user.press('Later', 'Plus tard');
    const states = async () => (await subscribers(id)).map((/** @type {any} */ one) => `${one.via} ${one.state}`).sort();
    assert.deepEqual(await states(), ['portal active', 'portal pending']);
    await user.press('Refuse', 'Refuser');
    await user.button('Refuse', 'Refuser').waitFor({ state: 'detached' });

    await user.press('Get a ticket', 'Obtenir un ticket');
    const ticket = await user.save('Save ticket', 'Enregistrer le ticket');
    const command = await user.page.getByText('souverain subscribe').first().innerText();
    assert.match(command, / --install$/);
    await user.check();
    await user.press('Close', 'Fermer');
    await server.shell(`export SOUVERAIN_HOME=node-${id}; cp ${ticket} ticket.txt; ${command.replace('KEY_FILE', first).replace(' --install', '')}`);
    await user.press('Get a ticket', 'Obtenir un ticket');
    await server.shell(`souverain --home other-${id} subscribe ${await user.save('Save ticket', 'Enregistrer le ticket')}`);
    assert.deepEqual(await states(), ['node active', 'node pending', 'portal active']);
    await user.page.reload();
    await user.press('Confirm', 'Confirmer');
    await user.confirmWith(first);
    await user.page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.deepEqual(await states(), ['node active', 'node active', 'portal active']);
    assert.ok(!user.sent.join().toUpperCase().includes('AGE-SECRET-KEY'));
    await namesAndRemovesBucket(user, id);
  });
}

/**
 * @param {Visitor} user
 * @param {number} id
 */
async function namesAndRemovesBucket(user, id) {
  await user.press('Name a bucket', 'Indiquer un bucket');
  await user.field('Name of the bucket', 'Nom du bucket').fill(`portal/${id}`);
  await user.field('Access key ID', 'Identifiant de la clé d’accès').fill('full');
  const secret = user.field('Secret access key', 'Clé d’accès secrète');
  await secret.fill('wrong');
  await secret.press('Enter');
  await user.alert('The server cannot write to this bucket.', 'Le serveur ne peut pas écrire dans ce bucket.');
  await user.check();
  await secret.fill('full-s3cret');
  await secret.press('Enter');
  await user.page.getByRole('dialog').waitFor({ state: 'detached' });
  await user.press('Remove bucket', 'Retirer le bucket');
  assert.equal((await server.call('GET', `/tenants/tenant-${id}/bucket`)).bucket, `s3://portal/${id}`);
  await user.press('Remove bucket', 'Retirer le bucket');
  await user.button('Name a bucket', 'Indiquer un bucket').waitFor();
  assert.equal((await server.send('GET', `/tenants/tenant-${id}/bucket`)).status, 404);
}

test('late and missing deliveries show, and the page matches its picture', async () => {
  await server.shell(`age-keygen -o 6.key; export SOUVERAIN_HOME=$PWD/past SOUVERAIN_TENANTS=$PWD/past-tenants; mkdir -m 700 past-tenants
    ago() { env LD_PRELOAD='/usr/$LIB/faketime/libfaketimeMT.so.1' MALLOC_ARENA_MAX=1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME=-"$@"; }
    ago 131h souverain init; ago 131h souverain tenant add lumen-dental --id 6 --to $(age-keygen -y 6.key); ago 131h ${ADD_PLAN}
    for hours in 130 106 76 28; do ago \${hours}h souverain run nightly; done; mv past-tenants/lumen-dental tenants`);
  const user = await visit(6);
  await user.verdict('A delivery is overdue.');
  await user.read('You have no copy yet.');
  assert.deepEqual(await user.page.locator('tbody .st').allInnerTexts(), ['Missing', 'Delivered', 'Missing', 'Late', 'Delivered', 'Delivered']);
  await user.page.emulateMedia({ colorScheme: 'dark' });
  await user.check();
  await user.page.emulateMedia({ colorScheme: 'light' });
  await user.press('Get a delivery now');
  await user.page.getByText('3 deliveries were late or missing.').waitFor();
  await user.read('Your log is in round ');

  await user.page.route('**/api/overview', async (route) => route.fulfill({ json: steadyOverview(await (await route.fetch()).json()) }));
  await user.page.setViewportSize({ width: 1200, height: 1004 });
  await user.page.reload();
  await user.verdict('You have no copy yet.');
  const [picture, file] = [await capture(user.page, []), projectPath('docs/screens/portal.png')];
  writeFileSync(process.env.BLESS ? file : 'portal.png', picture);
  assert.ok(changedCells(picture, readFileSync(file)) <= CHANGED_CELLS_MAX, `${resolve('portal.png')} differs from ${file}`);
  await user.page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('a tenant that is suspended, and then leaves, still gets its data', async () => {
  await server.shell('age-keygen -o 7.key; souverain tenant add tenant-7 --id 7 --to $(age-keygen -y 7.key); souverain tenant suspend tenant-7');
  const user = await visit(7, 'en', PHONE);
  await user.verdict('Your deliveries are paused.');
  await server.shell('souverain tenant resume tenant-7');
  await server.waitFor({ id: (await server.call('POST', '/tenants/tenant-7/leave', {})).jobs[0] });
  await user.page.reload();
  await user.verdict('Your last delivery is ready.');
  await user.press('I have saved it');
  await user.press('Confirm that I have it');
  await user.verdict('Your deliveries have ended.');
  assert.match(readFileSync(await user.save('Save the statement'), 'utf8'), / according to the portal\n/);
  await user.check();

  // The first answer breaks after its first bytes.
  await user.page.evaluate(() => {
    const original = window.fetch;
    window.fetch = async (...request) => {
      const response = await original(...request);
      if (!response.url.endsWith('/zip')) return response;
      window.fetch = original;
      const parts = [new Uint8Array(await response.arrayBuffer(), 0, 1000)];
      const pull = (/** @type {ReadableStreamDefaultController} */ stream) => (parts.length ? stream.enqueue(parts.pop()) : stream.error(new TypeError()));
      return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }), response);
    };
  });
  const resumed = user.page.waitForResponse((response) => Boolean(response.headers()['content-range']?.startsWith('bytes 1000-')));
  const [zip] = await Promise.all([user.save('Save'), resumed]);
  assert.match(await server.shell(`souverain dump ${await unpack(zip)}/delivery.car users -i 7.key`), /ann7@example.org/);
});

test('the link of a reminder outlasts a visit and a broken transfer, and leads back to its company', async () => {
  await server.shell(`age-keygen -o 10.key; souverain tenant add tenant-10 --id 10 --to $(age-keygen -y 10.key)
    souverain run nightly --only tenant-10`);
  const user = await Visitor.create({ browser, server, problems, language: 'en', viewport: PHONE });
  const request = { tenant_id: '10', company: '<i>Lumen</i> & {Co}|', return_url: `${server.url}/back` };
  await user.page.goto(`${(await server.call('POST', '/portal-links', request)).url}&operator`);
  await user.save('Save a copy');

  await user.page.goto((await server.call('POST', '/download-links', request)).url);
  await user.verdict('Save a copy of your data.');
  await user.page.reload();
  // A proxy takes the whole answer, but the browser gets none of it.
  await user.page.route('**/zip', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await user.press('Save a copy');
  await user.alert('The server does not answer.');
  await user.check();
  assert.equal(await lastDownload(10), null);
  await user.page.reload();

  await unpack(await user.save('Save a copy'));
  await user.save('Save again');
  assert.ok(await lastDownload(10));
  await user.page.reload();
  await user.verdict('This link has expired, or was already used.');
  assert.equal(await user.page.getByRole('link', { name: `Back to ${request.company}` }).getAttribute('href'), request.return_url);
});

test('a used link, an ended session and a silent server each get a sentence', async () => {
  const user = await visit(8);
  await user.verdict('Make a key');
  assert.equal(user.page.url(), `${server.url}/portal`);
  await user.page.context().setOffline(true);
  await user.press('Get a ticket');
  await user.alert('The server does not answer. Check your connection, and try again.');
  await user.page.context().setOffline(false);
  await user.press('Log out');
  await user.verdict('You have logged out.');
  await user.page.reload();
  await user.verdict('Your session has ended.');

  const used = user.link;
  await user.logIn(9);
  await user.page.getByText('tenant-9').waitFor();
  await user.page.goto(used);
  await user.verdict('This link has expired, or was already used.');
  await user.page.getByText('Go back to your application').waitFor();
  await user.check();
  await user.press('Français');
  await user.page.reload();
  await user.verdict('Votre session est terminée.');
});

/**
 * Replaces the times, sizes, keys and states of an overview, so that its picture does not depend on the day.
 * @param {any} overview
 */
function steadyOverview(overview) {
  const night = (/** @type {number} */ ago) => new Date(Date.parse('2026-01-02T03:15:00Z') - ago * 86_400_000).toISOString();
  const periods = overview.periods.filter((/** @type {any} */ period) => period.snapshot).map((/** @type {any} */ period, /** @type {number} */ ago) => (
    { ...period, state: 'unconfirmed', time: night(ago), rows: 48_210 - ago * 137, bytes: 2.1e8 - ago * 4e5 }));
  const recipients = ['age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'];
  return {
    ...overview, now: night(-0.26), periods, recipients, orders: { running: false, failed: false, again: null },
    application: { company: 'Atelier', return_url: server.url },
    subscribers: [{ fingerprint: 'ejtq-c2t7-jkxo-g27f', state: 'active', via: 'portal', recipients, since: night(4.45) }],
    promises: [{ ...overview.promises[0], due: night(-26 / 24), next_run: night(-1) }],
  };
}
