// The steps from the user's files to two open deliveries, with the page and its worker in one thread.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { basename } from 'node:path';
import { before, test } from 'node:test';
import { answerCalls, Caller } from '../reader/calls.js';
import { lend } from '../reader/lending.js';
import { Session, Step } from '../reader/session.js';
import { useKeys } from '../reader/worker/keyring.js';
import { checkOther, compared, current, erase, openOther, unlock } from '../reader/worker/opening.js';
import { checkLists, prove } from '../reader/worker/proofs.js';
import { locate } from '../reader/worker/sources.js';
import { readRange } from '../snapshot/car.js';
import { rangesOf } from '../snapshot/ranges.js';
import { readZip } from '../snapshot/unzip.js';
import { collect, Scratch, tableOf } from './support.js';
import { makeTwoWeeks, TENANT_KEY as KEY } from './two-weeks.js';

const BOB = ['bob@example.org'];
const scratch = new Scratch();
const shell = (script) => scratch.run('sh', ['-ec', script]);
const pagePort = { postMessage: (data) => setImmediate(() => workerPort.onmessage({ data })) };
const workerPort = { postMessage: (data) => setImmediate(() => pagePort.onmessage({ data })) };
const check = (_, context) => current().snapshot.verify(context);
answerCalls(workerPort, { locate, useKeys, unlock, erase, check, openOther, checkOther, prove, checkLists });
const worker = new Caller(pagePort);

before(() => makeTwoWeeks(scratch.folder));

/** Returns what a browser gives for a file, for `folder/`, or for `folder/*`. */
function pick(name) {
  const [, folder, isLoose] = /^(.*)\/(\*?)$/.exec(name) ?? [];
  if (!folder) return [lend(new Blob([scratch.read(name)]), basename(name))];
  return scratch.files(folder).map(({ path, file }) => lend(file, isLoose ? basename(path) : path));
}

async function settled(session) {
  while (Object.values(session).some((step) => step instanceof Step && step.running)) await once(session, 'change');
  return session;
}

const add = (session, ...names) => session.add(names.flatMap(pick)).then(() => settled(session));
const open = (...names) => add(new Session(worker), ...names);
const column = async (snapshot, table, at) => (await collect(tableOf(snapshot, table).rows())).flat().map((row) => row[at]);
const emails = (snapshot = current().snapshot) => column(snapshot, 'users', 2);
const faults = (session) => session.place.result.faults.map(({ name, code }) => `${name}: ${code}`);

/** Writes the second download with one changed bit in a member. */
function alter(member, offset) {
  const bytes = Buffer.from(scratch.read('week2.zip'));
  bytes[bytes.lastIndexOf(scratch.read(`week2/${member}`)) + offset] ^= 1;
  scratch.write('altered.zip', bytes);
  return 'altered.zip';
}

test('a download opens with its log and its erasures, however it was unpacked or packed again', async () => {
  shell(`mkdir -p __MACOSX/week2; echo attributes | tee __MACOSX/week2/._erasures.txt > __MACOSX/week2/._delivery.car
    zip -qr mac.zip week2 __MACOSX; zip -qj -0 -fz wide.zip week2/*; python3 -m zipfile -c twice.zip week2.zip
    cp week2.zip commented.zip; echo comment | zip -qz commented.zip; mv commented.zip renamed`);
  for (const name of ['week2.zip', 'week2/', 'week2/*', 'mac.zip', 'wide.zip', 'twice.zip', 'renamed']) {
    const session = await open(KEY, name);
    const { signer, enclosedKey } = session.proof.result;
    assert.deepEqual([faults(session), session.damage, session.erasureState, signer.status], [[], undefined, 'applied', 'signed'], name);
    assert.equal(`${enclosedKey}\n`, shell('cat week2/log-key.txt'));
    assert.deepEqual(await emails(), BOB);
  }
});

test('the newest of two deliveries is shown, and all erasures apply to both', async () => {
  shell('mkdir both; cp -r week1 week2.zip both; zip -q both/unrelated.zip app.sqlite');
  for (const [first, later] of [
    [['week1.zip', KEY, 'week2.zip']],
    [['week2/delivery.car', 'week1/delivery.car', 'week2/erasures.txt', KEY]],
    [['both/'], KEY],
    [['week1.zip', KEY], 'week2/*'],
    [['week2.zip', KEY], 'week1.zip'],
  ]) {
    const session = await open(...first);
    if (later) await add(session, later);
    const { older, newer } = compared();
    assert.deepEqual([newer.root, older.root, session.erasureState], [session.root, session.comparedSummaries.older.root, 'applied']);
    assert.deepEqual(await column(older, 'invoices', 3), ['open', 'overdue', 'paid']);
    assert.deepEqual([await emails(older), await emails(newer)], [BOB, BOB]);
    session.give({ root: older.root });
    await settled(session);
    assert.deepEqual([current().snapshot.root, compared().newer.root, await emails()], [older.root, newer.root, BOB]);
  }
});

