import assert from 'node:assert/strict';
import { test } from 'node:test';
import { saveEverything, saveTable } from '../save/downloads.js';
import { askAbout } from './questions.js';
import { Scratch, bytesOf, collect, dumpStored, tableOf, textOf } from './support.js';

const scratch = new Scratch();
scratch.sqlite('shop.db', `
  CREATE TABLE odd (id INTEGER PRIMARY KEY, a, "b""c VALUES(" TEXT, twice AS (2 * id));
  INSERT INTO odd VALUES (1, -9223372036854775808, 'it''s'), (2, 9007199254740993, 'a' || char(10, 13, 0) || 'b'), (3, 1.5, ''), (4, NULL, NULL),
    (5, x'00ff', CAST(x'ff41' AS TEXT)), (6, 1e300, '"a", b'), (7, 9e999, '\\.'), (8, x'', char(65279) || 'Été 😀'), (9, 100.0, '''), --');
  CREATE TABLE empty (a);
  CREATE TABLE many (id INTEGER PRIMARY KEY, name TEXT, filler TEXT);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) INSERT INTO many SELECT i, 'Élise ' || i, printf('%0100d', i * i) FROM n;
  CREATE TABLE wide (id INTEGER PRIMARY KEY, content BLOB);
  INSERT INTO wide VALUES (1, x'01'), (2, zeroblob(2000000)), (3, x'03');
`);
scratch.sqlite('utf16.db', `PRAGMA encoding = 'UTF-16be'; CREATE TABLE texts (a); INSERT INTO texts VALUES ('é'), ('é' || char(10) || '😀');`);
scratch.write('people.csv', 'name;postcode\nZoé;01000\n"a ""b""\nc";\n');
scratch.write('events.jsonl', '{"id":12345678901234567890.10,"tags":["]",{"a":1}],"ok":true}\n{"é\\"":"\\u00e9\\n","id":-1e400,"ok":null}\n{}\n');
const formulas = ['=1+1', '+33 6', '@SUM(A1)', '-1+A1', '\tx', ' =1', 'a;=1', 'a\n"@b', '-1;-b', '-1 250,50', '-', 'a=1'];
scratch.write('formulas.jsonl', formulas.map((text) => `${JSON.stringify({ '=name': text })}\n`).join(''));
const sources = ['sqlite:shop.db', 'sqlite:utf16.db', 'csv:people.csv', 'jsonl:events.jsonl', 'jsonl:formulas.jsonl'];
const snapshot = await scratch.export('all.car', ...sources);
const ids = (rows) => rows.map(([id]) => Number(id.number));

for (const name of ['odd', 'empty', 'many', 'wide', 'texts', 'people', 'events']) {
  test(`the CSV and JSON of "${name}" are those of the program`, async () => {
    const dump = (format) => dumpStored(scratch, ['all.car', name, format], 'twice');
    assert.equal(await textOf(saveTable(tableOf(snapshot, name), 'csv')), dump('csv'));
    const json = await textOf(saveTable(tableOf(snapshot, name), 'json'));
    if (name === 'empty') assert.deepEqual(JSON.parse(json), []);
    else assert.equal(json, dump('json'));
  });
}

test('values keep their type and all digits', async () => {
  const { rows } = await tableOf(snapshot, 'odd').page({ limit: 5 });
  assert.deepEqual(rows.map((row) => row.slice(1)), [
    [{ number: '-9223372036854775808' }, "it's"],
    [{ number: '9007199254740993' }, 'a\n\r\0b'],
    [{ number: '1.5' }, ''],
    [null, null],
    [new Uint8Array([0, 255]), new Uint8Array([255, 65])],
  ]);
});

test('no cell of a CSV file is a formula, wherever a spreadsheet splits it', async () => {
  const lines = ["'=name", "'=1+1", "'+33 6", "'@SUM(A1)", "'-1+A1", `"'\tx"`, "' =1", `"a;'=1"`, `"a\n'""@b"`, `"-1;'-b"`, '"-1 250,50"', '-', 'a=1'];
  assert.equal(await textOf(saveTable(tableOf(snapshot, 'formulas'), 'csv')), `${lines.join('\n')}\n`);
});

