// Labels, links, generated columns and masking reach the reader.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fromComments, labelText } from '../snapshot/labels.js';
import { describeTables, readLegend } from '../snapshot/legend.js';
import { parseManifest } from '../snapshot/manifest.js';
import { ALICE, Service, summary } from './erasing.js';
import { bytesOf, seeded, tableOf } from './support.js';

const SQL = `CREATE TABLE users (id INTEGER PRIMARY KEY, shop_id int, email text);
  CREATE TABLE bills (id INTEGER PRIMARY KEY, shop_id int, buyer int, state text, net real, margin real,
    due AS (net * 1.2) STORED, "is paid" as /* virtual */ (state = 'p'));
  CREATE TABLE leads (id INTEGER PRIMARY KEY);
  INSERT INTO users VALUES (1, 1, 'bob@example.org'), (2, 1, '${ALICE}');
  INSERT INTO bills VALUES (1, 1, 1, 'n', 1e-300, 5)`;
const MAP = `tenant = "shop_id"
  withhold = ["bills.margin"]
  not-personal = ["leads"]
  personal = { users.identifiers = ["email"], bills.via = ["buyer"] }
  owners = { users.column = "shop_id", bills.column = "shop_id", leads = "operator" }
  links."bills.buyer" = "users.id"
  [labels]
  bills = { en = "Invoices", fr = "Factures 😀" }
  "*.id" = "No."
  "bills.id" = "Invoice no."
  "bills.state=n" = "pending"
  "bills.margin" = "Confidential"
  leads = "Confidential"\n`;
const LACKING = [{ name: 'due', formula: 'net * 1.2' }, { name: 'is paid', formula: "state = 'p'" }];
const TENANT = ['--tenant', 'shop_id=1'];

const service = new Service(SQL, { map: MAP });
const snapshot = await service.export('shop.car', service.url, ...TENANT);
const scriptOf = async (open) => String(await bytesOf(open.read(open.manifest.streams[0])));

test('a tenant gets the labels and links of its own tables and columns', async () => {
  const { masked, incomplete, tables } = await readLegend(snapshot);
  assert.deepEqual([masked, incomplete], [false, false]);
  assert.deepEqual(tables.get(tableOf(snapshot, 'bills').stream.number), {
    label: { en: 'Invoices', fr: 'Factures 😀' },
    columns: new Map([['id', { label: { '': 'Invoice no.' } }], ['state', { values: new Map([['n', { '': 'pending' }]]) }]]),
    lacking: LACKING,
    links: [{ columns: ['buyer'], table: 'users', references: ['id'] }],
  });
  assert.doesNotMatch(await scriptOf(snapshot), /Confidential/);
});

test('a copy of a delivery has only the labels of its own map', async () => {
  service.write('other.toml', 'exclude = ["bills"]');
  const copy = await service.export('copy.car', '--from', 'shop.car', ...TENANT, '--map', 'other.toml');
  assert.doesNotMatch(await scriptOf(copy), /Invoices/);
});

test('drafts keep the labels', () => {
  assert.match(service.souverain('export', service.url, '--draft', ...TENANT), /"bills.state=n" = "pending"/);
  service.souverain('subject', 'map', service.url);
  assert.match(readFileSync(service.mapFile, 'utf8'), /"bills.state=n" = "pending"/);
});

test('a malformed label is refused, and one for a missing name gives a warning', () => {
  for (const [line, status, message] of [
    ['users.id = "No."', 2, /needs quotes/], ['users = " "', 2, /one line of 1 to 80/], ['"bills.nett" = "Net"', 0, /remove: bills.nett/],
  ]) {
    service.write('wrong.toml', MAP + line);
    const result = service.attempt('--home', 'home', 'export', service.url, ...TENANT, '--map', 'wrong.toml');
    assert.match(result.stderr, message);
    assert.equal(result.status, status);
  }
});

