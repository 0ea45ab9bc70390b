// The reader leaves out and overwrites the same rows as the program, and gives the same warnings.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { ALICE, Service, summary } from './erasing.js';
import { collect, projectPath } from './support.js';

const SHOP = `
  CREATE TABLE addresses (id INTEGER PRIMARY KEY, street TEXT NOT NULL);
  CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE, last_name TEXT NOT NULL, status TEXT NOT NULL, age INT NOT NULL,
    latitude REAL NOT NULL, photo BLOB NOT NULL, note TEXT, address_id INT REFERENCES addresses, invited_by INT REFERENCES users);
  CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INT REFERENCES users, email TEXT);
  CREATE TABLE lines (id INTEGER PRIMARY KEY, order_id INT NOT NULL REFERENCES orders, item TEXT);
  CREATE TABLE invoices (id INTEGER PRIMARY KEY, order_id INT NOT NULL REFERENCES orders, issued TEXT);
  INSERT INTO addresses VALUES (1, 'Main Street 1'), (2, 'Side Street 2');
  INSERT INTO users VALUES (7, ' Alice@Example.org', 'O''Hara', 'new', 30, 1e-5, X'00ff', 'a' || char(10) || 'b', 1, NULL),
    (8, 'bob@example.org', 'Baker', 'new', 40, 48.25, X'01', NULL, 2, 7), (9, 'rené@example.org', 'Roux', 'new', 50, 1e16, X'', NULL, 2, NULL);
  INSERT INTO orders VALUES (1, 7, NULL), (2, 7, NULL), (3, 8, '${ALICE}'), (4, NULL, '${ALICE}'), (5, 8, NULL), (6, 7, NULL);
  INSERT INTO lines VALUES (1, 1, 'pen'), (2, 2, 'ink'), (3, 3, 'nib'), (4, 4, 'cap');
  INSERT INTO invoices VALUES (1, 1, '2001-02-28'), (2, 2, date('now')), (3, 5, '2001-01-01'), (4, 6, 'unknown');`;

const shopMap = ({ users = '', invoices = '' } = {}) => `
  [personal.users]\nidentifiers = ["email"]\n${users}
  [personal.addresses]\nshared = true\nerase = "delete"
  [personal.orders]\nvia = ["user_id"]\nidentifiers = ["email"]
  [personal.lines]\nvia = ["order_id"]
  [personal.invoices]\nvia = ["order_id"]\n${invoices}`;

const USERS = `CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, last_name TEXT);
  INSERT INTO users VALUES (7, '${ALICE}', 'Archer'), (8, 'bob@example.org', 'Baker');`;

async function eraseAfterExport(service, ...persons) {
  const car = service.snapshot();
  for (const who of persons) service.erase(who);
  return summary(await service.compare(car));
}

test('deletes along chains of references, and unlinks the rows of others', async () => {
  assert.deepEqual(await eraseAfterExport(new Service(SHOP, { map: shopMap() }), ALICE), [12, 2]);
});

test('overwrites the rows that kept ones need, and deletes those whose time has passed', async () => {
  const map = shopMap({ invoices: 'erase = "keep"\nground = "tax"\nyears = 10\nsince = "issued"' });
  assert.deepEqual(await eraseAfterExport(new Service(SHOP, { map }), ALICE), [8, 4, 'kept-undated']);
});

test('overwrites the columns that the map names, for several persons and with any accents', async () => {
  const users = 'erase = "overwrite"\noverwrite = ["id", "note", "age", "photo"]\nreplacements = { note = "it\'s\\n{key}", age = "-1" }';
  assert.deepEqual(await eraseAfterExport(new Service(SHOP, { map: shopMap({ users }) }), ALICE, 'rene\u0301@example.org'), [11, 3, 'kept-key']);
});

test('finds rows that the application had deleted before the erasure', async () => {
  const service = new Service(SHOP, { map: shopMap() });
  const car = service.snapshot();
  service.sql("DELETE FROM lines; DELETE FROM invoices; DELETE FROM orders; UPDATE users SET email = 'new@example.org' WHERE id = 7");
  service.erase('users.id=7');
  assert.deepEqual(summary(await service.compare(car)), [12, 2]);
});

