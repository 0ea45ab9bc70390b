// Erasures in the deliveries of tenants, and for one tenant of a whole database.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ALICE, Service, summary } from './erasing.js';
import { MYSQL_SERVERS, toMysql } from './mysql.js';
import { Postgres } from './postgres.js';

const postgres = new Postgres();
after(() => postgres.stop());

/** Alice has an account that two tenants share, and is also a customer of the second. */
const SHOP = `
  CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
  CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL, last_name TEXT);
  CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INTEGER NOT NULL REFERENCES tenants, user_id INTEGER NOT NULL REFERENCES users);
  CREATE TABLE lines (id INTEGER PRIMARY KEY, order_id INTEGER NOT NULL REFERENCES orders);
  CREATE TABLE customers (id INTEGER PRIMARY KEY, tenant_id INTEGER NOT NULL REFERENCES tenants, email TEXT, last_name TEXT);
  INSERT INTO tenants VALUES (1, 'acme'), (2, 'globex');
  INSERT INTO users VALUES (7, '${ALICE}', 'Archer'), (8, 'bob@example.org', 'Baker');
  INSERT INTO orders VALUES (1, 1, 7), (2, 2, 7), (3, 1, 8);
  INSERT INTO lines VALUES (1, 1), (2, 2), (3, 3);
  INSERT INTO customers VALUES (1, 2, '${ALICE}', 'Archer'), (2, 1, 'carol@example.org', 'Cook');`;

async function compareAll(service, deliveries) {
  const results = [];
  for (const { car, list } of deliveries) results.push(summary(await service.compare(car, list)));
  return results;
}

const ENGINES = [
  ['SQLite', undefined, 'tenant_id', SHOP], ['PostgreSQL', postgres, 'tenants.id', SHOP],
  ...MYSQL_SERVERS.map((server) => [server.name, server, 'tenants.id', toMysql(SHOP)]),
];
for (const [engine, server, column, script] of ENGINES) {
  test(`applies the list of each tenant to its delivery from ${engine}`, async () => {
    const service = new Service(script, { server });
    const deliveries = service.deliver(['1', '2'], '--each-tenant', column);
    service.erase(ALICE, '--all-tenants');
    assert.deepEqual(await compareAll(service, deliveries), [[3, 0], [4, 0]]);
  });
}

test('leaves a shared account to the other tenant, until that erases it too', async () => {
  const service = new Service(SHOP);
  const [delivery] = service.deliver(['1', '2'], '--each-tenant', 'tenants.id');
  const whole = service.snapshot();
  service.erase(ALICE, '--tenant', 'tenants.id=1');
  assert.deepEqual(await compareAll(service, [{ car: whole }, delivery]), [[2, 0], [3, 0]]);
  service.erase(ALICE, '--tenant', 'tenant_id=2');
  assert.deepEqual(await compareAll(service, [{ car: whole }]), [[6, 0]]);
});

test('finds the tenants of rows in a schema without foreign keys', async () => {
  const service = new Service(SHOP.replace(/ REFERENCES \w+/g, ''));
  const car = service.snapshot();
  service.erase(ALICE, '--tenant', 'tenants.id=2');
  assert.deepEqual(summary(await service.compare(car)), [3, 0]);
});

test('warns if the snapshot does not show the tenant', async () => {
  const service = new Service(`CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, '${ALICE}')`);
  const car = service.snapshot();
  service.sql('ALTER TABLE users ADD tenant_id INT DEFAULT 1');
  service.erase(ALICE, '--tenant', 'tenant_id=1');
  assert.deepEqual(summary(await service.compare(car)), [1, 0, 'doubt-tenant']);
});

test('limits an erasure to the schema of its tenant', async () => {
  const schema = (name, id) => `CREATE SCHEMA ${name};
    CREATE TABLE ${name}.customers (id INT PRIMARY KEY, email TEXT, last_name TEXT);
    CREATE TABLE ${name}.orders (id INT PRIMARY KEY, customer_id INT NOT NULL REFERENCES ${name}.customers);
    INSERT INTO ${name}.customers VALUES (1, '${ALICE}', 'Archer'), (2, 'bob@example.org', 'Baker');
    INSERT INTO ${name}.orders VALUES (1, 1), (2, 2);
    INSERT INTO tenants VALUES (${id}, '${name}'); INSERT INTO members VALUES (${id}, ${id}, '${ALICE}');`;
  const shared = `CREATE TABLE tenants (id INT PRIMARY KEY, schema_name TEXT);
    CREATE TABLE members (id INT PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);`;
  const service = new Service(shared + schema('north', 1) + schema('south', 2), { server: postgres });
  const [delivery] = service.deliver(['north', 'south'], '--each-tenant', 'schema');
  const whole = service.snapshot();
  service.erase(ALICE, '--tenant-schema', 'north');
  assert.deepEqual(await compareAll(service, [{ car: whole }, delivery]), [[3, 0], [3, 0]]);
});

