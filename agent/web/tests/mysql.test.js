// The reader saves the same values of MySQL and MariaDB as the program, and erases the same rows.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { saveEverything, saveTable } from '../save/downloads.js';
import { Cells } from '../snapshot/cells.js';
import { readLegend } from '../snapshot/legend.js';
import { mysqlCodec } from '../snapshot/mysql.js';
import { ALICE, Service, summary } from './erasing.js';
import { MYSQL_SERVERS } from './mysql.js';
import { assertSameValues, mysqlScript } from './random-values.js';
import { askAbout } from './questions.js';
import { Scratch, bytesOf, dumpStored, openBytes, textOf } from './support.js';
import { assertLikeProgram } from './workbooks.js';

const KINDS = String.raw`SET sql_mode = 'ALLOW_INVALID_DATES,ANSI_QUOTES', time_zone = '+02:00';
  CREATE TABLE numbers (id bigint unsigned, amount decimal(65, 30), ratio double, small float, ok boolean, flag bit, bits bit(64), y year,
    padded int(5) zerofill, fixed double(8, 2));
  INSERT INTO numbers VALUES (18446744073709551615, -1.12, 1e300, 0.1, true, 1, ~0, 2026, 7, 1.5), (0, 0, -0e0, 3.4028234663852886e38, 5, 0, 0, 0, 0, 0),
    (1, NULL, 1.5e-7, 16777216, false, NULL, NULL, NULL, NULL, NULL), (2, 1, 1e16, 1e-5, NULL, NULL, NULL, NULL, NULL, NULL);
  CREATE TABLE times (day date, local datetime(3), at timestamp(6) NULL, span time(1));
  INSERT INTO times VALUES ('2026-01-02', '2026-01-02 03:04:05.6', '2026-01-02 03:04:05', '838:00:00.5'), (0, 0, 0, 0),
    ('2026-02-31', '2026-02-31', NULL, NULL), ('2026-00-01', '2026-01-00 01:00', NULL, NULL), ('0000-01-01', '0000-01-01', NULL, NULL);
  CREATE TABLE texts (note text, old text CHARSET cp1250, content blob, details json, mood enum('a,b', '', '1'), tags set('x', 'y'), place point);
  INSERT INTO texts VALUES ('Gonçalves\t\r\n\0\Z "it''s" 😀\\', 'ž', X'00FF', '{"a": [1.10,\n"\\n''"]}', 'a,b', 'x,y', point(1, 2)),
    ('', X'6181', '', '"text"', 'wrong', '', NULL), ('\\''),(NULL', '''', 'abc', 'null', '1', NULL, NULL);
  CREATE TABLE "odd${'`'} VALUES(" (a int, twice int AS (2 * a), ") VALUES('" datetime INVISIBLE DEFAULT '2026-01-02');
  INSERT INTO "odd${'`'} VALUES(" (a) VALUES (1);
  CREATE TRIGGER doubles BEFORE INSERT ON numbers FOR EACH ROW SET NEW.ratio = 2;`;

const REQUIRED = [
  ['name varchar(9)', 'who'], ['code char(30)', "'c'"], ['birth date', "'1990-01-31'"], ['born timestamp(3)', "'1990-01-31'"],
  ['created_at datetime', "'2020-01-01'"], ['salary decimal(8,2)', 1.5], ['latitude float', 1.5], ['birth_year year', 1990], ['health boolean', 1],
  ['ssn bigint unsigned UNIQUE', 'id'], ['phone mediumint UNIQUE', 'id'], ['passport smallint unsigned UNIQUE', 'id'],
  ["gender enum('it''s\\\\', 'b')", "'b'"], ["religion set('a', 'b')", "'a,b'"], ['token binary(20) UNIQUE', 'who'], ['pin varbinary(6) UNIQUE', 'who'],
  ['salt binary(5)', 'who'], ['photo blob', 'who'], ['wakes time(2)', "'07:00'"], ['facts json', "'[1]'"], ['place point', 'point(1, 2)'],
  ['route linestring', 'linestring(point(1, 2), point(3, 4))'], ['nickname varchar(40)', 'who'], ['bio text', String.raw`'a,\\'',\n'`],
];
const OWN_TYPES = {
  MySQL: 'ALTER TABLE Users ADD UNIQUE ((lower(nickname)))',
  MariaDB: "ALTER TABLE Users ADD device uuid NOT NULL DEFAULT uuid() UNIQUE, ADD ip inet6 NOT NULL DEFAULT '::2', ADD old inet4 NOT NULL DEFAULT '10.0.0.1'",
};
const COLLATIONS = ['utf8mb4_general_ci', 'utf8mb4_unicode_ci', 'utf8mb4_turkish_ci', 'utf8mb4_bin', 'latin1_swedish_ci', 'latin1_general_ci'];
const OWN_COLLATIONS = { MySQL: ['utf8mb4_unicode_520_ci', 'utf8mb4_0900_ai_ci', 'utf8mb4_0900_as_ci'], MariaDB: ['utf8mb4_uca1400_ai_ci', 'utf8mb4_general_nopad_ci'] };
const SPELLINGS = ['iéäßøš', 'Iéäßøš', 'iÉÄßØš', 'ieäßøš', 'iéaßøš', 'iéäsøš', 'iéässøš', 'iéäßoš', 'iéäßøŠ', 'iéäßøš ', 'other'];

for (const server of MYSQL_SERVERS) {
  test(`the tables of ${server.name} are those of the program, and their script loads`, async () => {
    const [scratch, url, copy] = [new Scratch(), server.create(), server.create()];
    server.execute(url, KINDS);
    const snapshot = await scratch.export('kinds.car', url);
    assert.equal(snapshot.tables.length, 4);
    for (const table of snapshot.tables) {
      for (const format of ['csv', 'json']) {
        assert.equal(await textOf(saveTable(table, format)), dumpStored(scratch, ['kinds.car', table.name, format], 'twice'));
      }
    }
    assert.equal((await (await askAbout(snapshot, 'texts')).ask({ search: `goncalves "it's"` })).count, 1);
    assert.deepEqual((await snapshot.verify()).damage, []);
    await assertLikeProgram(scratch, { car: 'kinds.car', snapshot, tables: ['numbers', 'times'] });
    scratch.write('all.zip', await bytesOf(saveEverything(snapshot, { exact: true }).chunks));
    scratch.run('python3', ['-m', 'zipfile', '--extract', 'all.zip', '.']);
    server.execute(copy, scratch.read(`${snapshot.manifest.sources[0].name}/${snapshot.manifest.streams[0].file}`));
    const rows = ({ tables }) => Promise.all(tables.map((table) => table.page()));
    assert.deepEqual(await rows(await scratch.export('copy.car', copy)), await rows(snapshot));
  });

  test(`random values of ${server.name} are those of the program, and comments are labels`, async () => {
    const url = server.create();
    server.execute(url, `${mysqlScript(server.name === 'MariaDB')} ALTER TABLE t COMMENT 'Reçus', ADD due int AS (c1 + 1) COMMENT 'Dû'`);
    const [{ label, columns, lacking }] = (await readLegend(await assertSameValues(new Scratch(), url))).tables.values();
    assert.deepEqual([label, columns.get('due').label], [{ '': 'Reçus' }, { '': 'Dû' }]);
    assert.match(lacking[0].formula, /`c1` \+ 1/);
  });

  test(`a masked copy of ${server.name} opens, and names its generated columns`, async () => {
    const scratch = new Scratch();
    const url = server.create();
    server.execute(url, 'CREATE TABLE t (id int PRIMARY KEY, due int AS (id + 1)); INSERT INTO t (id) VALUES (7)');
    scratch.write('rules.toml', scratch.souverain('anonymize', url, '--draft'));
    scratch.souverain('car', 'export', scratch.souverain('anonymize', url, '--rules', 'rules.toml').trim(), 'masked.car');
    const snapshot = await openBytes(scratch.read('masked.car'), await scratch.keys());
    const [{ lacking }] = (await readLegend(snapshot)).tables.values();
    assert.match(lacking[0].formula, /`id` \+ 1/);
    assert.deepEqual(JSON.parse(await textOf(saveTable(snapshot.tables[0], 'json'))), [{ id: 7 }]);
    assert.equal(scratch.souverain('dump', 'masked.car', 't', '--format', 'csv'), 'id,due\n7,8\n');
  });

  test(`questions know the types and the collations of ${server.name}`, async () => {
    const url = server.create();
    server.execute(url, `CREATE TABLE shops (code varchar(9) PRIMARY KEY, name text); INSERT INTO shops VALUES ('ab', 'Lyon');
      CREATE TABLE bills (id int PRIMARY KEY, shop varchar(9), price float, amount bigint unsigned, paid bool, at datetime, note text,
        FOREIGN KEY (shop) REFERENCES shops (code));
      INSERT INTO bills VALUES (1, 'AB', 0.1, ~0, true, '2026-03-03 10:00', ''), (2, NULL, 0.2, 1, false, NULL, 'a')`);
    const { ids, sums } = await askAbout(await new Scratch().export('bills.car', url), 'bills');
    assert.deepEqual(await sums(), { price: '0.3', amount: '18446744073709551616' });
    const filters = [['shop', 'is', 'Lyon'], ['price', 'is', '0,1'], ['paid', 'is', 'oui'], ['at', 'is', '3/3/26'], ['note', 'empty']];
    for (const filter of filters) assert.deepEqual(await ids({ where: [filter] }), [1], String(filter));
  });

  test(`overwrites the types of ${server.name}, also in partitions`, async () => {
    const script = `
      CREATE TABLE Users (id int PRIMARY KEY, email varchar(60) NOT NULL, ${REQUIRED.map(([column]) => `${column} NOT NULL`)}, KEY (name));
      INSERT INTO Users SELECT id, concat(who, '@example.org'), ${REQUIRED.map(([, value]) => value)} FROM (SELECT 1 id, 'alice' who UNION SELECT 2, 'bob') p;
      ${OWN_TYPES[server.name]}, ADD note char(3) INVISIBLE DEFAULT 'x', ADD loud text AS (upper(name));
      CREATE TABLE visits (id int NOT NULL, day date, user_id int, page text) PARTITION BY RANGE COLUMNS (day) (PARTITION p VALUES LESS THAN (MAXVALUE));
      INSERT INTO visits SELECT id, '2019-01-01', id, 'home' FROM Users;\nDELIMITER //
      CREATE PROCEDURE p() BEGIN DO 1; CREATE TABLE Users (gender enum('wrong')); END//`;
    const map = String.raw`reference = [{ from = "visits.user_id", to = "Users.id" }]
      personal.Users = { identifiers = ["email"], erase = "overwrite", replacements.bio = "a'\n\t\\" }
      personal.visits = { via = ["user_id"], erase = "overwrite" }`;
    const service = new Service(script, { map, server });
    const car = service.snapshot();
    service.erase(ALICE);
    const { deleted, overwritten, warnings } = await service.compare(car);
    assert.deepEqual([deleted, overwritten, warnings.map(({ column }) => column)], [0, 2, ['Users.route']]);
  });

  test(`follows references in the collations of ${server.name}`, async () => {
    const collations = [...COLLATIONS, ...OWN_COLLATIONS[server.name]];
    const script = collations.map((name) => `
      CREATE TABLE ${name} (login varchar(9) PRIMARY KEY, email text) COLLATE ${name};
      CREATE TABLE of_${name} (id serial PRIMARY KEY, login varchar(9), FOREIGN KEY (login) REFERENCES ${name} (login)) COLLATE ${name};
      INSERT INTO ${name} VALUES ('${SPELLINGS[0]}', '${ALICE}');
      INSERT IGNORE INTO ${name} VALUES ${SPELLINGS.map((login) => `('${login}', NULL)`)};
      INSERT INTO of_${name} (login) VALUES ${SPELLINGS.map((login) => `('${login}')`)};`);
    const map = collations.map((name) => `personal.${name}.identifiers = ["email"]\npersonal.of_${name}.via = ["login"]`);
    const service = new Service(script.join(''), { map: map.join('\n'), server });
    const car = service.snapshot();
    // The program does not know the accents of a language, and refuses an erasure that would leave orphans.
    service.sql('DELETE FROM of_utf8mb4_turkish_ci');
    service.erase(ALICE);
    assert.ok((await service.compare(car)).deleted > 4 * collations.length);
  });
}

