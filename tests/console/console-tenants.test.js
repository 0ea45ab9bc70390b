// Adds tenants and holders, and runs audits, in the console of a real server.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { TIMEOUT_MS } from './browser.js';
import { DESKTOP, story } from './console-user.js';
import { Server } from './server.js';

const HOSTILE = '<img src=x onerror=alert(1)>';

story('the operator adds, changes, suspends and removes a tenant', async (user, context) => {
  const server = await Server.hosted(context);
  const tenant = () => server.call('GET', '/tenants/acme');
  await user.logIn(server, 'overview');
  await user.verdict('No tenant yet.');
  await user.press('Add tenant');
  await user.fill({ Name: 'acme' });
  await user.choose('Add tenant');
  await user.sees('the tenant has neither a key nor an id');
  await user.unfold('Limits');
  await user.unfold('What the tenant may export');
  await user.fill({ 'Public keys': await server.newKey(), 'Storage in GiB': '1.5', Directories: await server.shell('mkdir data; echo $PWD/data') });
  await user.checkAccessibility();
  await user.confirm('Add tenant');
  await user.verdict('{name} has no holder yet.', { name: 'acme' });
  const { settings } = await tenant();
  assert.deepEqual([settings.quota.bytes, settings.roots], [1.5 * 2 ** 30, [`${server.folder}/data`]]);

  // The form rounds this size, and must not save the rounded one.
  settings.quota.bytes += 1;
  await server.call('PUT', '/tenants/acme', settings);
  await user.press('Edit settings');
  await user.fill({ 'Id in the database': HOSTILE, 'Hours for one job': '2' });
  await user.confirm('Save settings');
  assert.deepEqual((await tenant()).settings, { ...settings, quota: { ...settings.quota, job_seconds: 7200 } });
  await user.page.getByText(HOSTILE).waitFor();

  await user.press('Suspend…');
  await user.confirm('Suspend tenant');
  await user.verdict('{name} is suspended.', { name: 'acme' });
  await user.checkAccessibility();
  await user.press('Resume');
  await user.verdict('{name} has no holder yet.', { name: 'acme' });

  await user.press('Remove…');
  assert.ok(await user.button('Remove tenant').isDisabled());
  await user.field('Type {name} to confirm', { name: 'acme' }).fill('acme');
  await user.checkAccessibility();
  await user.confirm('Remove tenant');
  await user.verdict('No tenant yet.');
  assert.match(readdirSync(`${server.folder}/tenants/.removed`)[0], /^acme-/);
});

story('the selector shows the new tenant to which the screens are limited', async (user, context) => {
  const server = await Server.hosted(context);
  for (const [id, name] of ['acme', 'cedar'].entries()) await server.call('POST', '/tenants', { name, tenant_id: String(id), recipients: [] });
  await user.logIn(server, 'tenants');
  await user.verdict('{n} tenant has no key yet.', { n: 2 });
  await user.press('Add tenant');
  await user.fill({ Name: 'birch', 'Id in the database': '2' });
  await user.confirm('Add tenant');
  await user.verdict('{name} has no key yet.', { name: 'birch' });
  assert.equal(await user.page.locator('header select').inputValue(), 'birch');
});

story('a tenant with only an id gets a link to its portal', async (user, context) => {
  const server = await Server.hosted(context);
  await user.logIn(server, 'tenants');
  await user.press('Add tenant');
  await user.fill({ Name: 'birch', 'Id in the database': '2' });
  await user.confirm('Add tenant');
  await user.verdict('{name} has no key yet.', { name: 'birch' });
  await user.press('Create link to the portal');
  const link = user.page.getByRole('link', { name: user.say('Open portal') });
  const url = await link.getAttribute('href');
  assert.ok(url.startsWith(`${server.url}/portal#`) && url.includes(`language=${user.language}`), url);
  const [portal] = await Promise.all([user.page.context().waitForEvent('page'), link.click()]);
  await portal.getByText('birch').first().waitFor({ timeout: TIMEOUT_MS });
  await portal.close();
  await user.show('tenants');
  await user.verdict('{n} tenant has no key yet.', { n: 1 });
  assert.ok(!(await user.page.content()).includes('/portal#'));
  await user.checkAccessibility();
});

