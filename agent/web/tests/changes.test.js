// The changes between two snapshots, in the reader and in `souverain diff`.

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { compare } from '../changes/compare.js';
import { countHiddenFiles, hideUnconfirmedFiles } from '../changes/erased-files.js';
import { LIMITS } from '../changes/limits.js';
import { showRows } from '../changes/show.js';
import { Wording } from '../changes/wording.js';
import { saveChanges } from '../changes/workbook.js';
import { saveEverything } from '../save/downloads.js';
import { cidBytes } from '../snapshot/cid.js';
import { searchNames } from '../viewer/finder.js';
import { changesOf, findings, programCounts, rowCounts, withoutHome } from './comparing.js';
import { ALICE, Service } from './erasing.js';
import { Scratch, bytesOf, openBytes, seeded, tableOf } from './support.js';

const scratch = new Scratch();
const VALUES = [null, '', 'a', 'ab', 'b', 'NULL', "it's", 'é\n', '1', '1.0'];

/** Exports a database after each of two scripts. */
async function twoDays(name, ...scripts) {
  const snapshots = [];
  for (const [day, script] of scripts.entries()) {
    scratch.sqlite(`${name}.db`, `BEGIN; ${script}; COMMIT`);
    snapshots.push(await scratch.export(`${name}-${day}.car`, `sqlite:${name}.db`));
  }
  return snapshots;
}

function randomTable(seed) {
  const random = seeded(seed * 7919);
  const hasKey = seed % 2 === 0;
  const value = () => VALUES[random(VALUES.length)];
  const row = (id) => [String(hasKey ? id : random(2)), value(), value()];
  // The first two tables have more than one mark.
  const older = Array.from({ length: seed < 2 ? 4500 : random(60) }, (_, id) => row(id));
  const edits = [() => [], (one) => [row(one[0])], (one) => [one, row(`new ${one[0]}`)], (one) => [[one[0], one[2], one[1]]]];
  const edited = older.flatMap((one) => edits[random(12)]?.(one) ?? [one]);
  const newer = edited.map((one) => [random(1e6), one]).sort(([a], [b]) => a - b).map(([, one]) => one);
  return { name: `t${seed}`, hasKey, older, newer };
}

function model({ hasKey, older, newer }) {
  const keyOf = (row) => (hasKey ? row[0] : JSON.stringify(row));
  const left = new Map(older.map((row) => [keyOf(row), []]));
  for (const row of older) left.get(keyOf(row)).push(row);
  const changes = newer.flatMap((row) => {
    const before = left.get(keyOf(row))?.pop();
    const differing = ['id', 'a', 'b'].filter((_, at) => before && before[at] !== row[at]);
    return before && differing.length === 0 ? [] : [[before, row, differing]];
  });
  return [...changes, ...[...left.values()].flat().map((row) => [row, undefined, []])];
}

test('agrees with a model and with the program on random changes in any order of rows', async () => {
  const tables = Array.from({ length: 16 }, (_, seed) => randomTable(seed));
  const literal = (value) => (value === null ? 'NULL' : `'${value.replaceAll("'", "''")}'`);
  const script = (age) => tables.map((table) => `DROP TABLE IF EXISTS ${table.name};
    CREATE TABLE ${table.name} (id TEXT, a TEXT, b TEXT${table.hasKey ? ', PRIMARY KEY (id)) WITHOUT ROWID' : ')'};
    ${table[age].map((row) => `INSERT INTO ${table.name} VALUES (${row.map(literal)});`).join('\n')}`).join('');
  const [older, newer] = await twoDays('random', script('older'), script('newer'));
  const comparison = await compare({ older, newer });
  for (const table of tables) {
    assert.deepEqual(await changesOf(comparison, table.name), model(table).map((change) => JSON.stringify(change)).sort(), table.name);
  }
  const counts = programCounts(scratch, 'random-0.car', 'random-1.car');
  for (const table of tables) {
    // For the program, the hidden row number of SQLite is a value.
    const numbered = (rows) => rows.map((row, at) => [at, ...row]);
    const changes = model(table.hasKey ? table : { older: numbered(table.older), newer: numbered(table.newer) });
    assert.deepEqual(counts[table.name] ?? [0, 0], [1, 0].map((side) => changes.filter((change) => change[side]).length), table.name);
  }
  assert.ok(!existsSync(scratch.path('none')));
});

