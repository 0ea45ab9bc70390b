// The Flask example on PostgreSQL, from the login to a table that opens without the server. serve/python.rs runs this file.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import axe from 'axe-core';
import { TIMEOUT_MS, launch, projectPath } from './browser.js';
import { Server } from './server.js';

const { CATALOGUE: PORTAL } = await import(pathToFileURL(projectPath('agent/web/portal/catalogue.js')));
const SCREENS = [{ width: 1440, height: 960 }, { width: 360, height: 740 }];
const TENANTS = [
  { language: 'en', screen: SCREENS[0], admin: 'alice@acme.example', member: 'bob@acme.example', own: 'Oak desk', foreign: 'Bookshelf' },
  { language: 'fr', screen: SCREENS[1], admin: 'carol@birch.example', member: 'david@birch.example', own: 'Bookshelf', foreign: 'Oak desk' },
];

const server = new Server();
const downloads = mkdtempSync(join(tmpdir(), 'story-'));
let browser, application, home, stopped;
const stopServer = () => (stopped ??= server.stop());

before(async () => {
  const { POSTGRES_URL, PYTHONPATH } = process.env;
  const database = `atelier_${randomBytes(4).toString('hex')}`;
  Object.assign(server.env, {
    PYTHONPATH, FLASK_APP: projectPath('cli/python/examples/app.py'), DATABASE_URL: POSTGRES_URL.replace(/\w+$/, database),
  });
  await server.shell(`python3 -c 'import psycopg; psycopg.connect("${POSTGRES_URL}", autocommit=True).execute("CREATE DATABASE ${database}")'`);
  await server.start('--tenants', 'tenants');
  const readme = readFileSync(projectPath('cli/python/examples/README.md'), 'utf8');
  const commands = readme.match(/```sh\n(export SOUVERAIN_HOME[^`]*)```/)[1].replace('souverain init\n', '');
  const [SOUVERAIN_TOKEN, SECRET_KEY] = (await server.shell(`{ ${commands} } >&2; echo $SOUVERAIN_TOKEN $SECRET_KEY`)).split(' ');
  const env = { ...server.env, SOUVERAIN_TOKEN, SECRET_KEY, SOUVERAIN_URL: server.url };
  application = spawn('python3', ['-m', 'flask', 'run', '--port', '0'], { env, cwd: downloads, stdio: ['ignore', 'ignore', 'pipe'] });
  process.on('exit', () => application.kill('SIGKILL'));
  let errors = '';
  application.stderr.on('data', (text) => (errors += text));
  for await (const line of createInterface({ input: application.stderr, signal: AbortSignal.timeout(TIMEOUT_MS) })) {
    if ((home = line.match(/Running on (http:[/\d.:]+)/)?.[1])) break;
  }
  application.stderr.resume();
  assert.ok(home, errors);
  browser = await launch();
});

after(async () => {
  await browser?.close();
  if (application?.kill('SIGKILL')) await once(application, 'close');
  await stopServer();
  rmSync(downloads, { recursive: true });
});

/** Runs steps in a new profile, with the language and screen of a tenant. */
async function visit({ language, screen }, steps, options = {}) {
  const page = await browser.newPage({ locale: language, viewport: screen, ...options });
  page.setDefaultTimeout(TIMEOUT_MS);
  const say = (english, french) => (language === 'fr' ? french : english);
  const named = (role) => (...names) => page.getByRole(role, { name: say(...names), exact: true });
  try {
    await steps({ page, say, button: named('button'), link: named('link'), heading: named('heading') });
  } finally {
    await page.close();
  }
}

async function logIn({ page, button, link }, address, check = () => {}) {
  await page.goto(`${home}/my-data/`);
  await check();
  await page.locator('[name=email]').fill(address);
  await page.locator('[name=password]').fill('atelier');
  await button('Log in', 'Se connecter').click();
  await link('My data', 'Mes données').waitFor();
  await check();
  await link('My data', 'Mes données').click();
  await button('Delete my account', 'Supprimer mon compte').waitFor();
  await check();
}

async function save(page, control, prefix) {
  const [download] = await Promise.all([page.waitForEvent('download'), control.click()]);
  const file = join(downloads, `${prefix}-${download.suggestedFilename()}`);
  await download.saveAs(file);
  return file;
}

/** Checks the page on both screens, with axe, and that it needs neither scripts nor scrolling sideways. */
async function assertAccessible(page, language) {
  await page.waitForLoadState();
  await page.evaluate(axe.source);
  for (const screen of SCREENS) {
    await page.setViewportSize(screen);
    const found = await page.evaluate(async () => {
      const { document, axe } = globalThis;
      const { violations } = await axe.run({ preload: false, resultTypes: ['violations'] });
      const { lang, scrollWidth, clientWidth } = document.documentElement;
      return { lang, violations: violations.map(({ id }) => id), scripts: document.scripts.length, overflow: scrollWidth - clientWidth };
    });
    assert.deepEqual(found, { lang: language, violations: [], scripts: 0, overflow: 0 }, page.url());
  }
}

for (const tenant of TENANTS) {
  test(`${tenant.language}: an administrator makes a key, gets a delivery, and saves it with the reader`, () => visit(tenant, async (tab) => {
    const { page, say, button } = tab;
    await logIn(tab, tenant.admin);
    await button('Open our copies', 'Ouvrir nos copies').click();
    await button(...PORTAL.makeKey).click();
    tenant.key = await save(page, button(...PORTAL.saveKey), tenant.language);
    await page.getByLabel(say(...PORTAL.savedKeyFile), { exact: true }).setInputFiles(tenant.key);
    await button(...PORTAL.useKey).click();
    await button(...PORTAL.order).click();
    tenant.delivery = await save(page, button(...PORTAL.save), tenant.language);
    tenant.reader = await save(page, button(...PORTAL.saveReader), tenant.language);
  }));

  test(`${tenant.language}: a member downloads its data, and deletes its account`, () => visit(tenant, async (tab) => {
    const { page, say, button, link, heading } = tab;
    const check = () => assertAccessible(page, tenant.language);
    await logIn(tab, tenant.member, check);
    assert.equal(await button('Open our copies', 'Ouvrir nos copies').count(), 0);
    await button('Download my data', 'Télécharger mes données').click();
    const zip = await save(page, link('Save the ZIP file', 'Enregistrer le fichier ZIP'), tenant.language);
    await check();
    const text = await server.shell(`python3 -m zipfile -e '${zip}' ${tenant.language} && cat $(find ${tenant.language} -type f)`);
    assert.ok(text.includes(tenant.member) && !text.includes(tenant.admin) && !text.includes('scrypt'), text);
    await link('Back to my data', 'Retour à mes données').click();
    await button('Delete my account', 'Supprimer mon compte').click();
    await heading('Delete your account?', 'Supprimer votre compte ?').waitFor();
    assert.match(await page.getByRole('row', { name: 'orders' }).innerText(), say(/Deleted/, /Suppression/));
    await check();
    await button('Delete my account for good', 'Supprimer définitivement mon compte').click();
    await heading('Your account is deleted.', 'Votre compte est supprimé.').waitFor();
    await check();
    await page.goto(home);
    await page.locator('[name=email]').fill(tenant.member);
    await page.locator('[name=password]').fill('atelier');
    await button('Log in', 'Se connecter').click();
    await page.getByRole('alert').waitFor();
  }));
}

for (const tenant of TENANTS) {
  test(`${tenant.language}: without the server, the application says so, and the saved files show a table`, async () => {
    await stopServer();
    await visit(tenant, async (tab) => {
      await logIn(tab, tenant.admin);
      await assertAccessible(tab.page, tenant.language);
      await tab.button('Download my data', 'Télécharger mes données').click();
      await tab.heading('The service for your data does not answer.', 'Le service chargé de vos données ne répond pas.').waitFor();
      await assertAccessible(tab.page, tenant.language);
    });
    await visit(tenant, async ({ page, say }) => {
      await page.goto(pathToFileURL(tenant.reader).href);
      await page.getByLabel(say('Snapshot file', 'Fichier de l’instantané'), { exact: true }).setInputFiles(tenant.delivery);
      await page.getByLabel(say('Key file', 'Fichier de clé'), { exact: true }).setInputFiles(tenant.key);
      await page.getByRole('button', { name: /^(public\.)?orders$/ }).click();
      await page.getByRole('cell', { name: tenant.own, exact: true }).waitFor();
      assert.equal(await page.getByText(tenant.foreign).count(), 0);
    }, { offline: true });
  });
}