test('a workbook has the generated columns, also in the download of a person', () => {
  service.souverain('import', 'shop.car', '--into', 'plain', '--format', 'xlsx');
  service.souverain('subject', 'export', 'bob@example.org', '-o', 'bob', '--format', 'xlsx');
  for (const folder of ['plain', 'bob']) {
    const { path } = service.files(folder).find((file) => file.path.endsWith('.xlsx'));
    service.run('python3', ['-m', 'zipfile', '--extract', path, `${path}.parts`]);
    assert.match(readFileSync(service.path(`${path}.parts/xl/worksheets/sheet2.xml`), 'utf8'), />due<.*>is paid<.*>1.2e-300</i);
  }
  const { fields } = JSON.parse(readFileSync(service.path('bob/fields.json'))).find(({ table }) => table === 'bills');
  assert.deepEqual(fields.slice(-2).map(({ name }) => name), ['due', 'is paid']);
  assert.match(readFileSync(service.path('bob/index.html'), 'utf8'), /1.2e-300/i);
});

test('the tenant of a masked copy is masked too', async () => {
  service.sqlite('t.sqlite', "CREATE TABLE t (id INTEGER PRIMARY KEY, shop_id int, email text); INSERT INTO t VALUES (1, 1, 'a@b.org')");
  service.write('rules.toml', service.souverain('anonymize', 'sqlite:t.sqlite', '--draft'));
  const cid = service.souverain('anonymize', 'sqlite:t.sqlite', '--rules', 'rules.toml').trim();
  assert.ok((await readLegend(await service.export('masked.car', '--from', cid, ...TENANT))).masked);
});

test('the reader applies the erasures of a map with labels', async () => {
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare('shop.car')), [1, 0]);
});

test('a damaged schema makes the legend incomplete', async () => {
  const legend = await readLegend({ ...snapshot, read: () => assert.fail('damaged') });
  assert.deepEqual([legend.incomplete, legend.tables.size], [true, 2]);
});

test('only a short comment of its own is a name', () => {
  const names = ['Amount due', 'N° de facture', 'Prix (HT)', '金额'];
  const others = ['The total.', 'in cents', '(DC2Type:json)', '0=no, 1=yes', 'Set when the bill is paid', 'A\nB', 'Twice', 'Twice'];
  const namings = [...fromComments(new Map([...names, ...others].entries())).values()];
  assert.deepEqual(namings, [...names.map((name) => ({ label: { '': name } })), ...others.map((description) => ({ description }))]);
});

test('a mutated schema gives only texts', async () => {
  const below = seeded(1);
  const parts = (await scriptOf(snapshot)).split(/("\w*"|\W)/).filter(Boolean);
  const others = [...parts, 'null', '7', '[]', '{}', '"__proto__"', ' COMMENT ', ';COMMENT ON COLUMN '];
  for (let round = 0; round < 600; round++) {
    const source = { engine: ['sqlite', 'postgres', 'mysql'][round % 3], name: 'shop' };
    const sql = parts.map((part) => (below(200) ? part : others[below(others.length)])).join('');
    for (const table of describeTables(sql, snapshot.tables.map((own) => ({ ...own, source })))) {
      for (const { label } of [table, ...table.columns.values()]) assert.equal(typeof (labelText(label, 'fr') ?? ''), 'string');
    }
  }
});

test('reads the facts of manifest 2 from its sentences, and its labels from a comment', () => {
  const snapshot = { created: '2026-01-02T03:04:05Z', mode: 'portable', node: 'n', program: 'p', session: 's', key: '0'.repeat(64) };
  const selection = { only: ['masked rows (rules 01234567)', 'tenant orgs.id=a=b, schema north'] };
  const warnings = ['a is left out', 'the operator withholds code: ["",["view v"],0]', "rows that are not the tenant's alone lack the secrets in the JSON of a.b"];
  const lines = ['souverain manifest 2', `snapshot ${JSON.stringify(snapshot)}`, `source ${JSON.stringify({ engine: 'sqlite', name: 'shop', selection, warnings })}`];
  const [source] = parseManifest(Buffer.from(`${lines.join('\n')}\n`)).sources;
  assert.deepEqual([source.tenant, source.masked], [{ key: { column: 'orgs.id', value: 'a=b' }, schema: 'north' }, true]);
  assert.deepEqual(source.warnings.map(({ text }) => text), ['a is left out']);
  assert.deepEqual(source.omissions.map(({ kind, items }) => [kind, ...items]), [['code', 'view v'], ['secrets', 'a.b']]);

  const sql = '-- souverain legend 1 {"t":{"label":{"":"Things"}}}\nCREATE TABLE t (a);';
  const [table] = describeTables(sql, [{ name: 't', source, stream: { name: 't', columns: [] } }]);
  assert.deepEqual(table.label, { '': 'Things' });
});
