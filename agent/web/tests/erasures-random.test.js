// Seeded databases with few different values, so that keys, names and addresses collide. ROUNDS in the environment asks for more.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Service } from './erasing.js';
import { MYSQL_SERVERS, toMysql } from './mysql.js';
import { seeded } from './support.js';

const ROUNDS = Number(process.env.ROUNDS ?? 3);
const EMAILS = ['ann', 'ben', 'cat', 'dan', 'eve', 'fay'].map((name) => `${name}@example.org`);

function generate(random) {
  const pick = (...items) => items[random(items.length)];
  const text = (...items) => () => `'${pick(...items)}'`;
  const nullable = (value) => () => (random(4) === 0 ? 'NULL' : value());
  const id = (count) => () => 1 + random(count);
  const link = (name, table, count) => (random(2) ? [`${name} INT NOT NULL REFERENCES ${table}`, id(count)] : [`${name} INT REFERENCES ${table}`, nullable(id(count))]);
  const tenant = () => (random(3) ? [link('tenant_id', 'tenants', 2)] : []);
  const emails = [...EMAILS];
  const name = ['last_name TEXT NOT NULL', text('Archer', 'Baker', 'Cook')];
  const tables = {
    tenants: [2],
    images: [6, ['size REAL NOT NULL', () => pick('0.25', '1e20')], ['body BLOB NOT NULL', () => "X'00'"]],
    thumbnails: [6, link('image_id', 'images', 6)],
    users: [6, ...tenant(), ['email TEXT NOT NULL', () => `'${emails.splice(random(emails.length), 1)}'`], name, ['lat REAL NOT NULL', () => pick('1e-7', '48.0', '2.5')],
      ['status TEXT NOT NULL', text('new')], link('image_id', 'images', 6), link('manager_id', 'users', 6)],
    contacts: [4, ...tenant(), ['email TEXT', nullable(text(...EMAILS))], ['backup_email TEXT', nullable(text(...EMAILS, 'x@example.org'))], name],
    orders: [10, link('tenant_id', 'tenants', 2), link('user_id', 'users', 6), ['email TEXT', nullable(text(...EMAILS))], link('image_id', 'images', 6)],
    sessions: [6, link('user_id', 'users', 6), ['created TEXT', nullable(text('2001-01-01', '2999-01-01', 'never'))]],
    lines: [12, ...tenant(), link('order_id', 'orders', 10), link('checked_by', 'users', 6), ['note TEXT', text('a', 'b')]],
  };
  const script = Object.entries(tables).map(([table, [count, ...columns]]) => {
    const rows = Array.from({ length: count }, (_, row) => `(${[row + 1, ...columns.map(([, value]) => value())]})`);
    return `CREATE TABLE ${table} (${['id INTEGER PRIMARY KEY', ...columns.map(([sql]) => sql)]}); INSERT INTO ${table} VALUES ${rows};`;
  });
  const erase = (...more) => pick('', '', 'erase = "delete"', 'erase = "overwrite"', 'erase = "keep"\nground = "law"\nuntil = "2999-01-01"', ...more);
  const map = `tenant = "tenants.id"\nnot-personal = ["tenants"]
    [personal.images]\nshared = true\n${erase('erase = "delete"')}
    [personal.thumbnails]\nvia = ["image_id"]\n${erase()}
    [personal.users]\nidentifiers = ["email"]\n${pick('', '', 'erase = "overwrite"')}
    [personal.contacts]\nidentifiers = ["email", "backup_email"]\n${erase()}
    [personal.orders]\nvia = ["user_id"]\nidentifiers = ["email"]\n${erase()}
    [personal.sessions]\nvia = ["user_id"]\n${erase('erase = "keep"\nground = "law"\nyears = 3\nsince = "created"')}
    [personal.lines]\nvia = ["order_id"]\n${erase()}`;
  const drift = () => pick(
    `UPDATE users SET email = 'new@example.org' WHERE id = ${id(6)()};`,
    `UPDATE users SET last_name = 'Dean' WHERE id = ${id(6)()};`,
    `UPDATE contacts SET id = id + 10 WHERE id = ${id(4)()};`,
    `DELETE FROM lines WHERE id > ${id(12)()};`,
  );
  const erasure = () => [pick(pick(...EMAILS), `users.id=${id(6)()}`), ...pick(['--all-tenants'], ['--tenant', `${pick('tenants.id', 'tenant_id')}=${id(2)()}`])];
  return { script: script.join('\n'), map, drift: drift() + drift(), erasures: [erasure(), erasure(), erasure()] };
}

async function compareSeeded(server, adapt = (script) => script) {
  let changed = 0;
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const { script, map, drift, erasures } = generate(seeded(seed * 7919));
    const service = new Service(adapt(script), { map, server });
    const car = service.snapshot();
    service.sql(adapt(drift));
    // The program refuses some of them, for example if an address is that of two persons.
    for (const erasure of erasures) service.attempt('--home', 'home', 'subject', 'erase', '--yes', ...erasure);
    service.souverain('subject', 'erasures', 'list.txt');
    const { deleted, overwritten } = await service.compare(car, 'list.txt').catch((cause) => Promise.reject(new Error(`seed ${seed}: ${cause.message}`)));
    changed += deleted + overwritten;
  }
  assert.ok(changed > 3 * ROUNDS, `only ${changed} rows changed`);
}

test('agrees with the program on seeded databases, maps and erasures', () => compareSeeded());
test('agrees with the program on the same databases in MySQL', () => compareSeeded(MYSQL_SERVERS[0], toMysql));
