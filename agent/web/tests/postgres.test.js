import assert from 'node:assert/strict';
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { catalogOf } from '../query/index.js';
import { saveAllTables } from '../save/answers.js';
import { saveTable } from '../save/downloads.js';
import { readLegend } from '../snapshot/legend.js';
import { assertSameValues, postgresScript } from './random-values.js';
import { askAbout } from './questions.js';
import { findings } from './comparing.js';
import { Scratch, dumpStored, tableOf, textOf } from './support.js';
import { assertLikeProgram, readWorkbook } from './workbooks.js';

const scratch = new Scratch();
const version = Math.max(...readdirSync('/usr/lib/postgresql').map(Number));
// The user of the server may have no access to TMPDIR, and the path of a socket must be short.
const folder = mkdtempSync('/tmp/souverain-web-');
// The server refuses to run as root.
const owner = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : {};
const server = (program, ...args) =>
  scratch.run(`/usr/lib/postgresql/${version}/bin/${program}`, ['-D', `${folder}/data`, ...args], { ...owner, cwd: folder });
const url = (database) => `postgres://postgres@/${database}?host=${folder}`;
const psql = (database, input) => scratch.run('psql', ['-X', '-v', 'ON_ERROR_STOP=1', `${url(database)}&client_encoding=UTF8`], { input });

process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
if (owner.uid) chownSync(folder, owner.uid, owner.gid);
server('initdb', '--no-sync', '--auth=trust', '--username=postgres', '--encoding=UTF8', '--locale=C');
server('pg_ctl', 'start', '--timeout=300', '--log', `${folder}/log`, '-o', `-k ${folder} -c listen_addresses= -c fsync=off`);
after(() => server('pg_ctl', 'stop', '--timeout=300', '--mode=immediate'));

test('the CSV and JSON of all kinds of values are those of the program', async () => {
  psql('postgres', String.raw`
    CREATE TABLE kinds (id bigint, amount numeric(30, 4), ratio float8, ok boolean, note text, content bytea, at timestamptz, local timestamp(3),
      day date, details jsonb, tags text[], twice numeric GENERATED ALWAYS AS (2 * amount) STORED);
    INSERT INTO kinds VALUES
      (9223372036854775807, 12345678901234567890.1200, 1e300, true, E'a\tb\nc\\N "é" \b', '\x00ff', '2026-01-02 03:04:05.6+00', '2026-01-02 03:04:05',
        '0044-03-15 BC', '{"a": [1.10, "\n"]}', '{a,NULL,"b c"}'),
      (-1, 'NaN', 'Infinity', false, '', '', 'infinity', '0044-03-15 12:00 BC', NULL, '"text"', '{}'),
      (NULL, NULL, NULL, NULL, '\N', NULL, NULL, NULL, NULL, NULL, NULL);
    CREATE TABLE bare (); INSERT INTO bare DEFAULT VALUES;`);
  const snapshot = await scratch.export('kinds.car', url('postgres'));
  for (const format of ['csv', 'json']) {
    assert.equal(await textOf(saveTable(tableOf(snapshot, 'public.kinds'), format)), dumpStored(scratch, ['kinds.car', 'kinds', format], 'twice'));
  }
  assert.deepEqual((await tableOf(snapshot, 'public.bare').page()).rows, [[]]);
  assert.deepEqual((await snapshot.verify()).damage, []);
  await assertLikeProgram(scratch, { car: 'kinds.car', snapshot, tables: ['kinds'], computed: 'twice' });
});

test('random values are those of the program', async () => {
  psql('postgres', 'CREATE DATABASE random');
  psql('random', postgresScript());
  await assertSameValues(scratch, url('random'));
});

test('a partition has the comments and the generated columns of its table', async () => {
  psql('postgres', `CREATE TABLE "Bills" (net int, due int GENERATED ALWAYS AS (net + 1) STORED) PARTITION BY LIST (net);
    CREATE TABLE rest PARTITION OF "Bills" DEFAULT;
    COMMENT ON TABLE "Bills" IS 'Reçus'; COMMENT ON COLUMN "Bills".net IS 'It''s before tax.'`);
  const snapshot = await scratch.export('bills.car', url('postgres'));
  assert.deepEqual((await readLegend(snapshot)).tables.get(tableOf(snapshot, 'public.rest').stream.number), {
    label: { '': 'Reçus' },
    columns: new Map([['net', { description: "It's before tax." }]]),
    lacking: [{ name: 'due', formula: '(net + 1)' }],
    links: [],
  });
});

test('partitions are one sheet, with the labels of their table', async () => {
  psql('postgres', `CREATE TABLE sales (year int, net numeric(8, 2)) PARTITION BY LIST (year);
    CREATE TABLE sales_a PARTITION OF sales FOR VALUES IN (2025);
    CREATE TABLE sales_b (net numeric(8, 2), year int); ALTER TABLE sales ATTACH PARTITION sales_b DEFAULT;
    COMMENT ON TABLE sales IS 'Ventes'; COMMENT ON COLUMN sales.net IS 'Montant'; INSERT INTO sales VALUES (2025, 1.5), (2026, 2)`);
  const { Ventes } = await readWorkbook(scratch, saveAllTables(await catalogOf(await scratch.export('sales.car', url('postgres')))));
  assert.deepEqual(Ventes.rows, [['year', 'Montant'], [[2025, ''], [1.5, '0.00']], [[2026, ''], [2, '0.00']]]);
});

