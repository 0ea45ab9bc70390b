import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allRows, answer, cellValue, facets, lineAt, namesOf, related, search, tableInfo } from '../query/index.js';
import { ReadError } from '../snapshot/errors.js';
import { openCar } from '../snapshot/places.js';
import { askAbout } from './questions.js';
import { Scratch, collect, openFirst, tableOf } from './support.js';

const scratch = new Scratch();
scratch.sqlite('shop.db', String.raw`
  CREATE TABLE people (id INTEGER PRIMARY KEY AUTOINCREMENT, first_name, last_name, email, boss REFERENCES PEOPLE (ID), photo BLOB);
  INSERT INTO people VALUES (1, 'Luís', 'Gonçalves', NULL, NULL, x'00ff'), (2, NULL, '', 'b@example.org', 1, NULL),
    (3, 'Zoé', 'Œil', NULL, 9, x'');
  CREATE TABLE items (shop INT, code TEXT COLLATE NOCASE, name TEXT, PRIMARY KEY (shop, code));
  INSERT INTO items VALUES (1, 'A', '{"en": "Ticket", "fr": "Entr\u00e9e"}'), (2, 'A', 'Poster');
  CREATE TABLE bills (id INTEGER PRIMARY KEY, person INT REFERENCES people, shop INT, item TEXT, status TEXT, price REAL, amount INT,
    due DATETIME, note TEXT, twice AS (2 * price), FOREIGN KEY (shop, item) REFERENCES items);
  INSERT INTO bills VALUES (1, 1, 1, 'a', 'paid', 0.1, 9223372036854775807, 1772496000000, 'for Gonçalves'),
    (2, 1, 2, 'A', 'open', 0.2, 9223372036854775807, 1798675200000, printf('%030000d', 7)),
    (3, 2, 1, NULL, 'open', 3 * 0.99, 'many', NULL, NULL), (4, NULL, 1, 'A', 'open', 1234.5, NULL, NULL, NULL);
  CREATE TABLE django_migrations (name); INSERT INTO django_migrations VALUES ('goncalves');
  CREATE VIRTUAL TABLE notes USING fts5(body);
  CREATE TABLE many (id INTEGER PRIMARY KEY, name TEXT, previous INT REFERENCES many, filler TEXT);
  INSERT INTO many SELECT value, 'row ' || value, 2001 - value, printf('%.1500c', 'x') FROM generate_series(1, 2000);`);
scratch.write('ventes.csv', 'id;montant;jour;cp\n1;1 234,56;01/02/2026;01000\n2;-0,5;03/01/2026;75001\n3;99;02/02/2025;\n');
scratch.write('sales.csv', 'id,total,day,unclear,version\n1,"1,234.50",12/31/2026,01/02/2026,1.10\n2,9,1/2/2026,03/04/2026,1.1\n');
scratch.write('events.jsonl', '{"id":1,"cost":12345678901234567890.10,"ok":true}\n{"cost":1e-2,"id":2,"tags":[1]}\n');
const snapshot = await scratch.export('all.car', 'sqlite:shop.db', 'csv:ventes.csv', 'csv:sales.csv', 'jsonl:events.jsonl');
const about = (name) => askAbout(snapshot, name);
const linkOf = ({ table, at }, line, column) => line.links[table.columns[at(column)].reference];
const counts = (catalog, results) => results.map(({ question, count }) => `${catalog.tables[question.table].name} ${count}`);

test('the catalog hides internal tables, and names generated columns', async () => {
  const { catalog, table } = await about('bills');
  const shown = structuredClone(catalog.tables.map(tableInfo)).filter(({ isHidden }) => !isHidden).map(({ name }) => name);
  assert.deepEqual(shown.sort(), ['bills', 'events', 'items', 'many', 'notes_content', 'people', 'sales', 'ventes']);
  assert.deepEqual(table.lacking.map(({ label, formula }) => [label, formula]), [['twice', '2 * price']]);
});

