import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { closeSync, ftruncateSync, linkSync, openSync, symlinkSync, utimesSync, writeFileSync, writeSync } from 'node:fs';
import { test } from 'node:test';
import { saveEverything, saveFile } from '../save/downloads.js';
import { Folder, safeName } from '../save/names.js';
import { ZipWriter } from '../save/zip.js';
import { Scratch, bytesOf, collect, seeded } from './support.js';

const LIST_ZIP = `
import hashlib, json, sys, zipfile
with zipfile.ZipFile(sys.argv[1]) as archive:
    print(json.dumps([[i.filename, hashlib.sha256(archive.read(i)).hexdigest(), i.external_attr >> 28] for i in archive.infolist()]))`;

const scratch = new Scratch();
const random = seeded(1);
const long = `${'d'.repeat(150)}/${'é'.repeat(100)}.txt`;
const renamed = { 'CON.txt': '%43ON.txt', 'a\\..\\b:c': 'a%5C..%5Cb%3Ac', 'line\nbreak.': 'line%0Abreak%2E', 'readme': 'readme (2)' };
const kept = ['README', long, 'docs/index.html', ...Array.from({ length: 300 }, (_, i) => `many/${i}`)];
for (const name of [...kept, ...Object.keys(renamed)]) scratch.write(`files/${name}`, name);
scratch.write('files/large', Uint8Array.from({ length: 3_000_001 }, () => random(256)));
scratch.write('files/empty', '');
writeFileSync(Buffer.concat([Buffer.from(scratch.path('files/caf')), Buffer.from([0xe9])]), 'Latin-1');
linkSync(scratch.path(`files/${long}`), scratch.path('files/hard'));
symlinkSync('../../outside', scratch.path('files/link'));
utimesSync(scratch.path('files/README'), 0, new Date(-1500));
const sparse = openSync(scratch.path('files/sparse'), 'w');
for (let i = 1; i < 30; i++) writeSync(sparse, `part ${i}`, i << 18);
ftruncateSync(sparse, 9 << 20);
closeSync(sparse);

const snapshot = await scratch.export('files.car', 'files');
const [tree] = snapshot.trees;
const entries = (await collect(tree.entries())).flat();
const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

test('files, hard links and sparse files have their content', async () => {
  for (const path of ['large', 'empty', 'sparse', 'hard', long, 'line\nbreak.']) {
    const saved = await bytesOf(saveFile(tree, entries.find((entry) => entry.path === path)).chunks);
    assert.equal(sha256(saved), sha256(scratch.read(`files/${path}`)), path);
  }
  assert.equal(entries.find(({ path }) => path === 'README').mtime, -1.5);
  assert.deepEqual((await snapshot.verify()).damage, []);
});

test('pages list a folder, or the paths that contain a text', async () => {
  const first = await tree.page({ folder: 'many', limit: 200 });
  const second = await tree.page({ folder: 'many', limit: 200, cursor: first.next });
  assert.deepEqual([...first.entries, ...second.entries], entries.filter(({ path }) => path.startsWith('many/')));
  assert.deepEqual([second.entries.length, second.next], [100, null]);
  assert.deepEqual((await tree.page({ search: 'readME' })).entries.map(({ path }) => path), ['README', 'readme']);
});

test('a ZIP file has every file under a safe name, and no link', async () => {
  scratch.write('files.zip', await bytesOf(saveEverything(snapshot).chunks));
  const listed = JSON.parse(scratch.run('python3', ['-c', LIST_ZIP, 'files.zip']));
  const same = [...kept, 'large', 'empty', 'sparse', 'hard'].map((name) => [name, name]);
  const expected = [...same, ...Object.entries(renamed)].map(([name, saved]) => [`files/${saved}`, sha256(scratch.read(`files/${name}`)), 8]);
  expected.push(['files/caf%E9', sha256('Latin-1'), 8]);
  assert.deepEqual(listed.filter(([name, , type]) => type !== 4 && name !== 'NOTES.csv').sort(), expected.sort());
  scratch.run('python3', ['-m', 'zipfile', '--extract', 'files.zip', 'unpacked']);
  const notes = Buffer.from(scratch.read('unpacked/NOTES.csv')).toString();
  assert.match(notes, /^files\/link,.*symbolic link.*,\.\.\/\.\.\/outside$/m);
  assert.match(notes, /^files\/readme,.*,files\/readme \(2\)$/m);
});

test('no name leaves its folder, or means a device', () => {
  const names = { '..': '.%2E', '.': '%2E', '': '_', '/etc': '%2Fetc', 'C:': 'C%3A', 'nul .txt': '%6Eul .txt', 'a\u202Etxt.exe': 'a%E2%80%AEtxt.exe' };
  for (const [name, safe] of Object.entries(names)) assert.equal(safeName(name), safe);
  assert.equal(safeName(`${'😀'.repeat(100)}.csv`), `${'😀'.repeat(55)}_.csv`);
});

test('names differ in more than letter case and Unicode form', () => {
  const folder = new Folder();
  const paths = ['é.txt', 'e\u0301.txt', 'É.TXT', 'é (2).txt'].map((name) => folder.file(name));
  assert.deepEqual(paths, ['é.txt', 'e\u0301 (2).txt', 'É (3).TXT', 'é (2) (2).txt']);
  assert.deepEqual([folder.folder('a').path, folder.folder('A').path, folder.folder('a').path, folder.file('a')], ['a/', 'A (2)/', 'a/', 'a (3)']);
});

test('a ZIP file can have more than 65,535 entries, and a stream that announces ZIP64', async () => {
  const zip = new ZipWriter();
  const chunks = await collect(zip.stream({ path: 'stream', mtime: 0 }, [Buffer.from('abc')], 2 ** 33));
  for (let i = 0; i < 66_000; i++) chunks.push(...zip.add({ path: `${i}`, mtime: 2 ** 40 }));
  scratch.write('many.zip', Buffer.concat([...chunks, ...zip.finish()]));
  const script = 'import zipfile; z = zipfile.ZipFile("many.zip"); print(len(z.namelist()), z.read("stream"), z.read("65999"))';
  assert.equal(scratch.run('python3', ['-c', script]), "66001 b'abc' b''\n");
});