test('tells changes of tables from changes of rows, and reads no table that is the same', async () => {
  const [older, newer] = await twoDays('shapes', `
    CREATE TABLE same (a); INSERT INTO same VALUES (1);
    CREATE TABLE gone (a); INSERT INTO gone VALUES (1), (1);
    CREATE TABLE nulls (id TEXT PRIMARY KEY, a); INSERT INTO nulls VALUES (NULL, 1), (NULL, 2), ('old', 3);
    CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT, price INT, day DATE, old);
    INSERT INTO t VALUES (1, 'a', 5, '2026-01-31', 0), (2, 'b', 60, NULL, 0)`, `
    DROP TABLE gone; CREATE TABLE fresh (a);
    UPDATE nulls SET a = 4 WHERE a = 1; UPDATE nulls SET id = 'new' WHERE a = 3;
    DROP TABLE t; CREATE TABLE t (price REAL, day DATETIME, extra, id TEXT, code TEXT PRIMARY KEY);
    INSERT INTO t VALUES (6, NULL, 1, 2, 'b'), (5, '2026-01-31 00:00:00', 1, 1, 'a')`);
  const expected = {
    fresh: [0, 0, 0, 'new-table'],
    gone: [0, 0, 2, 'gone-table'],
    nulls: [1, 1, 1],
    t: [1, 0, 0, 'new-columns extra', 'gone-columns old', 'other-types price day id', 'other-key'],
  };
  assert.deepEqual(await findings(older, newer), expected);
  for (const snapshot of [older, newer]) tableOf(snapshot, 'same').scan = assert.fail;
  assert.deepEqual(await findings(older, newer, { limits: { ...LIMITS, rows: 2 } }), { ...expected, nulls: 'too-many-rows' });
  assert.equal((await findings(older, newer, { limits: { ...LIMITS, changes: 2 } })).nulls, 'too-many-rows');
  await assert.rejects(findings(older, newer, { signal: AbortSignal.abort() }), { name: 'AbortError' });

  const partial = await scratch.export('partial.car', 'sqlite:shapes.db', '--exclude-table', 'nulls');
  assert.deepEqual(await findings(newer, partial), { nulls: 'newer-lacks' });

  const car = Buffer.from(scratch.read('shapes-0.car'));
  car[car.indexOf(Buffer.concat([cidBytes(tableOf(older, 't').stream.lists[0].cid), Buffer.from('age-')])) + 100] ^= 1;
  const damaged = await openBytes(car, await scratch.keys());
  assert.deepEqual(await findings(damaged, newer), { ...expected, t: 'damaged' });
  const { overview } = await compare({ older: damaged, newer });
  assert.deepEqual(new Wording('en').warnings(overview), ['1 table or folder could not be compared.']);
});

test('shows names from each delivery and the place where a long text differs, and saves both versions', async () => {
  const [older, newer] = await twoDays('names', `
    CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO customers VALUES (1, 'Ada'), (2, 'Bob');
    CREATE TABLE orders (id INTEGER PRIMARY KEY, title TEXT, customer_id INT REFERENCES customers, note TEXT);
    INSERT INTO orders VALUES (7, 'Pens', 1, hex(zeroblob(200)) || 'open')`, `
    UPDATE orders SET customer_id = 2, note = replace(note, 'open', 'paid'); DELETE FROM customers WHERE id = 1`);
  const comparison = await compare({ older, newer });
  const [{ name, key, cells: [customer, note] }] = await showRows(comparison, comparison.results[1].rows, { locale: 'en' });
  assert.deepEqual([name, key, customer.older.name, customer.newer.name], ['Pens', '7', 'Ada', 'Bob']);
  assert.match(note.newer.cell.text, /^…0{30}paid$/);
  scratch.write('changes.xlsx', await bytesOf((await saveChanges(comparison)).download.chunks));
  const unpack = 'import zipfile; z = zipfile.ZipFile("changes.xlsx"); print(*map(z.read, z.namelist()))';
  const text = scratch.run('python3', ['-c', unpack]).replace(/(<[^>]*>)+/g, '|');
  assert.match(text, /Before\|customer_id, note\|7\|Pens\|1\|Ada\|0+open\|After\|customer_id, note\|7\|Pens\|2\|Bob\|0+paid/);
  assert.match(text, /Removed\|1\|Ada/);
});

