import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Encrypter, armor } from 'age-encryption';
import { joinKeys, passphraseKeys, readKeyFile } from '../snapshot/keys.js';
import { newKey, recipientsOf } from '../snapshot/new-key.js';
import { openFolder } from '../snapshot/places.js';
import { inspect } from '../snapshot/snapshot.js';
import { Scratch, openBytes, openFirst, vector } from './support.js';

const scratch = new Scratch();
scratch.write('notes/a.txt', 'a');
const identity = Buffer.from(vector('snapshot/identity.txt')).toString();
const opensVector = async (keys) => assert.equal((await openBytes(vector('snapshot/snapshot.car'), keys)).tables.length, 2);

async function opens(car, keys) {
  assert.equal((await (await openBytes(scratch.read(car), keys)).trees[0].page()).entries[0].path, 'a.txt');
}

test('a key file opens as any editor saves it', async () => {
  const text = `# clé\r\n${identity.trim()}  \r\n`;
  const utf16 = Buffer.from(`\uFEFF${text}`, 'utf16le');
  const files = [`\uFEFF${text}`, Buffer.from(text, 'latin1'), utf16, utf16.subarray(2), Buffer.from(utf16).swap16(), text.replaceAll('\n', '')];
  for (const file of [...files, identity.toLowerCase(), `{\\rtf1 ${identity.trim()}}`]) await opensVector(await readKeyFile(Buffer.from(file)));
});

test('each unusable key file has its reason, which does not contain the key', async () => {
  const { text, recipient } = await newKey();
  const mistyped = identity.replace(/.\n/, (end) => (end[0] === 'Q' ? 'P' : 'Q'));
  const files = [['not-a-key', ''], ['not-a-key', 'hello'], ['public-key', recipient], ['mistyped-key', mistyped], ['plugin-key', 'AGE-PLUGIN-YUBIKEY-1QQ']];
  files.push(['not-a-key', 'a key (`AGE-SECRET-KEY-PQ-1…`)'], ['not-a-key', 'AGE-SECRET-KEY-1…']);
  for (const [code, file] of files) await assert.rejects(readKeyFile(Buffer.from(file)), (error) => error.code === code && !/KEY-1/.test(error.message));
  await assert.rejects(opensVector(await readKeyFile(Buffer.from(text))), { code: 'wrong-key' });
  await opensVector(await readKeyFile(Buffer.from(text + identity)));
});

test('a key file can have a passphrase, with or without armor', async () => {
  const encrypter = new Encrypter();
  encrypter.setPassphrase('été');
  encrypter.setScryptWorkFactor(4);
  const binary = await encrypter.encrypt(identity);
  for (const file of [binary, Buffer.from(`\uFEFF${armor.encode(binary).replaceAll('\n', '\r\n')}`, 'utf16le')]) {
    await assert.rejects(readKeyFile(file), { code: 'needs-passphrase' });
    await assert.rejects(readKeyFile(file, 'hiver'), { code: 'wrong-passphrase' });
    await opensVector(await readKeyFile(file, 'été'.normalize('NFD')));
  }
});

test('a snapshot can have a passphrase', async () => {
  scratch.write('passphrase', 'correct horse battery');
  scratch.souverain('export', 'notes', '--passphrase-file', 'passphrase', '--car', 'passphrase.car');
  await assert.rejects(opens('passphrase.car', await scratch.keys()), { code: 'needs-passphrase' });
  await opens('passphrase.car', passphraseKeys('correct horse battery'));
});

for (const postQuantum of [false, true]) {
  test(`the program and the reader accept a new ${postQuantum ? 'post-quantum' : 'X25519'} key`, async () => {
    const other = new Scratch();
    const { text, recipient } = await newKey({ postQuantum });
    assert.deepEqual(await recipientsOf(Buffer.from(text)), [recipient]);
    other.write('home/recipients.txt', recipient);
    other.write('key.txt', text);
    other.souverain('export', scratch.path('notes'), '--car', scratch.path(`${postQuantum}.car`), ...(postQuantum ? ['--post-quantum'] : []));
    assert.equal(other.souverain('dump', scratch.path(`${postQuantum}.car`), 'a.txt', '--identity', 'key.txt'), 'a');
    await opens(`${postQuantum}.car`, await readKeyFile(other.read('key.txt')));
  });
}

test('SSH keys open a snapshot', async () => {
  const kinds = { ed: ['ed25519'], rsa: ['rsa', '-b2048'], pem: ['rsa', '-b2048', '-mPEM'], ctr: ['ed25519'], gcm: ['ed25519', '-Zaes256-gcm@openssh.com'] };
  const passphrases = { ctr: 'secret', gcm: 'secret' };
  for (const [name, kind] of Object.entries(kinds)) scratch.run('ssh-keygen', ['-q', '-a1', '-N', passphrases[name] ?? '', '-f', name, '-t', ...kind]);
  scratch.souverain('export', 'notes', '--car', 'ssh.car', ...Object.keys(kinds).flatMap((name) => ['--to', `${name}.pub`]));
  for (const name of Object.keys(kinds)) await opens('ssh.car', await readKeyFile(scratch.read(name), passphrases[name]));
  for (const name of Object.keys(passphrases)) {
    await assert.rejects(readKeyFile(scratch.read(name)), { code: 'needs-passphrase' });
    await assert.rejects(readKeyFile(scratch.read(name), 'wrong'), { code: 'wrong-passphrase' });
  }
  await assert.rejects(readKeyFile(scratch.read('ed.pub')), { code: 'public-key' });
  scratch.run('ssh-keygen', ['-q', '-N', '', '-f', 'ecdsa', '-t', 'ecdsa']);
  await assert.rejects(readKeyFile(scratch.read('ecdsa')), { code: 'unsupported-key' });
});

test('an erasable snapshot needs its own capsule', async () => {
  scratch.souverain('get', scratch.souverain('export', 'notes', '--mode', 'erasable').trim(), 'erasable', '--capsule', 'capsule');
  const [place, keys] = [await openFolder(scratch.files('erasable')), await scratch.keys()];
  assert.deepEqual(await inspect(place, place.snapshots[0].root), { needs: 'capsule' });
  await assert.rejects(openFirst(place, keys), { code: 'needs-capsule' });
  await assert.rejects(openFirst(place, await readKeyFile(vector('snapshot/plain/capsule.txt'))), { code: 'wrong-key' });
  assert.equal((await openFirst(place, joinKeys(keys, await readKeyFile(scratch.read('capsule'))))).manifest.mode, 'erasable');
});