test('a delivery for an older key is named until that key comes, also with a passphrase', async () => {
  shell('ssh-keygen -q -a 1 -t ed25519 -N secret -f old');
  scratch.souverain('export', 'sqlite:app.sqlite', '--to', shell('cat old.pub').trim(), '--car', 'old.car');
  const session = await open('old.car', 'week1.zip', KEY);
  assert.deepEqual([session.unlock.result.unopened.map(({ name }) => name), session.other.problem.code], [['old.car'], 'wrong-key']);
  assert.throws(compared);
  assert.equal((await add(session, 'old')).other.problem.code, 'needs-passphrase');
  session.give({ passphrase: 'secret' });
  assert.ok((await settled(session)).mayCompare);
});

test('a list that the log names is missed, with any log key', async () => {
  const delivery = ['week1/delivery.car', 'week2/log.car', KEY];
  assert.equal((await open(...delivery)).listDoubt, 'missing');
  const session = await open(...delivery, 'week2/log-key.txt', 'week1.zip', 'older-list.txt');
  session.give({ logKey: scratch.souverain('log', 'vkey') });
  await settled(session);
  assert.deepEqual([session.listDoubt, session.erasureState, session.proof.problem.code], ['older', 'doubtful', 'log-other-log']);
  assert.equal((await add(session, 'week2/erasures.txt')).erasureState, 'applied');
});

test('only a log key from outside the download counts as the user’s, and no secret key is taken from one', async () => {
  const { signer, enclosedKey } = (await open('week2.zip', 'week1/log-key.txt', KEY)).proof.result;
  assert.deepEqual([signer.status, enclosedKey], ['signed', undefined]);
  shell(`zip -qj keyed.zip week2/* ${KEY}`);
  assert.equal((await open('keyed.zip')).unlock.problem.code, 'needs-key');
});

test('a download that cannot be read says why, also beside an intact one', async () => {
  shell(`: > empty.zip; head -c 5000 week2.zip > half.zip; head -c -1 week2.zip > cut.zip
    zip -qj -P password locked.zip week2/*; zip -qj bare.zip week2/log.car`);
  const codes = { empty: 'zip-truncated', half: 'zip-truncated', cut: 'zip-truncated', locked: 'zip-unsupported', bare: 'not-a-snapshot' };
  for (const [name, code] of Object.entries(codes)) assert.equal((await open(`${name}.zip`, KEY)).place.problem.code, code, name);
  const session = await open('week1.zip', 'half.zip', KEY);
  assert.deepEqual(faults(session), ['half.zip: zip-truncated']);
  assert.deepEqual([session.maySaveTables, session.erasures.result.refusal.code], [false, 'erasures-unread']);
  assert.equal((await add(session, 'app.sqlite')).refusal.code, 'unknown-file');
  assert.deepEqual([faults(await add(session, 'week2.zip')), session.mayCompare], [[], true]);
});

test('a change in any member is reported, and one in the erasures hides both deliveries until they come again', async () => {
  for (const member of ['README.txt', 'log.car', 'log-key.txt', 'erasures.txt', 'delivery.car']) {
    const session = await open(alter(member, 4), 'week1.zip', KEY);
    assert.deepEqual(faults(session), [`altered.zip/${member}: zip-changed`]);
    assert.equal(session.erasureState, 'doubtful');
    assert.equal(session.maySaveTables, member !== 'erasures.txt');
    if (!session.maySaveTables) assert.throws(compared);
    assert.deepEqual([(await add(session, 'week2.zip')).mayCompare, await emails(compared().older)], [true, BOB]);
  }
});

test('a damaged name does not hide the erasures', async () => {
  for (const [at, letter] of [[0, 'd'], [10, 'y'], [11, '/']]) {
    const zip = Buffer.from(scratch.read('week2.zip'));
    zip.write(letter, zip.lastIndexOf('erasures.txt') + at);
    scratch.write('renamed.zip', zip);
    const session = await open('renamed.zip', 'week1.zip', KEY);
    assert.equal(session.maySaveTables, false, letter);
    assert.equal((await add(session, 'week2.zip')).mayCompare, true);
  }
});

test('a member beyond 4 GiB is read without the rest', async () => {
  scratch.run('python3', ['-c', `import zipfile
with open('far.zip', 'wb') as file:
    file.seek(5 << 30)
    with zipfile.ZipFile(file, 'w') as archive: archive.writestr('far.txt', 'far away')`]);
  shell('tail -c 100000 far.zip > tail');
  const tail = scratch.read('tail');
  const size = Number(shell('stat -c %s far.zip'));
  const base = size - tail.length;
  const [{ file }] = await readZip(rangesOf(size, async (start, end) => tail.buffer.slice(start - base, end - base)));
  assert.equal(Buffer.from(await readRange(file, 4, 100)).toString(), 'away');
});

test('compressed members share one limit of memory', async () => {
  shell('cp app.sqlite second; zip -q two.zip app.sqlite second');
  const [first, second] = await readZip(new Blob([scratch.read('two.zip')]), { bytes: scratch.read('second').length });
  await readRange(first.file, 0, 1);
  await assert.rejects(readRange(second.file, 0, 1), { code: 'zip-unsupported' });
});
