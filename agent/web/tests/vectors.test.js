import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { decrypt } from '../snapshot/age.js';
import { parseCapsule } from '../snapshot/capsule.js';
import { ReadError } from '../snapshot/errors.js';
import { readKeyFile } from '../snapshot/keys.js';
import { parseList } from '../snapshot/list.js';
import { parseManifest } from '../snapshot/manifest.js';
import { parseNode } from '../snapshot/node.js';
import { parsePaths } from '../snapshot/paths.js';
import { unpack } from '../snapshot/zstd.js';
import { bytesOf, collect, openBytes, projectPath, tableOf, vector } from './support.js';

const text = (path) => Buffer.from(vector(path)).toString();

/** The reasons for which some vectors must fail. All others are malformed. */
const CODES = {
  'capsule-later.txt': 'unknown-version',
  'manifest-later.txt': 'unknown-version',
  'object-cut-off.age': 'changed',
  'object-flipped.age': 'changed',
  'object-armored.age': 'changed',
  'car-flipped.car': 'changed',
  'car-missing.car': 'missing',
  'car-no-root.car': 'missing',
  'car-segment-absent.car': 'missing',
};

for (const [folder, version] of [['snapshot', 2], ['snapshot-1', 1]]) {
  const keys = await readKeyFile(vector(`${folder}/identity.txt`));
  const open = () => openBytes(vector(`${folder}/snapshot.car`), keys);

  test(`version ${version}: the streams are those of the vector`, async () => {
    const snapshot = await open();
    assert.equal(snapshot.root, text(`${folder}/root.txt`).trim());
    assert.deepEqual(snapshot.manifest, parseManifest(vector(`${folder}/plain/manifest.txt`)));
    assert.deepEqual((await snapshot.verify()).damage, []);
    for (const file of ['0-notes.tar', '1-shop.sql', '2-crm.sql']) {
      const streams = snapshot.manifest.streams.filter((stream) => stream.file === file);
      const parts = await Promise.all(streams.map((stream) => bytesOf(snapshot.read(stream))));
      assert.deepEqual(Buffer.concat(parts), Buffer.from(vector(`${folder}/plain/${file}`)));
    }
  });

  test(`version ${version}: rows and files are decoded`, async () => {
    const snapshot = await open();
    const items = (await tableOf(snapshot, 'items').page()).rows.map(([id, name]) => [id.number, name]);
    assert.deepEqual(items.sort(), [['1', 'apple'], ['2', "it's"], ['3', null]]);
    assert.deepEqual((await tableOf(snapshot, 'people').page()).rows.map((row) => row[1]), ['Ada\\Lovelace', null]);
    const [tree] = snapshot.trees;
    const entries = (await collect(tree.entries())).flat();
    assert.deepEqual(entries.map(({ kind, path }) => `${kind} ${path}`), ['directory empty', 'file hello.txt', 'symlink link', 'file numbers']);
    assert.equal((await bytesOf((await tree.open(entries[1])).chunks)).toString(), 'hello\n');
    assert.equal(await tree.target(entries[2]), 'hello.txt');
  });

  const decoders = {
    capsule: parseCapsule,
    manifest: parseManifest,
    list: (bytes) => parseList(bytes, version),
    paths: (bytes) => parsePaths(bytes, 0),
    node: parseNode,
    object: async (bytes) => unpack(await decrypt(bytes, parseCapsule(vector('snapshot/plain/capsule.txt'))), { exactly: 12 }),
    async car(bytes) {
      const [damage] = (await (await openBytes(bytes, keys)).verify()).damage;
      if (damage) throw new ReadError(damage.code, damage.message);
    },
  };
  for (const name of readdirSync(projectPath('tests/vectors', folder, 'negative')).filter((name) => name !== 'index.tsv')) {
    test(`version ${version}: refuses ${name}`, async () => {
      const decode = async () => decoders[name.split('-')[0]](vector(`${folder}/negative/${name}`));
      await assert.rejects(decode, { name: 'ReadError', code: CODES[name] ?? 'malformed' });
    });
  }
}