test('overwrites the types of PostgreSQL, in partitions and with domains', async () => {
  const script = `
    CREATE TYPE mood AS ENUM ('calm', 'glad'); CREATE DOMAIN label AS varchar(9) NOT NULL; CREATE TYPE pair AS (x int, y int);
    CREATE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN 'it''s; CREATE TABLE x'; END $$;
    CREATE TABLE "Users" (id uuid PRIMARY KEY, email varchar(60) NOT NULL, name label, code char(30) NOT NULL, initials char(8) NOT NULL,
      birth date NOT NULL, born timestamptz NOT NULL, created_at timestamp NOT NULL, salary numeric(8,2) NOT NULL, ssn bigint NOT NULL,
      gender mood NOT NULL, health boolean NOT NULL, token uuid NOT NULL UNIQUE, ip inet NOT NULL, net cidr NOT NULL, tags text[] NOT NULL,
      facts jsonb NOT NULL, photo bytea NOT NULL, wakes time NOT NULL, place pair NOT NULL, note text, bio text,
      loud text GENERATED ALWAYS AS (upper(name)) STORED);
    CREATE UNIQUE INDEX ON "Users" ((ssn + 0));
    CREATE TABLE visits (id int, day date, user_id uuid REFERENCES "Users", page text NOT NULL) PARTITION BY RANGE (day);
    CREATE TABLE visits_old PARTITION OF visits FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
    CREATE TABLE visits_new PARTITION OF visits DEFAULT;
    INSERT INTO "Users" SELECT md5(name)::uuid, name || '@example.org', name, 'c', 'AB', '1990-01-31', '1990-01-31', '2020-01-01', 1.5, length(name),
      'glad', true, md5(name || 't')::uuid, '10.0.0.1', '10.0.0.0/8', '{a}', '{"a": 1}', '\\x00ff', '07:00', '(1,2)', E'a\\tb\\\\c\\n', 'x'
      FROM unnest(ARRAY['alice', 'bob']) AS name;
    INSERT INTO visits SELECT 1, day, id, 'home' FROM "Users", unnest(ARRAY['2019-01-01', '2021-01-01']::date[]) AS day;`;
  const map = `[personal.Users]\nidentifiers = ["email"]\nerase = "overwrite"\nreplacements.bio = "a\\tb\\\\"
    [personal.visits]\nvia = ["user_id"]\nerase = "overwrite"`;
  const service = new Service(script, { map, server: postgres });
  const car = service.snapshot();
  service.erase(ALICE);
  assert.deepEqual(summary(await service.compare(car)), [0, 3, 'kept-value']);
});

test('leaves a person out of each delivery that has the person as a row of another tenant', async () => {
  const service = new Service(`
    CREATE TABLE stores (id INTEGER PRIMARY KEY);
    CREATE TABLE customers (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores, email TEXT, last_name TEXT);
    CREATE TABLE copies (id INTEGER PRIMARY KEY, store_id INTEGER NOT NULL REFERENCES stores);
    CREATE TABLE rentals (id INTEGER PRIMARY KEY, customer_id INTEGER NOT NULL REFERENCES customers, copy_id INTEGER NOT NULL REFERENCES copies);
    INSERT INTO stores VALUES (1), (2);
    INSERT INTO customers VALUES (7, 1, '${ALICE}', 'Archer'), (8, 2, 'bob@example.org', 'Baker');
    INSERT INTO copies VALUES (1, 1), (2, 2);
    INSERT INTO rentals VALUES (1, 7, 1), (2, 7, 2), (3, 8, 2);`);
  service.setMap(`tenant = 'stores.id'
    not-personal = ['stores', 'copies']
    personal.customers.identifiers = ['email']
    personal.rentals.via = ['customer_id']
    owners.stores.column = 'id'
    owners.customers.column = 'store_id'
    owners.copies.column = 'store_id'
    owners.rentals = { via = ['customer_id', 'copy_id'], joint = true }`);
  const deliveries = service.deliver(['1', '2'], '--each-tenant', 'stores.id', '--foreign-rows', 'include');
  service.erase(ALICE, '--all-tenants');
  assert.deepEqual(await compareAll(service, deliveries), [[3, 0], [2, 0]]);
});

test('leaves out her rows without a tenant, also those that were gone before the erasure', async () => {
  const service = new Service(`CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (1, '${ALICE}'), (2, 'bob@example.org');
    CREATE TABLE lists (id INTEGER PRIMARY KEY, user_id INT REFERENCES users, org_id INT);
    INSERT INTO lists VALUES (1, 1, NULL), (2, 1, NULL), (3, 1, 5), (4, 2, NULL)`);
  service.setMap(`tenant = ''\npersonal.users.identifiers = ['email']\npersonal.lists = { about = ['user_id'], personal-without = 'org_id' }`);
  const car = service.snapshot();
  service.sql('DELETE FROM lists WHERE id = 1');
  service.erase(ALICE);
  assert.equal((await service.compare(car)).lines.lists.length, 2);
});

test('leaves out the private rows of a person who shares her table with tenants', async () => {
  for (const scope of [['--all-tenants'], ['--tenant', 'users.id=1']]) {
    const service = new Service(`
      CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, type INT);
      CREATE TABLE members (org_id INT NOT NULL REFERENCES users, user_id INT NOT NULL REFERENCES users);
      CREATE TABLE repos (id INTEGER PRIMARY KEY, owner_id INT REFERENCES users);
      CREATE TABLE changes (id INTEGER PRIMARY KEY, base_id INT REFERENCES repos, head_id INT REFERENCES repos);
      INSERT INTO users VALUES (1, '${ALICE}', 1), (2, '${ALICE}', 0);
      INSERT INTO members VALUES (1, 2); INSERT INTO repos VALUES (1, 1), (2, 2); INSERT INTO changes VALUES (1, 2, 2), (2, 1, 2);`);
    service.setMap(`tenant = 'users.id'
      personal.users.identifiers = ['email']
      personal.members.via = ['user_id']
      personal.repos.personal-via = ['owner_id']
      personal.changes.personal-via = ['base_id', 'head_id']
      owners.users = { column = 'id', when = { type = 1 } }
      owners.members.column = 'org_id'
      owners.repos.column = 'owner_id'
      owners.changes.via = ['base_id', 'head_id']`);
    const car = service.snapshot();
    service.erase(ALICE, ...scope);
    const { lines } = await service.compare(car);
    assert.deepEqual(['users', 'members', 'repos', 'changes'].map((table) => lines[table]?.length), [1, undefined, 1, 1]);
  }
});