test('sums are exact, and count the values that are no numbers', async () => {
  const bills = await about('bills');
  assert.deepEqual(await bills.sums({ where: [['id', 'below', '3']] }), { price: '0.3', amount: '18446744073709551614' });
  assert.deepEqual((await bills.ask()).sums.map(({ value, skipped }) => [value, skipped]), [['1237.77', 0], ['18446744073709551614', 1]]);
  assert.deepEqual(await (await about('events')).sums(), { cost: '12345678901234567890.11' });
});

test('numbers and dates in other notations are understood, unless that would be a guess', async () => {
  const [ventes, sales, bills] = await Promise.all(['ventes', 'sales', 'bills'].map(about));
  assert.deepEqual(ventes.kinds, { id: 'integer', montant: 'decimal', jour: 'date', cp: 'text' });
  assert.deepEqual(sales.kinds, { id: 'integer', total: 'decimal', day: 'date', unclear: 'text', version: 'text' });
  assert.deepEqual([await ventes.sums(), await sales.sums()], [{ montant: '1333.06' }, { total: '1243.50' }]);
  assert.deepEqual([await ventes.ids({ sort: 'jour' }), await ventes.ids({ sort: 'montant' })], [[3, 2, 1], [2, 3, 1]]);
  assert.deepEqual(await sales.ids({ where: [['day', 'is', 'January 2026']] }), [2]);
  const { count, readings } = await bills.ask({ where: [['due', 'is', '3 mars 2026']] });
  assert.deepEqual([count, readings], [1, [[{ as: 'date', value: '2026-03-03', unit: 'day' }]]]);
});

test('references lead both ways, also composite ones and those to the same table', async () => {
  const [bills, people, items] = await Promise.all(['bills', 'people', 'items'].map(about));
  const { catalog } = bills;
  const { lines } = await bills.ask({ locale: 'fr' });
  const names = (column) => lines.map((line) => linkOf(bills, line, column)?.name);
  assert.deepEqual(names('person'), ['Luís Gonçalves', 'Luís Gonçalves', 'b@example.org', undefined]);
  assert.deepEqual(names('item'), ['Entrée', 'Poster', undefined, 'Entrée']);
  const { lines: [item], count } = await answer(catalog, linkOf(bills, lines[0], 'item'));
  assert.deepEqual([count, counts(catalog, await related(catalog, { table: items.table.index, id: item.id }))], [1, ['bills 2']]);
  const [luis, , zoe] = (await people.ask()).lines;
  assert.deepEqual(counts(catalog, await related(catalog, { table: people.table.index, id: luis.id })).sort(), ['bills 2', 'people 1']);
  assert.equal(zoe.links[0].isMissing, true);
  assert.deepEqual(await bills.ids({ where: [['person', 'is', 'goncalves luis'], ['item', 'contains', 'entree']] }), [1]);
});

test('the status is the first suggested column', async () => {
  const { catalog, question, at } = await about('bills');
  const found = (await facets(catalog, { question: question({ where: [['person', 'oneOf', ['1']]] }) })).facets;
  assert.deepEqual(found[0], { column: at('status'), values: [{ value: 'open', count: 1 }, { value: 'paid', count: 1 }], hasMore: false });
  assert.deepEqual(found.find(({ column }) => column === at('person')).values[0], { value: '1', count: 2, name: 'Luís Gonçalves' });
});

test('one search finds names, translations, numbers and dates in all tables', async () => {
  const { catalog } = await about('bills');
  const expected = {
    GONCALVES: ['people 1', 'bills 1'], 'oeil zo': ['people 1'], entrée: ['items 1'], '1 234,50 €': ['bills 1', 'sales 1'],
    '31 décembre 2026': ['bills 1', 'sales 1'], INSERT: [], '00ff': [], ' ': [],
  };
  for (const [text, found] of Object.entries(expected)) {
    const { hits } = await search(catalog, { text, locale: 'fr' });
    assert.deepEqual(counts(catalog, hits), found, text);
    for (const { question, count } of hits) assert.equal((await answer(catalog, { question })).count, count);
  }
  const { hits } = await search(catalog, { text: 'goncalves', withHidden: true });
  assert.deepEqual([hits.length, hits[0].matched], [3, [[2]]]);
});