test('leaves out an earlier holder of the key or of the address, and warns', async () => {
  const service = new Service(USERS);
  const car = service.snapshot();
  service.sql(`DELETE FROM users; INSERT INTO users VALUES (8, '${ALICE}', 'Cook')`);
  service.erase(ALICE);
  const applied = await service.compare(car);
  assert.deepEqual([applied.changes.size, applied.warnings.map(({ code, table, rows }) => [code, table, rows])], [1, [['doubt-similar', 'users', 2]]]);
});

test('counts the erased rows that can be those of an earlier holder', async () => {
  const service = new Service(USERS);
  const car = service.snapshot();
  service.sql(`DELETE FROM users; INSERT INTO users VALUES (7, '${ALICE}', 'Cook')`);
  const later = service.snapshot();
  service.erase(ALICE);
  assert.deepEqual((await service.compare(car)).uncertain, [{ table: 'users', rows: 1 }]);
  assert.deepEqual((await service.compare(later)).uncertain, []);
});

test('follows declared references with a condition, into JSON, and without regard to case', async () => {
  const script = `${USERS}
    CREATE TABLE comments (id INTEGER PRIMARY KEY, owner_type TEXT, owner_id INT);
    CREATE TABLE events (id INTEGER PRIMARY KEY, payload JSON);
    CREATE TABLE logins (name TEXT PRIMARY KEY COLLATE NOCASE, user_id INT REFERENCES users) WITHOUT ROWID;
    CREATE TABLE "odd\nvisits" (login TEXT REFERENCES logins, page TEXT);
    INSERT INTO comments VALUES (1, 'User', 7), (2, 'Post', 7), (3, 'User', 8);
    INSERT INTO events VALUES (1, '{"by": [{"id": 7}]}'), (2, '{"by": [{"id": 8}], "id": 7}'), (3, '');
    INSERT INTO logins VALUES ('Alice', 7), ('Bob', 8);
    INSERT INTO "odd\nvisits" VALUES ('ALICE', 'a,(b)'), ('bob', 'c');
    CREATE INDEX by_email ON users (email); ANALYZE;`;
  const map = `reference = [{ from = "comments.owner_id", to = "users.id", when = { owner_type = "User" } },
      { from = "events.payload", to = "users.id", path = "$.by[*].id" }]
    personal = { users.identifiers = ["email"], comments.via = ["owner_id"], events.via = ["payload"], logins.via = ["user_id"], "odd\\nvisits".via = ["login"] }`;
  assert.deepEqual(await eraseAfterExport(new Service(script, { map }), ALICE), [5, 0]);
});

test('reads a database in UTF-16, and a table without a primary key', async () => {
  const script = `PRAGMA encoding = 'UTF-16be'; CREATE TABLE users (email TEXT NOT NULL, name TEXT NOT NULL, note TEXT);
    INSERT INTO users VALUES ('${ALICE}', 'Alice' || char(10) || 'É', 'x'), ('bob@example.org', 'Bob', 'y');`;
  const service = new Service(script, { map: '[personal.users]\nidentifiers = ["email"]\nerase = "overwrite"\nreplacements.note = "é\\n"' });
  const car = service.snapshot();
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare(car, undefined, (line) => line.replace(/erased-\w{16}/, 'random'))), [0, 1]);
});

test('follows the keys that a second erasure has recorded', async () => {
  const script = `${USERS} CREATE TABLE visits (id INTEGER PRIMARY KEY, who INT); INSERT INTO visits VALUES (1, 7), (2, 8);`;
  const users = '[personal.users]\nidentifiers = ["email"]\n';
  const service = new Service(script, { map: `not-personal = ["visits"]\n${users}` });
  const first = service.snapshot();
  service.erase(ALICE);
  const second = service.snapshot();
  service.setMap(`${users}[personal.visits]\nvia = ["who"]\n[[reference]]\nfrom = "visits.who"\nto = "users.id"`);
  service.erase(ALICE);
  assert.deepEqual([summary(await service.compare(first)), summary(await service.compare(second))], [[2, 0], [1, 0]]);
});

test('warns of rows whose owner the export left out', async () => {
  const service = new Service(SHOP, { map: shopMap() });
  const car = service.snapshot('--exclude-table', 'users');
  service.erase(ALICE);
  assert.ok((await service.compare(car)).codes.includes('doubt-orphans'));
});

