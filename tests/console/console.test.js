// Drives the console of a real server. The tests tell one story, and so depend on their order. `BLESS=1` updates docs/screens.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import axe from 'axe-core';
import { launch, newPage, projectPath } from './browser.js';
import { KEYS, tamper } from './example-log.js';
import { CHANGED_CELLS_MAX, capture, changedCells, normalise } from './screenshots.js';
import { Server } from './server.js';

const SCREENS = ['overview', 'runs', 'snapshots', 'log?tenant=nordwind-cargo', 'access'];
const [DESKTOP, PHONE] = [{ width: 1440, height: 960 }, { width: 360, height: 740 }];
const server = new Server();
const problems = [];
let browser, page;

before(async () => {
  await server.start('--tenants', `${server.folder}/tenants`);
  await server.addTenants();
  browser = await launch();
  page = await newPage(browser, problems);
});
afterEach(async () => {
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  assert.deepEqual(problems.splice(0), []);
});
after(() => Promise.all([browser?.close(), server.stop()]));

const button = (name, parent = page) => parent.getByRole('button', { name, exact: true });
const dialog = () => page.getByRole('dialog').last();
const verdict = (hasText) => page.locator('h1', { hasText }).waitFor();
const refresh = () => page.evaluate(() => dispatchEvent(new Event('refresh')));
const hasFocus = (locator) => locator.evaluate((element) => element === document.activeElement);
const commands = async () => (await page.locator('.detail .command code').allTextContents()).join('\n');

/** Opens another screen, and waits for its content. */
async function show(address) {
  await page.evaluate((hash) => location.assign(hash), `#${address}`);
  await page.locator(`main[data-screen=${address.split('?')[0]}][aria-busy=false]`).waitFor();
}

async function submit(label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press('Enter');
}

async function confirm(name) {
  await button(name, dialog()).click();
  await dialog().waitFor({ state: 'detached' });
}

async function pressByKeyboard(locator) {
  for (let tabs = 0; !await hasFocus(locator); tabs++) {
    assert.ok(tabs < 50, 'the keyboard cannot reach the control');
    await page.keyboard.press('Tab');
  }
  await page.keyboard.press('Enter');
}

async function checkAccessibility() {
  if (!await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(axe.source);
  const found = await page.evaluate(async () => {
    const { violations } = await axe.run({ preload: false, resultTypes: ['violations'] });
    const wide = [...document.querySelectorAll('html, dialog')].filter((element) => element.scrollWidth > element.clientWidth);
    return [...violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), ...wide.map(({ tagName }) => `${tagName} scrolls sideways`)];
  });
  problems.push(...found.map((text) => `${page.url()} at ${page.viewportSize().width} px: ${text}`));
}

/** Runs `body` with `page` in a new profile. */
async function inNewProfile(body) {
  const original = page;
  page = await newPage(browser, problems);
  try {
    await body();
  } finally {
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.close();
    page = original;
  }
}

test('a login link works once, and logging out revokes its session', async () => {
  const link = await server.shell('souverain serve login');
  assert.match((await page.goto(link)).headers()['content-security-policy'], /require-trusted-types-for/);
  await verdict('1 plan failed. 4 plans are on time.');
  assert.equal(page.url(), `${server.url}/`);
  assert.deepEqual([await page.context().cookies(), await page.evaluate(() => localStorage.length)], [[], 0]);
  await button('Log out').click();
  await verdict('Log in');
  assert.ok(!(await server.call('GET', '/tokens')).items.some((token) => token.session));
  await page.evaluate((link) => location.assign(link), link);
  await page.getByRole('alert').getByText('souverain serve login').waitFor();
  await checkAccessibility();
  await submit('Token', server.env.TOKEN);
  await verdict('1 plan failed.');
});

