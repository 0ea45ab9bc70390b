// The stories of a tenant with the reader. `BLESS=1` updates docs/screens/reader.png.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { projectPath } from './browser.js';
import { DESKTOP, KEY, path, PHONE, Reader, setUp, shell } from './reader-page.js';
import { CHANGED_CELLS_MAX, changedCells } from './screenshots.js';

const SHOP = `
CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT, email TEXT, city TEXT, since DATE, note TEXT);
INSERT INTO customers VALUES
  (1, 'Hélène Besson', 'helene@example.org', 'Besançon', '2021-03-14', 'Prefers invoices on paper'),
  (2, 'Jonas Keller', 'jonas@example.org', 'Köln', '2022-07-02', NULL),
  (3, 'Amira Haddad', 'amira@example.org', 'Lyon', '2023-01-19', 'Orders for two offices'),
  (4, 'Tomás Ribeiro', 'tomas@example.org', 'Porto', '2024-05-27', NULL),
  (5, 'Ingrid Dahl', 'ingrid@example.org', 'Bergen', '2025-09-08', 'Delivery on Tuesdays');
CREATE TABLE invoices (id INTEGER PRIMARY KEY, customer INTEGER REFERENCES customers, issued DATE, status TEXT, amount NUMERIC(10, 2));
INSERT INTO invoices SELECT value, value % 5 + 1, date('2024-12-01', value || ' days'), iif(value > 360, 'unpaid', 'paid'), value * 12.5
  FROM generate_series(1, 386);
CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT);
INSERT INTO orders SELECT value, 'item ' || value FROM generate_series(1, 4210);
CREATE TABLE products AS SELECT value AS id FROM generate_series(1, 58);`;
const STORIES = [
  ['a desktop, in English', DESKTOP, {
    snapshot: 'Snapshot file', key: 'Key file', needsKey: 'Now choose your key.', intact: 'is intact.', proven: /^All \d+ blocks match .* not proven\.$/,
    noErasures: 'has no list of erasures', next: 'Next', previous: 'Previous', range: '51 to 100', search: 'Search the rows', noMatch: 'Nothing contains',
    csv: 'Save as CSV', json: 'Save as JSON', file: 'Save contracts/2025.txt', all: 'Save everything (ZIP)', close: 'Close snapshot', start: 'Open your data',
  }],
  ['a phone, in French', PHONE, {
    snapshot: 'Fichier de l’instantané', key: 'Fichier de clé', needsKey: 'Choisissez maintenant votre clé.', intact: 'est intact.', proven: /^Les \d+ blocs correspondent/,
    noErasures: 'n’a pas de liste des effacements', next: 'Suivant', previous: 'Précédent', range: '51 à 100', search: 'Chercher dans les lignes', noMatch: 'Rien ne contient',
    csv: 'Enregistrer en CSV', json: 'Enregistrer en JSON', file: 'Enregistrer contracts/2025.txt', all: 'Tout enregistrer (ZIP)', close: 'Fermer l’instantané', start: 'Ouvrez vos données',
  }],
];
let cid;

setUp(async () => {
  writeFileSync(path('shop.sql'), SHOP);
  cid = await shell(`sqlite3 shop.sqlite < shop.sql; mkdir -p uploads/contracts
    seq 9000 > uploads/contracts/2025.txt; seq 30000 > uploads/price-list.txt; touch -d '2025-11-17 14:20 UTC' uploads/*/* uploads/*
    souverain export -q sqlite:shop.sqlite uploads`);
  await shell(`souverain car export ${cid} shop.car; souverain log bundle log.car`);
});