test('a cell has its whole value', async () => {
  const cells = [['bills', 1, 'note', '7'.padStart(30_000, '0')], ['people', 0, 'photo', Uint8Array.of(0, 255)]];
  for (const [name, row, column, whole] of cells) {
    const { catalog, table, ask, at } = await about(name);
    const { id } = (await ask()).lines[row];
    assert.deepEqual(await cellValue(catalog, { table: table.index, id, column: at(column) }), whole);
  }
});

test('first matches come before the count, and a cancelled count is not kept', async () => {
  const many = await about('many');
  const asked = { where: [['name', 'contains', 'row 1']] };
  const controller = new AbortController();
  const onPartial = (partial) => controller.abort(partial);
  await assert.rejects(many.ask(asked, {}, { signal: controller.signal, onPartial }));
  const { lines, count } = controller.signal.reason;
  assert.deepEqual([lines[0].name, count, (await many.ask(asked)).count], ['row 1', undefined, 1111]);
});

test('names are found wherever the last lookup has ended', async () => {
  const { ask } = await about('many');
  for (const id of [700, 1500, 300]) {
    assert.equal((await ask({ where: [['previous', 'oneOf', [String(id)]]] })).lines[0].links[0].name, `row ${id}`);
  }
});

test('the names for all batches of a table cost one scan of the parent', async (context) => {
  const { catalog, table, question } = await about('many');
  const batches = await collect(allRows(catalog, question({ sort: '-id' })));
  const { mock } = context.mock.method(table.parts[0].table, 'scan');
  const names = [];
  for (const rows of batches) names.push(...await namesOf(catalog, table.references[0], rows, { locale: 'fr' }));
  assert.deepEqual(names, Array.from({ length: 2000 }, (_, at) => `row ${at + 1}`));
  assert.deepEqual([batches.length > 1, mock.callCount()], [true, 1]);
});

test('erasures apply to all answers, also to remembered ones', async (context) => {
  const before = await about('people');
  const luis = (await before.ask({ sort: 'id' })).lines[0];
  const line = new TextEncoder().encode(`INSERT INTO "people" VALUES(2,NULL,'erased',NULL,1,NULL);\n`);
  snapshot.changes = new Map([[tableOf(snapshot, 'people').stream.number, new Map([[0, null], [1, line]])]]);
  context.after(() => Object.assign(snapshot, { changes: new Map() }));
  await assert.rejects(before.ask({ sort: 'id' }), { name: 'AbortError' });
  const [{ catalog, table, ask, ids }, bills] = await Promise.all(['people', 'bills'].map(about));
  assert.deepEqual([table.rows, (await ask()).count, await ids({ sort: '-last_name' }, 1)], [2, 2, [3, 2]]);
  const { lines } = await bills.ask();
  assert.deepEqual(lines.map((bill) => linkOf(bills, bill, 'person')?.name), [undefined, undefined, 'erased', undefined]);
  assert.deepEqual([await bills.ids({ where: [['person', 'contains', 'luis']] }), (await search(catalog, { text: 'b@' })).hits], [[], []]);
  await assert.rejects(lineAt(catalog, { table: table.index, id: luis.id }), { code: 'no-such-row' });
});

test('each answer that damage makes incomplete says so', async (context) => {
  const place = await openCar(new Blob([scratch.read('all.car')]));
  const { catalog, table, ask, question } = await askAbout(await openFirst(place, await scratch.keys()), 'many');
  context.mock.method(place, 'block', (cid) => Promise.reject(new ReadError('missing', 'a block is missing', cid)));
  const first = await ask();
  assert.ok(first.count < 2000);
  const results = [
    first, await ask({}, { start: first.next }), await ask({ sort: '-id' }), await search(catalog, { text: 'row' }),
    await facets(catalog, { question: question(), columns: [1] }), ...await related(catalog, { table: table.index, id: first.lines[0].id }),
  ];
  for (const { damage } of results) assert.equal(damage[0].code, 'missing');
  for (const sort of [undefined, 'name']) await assert.rejects(collect(allRows(catalog, question({ sort }))), { code: 'missing' });
});
