// The proofs of docs/round-format.md, on its test vectors.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { treeRoot } from '../common/verifier.js';
import { decodeCbor, toHex } from '../common/verifier/bytes.js';
import { rootAt } from '../log/excerpt.js';
import { factOf, summarize } from '../log/facts.js';
import { VerifyError, findInRound, verifyBundle } from '../log/index.js';
import { labelOf, openLeaf, statesLog } from '../log/leaf.js';
import { encodeCbor } from './bundles.js';
import { Scratch, vector } from './support.js';

const DAY_MS = 86_400_000;
const lines = (name) => Buffer.from(vector(`rounds/${name}`)).toString().trimEnd().split('\n').map((line) => line.split(' '));
const values = Object.fromEntries(lines('values.txt'));
const proofs = Object.fromEntries(lines('proofs.txt').map(([name, , hex]) => [name, new Uint8Array(Buffer.from(hex, 'hex'))]));
const log = await verifyBundle(vector('rounds/tenant.car'), { key: values.tenant });
const rounds = await verifyBundle(vector('rounds/rounds.car'), { key: values.rounds });
const label = await labelOf(rounds.origin, log);

/** Returns the step at which a proof fails, or `valid`. */
async function verdict(proof) {
  try {
    return await statesLog(await openLeaf(proof, label, rounds.keys), log) ? 'valid' : 'leaf';
  } catch (error) {
    assert.ok(error instanceof VerifyError, error);
    if (error.code !== 'invalid') return error.code;
    if (error.message.includes('sign')) return 'signature';
    return error.message.includes('path') ? 'path' : 'form';
  }
}

/** Returns what a server sends whose newest round is that of a proof. */
async function evidence(name, changes = {}) {
  const { entry } = await openLeaf(proofs[name], label, rounds.keys);
  const { seq, time } = decodeCbor(entry);
  return { proof: proofs[name], rounds: { ...rounds, entries: [{ ...rounds.entries[1], seq, time, bytes: entry, ...changes }] } };
}

const withEntries = (entries) => ({ ...log, entries, size: entries.length });
const stateOf = async (...input) => (await findInRound(...input)).state;

test('the label and the facts are those of the vectors', () => {
  assert.equal(toHex(label), values.label);
  const facts = log.entries.filter(factOf).map((entry) => ['fact', toHex(factOf(entry)), toHex(summarize(log.entries.slice(0, entry.seq + 1)).chain)]);
  assert.deepEqual(facts, lines('values.txt').filter(([kind]) => kind === 'fact'));
});

test('each proof gets its verdict', async () => {
  for (const [name, expected] of lines('proofs.txt')) assert.equal(await verdict(proofs[name]), expected, name);
  assert.equal(await verdict(encodeCbor({ ...decodeCbor(proofs.alone), v: 2 })), 'later-version');
});

test('a leaf says up to which time its delivery is current', async () => {
  const at = (minute) => [{ plan: 'live', maxAgeS: 300, currentMs: 1_767_322_800_000 + minute * 60_000 }];
  for (const [name, expected] of [['short-promise', at(0)], ['idle', at(1)], ['left-behind', at(1)], ['promise-ended', []]]) {
    assert.deepEqual((await openLeaf(proofs[name], label, rounds.keys)).fresh, expected, name);
  }
});

test('no changed bit leaves a proof valid', async () => {
  const proof = proofs.unchanged;
  for (let at = 0; at < proof.length; at += 5) assert.notEqual(await verdict(proof.with(at, proof[at] ^ (1 << (at % 8)))), 'valid', `byte ${at}`);
});

test('a log is in the newest round, whose key can be later than the one that the log names', async () => {
  assert.deepEqual(await findInRound(log, { rounds, proof: proofs.unchanged }),
    { state: 'included', round: 5, time: rounds.entries[5].time, later: 0, key: values.rounds, label: values.label });
  assert.equal((await findInRound(log, await evidence('among-others'))).later, 2);
  await assert.rejects(findInRound(log, { rounds, proof: proofs.alone }), /another round/);
  assert.equal(await stateOf(log, await evidence('unchanged', { revoked: true })), 'waiting');
  await assert.rejects(findInRound({ ...log, first: 1, entries: log.entries.slice(1) }, { rounds }), { code: 'too-large' });
});

test('a log waits for its round, but not for days', async () => {
  const late = await evidence('alone', { time: rounds.entries[1].time + 2 * DAY_MS });
  assert.equal(await stateOf(log, { rounds }), 'waiting');
  assert.equal(await stateOf(withEntries(log.entries.slice(0, 1)), late), 'waiting');
  assert.equal(await stateOf(log, { rounds: { ...late.rounds, origin: log.origin } }), 'waiting');
  for (const proof of [late.proof, undefined]) await assert.rejects(findInRound(log, { ...late, proof }), /lacks entries/);
});

test('a false leaf fails, and only a restore since its round leaves it unchecked', async () => {
  const resumed = (days) => withEntries([...log.entries, { ...log.entries[2], seq: log.size, action: 'deliver.resume', time: log.entries[2].time + days * DAY_MS }]);
  for (const [name] of lines('proofs.txt').filter(([, expected]) => expected === 'leaf')) {
    const sent = await evidence(name);
    for (const own of [log, resumed(-1)]) await assert.rejects(findInRound(own, sent), /other entries or promises/, name);
    assert.equal(await stateOf(log, { ...sent, behind: true }), 'restored');
    assert.equal(await stateOf(resumed(1), sent), 'restored');
  }
  await assert.rejects(findInRound(log, await evidence('removed')), /was removed/);
});

test('the bundle of all tenants is told apart from a damaged one', async () => {
  const home = new Scratch();
  home.sqlite('app.db', 'CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)');
  home.run('sh', ['-ec', `export SOUVERAIN_HOME=$PWD/home SOUVERAIN_TENANTS=$PWD/tenants; mkdir -m 700 tenants
    "$0" tenant add acme --id 1 --to home/recipients.txt
    "$0" plan add nightly sqlite:app.db --each-tenant tenants.id
    "$0" run nightly
    "$0" log bundle all.car --all-tenants`, process.env.SOUVERAIN]);
  await assert.rejects(verifyBundle(home.read('all.car')), { code: 'all-tenants' });
});

test('the end of a long log shows a false root, and says that it is a part', async () => {
  const part = async (entries) => ({ ...log, first: 4, before: [await treeRoot(entries.slice(0, 4))], entries: entries.slice(4) });
  const sent = { rounds, proof: proofs.unchanged, earlier: log.entries.filter(({ action }) => action === 'round.join') };
  assert.deepEqual(await findInRound(await part(log.entries), sent), { ...await findInRound(log, sent), isPartial: true });
  await assert.rejects(findInRound(await part(log.entries.with(2, log.entries[3])), sent), /other entries/);
  await assert.rejects(findInRound(await part(log.entries.slice(0, 5)), sent), { code: 'too-large' });
});

test('a part of a log gives each earlier root within it', async () => {
  const home = new Scratch();
  home.write('files/a', 'a');
  for (let count = 0; count < 7; count++) home.souverain('export', 'files');
  home.souverain('log', 'bundle', 'all.car');
  const { entries } = await verifyBundle(home.read('all.car'));
  for (const first of [1, 3, 4, 6]) {
    home.souverain('log', 'bundle', `${first}.car`, '--from', String(first));
    const part = await verifyBundle(home.read(`${first}.car`));
    for (let size = first + 1; size <= entries.length; size++) assert.deepEqual(await rootAt(size, part), await treeRoot(entries.slice(0, size)));
  }
});