test('compares files by their content', async () => {
  scratch.run('sh', ['-ec', `mkdir f; cd f; for n in edited gone touched; do echo 1 >$n; done
    ln edited hard; ln -s a link; ln -s a kept`]);
  const older = await scratch.export('f-0.car', 'f');
  scratch.run('sh', ['-ec', 'cd f; echo 2 >edited; mv gone new; touch -hd 2001-01-01 touched kept; ln -sf b link; mkdir empty']);
  const newer = await scratch.export('f-1.car', 'f');
  const [{ files }] = (await compare({ older, newer })).results;
  assert.equal(files.map(({ kind, path }) => `${kind} ${path}`).join(), 'changed edited,removed gone,changed hard,changed link,added new');
  assert.deepEqual(await findings(older, newer, { limits: { ...LIMITS, files: 2 } }), { f: 'too-many-files' });
});

test('ignores placeholders, and knows withheld tables and other tenants', async () => {
  const service = new Service(`
    CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE hooks (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, title TEXT, token TEXT NOT NULL);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
    INSERT INTO hooks VALUES (1, 1, 'a', 'x'), (2, 1, 'b', 'y'); INSERT INTO notes VALUES (1, 1)`);
  const deliver = (car, tenant, notes = '{ column = "tenant_id" }') => {
    service.write('map.toml', `tenant = "tenants.id"\nwithhold = ["hooks.token"]
      [owners]\ntenants = { column = "id" }\nhooks = { column = "tenant_id" }\nnotes = ${notes}`);
    return service.export(car, service.url, '--tenant', `tenants.id=${tenant}`, '--map', 'map.toml');
  };
  const older = await deliver('0.car', 1);
  service.sql("UPDATE hooks SET title = 'c' WHERE id = 2");
  const newer = await deliver('1.car', 1, '"operator"');
  assert.deepEqual(await findings(older, newer), { hooks: [1, 0, 0], notes: 'newer-lacks' });
  const { overview } = await compare({ older, newer: await deliver('2.car', 2) });
  assert.deepEqual(overview.mismatches, ['other-tenant']);
  assert.deepEqual(programCounts(service, '0.car', '1.car').hooks, [1, 1]);
});

test('erased persons are no removed rows, and the program takes the erasures from a download', async () => {
  const service = new Service(`CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, last_name TEXT);
    INSERT INTO users VALUES (7, '${ALICE}', 'Archer'), (8, 'bob@example.org', 'Baker')`);
  const list = 'home/subjects/erasures.txt';
  const older = await service.export('0.car', service.url);
  service.erase(ALICE);
  service.sql("INSERT INTO users VALUES (9, 'carol@example.org', 'Cook')");
  const newer = await service.export('1.car', service.url);
  older.changes = (await service.apply('0.car')).changes;
  assert.deepEqual(await changesOf(await compare({ older, newer }), 'users'), ['[null,["9","carol@example.org","Cook"],[]]']);

  assert.deepEqual(programCounts(service, '0.car', '1.car'), { users: [1, 1] });
  assert.deepEqual(programCounts(service, '0.car', '1.car', '--erasures', list), { users: [1, 0] });
  service.souverain('car', 'import', '0.car');
  assert.deepEqual(rowCounts(service.souverain('diff', '--json', '1.car', older.root)), { users: [0, 1] });

  // A pipe makes Python write the sizes after each member, as the portal does.
  const pack = (car) => service.run('python3', ['-c', `import sys, zipfile
with zipfile.ZipFile(sys.stdout.buffer, "w") as z:
  z.write("${list}", "erasures.txt"); z.write("${car}", "delivery.car")`], { encoding: null });
  const zip = pack('0.car');
  service.write('0.zip', zip);
  service.write('1.zip', pack('1.car'));
  assert.deepEqual(programCounts(service, '0.car', '1.zip'), { users: [1, 0] });
  assert.doesNotMatch(withoutHome(service, 'dump', '0.car', 'users', '--erasures', '1.zip'), /alice/);
  withoutHome(service, 'verify', '0.zip');
  withoutHome(service, 'import', '--input', '0.zip', '--into', 'sqlite:copy.db', '--trust-snapshot');
  assert.equal(service.run('sqlite3', ['copy.db', 'SELECT id FROM users']), '8\n');
  assert.throws(() => service.souverain('car', 'import', '0.zip'), /unpack it/);

  const flipped = (position) => zip.map((byte, at) => (at === position ? byte ^ 1 : byte));
  for (const damaged of [zip.subarray(0, -30), flipped(100), flipped(zip.lastIndexOf('erasures.txt'))]) {
    service.write('bad.zip', damaged);
    assert.throws(() => withoutHome(service, 'dump', 'bad.zip', 'users'), { status: 3, stdout: '' });
    assert.throws(() => withoutHome(service, 'verify', 'bad.zip'), { status: 3 });
  }
});