// This test is slow because axe checks each screen twice.
test('the screens match their pictures, and are accessible in both themes, widths and languages', () => inNewProfile(async () => {
  const cids = (await server.call('GET', '/jobs')).items.map((job) => job.snapshot).filter(Boolean);
  await normalise(page, server);
  await page.goto(await server.shell('souverain serve login'));
  await verdict('1 plan failed.');
  for (const address of SCREENS) {
    const name = `${address.split('?')[0]}.png`;
    // The overview is already open. Opening it again would redraw it during the capture.
    if (address !== 'overview') await show(address);
    if (name === 'log.png') await submit('Log key', KEYS[0]).then(() => verdict('1 entry does not verify. 1 entry is revoked.'));
    const [picture, file] = [await capture(page, cids), projectPath('docs/screens', name)];
    writeFileSync(process.env.BLESS ? file : name, picture);
    if (changedCells(picture, readFileSync(file)) > CHANGED_CELLS_MAX) problems.push(`${resolve(name)} differs from ${file}`);
    await checkAccessibility();
  }
  await page.getByText('Delivered', { exact: true }).evaluate((element) => (element.firstChild.data = 'Failed'));
  const changed = changedCells(await capture(page, cids), readFileSync(projectPath('docs/screens/access.png')));
  assert.ok(changed > CHANGED_CELLS_MAX, 'the comparison must notice one changed word');

  await button('Dark').click();
  await button('Français').click();
  await page.locator('html[lang=fr][data-theme=dark]').waitFor();
  await page.setViewportSize(PHONE);
  for (const address of [...SCREENS, `snapshots?owner=nordwind-cargo&cid=${cids[0]}`]) {
    await show(address);
    await checkAccessibility();
  }
  await button('Oublier…').click();
  await checkAccessibility();
}));

test('the operator fixes the failed plan by keyboard', async () => {
  await pressByKeyboard(button('Edit plan'));
  await dialog().waitFor();
  await checkAccessibility();
  await page.keyboard.press('Control+A');
  await page.keyboard.insertText(`${server.folder}/data/uploads\nsqlite:${server.folder}/data/app.db`);
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await dialog().waitFor({ state: 'detached' });
  await page.keyboard.press('Shift+Tab');
  await pressByKeyboard(button('Retry now'));
  await verdict('All 5 plans are on time.');
  assert.deepEqual((await server.call('GET', '/tenants/lumen-dental/plans/nightly')).settings.export.exclude, ['*.tmp']);
});

test('the commands restore a snapshot, or one table, on a machine without a home', async () => {
  await show('snapshots?tenant=papeterie-huet');
  const restore = async (check) => server.shell(`unset SOUVERAIN_HOME\n${await commands()}\n${check}; rm -r restored`);
  assert.match(await restore('cat restored/uploads/contract.txt'), /\ncontract$/);
  await page.getByLabel('Part to restore').selectOption("it's new");
  assert.match(await restore('cat restored/*.csv'), /\n1,7$/);
});

test('forgetting the newest snapshot needs the name of its plan', async () => {
  await button('Forget…').click();
  assert.ok(await button('Forget snapshot').isDisabled());
  await submit('Type nightly to confirm', 'nightly');
  await verdict('No snapshot yet.');
});

test('a running job can be cancelled', async () => {
  await server.call('PUT', '/tenants/papeterie-huet/plans/slow', { sources: [`${server.folder}/data/uploads`], before: 'exec sleep 600' });
  await server.call('POST', '/tenants/papeterie-huet/jobs', { command: 'run', plan: 'slow' });
  // A hook reports no progress, and a real export could end too early.
  await page.route(/\/jobs\?/, async (route) => {
    const json = await (await route.fetch()).json();
    for (const job of json.items) job.progress = { step: 'exporting', bytes: 3 * 2 ** 30, total: 5 * 2 ** 30, seconds: 300 };
    await route.fulfill({ json });
  });
  await show('runs');
  await page.getByText('60 %, 3 min left at 10.2 MiB/s').waitFor();
  await checkAccessibility();
  await button('Cancel run').click();
  await page.getByRole('cell', { name: 'Cancelled' }).waitFor();
});

