import assert from 'node:assert/strict';
import { test } from 'node:test';
import { catalogOf } from '../query/index.js';
import { saveAllTables, saveAnswer } from '../save/answers.js';
import { saveEverything } from '../save/downloads.js';
import { Scratch, bytesOf, tableOf, textOf } from './support.js';
import { readWorkbook } from './workbooks.js';

const scratch = new Scratch();
scratch.sqlite('shop.db', `
  CREATE TABLE archive (a);
  CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT, credit REAL);
  INSERT INTO customers VALUES (1, 'Zoé', -1.5), (2, 'Bob', NULL), (3, 'v1.2,=1', 0.25);
  CREATE TABLE invoices (id INTEGER PRIMARY KEY, customer INTEGER REFERENCES customers, net NUMERIC(10,2), total AS (net * 1.2));
  INSERT INTO invoices VALUES (1, 1, 10.5), (2, 2, 20), (3, 1, 5);
  CREATE TABLE django_migrations (id INTEGER PRIMARY KEY, app TEXT, name TEXT, applied DATETIME);
`);
scratch.write('uploads/a.txt', 'a');
const snapshot = await scratch.export('shop.car', 'sqlite:shop.db', 'uploads');
const LARGE_FIRST = { filters: [{ column: 2, op: 'above', text: '6' }], sort: { column: 2, descending: true } };
const TOTAL = 'total (not in the export; formula: net * 1.2)';
const contentsOf = (workbook) => Object.values(workbook)[0].rows.join('\n').replaceAll('\u00a0', ' ');

async function save(name, question, format, options) {
  const catalog = await catalogOf(snapshot);
  const table = catalog.tables.findIndex((found) => found.name === name);
  return saveAnswer(catalog, { question: { ...question, table }, format }, options);
}

function change(t, table, rows) {
  const lines = rows.map(([row, line]) => [row, line && new TextEncoder().encode(`${line}\n`)]);
  snapshot.changes = new Map([[tableOf(snapshot, table).stream.number, new Map(lines)]]);
  t.after(() => (snapshot.changes = new Map()));
}

test('a workbook has the rows of the question in their order, with names and decimals', async () => {
  const download = await save('invoices', LARGE_FIRST, 'xlsx');
  const workbook = await readWorkbook(scratch, download);
  assert.equal(download.name, 'invoices-filtered.xlsx');
  assert.deepEqual(workbook.invoices.rows, [
    ['id', 'customer', 'customer (name)', 'net', TOTAL],
    [[2, ''], [2, ''], 'Bob', [20, '0.00']],
    [[1, ''], [1, ''], 'Zoé', [10.5, '0.00']],
  ]);
  assert.match(contentsOf(workbook), /data of .*UTC.*from the 3 rows.*“net” > 6.*descending.*“total”.*net \* 1\.2/s);
});

test('CSV and JSON have the rows of the question in their order', async () => {
  assert.equal(await textOf(await save('invoices', LARGE_FIRST, 'csv')), `id,customer,net,"${TOTAL}"\n2,2,20,\n1,1,10.5,\n`);
  const rows = JSON.parse(await textOf(await save('invoices', LARGE_FIRST, 'json')));
  assert.deepEqual(rows, [{ id: 2, customer: 2, net: 20 }, { id: 1, customer: 1, net: 10.5 }]);
  assert.deepEqual(JSON.parse(await textOf(await save('invoices', { search: 'nobody' }, 'json'))), []);
});

test('French CSV has semicolons and decimal commas, and no formula after a comma', async () => {
  const expected = `id;name;credit\n1;Zoé;-1,5\n2;Bob;\n3;"v1.2,'=1";0,25\n`;
  for (const question of [{}, { sort: { column: 0 } }]) {
    assert.equal(await textOf(await save('customers', question, 'csv', { language: 'fr' })), expected);
  }
  assert.ok((await textOf(saveEverything(snapshot, { language: 'fr' }))).includes(expected));
});

test('each format names a generated column with its formula', async () => {
  const notes = [];
  const options = { onNote: (note) => notes.push(note) };
  for (const format of ['xlsx', 'csv', 'json']) await save('invoices', {}, format, options);
  assert.match(await textOf(saveEverything(snapshot, options)), /shop\/invoices\.csv,.*“total”.*net \* 1\.2/);
  assert.equal(notes.filter((note) => /“total”.*net \* 1\.2/.test(note)).length, 4);
});

test('the workbook of everything says what it lacks, in the language of the user', async () => {
  const options = { language: 'fr', erasures: 'none', remarks: ['Une remarque.'] };
  const workbook = await readWorkbook(scratch, saveAllTables(await catalogOf(snapshot), options));
  assert.deepEqual(Object.keys(workbook), ['Sommaire', 'customers', 'invoices', 'archive']);
  assert.match(contentsOf(workbook), /données du.*Aucune liste.*Une remarque.*« uploads ».*ZIP.*django_migrations.*net \* 1\.2/s);
});

test('an erased person is in no sheet, also not as a name', async (t) => {
  change(t, 'customers', [[0, null], [1, `INSERT INTO "customers"("id","name","credit") VALUES(2,'erased',NULL);`]]);
  const workbook = await readWorkbook(scratch, saveAllTables(await catalogOf(snapshot)));
  assert.doesNotMatch(JSON.stringify(workbook), /Zoé|Bob/);
  assert.equal(workbook.invoices.rows[2][2], 'erased');
});

for (const damaged of ['invoices', 'customers']) {
  test(`damage in ${damaged} fails the workbook of invoices, or is in its contents`, async (t) => {
    change(t, damaged, [[1, 'garbage']]);
    const salvaged = await readWorkbook(scratch, save('invoices', {}, 'xlsx', { onDamage() {} }));
    assert.match(contentsOf(salvaged), /“invoices” is incomplete/);
    await assert.rejects(bytesOf((await save('invoices', {}, 'xlsx')).chunks), { code: 'malformed' });
  });
}

test('the limits of a spreadsheet are told before a row is read', async () => {
  const catalog = await catalogOf(snapshot);
  const tables = catalog.tables.map((table) => (table.name === 'customers' ? { ...table, rows: 10_000_000 } : table));
  const notes = [];
  await saveAllTables({ ...catalog, tables }, { onForecast: (note) => notes.push(note) });
  assert.match(notes.join('\n'), /memory.*CSV.*\n.*1,048,575 rows.*“customers”.*CSV/);
});

test('numbers and dates of a French CSV file stay text, and are converted beside it', async () => {
  scratch.write('ventes.csv', 'montant;jour\n1234,5;31/12/2026\n');
  const { ventes } = await readWorkbook(scratch, saveAllTables(await catalogOf(await scratch.export('ventes.car', 'csv:ventes.csv'))));
  assert.deepEqual(ventes.rows[1], ['1234,5', [1234.5, '0.0'], '31/12/2026', [46387, 'yyyy-mm-dd']]);
});