test('doubts the rows of another database with the same tables', async () => {
  const service = new Service(USERS);
  service.sqlite('other.sqlite', USERS);
  service.souverain('export', 'sqlite:other.sqlite', '--car', 'other.car');
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare('other.car')), [1, 0, 'doubt-database']);
});

test('warns of an identifier in a table that the erasure does not describe', async () => {
  const service = new Service(`${USERS} CREATE TABLE zq (reach TEXT); INSERT INTO zq VALUES ('${ALICE}')`);
  const car = service.snapshot();
  service.sql('DROP TABLE zq');
  service.setMap('[personal.users]\nidentifiers = ["email"]');
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare(car)), [2, 0, 'doubt-table']);
});

test('refuses a table whose `via` had another name', async () => {
  const service = new Service(SHOP);
  const car = service.snapshot();
  service.sql('ALTER TABLE orders RENAME user_id TO buyer_id');
  service.setMap(shopMap().replace('user_id', 'buyer_id'));
  service.erase(ALICE);
  assert.match(JSON.stringify((await service.apply(car)).refusals), /older columns of orders/);
});

test('tells databases with the same name apart', async () => {
  const service = new Service(USERS);
  service.write('old/empty', '');
  service.sqlite('old/shop.sqlite', USERS);
  for (const [url, car] of [['sqlite:old/shop.sqlite', 'old.car'], [service.url, 'new.car']]) {
    service.souverain('car', 'export', service.souverain('export', url).trim(), car);
  }
  service.erase(ALICE);
  assert.deepEqual([summary(await service.compare('new.car')), summary(await service.compare('old.car'))], [[1, 0], [1, 0, 'doubt-database']]);
});

test('leaves out the same files and folders as the program', async () => {
  const service = new Service(`${USERS} ALTER TABLE users ADD cv TEXT; INSERT INTO users VALUES (9, 'cy@example.org', 'Cole', 'Baker/cv.pdf');
    UPDATE users SET cv = last_name || '/cv.pdf' WHERE id < 9`);
  for (const path of ['cv/Archer/cv.pdf', 'cv/Baker/cv.pdf', 'scans/7/a/b.png', 'logo.png']) service.write(`up/${path}`, path);
  const car = service.snapshot('up');
  for (const id of [7, 9]) service.erase(`users.id=${id}`, '--files', 'up/cv/{users.cv}', '--files', 'up/scans/{users.id}/**');

  const { entries, input } = await service.open(car);
  const [[tree, erased]] = (await service.apply(car)).files;
  const kept = (await collect(input.paths(tree))).filter((path) => !erased.has(path) && path !== 'up/');
  service.souverain('import', car, '--source', 'up', '--into', 'back');
  const restored = readdirSync(service.path('back'), { recursive: true }).map((path) => `up/${path}`).sort();
  assert.deepEqual(restored, ['up/cv', 'up/cv/Baker', 'up/cv/Baker/cv.pdf', 'up/logo.png', 'up/scans']);
  assert.deepEqual([entries.length, kept.sort()], [2, restored]);
});

test('knows every word by which the program chooses columns', async () => {
  const sources = ['detect/vocabulary.rs', 'person_columns/evidence.rs'].map((file) => readFileSync(projectPath('store/owners/src', file), 'utf8'));
  const quoted = sources.join('').replace(/\/\/.*/g, '').match(/"[^"]*"/g).join(' ');
  const names = [...new Set([...quoted.match(/[a-z][a-z0-9]+/g), 'Nom du produit', 'Type de téléphone', 'Straße 2', 'billingAddress', 'email_status', 'pin_id'])];
  const table = (name, type, value) => `CREATE TABLE ${name} (key INTEGER PRIMARY KEY, who TEXT, ${names.map((word) => `"${word}" ${type} NOT NULL`)});
    INSERT INTO ${name} VALUES (1, '${ALICE}', ${names.map(() => value)});`;
  const rule = (name) => `[personal.${name}]\nidentifiers = ["who"]\nerase = "overwrite"\n`;
  const service = new Service(table('numbers', 'INT', '5') + table('texts', 'TEXT', "'x'"), { map: rule('numbers') + rule('texts') });
  const car = service.snapshot();
  // Another key leaves the decision to the telling columns.
  service.sql('UPDATE numbers SET key = 2; UPDATE texts SET key = 2');
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare(car)), [0, 2]);
});
