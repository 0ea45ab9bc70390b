// A bookkeeper has the downloads of two weeks and the key, and gets each of four answers in a few clicks.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { projectPath } from './browser.js';
import { pdf, textPage } from './documents.js';
import { DESKTOP, KEY, path, PHONE, Reader, setUp, shell } from './reader-page.js';

const CLICKS_MAX = 6;
const SHOP = `
CREATE TABLE customers (id INTEGER PRIMARY KEY, first_name TEXT, last_name TEXT, email TEXT);
CREATE TABLE invoices (
  id INTEGER PRIMARY KEY, customer_id INTEGER REFERENCES customers, issued DATE, total NUMERIC(10, 2), status TEXT, pdf TEXT,
  tax AS (total * 0.2));
CREATE TABLE reminders (id INTEGER PRIMARY KEY, invoice_id INTEGER REFERENCES invoices, note TEXT);
CREATE TABLE django_migrations (name TEXT);
INSERT INTO customers VALUES (1, 'Luís', 'Gonçalves', 'luis@example.org'), (2, 'Ingrid', 'Dahl', 'ingrid@example.org');
INSERT INTO invoices VALUES
  (1, 1, '2026-03-04', 1200.1, 'unpaid', 'invoice-1.pdf'), (2, 1, '2026-04-03', 34.2, 'unpaid', NULL),
  (3, 1, '2026-04-20', 9, 'unpaid', NULL), (4, 2, '2026-05-01', 100, 'unpaid', NULL), (5, 2, '2026-05-02', 1.5, 'paid', NULL);
INSERT INTO reminders VALUES (1, 1, 'by post'), (2, 3, 'by phone'), (3, 4, 'by mail');
INSERT INTO django_migrations VALUES ('0001_initial');`;
const STORIES = [
  ['a desktop, in English', DESKTOP, {
    search: 'Search all your data', totals: /^2 rows of 5Sum of “total”: 1,234\.30$/, row: ['2026-04-03', '34.20', 'unpaid', 'empty'],
    changes: 'Changes', open: 'Open invoice-1.pdf', close: 'Close', excel: 'Save everything (Excel)',
  }],
  ['a phone, in French', PHONE, {
    search: 'Chercher dans vos données', totals: /^2 lignes sur 5Somme de .* 1\s234,30$/, row: ['03/04/2026', '34,20', 'unpaid', 'vide'],
    changes: 'Changements', open: 'Ouvrir invoice-1.pdf', close: 'Fermer', excel: 'Tout enregistrer (Excel)',
  }],
];

setUp(async () => {
  writeFileSync(path('shop.sql'), SHOP);
  writeFileSync(path('invoice-1.pdf'), pdf([textPage('One oak desk')]), 'latin1');
  await shell(`sqlite3 shop.sqlite < shop.sql; mkdir uploads; mv invoice-1.pdf uploads
    deliver() { souverain export sqlite:shop.sqlite uploads --car $1.car; python3 -m zipfile -c $1.zip $1.car; }
    deliver week-1
    # The time of an export has whole seconds.
    second=$(date +%s); while [ $(date +%s) = $second ]; do sleep 0.1; done
    sqlite3 shop.sqlite "UPDATE invoices SET status = 'paid' WHERE id = 3"
    deliver week-2
    souverain subject map sqlite:shop.sqlite; souverain subject erase luis@example.org --yes; souverain subject erasures erasures.txt`);
});

const totals = ({ page }, hasText) => page.locator('.totals', { hasText }).waitFor();
const title = ({ page }, hasText) => page.locator('#tables h3:focus', { hasText }).waitFor();

async function ids(reader) {
  await reader.page.locator('.grid:not([aria-busy])').waitFor();
  return (await reader.rows()).map(([id]) => Number(id));
}

/** Opens both downloads, and returns a function that runs the steps of a question, and counts their clicks with those of the opening. */
async function openCounting({ page }) {
  await page.evaluate(() => {
    globalThis.clicks = 0;
    addEventListener('click', ({ isTrusted }) => (globalThis.clicks += Number(isTrusted)), true);
  });
  const clicks = () => page.evaluate(() => globalThis.clicks);
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), page.locator('#snapshotFile').click()]);
  await chooser.setFiles(['week-1.zip', 'week-2.zip', KEY].map(path));
  // One more click confirms the browser's dialog.
  const opening = await clicks() + 1;
  return async (question, steps) => {
    const before = await clicks();
    await steps();
    const count = opening + await clicks() - before;
    assert.ok(count > opening && count <= CLICKS_MAX, `"${question}" took ${count} clicks`);
  };
}

