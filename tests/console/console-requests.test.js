// Registers and answers the requests of persons in the console of a real server.

import assert from 'node:assert/strict';
import { story } from './console-user.js';
import { Server } from './server.js';

const [ALICE, BOB] = ['alice@example.org', '<img src=x>bob@example.org'];
const daysAgo = (days) => new Date(Date.now() - days * 86400_000).toISOString().slice(0, 10);

async function startShop(context) {
  const server = await Server.hosted(context);
  await server.addShop({ [ALICE]: 1, [BOB]: 2 });
  await server.shell('souverain tenant add acme --id 1; souverain tenant add birch --id 2');
  return server;
}

/** Registers a request with the keyboard, and returns its id. */
async function register(user, server, { who, kind, tenant, received = '' }) {
  await user.button('Register request').press('Enter');
  await user.page.keyboard.insertText(who);
  await user.fill({ 'Received on': received });
  await user.field('The person asks for').selectOption(kind);
  if (tenant) await user.field('Tenant').selectOption(tenant);
  await user.field('Person').press('Enter');
  await user.dialog.waitFor({ state: 'detached' });
  return (await server.call('GET', '/requests')).items[0].id;
}

/** Returns a function that fails if a person was in an address, or is in the storage of the browser. */
function watchForNames({ page }) {
  const addresses = [];
  page.on('request', (request) => addresses.push(request.url()));
  page.on('framenavigated', (frame) => addresses.push(frame.url()));
  return async () => assert.doesNotMatch(addresses + await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, document.title])), /example\.org/);
}

story('overdue requests come first, and a request can be extended and closed', async (user, context) => {
  const server = await startShop(context);
  await user.logIn(server, 'requests');
  await user.verdict('No request is open.');
  const late = await register(user, server, { who: ALICE, kind: 'erasure', received: daysAgo(40) });
  const id = await register(user, server, { who: BOB, kind: 'access', tenant: 'birch' });
  await user.button('Extend request {id}', { id }).waitFor();
  await user.verdict('{n} request is overdue.', { n: 1 });
  assert.deepEqual((await user.page.locator('tbody th').allTextContents()).map((text) => text.match(/\d+/)[0]), [late, id]);
  await user.checkAccessibility();

  const due = async () => Date.parse((await server.call('GET', '/requests')).items[0].due);
  const before = await due();
  await user.press('Extend request {id}', { id });
  await user.confirm('Add two months');
  assert.ok(await due() - before > 55 * 86400_000);
  await user.press('Close request {id}', { id: late });
  await user.fill({ Reason: 'withdrawn' });
  await user.confirm('Close request');
  await user.page.getByRole('table', { name: user.say('Closed') }).waitFor();
  assert.deepEqual((await server.call('GET', '/requests?open=true')).items.map((request) => request.id), [id]);
});

story('an export answers a request with a link to a ZIP', async (user, context) => {
  const server = await startShop(context);
  const assertNoNames = watchForNames(user);
  await user.logIn(server, 'requests');
  const id = await register(user, server, { who: ALICE, kind: 'access' });
  await user.press('Answer request {id}', { id });
  await user.fill({ Person: 'nobody@example.org' });
  await user.choose('Export data');
  await user.sees('Error:');
  await user.checkAccessibility();
  await user.fill({ Person: BOB });
  await user.confirm('Export data');
  await user.sees('Request {id} stays open, because it names another person or tenant. Check what you entered.', { id });
  await user.press('Answer request {id}', { id });
  await user.fill({ Person: ALICE });
  await user.confirm('Export data');
  await user.verdict('No request is open.');
  await user.checkAccessibility();
  const { path } = await user.download(() => user.page.getByRole('link', { name: user.say('Download ZIP') }).click());
  const rows = await server.shell(`python3 -m zipfile -e ${path} answer; find answer -name users.csv -exec cat {} +`);
  assert.ok(rows.includes(ALICE) && !rows.includes(BOB), rows);
  assert.equal((await fetch(await user.page.locator('main .command code').textContent(), { method: 'HEAD' })).status, 200);
  await assertNoNames();
});

story('an erasure shows its dry run first, and changes nothing without consent', async (user, context) => {
  const server = await startShop(context);
  const assertNoNames = watchForNames(user);
  const persons = () => server.shell('sqlite3 shop.db "SELECT email FROM users"');
  await user.logIn(server, 'requests');
  const id = await register(user, server, { who: BOB, kind: 'erasure', tenant: 'birch' });
  async function dryRun(who) {
    await user.fill({ Person: who });
    await user.choose('Start dry run');
    await user.page.getByRole('dialog', { name: user.say('Erase {who}?', { who }) }).waitFor();
  }
  await user.press('Answer request {id}', { id });
  // Alice belongs to the other tenant.
  await user.fill({ Person: ALICE });
  await user.choose('Start dry run');
  await user.sees('the databases have no data of this person');
  await dryRun(BOB);
  await user.confirm('Keep data');

  await user.press('Answer request {id}', { id });
  await dryRun(BOB);
  const [deleted, kept] = await user.dialog.getByRole('list').allTextContents();
  assert.match(deleted, /orders.*users/);
  assert.match(kept, /invoices.*Commercial Code/);
  // Bob is the only user of his tenant.
  assert.equal(await user.dialog.getByText(user.say('Warning:')).count(), 1);
  assert.match(await user.dialog.textContent(), /last member/);
  assert.equal(await persons(), `${ALICE}\n${BOB}`);
  await user.checkAccessibility();
  await user.confirm('Erase person');
  await user.verdict('No request is open.');
  await user.sees('{n} row is kept.', { n: 1 });
  assert.deepEqual((await server.call('GET', '/requests')).items.map((request) => request.id), [id]);
  assert.deepEqual([(await persons()).includes(ALICE), (await persons()).includes(BOB)], [true, false]);
  await assertNoNames();
});
