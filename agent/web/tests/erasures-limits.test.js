// The reader reports each erasure that it cannot apply exactly, and its decoders survive any input.

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { blake3 } from '@noble/hashes/blake3.js';
import { engineNamed } from '../erasures/engines.js';
import { Graph } from '../erasures/graph.js';
import { ErasureError, applyErasures, mayApply, parseErasures } from '../erasures/index.js';
import { resolveReferences } from '../erasures/references.js';
import { Schema } from '../erasures/schema.js';
import { decrypt } from '../snapshot/age.js';
import { ReadError } from '../snapshot/errors.js';
import { readKeyFile } from '../snapshot/keys.js';
import { newKey } from '../snapshot/new-key.js';
import { ALICE, Service, summary } from './erasing.js';
import { bytesOf, seeded } from './support.js';

const SHOP = `
  CREATE TABLE tenants (id INTEGER PRIMARY KEY);
  CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT NOT NULL, last_name TEXT COLLATE NOCASE, photo BLOB);
  CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INT NOT NULL REFERENCES users, total REAL CHECK (total > 0), facts JSON);
  CREATE UNIQUE INDEX by_email ON users (lower(email));
  INSERT INTO tenants VALUES (1);
  INSERT INTO users VALUES (7, 1, '${ALICE}', 'A' || char(10), X'00'), (8, 1, 'bob@example.org', 'Baker', NULL);
  INSERT INTO orders VALUES (1, 7, 1.5, '{"by": [8]}'), (2, 8, 2.5, '{"by": [7]}');`;
const USERS = 'not-personal = ["ten*"]\n[personal.users]\nidentifiers = ["email"]\n';
const MAP = `${USERS}erase = "overwrite"\n[personal.orders]\nvia = ["user_id"]\n[[reference]]\nfrom = "orders.facts"\nto = "users.id"\npath = "$..by[*]"`;

let service, entries, input;

before(async () => {
  service = new Service(SHOP, { map: MAP });
  const car = service.snapshot();
  service.erase(ALICE, '--tenant', 'tenants.id=1');
  ({ entries, input } = await service.open(car));
});

const refusals = ({ refusals: all }) => all.map(({ code, tables }) => [code, ...(tables ?? [])]);
const streamOf = (name) => input.streams.findIndex((stream) => stream.name === name);

/** Applies the erasure with another content. */
function applyContent(change) {
  return applyErasures(entries, { ...input, decrypt: async (file) => Buffer.from(change(Buffer.from(await input.decrypt(file)).toString())) });
}

test('reads and decrypts nothing for a snapshot that is later than all erasures', async () => {
  const began = parseInt(input.snapshot.session.replace('-', '').slice(0, 12), 16);
  const [earlier, atOnce] = [began - 1, began].map((timeMs) => [{ ...entries[0], timeMs }]);
  const applied = await applyErasures(earlier, { ...input, read: assert.fail, decrypt: assert.fail });
  assert.deepEqual([mayApply(earlier, input.snapshot), mayApply(atOnce, input.snapshot)], [false, true]);
  assert.deepEqual([applied.later, applied.changes.size, applied.refusals], [0, 0, []]);
});

test('applies an entry once, whatever the pieces in which streams come', async () => {
  async function* bytewise(stream) {
    for (const byte of await bytesOf(input.read(stream))) yield Uint8Array.of(byte);
  }
  const applied = await applyErasures([...entries, ...entries], { ...input, read: bytewise });
  assert.deepEqual([applied.later, applied.deleted, applied.overwritten], [1, 1, 1]);
  assert.deepEqual(applied, await applyErasures(entries, input));
});

test('refuses a source whose erasure no key decrypts, and only warns of other databases', async () => {
  const { identities } = await readKeyFile(Buffer.from((await newKey()).text));
  const stranger = { ...input, decrypt: (file) => decrypt(file, identities) };
  assert.deepEqual(refusals(await applyErasures(entries, stranger)), [['undecryptable']]);
  const other = await applyErasures(entries.map((entry) => ({ ...entry, source: '0'.repeat(16) })), stranger);
  assert.deepEqual([other.refusals, other.warnings.map(({ code }) => code)], [[], ['other-undecryptable']]);
});