for (const [name, device, words] of STORIES) {
  test(`four questions take at most six clicks each on ${name}`, async () => {
    const reader = await Reader.start(device);
    const { page } = reader;
    const ask = await openCounting(reader);

    await ask('Which invoices of this customer are unpaid?', async () => {
      await reader.field(words.search).click();
      await page.keyboard.insertText('goncalves');
      await page.locator('.hit').waitFor();
      await reader.checkAccessibility();
      await reader.button('Luís Gonçalves').click();
      await reader.button('invoices 3').waitFor();
      await reader.checkAccessibility();
      await reader.button('invoices 3').click();
      await reader.button('unpaid 2').click();
      await totals(reader, words.totals);
      assert.deepEqual(await ids(reader), [1, 2]);
      assert.deepEqual((await reader.rows())[1], ['2', 'Luís Gonçalves 1', ...words.row]);
      assert.match(await page.locator('#tables .about').innerText(), /tax.*total \* 0\.2/s);
    });

    await ask('Which reminders belong to these invoices?', async () => {
      await reader.field(words.search).click();
      await page.keyboard.insertText('goncalves');
      await page.locator('.hit .choice', { hasText: 'invoices' }).click();
      await reader.button('unpaid 2').click();
      await totals(reader, words.totals);
      await page.locator('.choice', { hasText: 'reminders' }).click();
      assert.deepEqual(await ids(reader), [1]);
    });

    await ask('What changed since last week?', async () => {
      await reader.button(words.changes).click();
      await page.locator('#changes').getByRole('row', { name: 'status unpaid paid' }).waitFor();
      await reader.checkAccessibility();
    });

    await ask('What is in this PDF?', async () => {
      await reader.button('invoices').click();
      await page.locator('#tables').getByRole('button', { name: words.open }).click();
      await reader.sees('One oak desk');
      await reader.checkAccessibility();
      await reader.button(words.close).click();
    });

    await ask('How does my accountant get it all in Excel?', async () => {
      const { file } = await reader.save(words.excel);
      const sheets = JSON.parse(await shell(`python3 '${projectPath('agent/web/tests/read_workbook.py')}' '${file}'`));
      assert.deepEqual(['customers', 'invoices', 'reminders'].map((table) => sheets[table].rows.length - 1), [2, 5, 3]);
      assert.ok(sheets.invoices.rows[1].flat().includes(1200.1));
    });
  });
}

test('a typed filter shows its meaning, keeps it in another language, and decides what is saved', async () => {
  const reader = await Reader.start(PHONE);
  await reader.drop('week-2.car', KEY);
  await reader.button('invoices').click();
  await reader.button('Filtrer par issued').click();
  await reader.field('Condition').selectOption('atLeast');
  await reader.submit('Valeur', '31/02/2026');
  await reader.sees('Ce n’est pas une date.');
  await reader.checkAccessibility();
  await reader.field('Valeur').fill('3/4/2026');
  await reader.sees('3 avril 2026');
  await reader.button('Appliquer le filtre').click();
  await reader.button('Filtrer').click();
  await reader.field('Colonne').selectOption('total');
  await reader.field('Condition').selectOption('above');
  await reader.submit('Valeur', '1,500');
  await reader.button('English').click();
  await totals(reader, '3 rows of 5Sum of “total”: 143.20');

  await reader.button('Sort by total').press('Enter');
  assert.deepEqual(await ids(reader), [3, 2, 4]);
  await reader.page.keyboard.press('Enter');
  assert.deepEqual(await ids(reader), [4, 2, 3]);
  assert.deepEqual(JSON.parse((await reader.save('Save as JSON')).text).map(({ id }) => id), [4, 2, 3]);
  await reader.button('Remove the filter issued is not before 3 April 2026').click();
  assert.deepEqual(await ids(reader), [1, 4, 2, 3]);
});

test('links lead both ways and back, and no place outlives an erasure or reaches the history', async () => {
  const reader = await Reader.open('week-2.car');
  const { page } = reader;
  const url = page.url();
  await reader.button('invoices').click();
  assert.equal(await reader.button('django_migrations').count(), 0);
  await reader.button('1 internal table').click();
  await reader.button('django_migrations').waitFor();
  await reader.button('unpaid 3').click();
  await reader.button('Linked rows in reminders').click();
  assert.deepEqual(await ids(reader), [1, 3]);
  await page.goBack();
  await totals(reader, '3 rows of 5');
  await reader.button('Luís Gonçalves').first().click();
  await reader.button('invoices 3').click();
  await reader.button('Remove the filter customer_id is Luís Gonçalves').waitFor();
  await reader.button('Back').click();
  await title(reader, 'Luís Gonçalves');
  assert.deepEqual(await page.evaluate(() => [location.href, document.title, typeof history.state]), [url, 'Souverain reader', 'number']);

  await reader.choose('List of erasures', 'erasures.txt');
  await Promise.all([reader.sees('Erasures leave out'), reader.sees('Dahl')]);
  await page.goForward();
  await title(reader, /./);
  await ids(reader);
  assert.doesNotMatch(await page.locator('main').innerHTML(), /Gonçalves|luis@/);
  await reader.submit('Search all your data', 'luis@example.org');
  await reader.sees('No row matches.');
});