for (const [name, device, words] of STORIES) {
  test(`a tenant reads, searches and saves on ${name}`, async () => {
    const reader = await Reader.start(device);
    const { page } = reader;
    await page.context().setOffline(true);
    await reader.verdict(words.start);
    await page.locator('summary').click();
    await reader.checkAccessibility();
    // Without `exact`, a second label that contains these words would fail the test.
    await page.getByLabel(words.snapshot).setInputFiles(path('shop.car'));
    await reader.verdict(words.needsKey);
    await page.getByLabel(words.key).setInputFiles(path(KEY));
    await reader.verdict(words.intact);
    await Promise.all([reader.sees(words.proven), reader.sees(words.noErasures), reader.cell('Hélène Besson')]);

    await reader.button('orders').click();
    await reader.cell('item 1');
    await reader.button(words.next).click();
    await reader.sees(words.range);
    assert.deepEqual((await reader.rows())[0], ['51', 'item 51']);
    await reader.button(words.previous).click();
    await reader.cell('item 1');
    await reader.field(words.search).fill('ITEM 421');
    await reader.cell('item 4210');
    assert.deepEqual(await reader.rows(), [['421', 'item 421'], ['4210', 'item 4210']]);
    await reader.field(words.search).fill('absent');
    await reader.sees(words.noMatch);

    await reader.button('customers').click();
    await reader.cell('Köln');
    const csv = await reader.save(words.csv);
    assert.match(csv.name, /customers.*\.csv$/);
    assert.match(csv.text, /2.Jonas Keller.jonas@example\.org.Köln/);
    assert.equal(JSON.parse((await reader.save(words.json)).text)[0].name, 'Hélène Besson');
    assert.equal((await reader.save(words.file)).text, readFileSync(path('uploads/contracts/2025.txt'), 'utf8'));
    await shell(`rm -rf all; python3 -m zipfile -e '${(await reader.save(words.all)).file}' all
      cmp "$(find all -name price-list.txt)" uploads/price-list.txt; grep -q 'item 4210' "$(find all -name 'orders.csv')"`);
    await reader.checkAccessibility();

    assert.deepEqual(await page.evaluate(async () => [localStorage.length, sessionStorage.length, await indexedDB.databases()]), [0, 0, []]);
    await reader.button(words.close).click();
    await reader.verdict(words.start);
  });
}

test('the picture in the docs is current', async () => {
  const reader = await Reader.start();
  await reader.choose('Key file', KEY);
  await reader.verdict('Now choose your snapshot.');
  await reader.choose('Snapshot file', 'shop.car');
  await Promise.all([reader.verdict('is intact.'), reader.cell('Köln'), reader.cell('price-list.txt')]);
  for (const name of ['Show the row Amira Haddad', 'invoices 77', 'unpaid 5']) await reader.button(name).press('Enter');
  await reader.page.locator('.facets [aria-pressed="true"]').blur();
  // The time, and the number of directory blocks, differ for each export.
  await reader.page.evaluate(() => {
    scrollTo(0, 0);
    const [title, sentence] = document.querySelectorAll('h1, .proven');
    title.textContent = title.textContent.replace(/\d.*\d/, '2 January 2026 at 03:15');
    sentence.textContent = sentence.textContent.replace(/\d+/, '42');
    document.documentElement.style.setProperty('--sans', 'Inter');
    document.documentElement.style.setProperty('--mono', '"JetBrains Mono"');
  });
  const [picture, file] = [await reader.page.screenshot({ caret: 'initial', clip: { x: 0, y: 0, width: 1440, height: 752 } }), projectPath('docs/screens/reader.png')];
  writeFileSync(process.env.BLESS ? file : 'reader.png', picture);
  assert.ok(changedCells(picture, readFileSync(file)) <= CHANGED_CELLS_MAX, `reader.png differs from ${file}`);

  await reader.button('customers').click();
  await reader.cell('Köln');
  await reader.button('Français').click();
  await Promise.all([reader.verdict('est intact.'), reader.cell('vide'), reader.button('Enregistrer price-list.txt').waitFor()]);
  assert.equal(await reader.page.getAttribute('html', 'lang'), 'fr');
});

test('the saved script loads the database', async () => {
  const { file } = await (await Reader.open('shop.car')).save('Save with SQL scripts');
  const count = await shell(`python3 -m zipfile -e '${file}' exact; sqlite3 -bail loaded.sqlite < exact/shop/0-shop.sql
    sqlite3 loaded.sqlite 'SELECT count(*) FROM orders'`);
  assert.equal(count, '4210');
});