test('refuses members that it does not know', async () => {
  for (const [old, text] of [['{"map"', '{"more":1,"map"'], ['"rows"', '"more":1,"rows"'], ['[personal.users]', '[personal.users]\\nmore = 1']]) {
    assert.deepEqual(refusals(await applyContent((json) => json.replace(old, text))), [['later-version']], text);
  }
});

test('refuses a damaged table, the first format and an unknown engine, but passes a cancellation on', async () => {
  const failing = (error) => ({ ...input, read: (stream) => (stream === streamOf('orders') ? assert.fail(error) : input.read(stream)) });
  const damaged = await applyErasures(entries, failing(new ReadError('changed', 'a block differs')));
  assert.deepEqual([refusals(damaged), damaged.changes.size], [[['unreadable']], 0]);
  for (const change of [{ version: 1 }, { sources: [{ engine: 'oracle', name: 'shop' }] }]) {
    assert.deepEqual(refusals(await applyErasures(entries, { ...input, ...change })), [['unsupported']]);
  }
  const stop = new Error('stopped');
  await assert.rejects(applyErasures(entries, failing(stop)), stop);
  await assert.rejects(applyErasures(entries, { ...input, onProgress: () => assert.fail(stop) }), stop);
});

test('warns of an erasure in the future', async () => {
  const { warnings } = await applyErasures(entries.map((entry) => ({ ...entry, timeMs: 9e18 })), input);
  assert.deepEqual(warnings.map(({ code }) => code), ['future']);
});

test('refuses only a table that the database no longer had, and erases the others as the program does', async () => {
  const shop = new Service(SHOP, { map: USERS });
  const car = shop.snapshot();
  shop.sql('DROP TABLE orders');
  shop.erase(ALICE);
  const [applied, restored] = [await shop.apply(car), await shop.restore(car)];
  assert.deepEqual([refusals(applied), applied.lines.users], [[['unsupported', streamOf('orders')]], restored.lines.users]);
});

test('refuses a source whose identity column had another name', async () => {
  const shop = new Service(SHOP, { map: MAP.replace('"email"', '"mail"') });
  const car = shop.snapshot();
  shop.sql('ALTER TABLE users RENAME email TO mail');
  shop.erase(ALICE);
  assert.deepEqual(refusals(await shop.apply(car)), [['unsupported']]);
});

test('warns of a CHECK constraint, and of a table that the map does not classify', async () => {
  const script = `CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL CHECK (email LIKE '%@%')); INSERT INTO users VALUES (7, '${ALICE}');
    CREATE TABLE visits (user_id INT); INSERT INTO visits VALUES (7);`;
  const shop = new Service(script, { map: '[personal.users]\nidentifiers = ["email"]\nerase = "overwrite"' });
  const car = shop.snapshot();
  shop.erase(ALICE);
  assert.deepEqual(summary(await shop.compare(car)), [0, 1, 'unclassified', 'check-ignored']);
});

test('reads a list that went through a mail program, and refuses every truncated or changed one', () => {
  const [bytes, random] = [Buffer.from(service.read('home/subjects/erasures.txt')), seeded(1)];
  const text = String(bytes);
  const sealed = (body) => Buffer.from(`${body}end ${Buffer.from(blake3(Buffer.from(body))).toString('hex')}\n`);
  for (const encoding of ['utf8', 'utf16le']) assert.deepEqual(parseErasures(Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding)), entries);
  assert.deepEqual(parseErasures(sealed('souverain erasures 1\n')), []);
  assert.throws(() => parseErasures(sealed('souverain erasures 2\n')), { code: 'later-version' });
  assert.throws(() => parseErasures(sealed(text.replace(/\nend .*/, '!'))), { code: 'bad-list' });
  for (let round = 0; round < 300; round++) {
    const at = random(bytes.length);
    for (const changed of [bytes.subarray(0, at), Buffer.from(bytes.with(at, bytes[at] ^ 1))]) assert.throws(() => parseErasures(changed), ErasureError);
  }
});