test('the log verifies across a rotation, and a changed entry does not', async () => {
  const key = await server.shell('export SOUVERAIN_HOME=tenants/lumen-dental; souverain log vkey; souverain log key rotate >&2');
  await show('log?tenant=lumen-dental');
  assert.deepEqual([await page.getByLabel('Log key').inputValue(), await page.locator('td .status').count()], ['', 0]);
  await submit('Log key', KEYS[0]);
  await verdict('Cannot verify this log here.');
  await submit('Log key', key);
  await verdict(/All \d+\sentries on this page verify/);

  const json = await server.call('GET', '/tenants/lumen-dental/log');
  json.items[2].proof = tamper(json.items[2].proof);
  await page.getByLabel('Log key').fill('half typed');
  await page.route(/\/log\?/, (route) => route.fulfill({ json }));
  await refresh();
  await verdict(`1 entry does not verify. ${json.items.length - 1} others on this page verify.`);
  assert.deepEqual([await page.getByLabel('Log key').inputValue(), await hasFocus(page.getByLabel('Log key'))], ['half typed', true]);
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('Save proof').click()]);
  assert.equal(readFileSync(await download.path(), 'utf8'), json.items[2].proof);
});

test('hostile names and errors stay text', async () => {
  const hostile = '<img src=x onerror=alert(1)>`<script>`{n}$&';
  await server.runPlan('papeterie-huet', 'w'.repeat(60), { sources: [`${server.folder}/data/${hostile}${'w'.repeat(150)}`] });
  await server.call('POST', '/tokens', { name: hostile, scopes: ['read'] });
  await page.setViewportSize(PHONE);
  for (const screen of ['overview', 'runs', 'access']) {
    await show(screen);
    assert.match(await page.locator('main').innerText(), /<img src=x onerror=alert\(1\)>/);
    assert.equal(await page.locator('main :is(img, script)').count(), 0);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), screen);
  }
  await page.setViewportSize(DESKTOP);
});

test('a failed test alert shows its error', async () => {
  await button('Test on-call').click();
  await dialog().getByText('Error:').waitFor();
  await confirm('Close');
});

test('the overview finds the worst of 1,000 plans on the last page', async () => {
  const plan = await server.call('GET', '/tenants/lumen-dental/plans/nightly');
  const plans = Array.from({ length: 1000 }, (_, index) => ({ ...plan, name: `plan-${index}`, overdue: index === 999 }));
  await page.route(/\/plans\?/, (route) => route.fulfill({
    json: route.request().url().includes('cursor=half') ? { items: plans.slice(500) } : { items: plans.slice(0, 500), next: 'half' },
  }));
  await show('overview');
  await verdict('1 plan is past its limit. 999 plans are on time.');
  await page.getByText('Show more').click();
  await page.getByText('plan-99', { exact: true }).waitFor();
  await page.route(/\/plans\?/, (route) => route.abort());
  await refresh();
  await page.getByText('Not updated for').waitFor();
  assert.equal(await page.locator('tbody th a').first().textContent(), 'plan-999');
});

test('a screen reads one page of many tenants, and finds the others by name', async () => {
  const tenant = await server.call('GET', '/tenants/lumen-dental');
  const items = Array.from({ length: 500 }, (_, index) => ({ ...tenant, name: `a-${index}` }));
  const tenants = /\/api\/v1\/tenants\?/;
  await page.route(tenants, (route) => (route.request().url().includes('cursor') ? route.abort() : route.fulfill({ json: { items, next: 'b' } })));
  await show('tenants');
  await page.getByText('The list has only 500 of the tenants.').waitFor();
  await page.locator('.bar input').fill('lumen-dental');
  await page.keyboard.press('Enter');
  await page.locator('h1', { hasText: 'lumen-dental has' }).waitFor();
  await page.unroute(tenants);
});

test('a new token shows once, and gets a console within its scopes until it is revoked', async () => {
  await show('access?tenant=nordwind-cargo');
  await button('Create token').click();
  await checkAccessibility();
  await submit('Name', 'portal');
  const secret = await page.getByText(/^svt_/).textContent();
  await show('runs');
  await show('access');
  assert.ok(!(await page.content()).includes(secret));
  await button('Log out').click();
  await submit('Token', secret);
  await verdict('No token needs attention.');
  await show('overview');
  await verdict('All 2 plans are on time.');
  assert.deepEqual(await page.locator('nav a, main button').allTextContents(), ['Overview', 'Runs', 'Snapshots', 'Deliveries', 'Access']);
  await show('access');
  await button('Revoke portal').click();
  await confirm('Revoke token');
  await verdict('Log in');
});

