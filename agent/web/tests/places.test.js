import assert from 'node:assert/strict';
import { createCipheriv } from 'node:crypto';
import { test } from 'node:test';
import { saveEverything, saveTable } from '../save/downloads.js';
import { concat, varint } from '../snapshot/bytes.js';
import { indexCar, readHeader, sections } from '../snapshot/car.js';
import { RAW, cidBytes, cidOf } from '../snapshot/cid.js';
import { openCar, openFolder, openGateway } from '../snapshot/places.js';
import { openSnapshot } from '../snapshot/snapshot.js';
import { Builder, readDirectory, readFile } from '../snapshot/unixfs.js';
import { Scratch, bytesOf, collect, openBytes, openFirst, seeded, tableOf, textOf } from './support.js';

const ROWS = 20_000;
const scratch = new Scratch();
const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
for (const name of ['first', 'second']) {
  scratch.write(`${name}.csv`, `id,text\n${Array.from({ length: ROWS }, (_, i) => `${i},${noise.update(Buffer.alloc(600)).toString('base64url')}\n`).join('')}`);
}
scratch.write('notes/a.txt', 'a');
const small = scratch.souverain('export', 'notes').trim();
const root = scratch.souverain('export', 'csv:first.csv', 'csv:second.csv').trim();
scratch.souverain('car', 'export', root, 'sorted.car');
scratch.souverain('car', 'export', small, 'small.car');
scratch.write('stream.car', scratch.run(process.env.SOUVERAIN, ['--home', 'home', 'export', 'csv:first.csv', 'csv:second.csv', '--car', '-'], { encoding: 'buffer' }));
const keys = await scratch.keys();

/** A file that counts the bytes that are read. */
class CountedBlob extends Blob {
  bytesRead = 0;

  slice(start, end) {
    const slice = super.slice(start, end);
    this.bytesRead += slice.size;
    return slice;
  }
}

/** Returns the header and the sections of a CAR file. */
async function split(car) {
  const blob = new Blob([car]);
  const { start, end } = await readHeader(blob);
  const blocks = await collect(sections(blob, start, end));
  const section = ({ cid, offset, length }) => concat([varint(36 + length), cidBytes(cid), car.subarray(offset, offset + length)]);
  return [car.subarray(0, start), blocks.map(section)];
}

const damageOf = async (snapshot) => (await snapshot.verify()).damage.map(({ code }) => code);

for (const name of ['sorted.car', 'stream.car']) {
  test(`the first rows of a table in ${name} need only a part of the file`, async () => {
    let share = 0;
    for (const table of ['first', 'second']) {
      const blob = new CountedBlob([scratch.read(name)]);
      const place = await openCar(blob);
      const { rows } = await tableOf(await openFirst(place, keys), table).page();
      assert.deepEqual([rows.length, rows[99][0], place.truncated], [100, '99', false]);
      share += blob.bytesRead / blob.size / 2;
    }
    assert.ok(share < 0.9, `${share}`);
  });
}

test('blocks can have any order, among foreign ones, and in CAR version 2', async () => {
  const [header, blocks] = await split(scratch.read('sorted.car'));
  const random = seeded(2);
  const shuffled = blocks.map((block) => [random(1 << 30), block]).sort(([a], [b]) => a - b).map(([, block]) => block);
  const inner = concat([header, ...shuffled, [8, 1, 0x55, 0, 2, 104, 105, 104, 105]]);
  const outer = Buffer.alloc(64);
  outer.write('0aa16776657273696f6e02', 'hex');
  outer.writeUInt32LE(outer.length, 27);
  outer.writeUInt32LE(inner.length, 35);
  const place = await openCar(new Blob([outer, inner, 'an index']));
  assert.deepEqual([place.truncated, await damageOf(await openFirst(place, keys))], [false, []]);
});

test('a truncated file says so', async () => {
  for (const name of ['small.car', 'stream.car']) {
    const car = scratch.read(name);
    for (const length of [0, 10, 100, car.length >> 1]) await assert.rejects(openBytes(car.subarray(0, length), keys), { code: 'truncated' });
  }
  const place = await openCar(new Blob([scratch.read('small.car').subarray(0, -1)]));
  assert.deepEqual([place.truncated, await damageOf(await openFirst(place, keys))], [true, ['truncated']]);
});

test('other files are not snapshots', async () => {
  for (const file of ['name,total\n', 'PK\x03\x04', scratch.read('home/identity.txt')]) await assert.rejects(openBytes(file, keys), { code: 'not-a-snapshot' });
  await assert.rejects(openBytes(Buffer.from('0aa16776657273696f6e03', 'hex'), keys), { code: 'unknown-version' });
  await assert.rejects(openFolder(scratch.files('notes')), { code: 'not-a-snapshot' });
});

