// Previews and edits plans, and opens their snapshots, in the console of a real server.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { TIMEOUT_MS, projectPath } from './browser.js';
import { DESKTOP, story } from './console-user.js';
import { Server } from './server.js';

const HOSTILE = '<img src=x>';
const SHOP = `mkdir data; echo contract > data/contract.txt; touch data/draft.tmp
  sqlite3 shop.db "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE [${HOSTILE}] (id INTEGER PRIMARY KEY, tenant_id NOT NULL REFERENCES tenants, item);
    INSERT INTO [${HOSTILE}] VALUES (1, 1, 'lamp'), (2, 1, 'desk'), (3, 2, 'chair')"`;

const { schemas } = JSON.parse(readFileSync(projectPath('docs/openapi.json'), 'utf8')).components;

/** Returns the options in a schema of the API's description, as pairs of a dotted name and a schema. */
function optionsOf(schema, prefix = '') {
  return Object.entries(schema.properties).flatMap(([name, member]) => {
    const reference = JSON.stringify(member).match(/#\/components\/schemas\/(\w+)/)?.[1];
    return schemas[reference]?.properties ? optionsOf(schemas[reference], `${name}.`) : [[prefix + name, member]];
  });
}

/** Opens all groups of the form, and returns the names and types of its fields. */
async function allFields({ dialog }) {
  await dialog.waitFor();
  for (const group of await dialog.locator('details').all()) {
    await group.locator('summary').click();
    await group.locator('[name]:not([type=hidden])').first().waitFor();
  }
  const pairs = await dialog.locator('[name]:not([type=hidden])').evaluateAll((fields) => fields.map(({ name, type }) => [name, type]));
  return Object.fromEntries(pairs.map(([name, type]) => [name, type.replace('select-one', 'text')]));
}

story('the form has each option of the description, and editing loses none', async (user, context) => {
  const server = await Server.single(context);
  await server.shell(SHOP);
  const target = '/tenants/default/plans/full';
  const { settings } = await server.call('PUT', target, {
    sources: [`${server.folder}/data`], before: 'true\ntrue', accept_warnings: [' spaces '], verify: { sample: '1%' }, drill: { every: '30d' },
    export: { level: 9, pad: true, exclude: ['*.tmp', 'a b'], mode: 'portable', exclude_caches: true }, forget: { keep_hourly: 3, keep_tag: ['x'] },
  });
  await user.logIn(server, 'overview');
  await user.press('Edit {name} of {tenant}', { name: 'full', tenant: 'default' });
  const types = { boolean: 'checkbox', array: 'textarea', integer: 'number', string: 'text' };
  const described = optionsOf(schemas.PlanSettings).map(([name, { type }]) => [name, types[[type].flat()[0]]]);
  // Only a server with tenants offers `whole_database`, and the command `before` has two lines.
  assert.deepEqual({ ...await allFields(user), whole_database: 'checkbox' }, { ...Object.fromEntries(described), before: 'textarea' });
  await user.checkAccessibility();
  await user.confirm('Save plan');
  assert.deepEqual((await server.call('GET', target)).settings, settings);

  await user.press('Edit {name} of {tenant}', { name: 'full', tenant: 'default' });
  await user.unfold('Encryption and compression');
  await user.fill({ 'Compression level': '', Yearly: '2' });
  await user.dialog.getByLabel(user.say('Pad blocks to hide their sizes')).uncheck();
  await user.confirm('Save plan');
  const changed = (await server.call('GET', target)).settings;
  assert.deepEqual([Boolean(changed.export.level), Boolean(changed.export.pad), changed.forget.keep_yearly], [false, false, 2]);
  assert.deepEqual({ ...changed, export: { ...changed.export, level: 9, pad: true }, forget: settings.forget }, settings);
});

story('the admin of a tenant gets exactly the options that are not only for the operator', async (user, context) => {
  const server = await Server.hosted(context);
  await server.call('POST', '/tenants', { name: 'acme', recipients: [await server.newKey()] });
  await user.logIn(server, 'overview', (await server.call('POST', '/tokens', { tenant: 'acme', scopes: ['admin'] })).secret);
  await user.press('Create plan');
  const allowed = optionsOf(schemas.PlanSettings).filter(([name, { description }]) => !name.startsWith('drill.') && !/Only (for )?the operator/.test(description));
  assert.deepEqual(Object.keys(await allFields(user)).sort(), ['name', 'tenant', ...allowed.map(([name]) => name)].sort());
}, [DESKTOP]);

story('the preview shows what a plan exports, and saves nothing', async (user, context) => {
  const server = await Server.hosted(context);
  await server.shell(SHOP);
  await server.call('POST', '/tenants', { name: 'acme', recipients: [await server.newKey()], tenant_id: '1' });
  const row = (name) => user.dialog.getByRole('row', { name });
  await user.logIn(server, 'overview');
  await user.press('Create plan');
  await user.fill({ Name: 'nightly', Sources: `sqlite:${server.folder}/missing.db`, 'Row filter': 'tenants.id=1', Schedule: '' });
  await user.choose('Preview');
  await user.sees('Error:');
  await user.fill({ Sources: `sqlite:${server.folder}/shop.db` });
  await user.choose('Preview');
  await user.sees('The tables have {n} row.', { n: 3 });
  assert.equal(await row(HOSTILE).getByRole('cell').first().textContent(), '2');
  await user.checkAccessibility();

  await user.fill({ 'Row filter': '', 'Deliver to each tenant by': 'tenants.id' });
  assert.equal(await row(HOSTILE).count(), 0, 'a change of the form removes the preview');
  await user.field('Tenant').selectOption('default');
  await user.choose('Preview');
  await row('acme').getByText(user.say('Gets a delivery')).waitFor();
  assert.equal(await row(HOSTILE).getByRole('cell').count(), 0, 'a table has no size for all tenants');
  assert.deepEqual([(await server.call('GET', '/plans')).items, (await server.call('GET', '/snapshots')).items], [[], []]);
  await user.confirm('Save plan');
  assert.equal((await server.call('GET', '/tenants/default/plans/nightly')).settings.export.each_tenant, 'tenants.id');
});

story('a snapshot opens in the reader, and downloads as a file that restores', async (user, context) => {
  const server = await Server.hosted(context);
  await server.shell(SHOP);
  await server.call('POST', '/tenants', { name: 'acme', recipients: [await server.newKey()] });
  await server.runPlan('acme', 'nightly', { sources: [`sqlite:${server.folder}/shop.db`, `${server.folder}/data`] });
  const [{ cid }] = (await server.call('GET', '/snapshots')).items;
  await user.logIn(server, `snapshots?owner=acme&cid=${cid}`);
  const [reader] = await Promise.all([user.page.waitForEvent('popup'), user.press('Open in reader')]);
  reader.setDefaultTimeout(TIMEOUT_MS);
  await user.page.locator('dialog').waitFor({ state: 'detached' });
  await reader.getByLabel(user.language === 'fr' ? 'Fichier de clé' : 'Key file', { exact: true }).setInputFiles(`${server.folder}/identity.txt`);
  await reader.getByRole('button', { name: HOSTILE }).first().click();
  await reader.getByRole('cell', { name: 'chair', exact: true }).waitFor();
  await reader.close();

  const { name, path } = await user.download(() => user.press('Download'));
  assert.equal(name, `${cid.slice(7, 15)}.car`);
  await server.shell(`cp ${path} ${name}; souverain --home elsewhere import ${name} -i identity.txt --into restored; cmp data/contract.txt restored/data/contract.txt`);
});

story('a download continues after a broken connection, and a refused one says why', async (user, context) => {
  const server = await Server.single(context);
  await server.runPlan('default', 'nightly', { sources: [await server.shell('mkdir data; head -c 300000 /dev/urandom > data/noise; echo $PWD/data')] });
  const [{ cid }] = (await server.call('GET', '/snapshots')).items;
  const whole = Buffer.from(await (await server.send('GET', `/tenants/default/snapshots/${cid}/car`)).arrayBuffer());
  await user.logIn(server, 'snapshots');
  // The first answer breaks after 1,000 bytes.
  await user.page.evaluate(() => {
    const { fetch } = globalThis;
    globalThis.fetch = async (url, options) => {
      const response = await fetch(url, options);
      if (!url.endsWith('/car')) return response;
      globalThis.fetch = fetch;
      const parts = [new Uint8Array(await response.arrayBuffer()).slice(0, 1000)];
      return new Response(new ReadableStream({ pull: (stream) => (parts.length > 0 ? stream.enqueue(parts.pop()) : stream.error()) }), response);
    };
  });
  const resumed = user.page.waitForResponse((response) => response.status() === 206);
  assert.ok(whole.equals(readFileSync((await user.download(() => user.press('Download'))).path)));
  assert.equal((await resumed).request().headers().range, 'bytes=1000-');

  await user.page.route(/\/car$/, (route) => route.continue({ url: route.request().url().replace('/default/', '/gone/') }));
  await user.press('Download');
  await user.dialog.getByRole('alert').getByText('tenant').first().waitFor();
  await user.checkAccessibility();
}, [DESKTOP]);

story('incidents are on the overview, and not on the screen Access', async (user, context) => {
  const server = await Server.single(context);
  await server.runPlan('default', 'nightly', { sources: [`${server.folder}/missing`] });
  await server.until(async () => (await server.call('GET', '/incidents?open=true')).items.length > 0);
  const incidents = user.page.getByRole('table', { name: user.say('Open incidents') });
  await user.logIn(server, 'overview');
  await incidents.getByText('default/nightly').waitFor();
  await user.show('access');
  assert.equal(await incidents.count(), 0);
}, [DESKTOP]);