story('a holder is added, gets a copy, and keeps it when it is removed', async (user, context) => {
  const server = await Server.hosted(context);
  await server.call('POST', '/tenants', { name: 'acme', recipients: [await server.newKey()] });
  await server.shell('mkdir data disk; echo contract > data/contract.txt');
  await user.logIn(server, 'tenants?tenant=acme');
  await user.press('Add holder');
  await user.checkAccessibility();
  await user.field('Kind').selectOption(user.say('Directory on the server'));
  await user.fill({ Name: 'disk', Address: `${server.folder}/data/contract.txt/${HOSTILE}` });
  await user.choose('Add holder');
  await user.sees('Error:');
  await user.fill({ Address: `${server.folder}/disk` });
  await user.field('Snapshots to copy').selectOption('named');
  await user.choose('Add holder');
  await user.page.getByRole('dialog', { name: user.say('Add a holder to {tenant}', { tenant: 'acme' }) }).waitFor({ state: 'detached' });
  // A second dialog may warn that the directory is on the disk of the home.
  await user.page.keyboard.press('Escape');
  await user.verdict('{name} has {n} holder.', { name: 'acme', n: 1 });

  await server.runPlan('acme', 'nightly', { sources: [`${server.folder}/data`], copy: { to: ['disk'] } });
  await user.refresh();
  await user.sees('Up to date');
  await user.checkAccessibility();
  await server.call('DELETE', '/tenants/acme/plans/nightly');
  await user.press('Remove {name}', { name: 'disk' });
  await user.sees('{n} copy at the holder, until you delete it there.', { n: 1 });
  await user.confirm('Remove holder');
  await user.verdict('{name} has no holder yet.', { name: 'acme' });
  assert.notDeepEqual(readdirSync(`${server.folder}/disk`), []);
});

story('an audit runs, has its commands only in the appendix, and can be saved', async (user, context) => {
  const server = await Server.single(context);
  await server.shell('mkdir data; echo contract > data/contract.txt; souverain export data');
  await user.logIn(server, 'audit');
  await user.verdict('{tenant} has no audit yet.', { tenant: 'default' });
  // The first answer shows the job as running, because a real audit could end too early.
  await user.page.route(/\/jobs\/[^/?]+$/, async (route) => {
    await route.fulfill({ json: { ...await (await route.fetch()).json(), state: 'running', finished: null, progress: null } });
  });
  await user.press('Run audit');
  await user.sees('The audit is running…');
  await user.page.unrouteAll({ behavior: 'wait' });
  await user.button('Run audit').waitFor();
  const [sections, commands] = [user.page.locator('.report > section'), '.command'];
  await sections.last().waitFor();
  const inAppendix = await sections.last().locator(commands).count();
  assert.ok(inAppendix > 0 && inAppendix === await sections.locator(commands).count());
  await user.checkAccessibility();

  const report = await user.download(() => user.press('Save report'));
  assert.match(readFileSync(report.path, 'utf8'), new RegExp(`<html lang="${user.language}"`));
  for (const label of ['Save results (OSCAL)', 'Save signature']) {
    const { name, path } = await user.download(() => user.press(label));
    await server.shell(`cp ${path} ${name}`);
  }
  await server.shell('souverain verify audit.json');
});

story('each token gets only the screens and choices of its scopes', async (user, context) => {
  const server = await Server.hosted(context);
  await server.call('POST', '/tenants', { name: 'acme', recipients: [await server.newKey()], tenant_id: '1' });
  const texts = (selector) => user.page.locator(selector).allTextContents();
  await user.logIn(server, 'access');
  await user.press('Create token');
  await user.fill({ Name: 'application' });
  for (const scope of ['read', 'subject', 'portal']) await user.dialog.getByRole('checkbox', { name: scope, exact: true }).click();
  await user.confirm('Create token');
  await user.logIn(server, 'requests', await user.page.getByText(/^svt_/).textContent());
  assert.deepEqual(await texts('nav a'), ['Requests', 'Access']);

  await user.logIn(server, 'tenants', (await server.call('POST', '/tokens', { tenant: 'acme', scopes: ['admin'] })).secret);
  assert.deepEqual(await texts('nav a'), ['Overview', 'Runs', 'Snapshots', 'Deliveries', 'Holders', 'Log', 'Audit', 'Access']);
  assert.deepEqual(await texts('main button'), ['Add holder']);
  await user.press('Add holder');
  assert.deepEqual(await user.field('Kind').locator('option').allTextContents(), ['S3 bucket', 'Peer', 'Kubo node', 'Pinning service', 'IPFS Cluster']);
  await user.show('access');
  await user.press('Create token');
  assert.deepEqual((await texts('dialog .choice label')).filter((scope) => ['subject', 'portal', 'admin'].includes(scope)), ['admin']);
}, [DESKTOP]);