test('a changed segment affects only its own rows', async () => {
  const [header, blocks] = await split(scratch.read('stream.car'));
  blocks.filter(({ length }) => length > 100_000)[10][1000] ^= 1;
  const snapshot = await openBytes(concat([header, ...blocks]), keys);
  const { damage } = await snapshot.verify();
  assert.deepEqual(damage.map(({ code }) => code), ['changed']);
  const table = tableOf(snapshot, damage[0].part);
  await assert.rejects(bytesOf(saveTable(table, 'csv').chunks), { code: 'changed' });
  const reported = [];
  const lines = (await textOf(saveTable(table, 'csv', { onDamage: (found) => reported.push(found) }))).replaceAll("'", '').split('\n');
  const original = new Set(Buffer.from(scratch.read(`${table.name}.csv`)).toString().split('\n'));
  assert.ok(lines.every((line) => original.has(line)) && lines.length < ROWS && lines.length > ROWS - 2600 && lines.at(-2).startsWith(`${ROWS - 1},`));
  assert.equal(reported[0].code, 'changed');
  assert.match(await textOf(saveEverything(snapshot, { onDamage() {} })), /\.csv,"It is damaged/);

  // Erasures name rows by their position, which is unknown behind the damage.
  snapshot.changes = new Map([[table.stream.number, new Map([[ROWS - 1, null]])]]);
  assert.notEqual((await collect(table.rows({ onDamage() {} }))).flat().at(-1)[0], `${ROWS - 1}`);
});

test('a folder of `get` has the root of its snapshot, whatever else is in it', async () => {
  scratch.souverain('get', small, 'folder');
  scratch.write('folder/s/.DS_Store', 'x');
  const files = scratch.files('folder');
  const snapshot = await openFirst(await openFolder(files), keys);
  assert.deepEqual([snapshot.root, await damageOf(snapshot)], [small, []]);
  const without = async (part) => openFirst(await openFolder(files.toSpliced(files.findIndex(({ path }) => path.includes(part)), 1)), keys);
  for (const part of ['/bafkrei', 'recover.sh']) assert.deepEqual(await damageOf(await without(part)), ['missing']);
  await assert.rejects(without('manifest.age'), { code: 'missing' });
});

test('a copy on a disk lists its snapshots, and opens without its records', async () => {
  scratch.souverain('copy', 'add', 'disk', './disk');
  for (const cid of [small, root]) scratch.souverain('copy', cid, '--to', 'disk');
  const files = scratch.files('disk');
  const emptied = files.map(({ path, file }) => ({ path, file: path.endsWith('.json') ? new Blob([]) : file }));
  for (const variant of [files, emptied, files.filter(({ path }) => path.endsWith('.car'))]) {
    const place = await openFolder(variant);
    assert.deepEqual(place.snapshots.map((snapshot) => snapshot.root).sort(), [small, root].sort());
    assert.equal(place.snapshots.every(({ since }) => since), variant === files);
    assert.deepEqual(await damageOf(await openSnapshot(place, variant === files ? root : small, keys)), []);
  }
});

test('a gateway is not trusted, and a failed request is repeated', async () => {
  const car = await indexCar(new Blob([scratch.read('small.car')]));
  await assert.rejects(openFirst(openGateway(small, async () => new Uint8Array(3)), keys), { code: 'changed' });
  await assert.rejects(openFirst(openGateway(small, async () => null), keys), { code: 'missing' });
  let fetchBlock = car.block;
  const [tree] = (await openFirst(openGateway(small, (cid) => fetchBlock(cid)), keys)).trees;
  fetchBlock = () => Promise.reject(new Error('offline'));
  await assert.rejects(tree.page(), { message: 'offline' });
  fetchBlock = car.block;
  assert.equal((await tree.page()).entries[0].path, 'a.txt');
});

test('large files and sharded directories read back', async () => {
  const blocks = new Map();
  const [builder, place] = [new Builder(blocks), { block: async (cid) => blocks.get(cid) }];
  const content = new Uint8Array(noise.update(Buffer.alloc(2_500_000)));
  assert.deepEqual(await readFile(place, (await builder.file('a', content)).cid, content.length), content);
  const cid = await cidOf(RAW, Buffer.from('bafybeifdh5emp7wpau6rs5n5grnp4oklph46wgaypjeaqphao33ss4dbhq\n'));
  const entries = Array.from({ length: 1000 }, (_, i) => ({ name: `entry with a long name ${i}`, cid, size: 60 }));
  const directory = await builder.directory('', entries);
  // The CID is that of `ipfs add` with the same threshold.
  assert.equal(directory.cid, 'bafybeig5l6nsmaaciwdde6glre3m4qd3zlmqzlbptrgn5orrhqfnx3zu6e');
  assert.deepEqual(new Set(await readDirectory(place, directory.cid)), new Set(entries));
});