test('pages have each row once', async () => {
  const table = tableOf(snapshot, 'many');
  const seen = [];
  for (let page = { next: undefined }; page.next !== null; ) {
    page = await table.page({ cursor: page.next, limit: 2500 });
    assert.equal(page.rows.length, 2500);
    seen.push(...ids(page.rows));
  }
  assert.deepEqual(seen, Array.from({ length: 20000 }, (_, i) => i + 1));
});

test('a search looks at values, in any letter case and Unicode form', async () => {
  const many = await askAbout(snapshot, 'many');
  for (const search of ['e\u0301LISE 1999', 'élise 1999']) {
    assert.deepEqual(await many.ids({ search }, 6), [1999, 19990, 19991, 19992, 19993, 19994, 19995, 19996, 19997, 19998, 19999]);
  }
  assert.deepEqual(await many.ids({ search: 'INSERT' }), []);
});

test('a search ignores accents, and finds its words in different columns', async () => {
  scratch.sqlite('names.db', `CREATE TABLE names (id INTEGER PRIMARY KEY, first, last, street);
    INSERT INTO names VALUES (1, 'Luís', 'Gonçalves', 'Große Straße'), (2, 'Luis', 'Rojas', 'rue de l’Œuvre'), (3, 'İpek', NULL, 'a' || char(10) || 'b')`);
  const table = await askAbout(await scratch.export('names.car', 'sqlite:names.db'), 'names');
  const expected = {
    goncalves: [1], 'Luís Gonçalves': [1], ' gonc  luis ': [1], LUÍS: [1, 2], STRASSE: [1], "l'oeuvre": [2], 'b ipek': [3], 'rojas gonçalves': [], 'ojas uis': [],
  };
  for (const [search, found] of Object.entries(expected)) assert.deepEqual(await table.ids({ search }), found, search);
});

test('a signal stops a search and a verification', async () => {
  const many = await askAbout(snapshot, 'many');
  for (const start of [(options) => many.ask({ search: 'nobody' }, {}, options), snapshot.verify]) {
    const controller = new AbortController();
    await assert.rejects(start({ signal: controller.signal, onProgress: () => controller.abort() }), { name: 'AbortError' });
  }
});

test('changes apply to pages, searches and all downloads', async (t) => {
  const table = tableOf(snapshot, 'many');
  const line = Buffer.from(`INSERT INTO "many"("id","name","filler") VALUES(15002,'erased',NULL);\n`);
  snapshot.changes = new Map([[table.stream.number, new Map([[15000, null], [15001, new Uint8Array(line)]])]]);
  snapshot.withheld = new Set([2]);
  t.after(() => Object.assign(snapshot, { changes: new Map(), withheld: new Set() }));
  const { rows } = await table.page({ cursor: (await table.page({ limit: 14999 })).next, limit: 3 });
  assert.deepEqual(rows.map((row) => row[1]), ['Élise 15000', 'erased', 'Élise 15003']);
  assert.deepEqual(await (await askAbout(snapshot, 'many')).ids({ search: 'Élise 15001' }), []);
  assert.equal((await collect(table.rows())).flat().length, 19999);
  for (const download of [saveTable(table, 'csv'), saveTable(table, 'json'), saveEverything(snapshot, { exact: true })]) {
    const text = await textOf(download);
    assert.deepEqual(['Élise 15000', 'erased', 'Élise 15001', 'Élise 15002', 'Zoé'].map((part) => text.includes(part)), [true, true, false, false, false]);
  }
});

test('the exact script in a ZIP file restores the database', async () => {
  const progress = [];
  scratch.write('all.zip', await bytesOf(saveEverything(snapshot, { exact: true, onProgress: (done, total) => progress.push(done / total) }).chunks));
  scratch.run('python3', ['-m', 'zipfile', '--extract', 'all.zip', 'unpacked']);
  scratch.sqlite('restored.db', scratch.read('unpacked/shop/0-shop.sql'));
  const content = (file) => scratch.run('sqlite3', [file, 'SELECT id, quote(a), hex("b""c VALUES(") FROM odd; SELECT * FROM many']);
  assert.equal(content('restored.db'), content('shop.db'));
  assert.deepEqual(Buffer.from(scratch.read('unpacked/shop/many.csv')), await bytesOf(saveTable(tableOf(snapshot, 'many'), 'csv').chunks));
  assert.deepEqual([progress.toSorted((a, b) => a - b), progress.at(-1)], [progress, 1]);
});