test('gives a result for each mutation of an entry, a schema or a row', async () => {
  const random = seeded(2);
  // The map begins with the path of the database, which differs in each run.
  const content = Buffer.from(Buffer.from(await input.decrypt(entries[0].encrypted)).toString().replace(/database = .*?\\n/, ''));
  const streams = await Promise.all(input.streams.map((_, stream) => bytesOf(input.read(stream))));
  const mutate = (bytes) => {
    const [at, from] = [random(bytes.length), random(bytes.length)];
    const inserted = [bytes.subarray(from, from + 1), bytes.subarray(from, from + random(20)), Buffer.of(random(256))][random(3)];
    return Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + (random(2) ? inserted.length : random(9)))]);
  };
  const outcomes = new Set();
  for (let round = 0; round < Number(process.env.ROUNDS ?? 1000); round++) {
    const parts = [content, ...streams];
    const target = random(2) * random(parts.length);
    parts[target] = mutate(parts[target]);
    const applied = await applyErasures(entries, { ...input, decrypt: async () => parts[0], read: (stream) => [parts[stream + 1]] });
    outcomes.add(applied.refusals[0]?.code ?? 'applied');
  }
  assert.deepEqual([...outcomes].sort(), ['applied', 'later-version', 'unsupported']);
});

test('follows a foreign key with PERIOD to each parent that overlaps', async () => {
  // Returns the positions of the parents of one child, and `gap` if they do not cover it.
  const parentsOf = async (type, periods, own, overlaps = 'WITHOUT OVERLAPS') => {
    const sql = `CREATE TYPE public.weights AS RANGE (subtype = double precision, multirange_type_name = public.loads);
      CREATE TYPE public.words AS RANGE (subtype = text);
      ALTER TABLE ONLY public.p ADD CONSTRAINT k PRIMARY KEY (id, period ${overlaps});`;
    const columns = [{ name: 'id', type: 'integer' }, { name: 'period', type }];
    const schema = new Schema(sql, [
      { name: 'public.p', columns, rows: periods.length, keys: { primary: ['id', 'period'] } },
      { name: 'public.c', columns, rows: 1, keys: { foreign: [{ columns: ['id', 'period'], table: 'public.p' }] } },
    ], engineNamed('postgres'), 'shop');
    const scan = (table, visit) => [periods, [own]][table.index].forEach((period, position) => visit({ table, position, text: (at) => ['1', period][at] }));
    const graph = await Graph.read({ schema, scan }, schema.tables, resolveReferences(schema, []));
    return [...graph.parents(periods.length).map(({ row }) => row).sort(), ...graph.dangling(periods.length).map(() => 'gap')].join();
  };
  const loads = ['[5,10]', '{(,-9.5),(2e+01,)}', '[-9.5,5)'];
  for (const [own, expected] of [['[2,5)', '2'], ['[2,5.0]', '0,2'], ['(10,20]', 'gap'], ['[10,21)', '0,1,gap'], ['{(,-10),[6,7)}', '0,1'], ['{}', 'gap']]) {
    assert.equal(await parentsOf('public.loads', loads, own), expected, own);
  }
  const years = ['["0044-03-15 BC",2020-01-01)', '[2020-01-01,10000-01-01)', '[10000-01-01,infinity)'];
  assert.equal(await parentsOf('daterange', years, '["0001-01-01 BC",9999-01-01)'), '0,1');
  assert.equal(await parentsOf('daterange', years, '[2021-01-01,2022-01-01)', ''), 'gap');
  const noon = (fraction) => `"2020-01-01 12:00:00${fraction}+00"`;
  assert.equal(await parentsOf('tstzrange', [`(,${noon('.5')})`, `[${noon('.5')},)`], `[${noon('')},${noon('.25')}]`), '0');
  assert.equal(await parentsOf('public.words', ['[1,5)', '[5,9)'], '[5,9)'), '1');
  await assert.rejects(parentsOf('public.words', ['[1,5)', '[5,9)'], '[10,2)'), { code: 'unsupported', message: /PERIOD/ });
  for (const malformed of ['[1', '[2,1)', '{[1,2)', '[a,b)']) await assert.rejects(parentsOf('numrange', loads, malformed), { code: 'unsupported' });
});
