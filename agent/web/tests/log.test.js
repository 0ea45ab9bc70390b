// The reader says the same about the log of a tenant as the program.

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { before, test } from 'node:test';
import { erasureListStatus, findSigner, reportDeliveries, verifyBundle } from '../log/index.js';
import { labelOf } from '../log/leaf.js';
import { Scratch } from './support.js';

const HOUR_MS = 3_600_000;
const scratch = new Scratch();
const env = { PATH: process.env.PATH, HOME: scratch.folder };
let key, rounds;

/** Runs the program in a home, some hours from now. */
function run(hours, home, ...args) {
  const tenants = home === 'home' && { SOUVERAIN_TENANTS: 'tenants' };
  const clock = hours > 0 && { LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1', FAKETIME: `+${hours}h`, FAKETIME_DONT_FAKE_MONOTONIC: '1', MALLOC_ARENA_MAX: '1' };
  return scratch.run(process.env.SOUVERAIN, ['--home', home, '--quiet', ...args], { env: { ...env, ...tenants, ...clock } }).trim();
}

const hosted = (hours, ...args) => run(hours, 'tenants/acme', ...args);

function bundle(name, ...options) {
  hosted(2000, 'log', 'bundle', name, ...options);
  return verifyBundle(scratch.read(name), { key });
}

/** Asserts that the reader gives the report of `souverain log deliveries`. Returns it. */
async function compareReports(name, until) {
  const options = until ? ['--until', new Date(until).toISOString()] : [];
  const convert = (member, value) => (typeof value === 'string' && /^\d{4}-\d\d-\d\dT/.test(value) ? Date.parse(value) : value);
  const args = ['--home', 'none', '--quiet', '--json', 'log', 'deliveries', name, '--vkey', key, ...options];
  const { stdout, status } = spawnSync(process.env.SOUVERAIN, args, { cwd: scratch.folder, env, encoding: 'utf8' });
  const json = stdout.trim().split('\n').filter((line) => JSON.parse(line).type !== 'error').join('\n');
  const lines = json.replace(/_(\w)(?=\w*":)/g, (_, letter) => letter.toUpperCase()).split('\n').map((line) => JSON.parse(line, convert));
  for (const line of lines) ['v', 'type', 'tenant'].forEach((member) => delete line[member]);
  const log = await verifyBundle(scratch.read(name), { key });
  const report = reportDeliveries(log, { until });
  // Only a holder of the rounds can doubt a delivery. A part of the log lacks the entry that names them.
  const ofRounds = { doubtful: 0, ...log.first === 0 && { label: Buffer.from(await labelOf(rounds, log)).toString('hex') } };
  assert.deepEqual({ ...report, ...ofRounds }, { ...lines.at(-1), periods: lines.slice(0, -1) });
  assert.equal(status, report.missing ? 1 : 0);
  return report;
}

/** Lets a tenant subscribe, and confirm the first delivery. */
async function confirmFirstDelivery() {
  const options = ['--home', 'home', 'serve', '--tenants', 'tenants', '--p2p', '/ip4/127.0.0.1/tcp/0', '--listen', '127.0.0.1:0'];
  const server = spawn(process.env.SOUVERAIN, options, { cwd: scratch.folder, env, stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(server, 'close');
  try {
    for await (const line of createInterface({ input: server.stdout })) if (line === 'ready') break;
    server.stdout.resume();
    const input = run(0, 'home', 'tenant', 'invite', 'acme', '--id', '1');
    scratch.run(process.env.SOUVERAIN, ['--home', 'acme', 'subscribe', '-'], { env, input });
    run(0, 'home', 'run', 'nightly');
    run(0, 'acme', 'sync');
  } finally {
    server.kill();
    await closed;
  }
}

before(async () => {
  scratch.sqlite('app.sqlite', `CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
    CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
    INSERT INTO users VALUES (1, 1, 'alice@example.org'), (2, 1, 'bob@example.org');`);
  scratch.write('tenants/.keep', '');
  run(0, 'home', 'plan', 'add', 'nightly', 'sqlite:app.sqlite', '--each-tenant', 'tenants.id');
  await confirmFirstDelivery();
  key = hosted(0, 'log', 'vkey');
  [rounds] = run(0, 'home', 'log', 'vkey', '--all-tenants').split('+');
  for (const hours of [24, 72, 104]) run(hours, 'home', 'run', 'nightly');
  hosted(105, 'log', 'key', 'rotate');
  run(106, 'home', 'plan', 'add', 'extra', 'sqlite:app.sqlite', '--each-tenant', 'tenants.id', '--max-age', '9d');
  run(106, 'home', 'run', 'extra');
  run(1999, 'home', 'run', 'nightly');
  await bundle('all.car', '--details');
});

test('reports a receipt, a missed night, a late one and a long outage, across a rotation', async () => {
  const { periods } = await compareReports('all.car');
  const nightly = periods.filter(({ plan }) => plan === 'nightly');
  assert.deepEqual(nightly.map(({ state }) => state), ['confirmed', 'unconfirmed', 'missing', 'unconfirmed', 'late', 'missing', 'unconfirmed']);
  assert.deepEqual([nightly[0].timeBy, nightly[5].count > 60], ['receipt', true]);
});

test('judges later periods only on request, and a part of the log by itself', async () => {
  const [{ missing }, later] = [await compareReports('all.car'), await compareReports('all.car', Date.now() + 2100 * HOUR_MS)];
  assert.ok(later.missing > missing);
  const { entry } = later.periods.findLast(({ state }) => state === 'late');
  await bundle('part.car', '--from', String(entry), '--to', String(entry));
  const part = await compareReports('part.car');
  assert.deepEqual([part.from, part.periods.map(({ state }) => state)], [entry, ['unconfirmed']]);
});

test('says which key signed a delivery, and when', async () => {
  const log = await verifyBundle(scratch.read('all.car'), { key });
  const delivered = reportDeliveries(log).periods.filter(({ plan, cid }) => plan === 'nightly' && cid);
  for (const [period, vkey] of [[delivered[0], key], [delivered.at(-1), hosted(2000, 'log', 'vkey')]]) {
    const { time, actor, ...signer } = findSigner(log, period.cid);
    assert.deepEqual(signer, { status: 'signed', action: 'deliver', entry: period.entry, plan: 'nightly', vkey });
    assert.deepEqual([time - (time % 1000), actor.startsWith('12D3KooW')], [period.delivered, true]);
  }
  assert.notEqual(log.vkey, key);
  assert.deepEqual(findSigner(log, 'bafkqaaa'), { status: 'absent', complete: true, until: log.entries.at(-1).time });
});

test('finds an ordinary export, and marks it when a recovery revokes it', async () => {
  const other = new Scratch();
  const trust = { key: other.souverain('log', 'vkey').trim() };
  other.write('files/a.txt', 'a');
  const root = other.souverain('export', 'files').trim();
  const signer = async (name) => {
    other.souverain('log', 'bundle', name, '--disclose', 'source');
    return findSigner(await verifyBundle(other.read(name), trust), root);
  };
  const { status, action, entry } = await signer('before.car');
  other.souverain('log', 'key', 'recover', '--from', String(entry));
  assert.deepEqual([status, action, (await signer('after.car')).status], ['signed', 'export', 'revoked']);
  await assert.rejects(verifyBundle(scratch.read('all.car'), trust), { code: 'other-log' });
  await assert.rejects(verifyBundle(other.read('before.car'), { key: other.souverain('log', 'vkey') }), { code: 'other-key' });
});

test('refuses a changed byte, as the program does', async () => {
  const file = Buffer.from(scratch.read('all.car'));
  file[file.indexOf('deliver')] ^= 1;
  scratch.write('changed.car', file);
  assert.throws(() => run(0, 'none', 'log', 'verify', 'changed.car', '--vkey', key), { status: 3 });
  await assert.rejects(verifyBundle(file, { key }), { code: 'invalid' });
});

test('knows whether a list of erasures is the newest that the log has signed', async () => {
  run(2000, 'home', 'subject', 'map', 'sqlite:app.sqlite');
  const [older, newest] = ['alice@example.org', 'bob@example.org'].map((who) => {
    run(2000, 'home', 'subject', 'erase', who, '--yes');
    return Buffer.from(scratch.read('tenants/acme/subjects/erasures.txt'));
  });
  const [log, earlier] = [await bundle('erased.car'), await verifyBundle(scratch.read('all.car'))];
  const lists = [undefined, older, newest, Buffer.from(String(newest).replaceAll('\n', '\r\n')), newest.subarray(1)];
  assert.deepEqual(lists.map((list) => erasureListStatus(log, list)), ['missing', 'older', 'newest', 'newest', 'unknown']);
  assert.equal(erasureListStatus(earlier, newest), 'none');
});