test('the operator invites a tenant, confirms and revokes a node, and ends the deliveries', (context) => inNewProfile(async () => {
  const host = new Server();
  context.after(() => host.stop());
  await host.start('--tenants', `${host.folder}/tenants`);
  await page.goto(await host.shell(`sqlite3 shop.db 'CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)'
    souverain plan add nightly sqlite:shop.db --each-tenant tenants.id >&2; souverain tenant add acme --id 1 >&2; souverain serve login`));
  await verdict('no snapshot yet');
  await show('deliveries?tenant=acme');
  await button('Invite…').click();
  await confirm('Create ticket');
  writeFileSync(`${host.folder}/ticket`, await page.getByText(/^souverain-ticket-/).textContent());
  await checkAccessibility();
  await button('Hide ticket').click();
  await host.shell(`souverain --home first subscribe - < ticket
    souverain tenant invite acme | souverain --home second subscribe - || true`);
  await refresh();
  await verdict('1 request needs a confirmation.');
  const { fingerprint } = (await host.call('GET', '/tenants/acme/subscribers')).items.find(({ state }) => state === 'pending');
  await button(`Confirm ${fingerprint}`).click();
  await confirm('Confirm');
  await verdict('acme has no delivery yet.');
  await button(`Revoke ${fingerprint}`).click();
  await confirm('Revoke');
  await button(`Revoke ${fingerprint}`).waitFor({ state: 'detached' });
  await button('Leave…').click();
  await submit('Type acme to confirm', 'acme');
  await page.getByText('No receipt', { exact: true }).waitFor();
  await host.shell('souverain --home first sync');
  await verdict('acme has left.');
  await page.getByText('Confirmed', { exact: true }).waitFor();
  await page.setViewportSize(PHONE);
  await checkAccessibility();
}));

test('a single home creates, runs, restores and removes a plan', async (context) => {
  const single = new Server();
  context.after(() => single.stop());
  await single.start();
  await page.goto(await single.shell('mkdir notes; seq 300000 > notes/numbers; souverain serve login'));
  await verdict('No plan yet.');
  await button('Create plan').click();
  await page.getByLabel('Sources').fill(`${single.folder}/notes`);
  await page.getByLabel('Schedule').fill('often');
  await submit('Name', 'notes');
  await dialog().getByText('Error:').waitFor();
  await page.getByLabel('Schedule').fill('');
  await confirm('Save plan');
  await button('Run notes of default').click();
  await verdict('The plan is on time.');
  assert.ok((await single.call('GET', '/tenants/default/plans/notes')).last_good.verified);
  await show('snapshots');
  await single.shell(`${await commands()}; cmp notes/numbers restored/numbers; rm notes/numbers`);
  await single.waitFor(await single.call('POST', '/tenants/default/jobs', { command: 'run', plan: 'notes' }));
  await show('runs');
  await button('Details').first().click();
  await dialog().getByText('Warning:', { exact: true }).first().waitFor();
  await confirm('Close');
  await button('Accept smaller size…').click();
  await confirm('Accept smaller size');
  await verdict('No run needs attention.');
  await show('overview');
  await button('Edit notes of default').click();
  await button('Remove…').click();
  await confirm('Remove plan');
  await verdict('No plan yet.');
});