test('the ZIP says whether erasures were applied', async () => {
  await shell(`export SOUVERAIN_HOME=club; souverain init
    sqlite3 club.sqlite "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (1, 'alice@example.org'), (2, 'bob@example.org')"
    souverain export sqlite:club.sqlite --car club.car; souverain subject map sqlite:club.sqlite
    souverain subject erase alice@example.org --yes; souverain subject erasures erasures.txt`);
  const reader = await Reader.open('club.car', 'club/identity.txt');
  const saved = async () => shell(`python3 -m zipfile -e '${(await reader.save('Save everything (ZIP)')).file}' noted; cat noted/NOTES.csv noted/club/users.csv`);
  assert.match(await saved(), /No list of erasures was applied.*alice/s);
  await reader.choose('List of erasures', 'erasures.txt');
  await reader.sees('Erasures leave out or overwrite 1 row');
  assert.match(await saved(), /A list of erasures was applied to the tables\..*email\n2,bob@example.org$/s);

  await reader.field('Snapshot file').setInputFiles(['shop.car', KEY].map(path));
  await reader.sees('Some data may or may not be that of erased persons.');
  assert.match(await saved(), /but some data of erased persons may remain/);
});

test('a new key opens an export to its public key', async () => {
  const reader = await Reader.start();
  await reader.button('Make a new key').click();
  const { file } = await reader.save('Save the key');
  const recipient = await reader.page.locator('dialog code').textContent();
  await reader.checkAccessibility();
  assert.equal(await shell(`age-keygen -y '${file}'`), recipient);
  await shell(`souverain export uploads --to ${recipient} --car new.car`);
  await reader.button('Close').click();
  await reader.choose('Key file', file);
  await reader.choose('Snapshot file', 'new.car');
  await reader.cell('price-list.txt');
});

test('a folder of `get` opens, and a copy on a disk offers its snapshots', async () => {
  const other = await shell(`mkdir notes; echo call > notes/todo.txt; souverain export -q notes`);
  await shell(`souverain get ${cid} got; souverain copy add usb ./disk; souverain copy ${cid} --to usb; souverain copy ${other} --to usb`);
  const reader = await Reader.start();
  await reader.page.locator('summary').click();
  await reader.choose('Key file', KEY);
  await reader.choose('Folder of a snapshot, or copy on a disk', 'got');
  await Promise.all([reader.verdict('is intact.'), reader.cell('Köln'), reader.sees(cid)]);
  await reader.choose('Folder of a snapshot, or copy on a disk', 'disk');
  await reader.field('Snapshot in this copy').selectOption(other);
  await reader.cell('todo.txt');
  await reader.field('Snapshot in this copy').selectOption(cid);
  await reader.cell('Köln');
});

test('the page asks for a passphrase or a capsule', async () => {
  await shell(`echo 'a horse of another colour' > passphrase; souverain export uploads --passphrase-file passphrase --car locked.car
    ID=$(souverain export -q uploads --mode erasable); souverain get $ID erasable --capsule capsule.age; souverain car export $ID erasable.car`);
  const reader = await Reader.start();
  await reader.choose('Snapshot file', 'locked.car');
  await reader.verdict('Now enter your passphrase.');
  await reader.submit('Passphrase, if there is one', 'a horse');
  await reader.alert('The passphrase is wrong.');
  await reader.submit('Passphrase, if there is one', 'a horse of another colour');
  await reader.cell('price-list.txt');

  await reader.button('Close snapshot').click();
  await reader.verdict('Open your data');
  await reader.drop('erasable.car', KEY);
  await reader.verdict('This snapshot also needs its capsule.');
  await reader.choose('Capsule', 'got/capsule.age');
  await reader.alert('This capsule does not fit');
  await reader.choose('Capsule', 'capsule.age');
  await reader.cell('price-list.txt');
});