test('applies an erasure for a tenant that has its own database', async () => {
  const script = `CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (7, '${ALICE}'), (8, 'bob@example.org')`;
  const service = new Service(script, { server: MYSQL_SERVERS[0] });
  const car = service.snapshot();
  service.erase(ALICE, '--tenant-schema', new URL(service.url).pathname.slice(1));
  assert.deepEqual(summary(await service.compare(car)), [1, 0]);
});

test('finds a tenant with a binary key by its UUID', async () => {
  const uuid = 'F47AC10B-58cc-4372-a567-0e02b2c3d479';
  const script = `CREATE TABLE users (id int PRIMARY KEY, tenant_id binary(16), email text);
    INSERT INTO users VALUES (7, uuid_to_bin('${uuid}'), '${ALICE}'), (8, X'01', '${ALICE}')`;
  const service = new Service(script, { server: MYSQL_SERVERS[0] });
  const car = service.snapshot();
  service.erase(ALICE, '--tenant', `tenant_id=${uuid}`);
  assert.deepEqual(summary(await service.compare(car)), [1, 0]);
});

test('a JSON column of MariaDB can have other text', async () => {
  const [scratch, server] = [new Scratch(), MYSQL_SERVERS[1]];
  const url = server.create();
  server.execute(url, "CREATE TABLE t (a json); SET check_constraint_checks = 0; INSERT INTO t VALUES ('{'), (''), (' [1] ')");
  const [table] = (await scratch.export('t.car', url)).tables;
  assert.equal(await textOf(saveTable(table, 'json')), scratch.souverain('dump', 't.car', 't', '--format', 'json'));
});

test('refuses rows that are not literals', () => {
  const cells = new Cells(mysqlCodec('', [{ name: 'a', type: 'text' }]), 1);
  for (const values of ['', '1,2', "'a\\'", "'a' 'b'", "X'0'", 'f()', "CAST(X'00' AS TEXT)"]) {
    const line = Buffer.from(`INSERT INTO \`t\` VALUES(${values});\n');\n`);
    assert.throws(() => cells.load(line, 0, line.indexOf('\n')), { code: 'malformed' }, values);
  }
});