test('the form shows and keeps a row filter, and the overview warns of a whole shared database', (context) => inNewProfile(async () => {
  const host = new Server();
  context.after(() => host.stop());
  await host.start('--tenants', `${host.folder}/tenants`);
  const source = `sqlite:${host.folder}/shop.db`;
  const plans = (tenant) => readFileSync(`${host.folder}/tenants/${tenant}/plans.toml`, 'utf8');
  await page.goto(await host.shell(`sqlite3 shop.db 'CREATE TABLE orders (id INTEGER PRIMARY KEY, owner)'
    for name in acme birch; do souverain tenant add $name --to home/recipients.txt >&2; done
    souverain --home tenants/acme plan add all ${source} >&2
    souverain serve login`));
  await button('Create plan').click();
  await page.getByLabel('Name', { exact: true }).fill('rows');
  await dialog().locator('select').selectOption('birch');
  await page.getByLabel('Sources').fill(source);
  await page.getByLabel(/^Schedule/).fill('');
  await button('Save plan').click();
  await dialog().getByText('which the tenant acme uses too').waitFor();
  await page.getByLabel(/^Row filter/).fill('owner=2');
  await button('Save plan').click();
  await page.getByRole('dialog', { name: 'The plan is saved.' }).getByText('the plan all gives acme the whole database').waitFor();
  await confirm('Close');
  await verdict('1 plan gives its tenant a whole shared database.');
  await checkAccessibility();

  const edited = `[rows]
sources = "${source}" # A comment
max-age = "26h"
after = "true"
hook-timeout = "5m"
car = "${host.folder}/copy.car"
export = { tenant = "owner=2", shared = ["a", "b"], foreign-rows = "unlink", level = 9, exclude-table = ["log_*"] }
verify = { keyless = true, sample = "1%" }
forget = { keep-yearly = 2, keep-daily = 7 }
[[rows.reference]]
from = "orders.id"
to = "orders.id"
`;
  writeFileSync(`${host.folder}/tenants/birch/plans.toml`, edited);
  await button('Edit rows of birch').click();
  assert.equal(await page.getByLabel(/^Row filter/).inputValue(), 'owner=2');
  await page.getByLabel(/^Row filter/).fill('');
  await button('Save plan').click();
  await dialog().getByText('would give birch the whole database').waitFor();
  await checkAccessibility();
  await page.getByLabel(/^Row filter/).fill('owner=2');
  await page.getByLabel(/^Age limit/).fill('2d');
  // Somebody corrects the filter while the dialog is open.
  writeFileSync(`${host.folder}/tenants/birch/plans.toml`, edited.replace('owner=2', 'owner=3'));
  await button('Save plan').click();
  await page.getByRole('dialog', { name: 'The plan is saved.' }).waitFor();
  await confirm('Close');
  assert.equal(plans('birch'), edited.replace('owner=2', 'owner=3').replace('26h', '2d'));

  await button('Edit plan').click();
  await page.getByLabel('Export the whole database').check();
  await confirm('Save plan');
  await verdict(/^2\splans have no snapshot yet/);
  assert.match(plans('acme'), /^whole-database = true$/m);
}));

test('the audit of a tenant is shown in both languages, and its HTML file is accessible and loads nothing', () => inNewProfile(async () => {
  await page.goto(await server.shell('souverain serve login'));
  await page.locator('main[data-screen=overview][aria-busy=false]').waitFor();
  await show('audit?tenant=papeterie-huet');
  await verdict('papeterie-huet has no audit yet.');
  await server.shell(`export SOUVERAIN_HOME=tenants/papeterie-huet
    souverain audit state law --by '<b>M. Keller</b>' --answer '<img src=missing.png> French law'
    souverain audit --html audit.html || test $? = 1`);
  await refresh();
  await verdict('a copy is in an unknown place');
  await page.getByText('<b>M. Keller</b>').waitFor();
  await checkAccessibility();
  await button('Français').click();
  await verdict('une copie se trouve dans un lieu inconnu');
  await page.setViewportSize(PHONE);
  await checkAccessibility();

  const [file, requests] = [`file://${server.folder}/audit.html`, []];
  await page.goto('about:blank');
  page.on('request', (request) => requests.push(request.url()));
  await page.goto(file);
  const headings = () => page.getByRole('heading', { level: 2 }).allTextContents();
  assert.deepEqual((await headings()).map((text) => text.replace(/ \d+$/, '')),
    ['About', 'Changes', 'Failures', 'Statements', 'Not checked', 'Passed', 'Index by law', 'Appendix for the administrator']);
  assert.equal(await page.getByRole('table', { name: 'Passed' }).count(), 0);
  await page.getByText('Show passed checks').click();
  await checkAccessibility();
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize(DESKTOP);
  await page.getByRole('link', { name: 'Français' }).click();
  assert.equal((await headings())[0], 'À propos');
  await checkAccessibility();
  await page.emulateMedia({ media: 'print' });
  assert.ok(await page.getByRole('table', { name: 'Réussis' }).isVisible(), 'paper shows the passed checks');
  assert.deepEqual(requests.filter((url) => !url.startsWith('data:')), [file]);
}));