test('files that went with an erased person are counted, but not named, found or saved', async () => {
  const service = new Service(`CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, '${ALICE}')`);
  service.run('sh', ['-ec', 'mkdir -p f/archer; echo archer >f/archer/cv; echo 1 >f/kept']);
  const older = await service.export('0.car', service.url, 'f');
  service.erase(ALICE);
  service.run('sh', ['-ec', 'rm -r f/archer; echo 1 >f/new']);
  const newer = await service.export('1.car', service.url, 'f');
  assert.equal((await searchNames(older.trees, 'archer')).count, 1);
  older.changes = (await service.apply('0.car')).changes;
  await hideUnconfirmedFiles(older, newer.trees);
  assert.equal((await searchNames(older.trees, 'archer')).count, 0);
  assert.deepEqual(await findings(older, newer), { f: [0, 1, 1, 'erased-files'] });
  assert.deepEqual((await compare({ older, newer })).results[0].files.map(({ path }) => path), ['new']);
  const zip = String(await bytesOf(saveEverything(older, {}).chunks));
  assert.match(zip, /f\/kept.*be compared \(1\)/s);
  assert.doesNotMatch(zip, /archer/);
  await hideUnconfirmedFiles(older, undefined);
  assert.equal((await searchNames(older.trees, 'archer')).count, 1);

  for (const cars of [['0.car', '1.car'], ['1.car', '0.car']]) {
    const { stdout, stderr } = service.hosting('diff', ...cars);
    assert.deepEqual(stdout.match(/archer|new/g), ['new']);
    assert.match(stderr, /\(2\) are not named/);
  }
  assert.match(service.souverain('diff', '0.car', '1.car', '--ignore-erasures'), /archer\/cv/);
});

test('a later delivery confirms no file that is replaced, damaged, beyond the limit or in a missing source', async () => {
  const service = new Service(`CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, '${ALICE}')`);
  service.run('sh', ['-ec', 'mkdir f; for name in a b gone reused; do echo 1 >f/$name; done']);
  const older = await service.export('0.car', 'f');
  service.run('sh', ['-ec', 'rm f/gone; echo 2 >f/reused']);
  const newer = await service.export('1.car', 'f');
  const shown = async (later, options) => {
    await hideUnconfirmedFiles(older, later, options);
    const { entries } = await older.trees[0].page();
    assert.equal(entries.length + countHiddenFiles(older), 4);
    return entries.map(({ path }) => path).join('');
  };
  assert.equal(await shown(newer.trees), 'ab');
  assert.equal(await shown(newer.trees, { limit: 1 }), 'a');
  assert.equal(await shown([]), '');

  const car = service.read('1.car');
  const results = new Set();
  for (let at = 0; at < car.length; at += 97) {
    const damaged = await openBytes(car.with(at, car[at] ^ 1), await service.keys()).catch(() => undefined);
    if (damaged) results.add(await shown(damaged.trees));
  }
  assert.deepEqual([...results].sort(), ['', 'ab']);
});

test('placeholders in the rows of others are no changes, whatever their type', async () => {
  const service = new Service(`
    CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE apps (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, badge INT NOT NULL UNIQUE,
      token BLOB NOT NULL, api_token TEXT NOT NULL CHECK (api_token LIKE 'sk-%'));
    CREATE TABLE uses (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, app_id INT NOT NULL REFERENCES apps);
    INSERT INTO apps VALUES (2, 1, 2, x'02', 'sk-2'), (3, 2, 3, x'03', 'sk-3'); INSERT INTO uses VALUES (1, 1, 3)`);
  service.write('map.toml', `tenant = "tenants.id"
    secret = ["apps.token", "apps.api_token"]
    owners = { tenants.column = "id", apps.column = "tenant_id", uses.column = "tenant_id" }
    links."uses.app_id" = { to = "apps.id", foreign = "key" }`);
  const deliver = (car) => service.export(car, service.url, '--tenant', 'tenants.id=1', '--map', 'map.toml');
  const older = await deliver('0.car');
  service.sql("INSERT INTO apps VALUES (1, 1, 1, x'01', 'sk-1'); UPDATE apps SET badge = 9 WHERE id = 2");
  assert.deepEqual(await findings(older, await deliver('1.car')), { apps: [1, 1, 0] });
  assert.deepEqual(programCounts(service, '0.car', '1.car'), { apps: [2, 1] });
});