const encodings = [
  ['LATIN1', '', String.raw`('\xe9')`, ['é']],
  ['WIN1252', '', String.raw`('\x80'), ('\x6181')`, ['€', 'a\\x81']],
  // A byte without a character in the schema keeps the whole snapshot in the encoding of the database.
  ['WIN1251', String.raw`COMMENT ON TABLE texts IS E'\x98';`, String.raw`('\xdf')`, ['Я']],
  ['SQL_ASCII', '', String.raw`('\xc3a9'), ('\xe9')`, ['é', new Uint8Array([0xe9])]],
];
for (const [encoding, schema, values, expected] of encodings) {
  test(`text in ${encoding} is decoded`, async () => {
    const name = encoding.toLowerCase();
    psql('postgres', `CREATE DATABASE ${name} ENCODING '${encoding}' TEMPLATE template0`);
    psql(name, `CREATE TABLE texts (a text); ${schema} INSERT INTO texts SELECT convert_from(b::bytea, '${encoding}') FROM (VALUES ${values}) v(b)`);
    assert.deepEqual((await (await scratch.export(`${name}.car`, url(name))).tables[0].page()).rows.flat(), expected);
  });
}

test('questions take the partitions of a table as one, whatever the order of their columns', async () => {
  psql('postgres', 'CREATE DATABASE questions');
  psql('questions', String.raw`CREATE DOMAIN euros AS numeric(30, 2);
    CREATE TABLE "Bills" (id int PRIMARY KEY, code text, total euros, fee money, at timestamptz, ok bool, scan bytea)
      PARTITION BY RANGE (id);
    CREATE TABLE early PARTITION OF "Bills" FOR VALUES FROM (0) TO (10);
    CREATE TABLE late (scan bytea, ok bool, at timestamptz, fee money, total euros, code text, id int NOT NULL);
    ALTER TABLE "Bills" ATTACH PARTITION late DEFAULT;
    COMMENT ON COLUMN "Bills".total IS 'Amount due';
    INSERT INTO "Bills" VALUES (1, 'A', 12345678901234567890.01, 1000, '2026-03-31 23:59+00', true, '\x00ff'),
      (2, '', 'NaN', -0.5, 'infinity', false, NULL), (11, 'B', 12345678901234567890, NULL, '2026-03-01 BC', false, NULL);
    CREATE TABLE lines (id int, bill int REFERENCES "Bills"); INSERT INTO lines VALUES (1, 11), (2, 1);`);
  const snapshot = await scratch.export('questions.car', url('questions'));
  const { catalog, table, ask, ids, sums } = await askAbout(snapshot, 'Bills');
  assert.deepEqual([catalog.tables.length, table.rows, table.key, table.referrers.length], [2, 3, [0], 1]);
  assert.deepEqual([table.columns[2].label, (await ask()).lines[0].cells[6]], ['Amount due', { bytes: 2 }]);
  assert.deepEqual(await sums(), { total: '24691357802469135780.01', fee: '999.50' });
  assert.deepEqual(await ids({}, 1), [1, 2, 11]);
  assert.deepEqual([await ids({ sort: 'total' }, 1), await ids({ sort: '-at' }, 1)], [[11, 1, 2], [2, 1, 11]]);
  assert.deepEqual([await ids({ where: [['at', 'is', '03/2026']] }), await ids({ where: [['ok', 'is', 'no']] })], [[1], [2, 11]]);
  assert.deepEqual((await (await askAbout(snapshot, 'lines')).ask()).lines.map(({ links }) => links[0].name), ['B', 'A']);
});

test('a row that moves to another partition is one changed row', async () => {
  psql('postgres', 'CREATE DATABASE moves');
  psql('moves', `CREATE TABLE orders (id int NOT NULL, status text) PARTITION BY LIST (status);
    CREATE TABLE due PARTITION OF orders (PRIMARY KEY (id)) FOR VALUES IN ('due');
    CREATE TABLE rest (status text, id int PRIMARY KEY);
    ALTER TABLE orders ATTACH PARTITION rest DEFAULT;
    INSERT INTO orders VALUES (1, 'due'), (2, 'due'), (3, 'lost')`);
  const older = await scratch.export('moves-0.car', url('moves'));
  psql('moves', `DELETE FROM rest;
    CREATE TABLE lost PARTITION OF orders (PRIMARY KEY (id)) FOR VALUES IN ('lost');
    INSERT INTO orders VALUES (3, 'lost');
    UPDATE orders SET status = 'paid' WHERE id = 1`);
  assert.deepEqual(await findings(older, await scratch.export('moves-1.car', url('moves'))), { orders: [1, 0, 0] });
});
