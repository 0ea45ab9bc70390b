// Sets up deliveries, and ends their failures, in the console of a real server.

import assert from 'node:assert/strict';
import { DESKTOP, PHONE, story } from './console-user.js';
import { Visitor } from './portal-visitor.js';
import { Server } from './server.js';

const HOSTILE = '<img src=x onerror=alert(1)>';
const SHOP = `sqlite3 shop.db "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT, created_at TEXT);
  INSERT INTO tenants VALUES (1, 'Acme', '2020-01-01'), (2, 'Birch', '2020-01-02'), (3, 'Cedar', '2020-01-03')"`;

const names = (user) => user.page.locator('main tbody th a').allTextContents();
const hasState = (user, name, state) => user.page.getByRole('row', { name }).getByText(user.say(state), { exact: true }).waitFor();

story('a new operator gets from an empty server to a delivery', async (user, context) => {
  const server = await Server.hosted(context);
  const link = (...name) => user.page.getByRole('link', { name: user.say(...name) });
  await server.shell(SHOP);
  await user.logIn(server, 'overview');
  await link('Set up deliveries').click();
  await user.verdict('No plan delivers yet.');
  await user.press('Create plan');
  await user.fill({ Name: 'nightly', Sources: `sqlite:${server.folder}/shop.db`, 'Deliver to each tenant by': 'tenants.id', Schedule: '' });
  await user.confirm('Save plan');
  await user.press('Add all tenants of the database…');
  await user.sees('The database has {n} new tenant.', { n: 3 });
  await user.checkAccessibility();
  await user.confirm('Add all tenants');
  await user.verdict('{n} tenant has no key yet.', { n: 3 });
  await user.checkAccessibility();

  await link('Invite {name}', { name: 'acme' }).click();
  await user.press('Create link to the portal');
  const visitor = await Visitor.create({ ...DESKTOP, browser: user.page.context().browser(), server, problems: user.problems });
  await visitor.page.goto(await link('Open portal').getAttribute('href'));
  await visitor.press('Make a key');
  const key = await visitor.saveAndUseKey();
  await server.until(async () => (await server.call('GET', '/tenants/acme')).has_key);
  await visitor.page.context().close();
  await link('All tenants').click();
  await user.press('Deliver to all now');
  await hasState(user, 'acme', 'Delivery is ready');
  assert.deepEqual(await names(user), ['birch', 'cedar', 'acme']);
  await user.page.getByRole('img', { name: 'No receipt (1)' }).waitFor();
  await user.page.getByRole('link', { name: 'acme', exact: true }).click();
  await user.page.getByText('It has downloaded no copy yet.').waitFor();
  await server.shell(`souverain --home tenants/acme import latest -i '${key}' --into sqlite:own.db`);
  assert.equal(await server.shell('sqlite3 own.db "SELECT name FROM tenants"'), 'Acme');
}, [DESKTOP]);

story('the table shows each failure with its remedy, and the overview is not green', async (user, context) => {
  const server = await Server.hosted(context);
  const recipients = [await server.newKey()];
  for (const [index, name] of ['acme', 'birch', 'cedar'].entries()) await server.call('POST', '/tenants', { name, recipients, tenant_id: `${index + 1}` });
  await server.shell(`${SHOP}; souverain plan add nightly sqlite:shop.db --each-tenant tenants.id; souverain run nightly
    mv shop.db away.db; souverain run nightly --only cedar || mv away.db shop.db`);
  await user.logIn(server, 'overview');
  await user.verdict('The delivery to {n} tenant failed.', { n: 1 });
  assert.equal(await user.page.getByRole('table', { name: user.say('On time') }).count(), 0);
  await user.show('deliveries');
  assert.deepEqual(await names(user), ['cedar', 'acme', 'birch']);
  await user.page.getByRole('row', { name: 'shop.db' }).waitFor();
  await user.checkAccessibility();
  await user.press('Retry {name}', { name: 'cedar' });
  await user.button('Deliver to {name}', { name: 'cedar' }).waitFor();
  assert.deepEqual((await server.call('GET', '/roster')).items.map(({ periods }) => periods.length), [1, 1, 2]);

  await server.shell(`sqlite3 shop.db "UPDATE tenants SET name = '${HOSTILE}', created_at = '2024-05-05' WHERE id = 2"; ! souverain run nightly --only birch`);
  await user.page.getByRole('searchbox').fill('BIR');
  await user.press('Find');
  await user.page.getByRole('row', { name: 'acme' }).waitFor({ state: 'detached' });
  assert.deepEqual(await names(user), ['birch']);
  await user.press('Decide about {name}', { name: 'birch' });
  await user.field('Row of the tenant').selectOption('accept');
  await user.choose('Show the row');
  await user.dialog.getByRole('cell', { name: HOSTILE }).waitFor();
  await user.checkAccessibility();
  await user.confirm('Resume deliveries');
  await user.button('Decide about {name}', { name: 'birch' }).waitFor({ state: 'detached' });

  await server.shell('mv tenants/acme old');
  await user.show('deliveries?tenant=acme');
  await user.verdict('The delivery to {name} failed.', { name: 'acme' });
  await server.shell('cp -a old copy; mv copy tenants/acme');
  await user.refresh();
  await user.press('Decide about {name}', { name: 'acme' });
  await user.dialog.getByText(recipients[0]).waitFor();
  await user.checkAccessibility();
  await user.confirm('Confirm restore');
  await user.verdict('All deliveries were on time.');
}, [PHONE]);

story('the operator sees 300 tables by owner, and first those that need a look', async (user, context) => {
  const server = await Server.hosted(context);
  const tables = Array.from({ length: 296 }, (_, n) =>
    `CREATE TABLE part_${n} (id INTEGER PRIMARY KEY, parent INT NOT NULL REFERENCES ${n % 4 ? `part_${n - 1}` : 'tenants'});`);
  await server.shell(`${SHOP}; sqlite3 shop.db "BEGIN; ${tables.join('')} CREATE TABLE countries (x); CREATE TABLE jobs (x); CREATE TABLE [${HOSTILE}] (x); COMMIT"
    souverain plan add nightly sqlite:shop.db --each-tenant tenants.id --shared countries --exclude-table jobs`);
  await user.logIn(server, 'deliveries');
  await user.press('Tables by owner');
  await user.sees('{n} table', { n: 300 });
  const shown = () => user.dialog.locator('bdi').allTextContents();
  const all = await shown();
  assert.deepEqual([all.length, all[0], all[1], all.at(-1)], [300, HOSTILE, 'countries', 'jobs']);
  await user.checkAccessibility();
  await user.dialog.getByRole('searchbox').fill('PART_295');
  assert.deepEqual(await shown(), ['part_295']);
}, [PHONE]);