test('dropped files open the snapshot, and show who signed it', async () => {
  await shell('souverain log vkey > log-key.txt; souverain --home stranger init; souverain --home stranger log bundle stranger.car');
  const reader = await Reader.start();
  await reader.drop('log.car', KEY, 'shop.car', 'log-key.txt');
  await Promise.all([reader.sees(/^Signed by /), reader.sees(/^All \d+ blocks match the snapshot that the owner of the log key signed/)]);
  await reader.choose('Log bundle', 'stranger.car');
  await Promise.all([reader.sees('The key belongs to another log'), reader.sees('its author is not proven')]);
  await reader.submit('Log key', await shell('souverain --home stranger log vkey'));
  await Promise.all([reader.sees('The log does not say that it made this snapshot.'), reader.sees('The log does not confirm this snapshot.')]);
  await reader.submit('Log key', 'nonsense');
  await reader.sees('This is not the key of a log.');
});

test('the log key can be chosen as a file, and a secret key there is not shown', async () => {
  writeFileSync(path('saved-key.txt'), `\uFEFF${await shell('souverain log vkey')}\r\n`, 'utf16le');
  const reader = await Reader.open('shop.car');
  await reader.choose('Log bundle', 'log.car');
  await reader.choose('Saved key of the log', KEY);
  await reader.alert(/does not contain the key of a log.*Choose the file/);
  assert.equal(await reader.field('Log key').inputValue(), '');
  await reader.choose('Saved key of the log', 'saved-key.txt');
  await Promise.all([reader.sees(/^Signed by /), reader.sees('saved-key.txt')]);
  assert.equal(await reader.page.getByRole('alert').count(), 0);
});

test('many tables and files are listed in parts, and can be searched', async () => {
  await shell(`{ echo 'BEGIN;'; seq -f 'CREATE TABLE t%03g (n);' 250; echo 'INSERT INTO t250 VALUES (77); COMMIT;'; } | sqlite3 many.sqlite
    mkdir -p many/a/b; (cd many/a/b; touch $(seq -f 'file-%03g' 120)); souverain export sqlite:many.sqlite many --exclude-table t001 --car many.car`);
  const reader = await Reader.open('many.car');
  await Promise.all([reader.cell('77'), reader.sees('Leaves out: table t001')]);
  assert.equal(await reader.button('t002').count(), 0);
  await reader.button('248 empty tables').click();
  assert.equal(await reader.button('t249').count(), 0);
  await reader.button('Show more').click();
  await reader.button('t249').waitFor();
  await reader.field('Find a table').fill('T12');
  assert.equal(await reader.page.locator('#tables .chooser button').count(), 10);
  await reader.button('t123').click();
  await reader.sees('This table has no rows.');

  await reader.button('a/').click();
  await reader.button('b/').click();
  await reader.cell('file-001');
  await reader.button('Next').click();
  await reader.cell('file-051');
  await reader.field('Search the names').fill('file-120');
  await reader.cell('a/b/file-120');
  await reader.page.locator('#files h3').getByRole('button', { name: 'many' }).click();
  await reader.cell('a/');
});

test('a tenant reads what is withheld, and is warned only of what is missing', async () => {
  await shell(`sqlite3 saas.sqlite "CREATE TABLE tenants (id INTEGER PRIMARY KEY, logo TEXT, score INT); CREATE TABLE jobs (x);
    INSERT INTO tenants VALUES (1, '<b>.png', 7)"
    printf 'withhold = ["tenants.score"]\n[owners]\ntenants = { column = "id" }\njobs = "operator"' > map.toml
    souverain export sqlite:saas.sqlite --tenant tenants.id=1 --map map.toml --files 'uploads/{tenants.logo}' --car tenant.car || [ $? = 4 ]`);
  const reader = await Reader.open('tenant.car', KEY);
  await reader.sees('The export has 1 warning.');
  await reader.sees('1 of your files in uploads is missing at the operator: <b>.png');
  await reader.sees('You get no rows of these tables: jobs');
  await reader.sees('These columns of tenants have placeholders: score');
});
