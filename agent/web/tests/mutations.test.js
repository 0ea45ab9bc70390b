// Each decoder gets changed copies of valid input. It must return, or throw a `ReadError`.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeCsvRow } from '../save/csv.js';
import { safeName } from '../save/names.js';
import { Output } from '../save/output.js';
import { decrypt } from '../snapshot/age.js';
import { concat, utf8 } from '../snapshot/bytes.js';
import { parseCapsule } from '../snapshot/capsule.js';
import { indexCar, readRange } from '../snapshot/car.js';
import { Cells } from '../snapshot/cells.js';
import { parseRecord } from '../snapshot/copy.js';
import { ReadError, ensure } from '../snapshot/errors.js';
import { jsonCodec } from '../snapshot/json-rows.js';
import { readKeyFile } from '../snapshot/keys.js';
import { parseList } from '../snapshot/list.js';
import { parseManifest } from '../snapshot/manifest.js';
import { parseNode } from '../snapshot/node.js';
import { parsePaths } from '../snapshot/paths.js';
import { postgresCodec } from '../snapshot/postgres.js';
import { sqliteCodec } from '../snapshot/sqlite.js';
import { sshIdentity } from '../snapshot/ssh.js';
import { readMember } from '../snapshot/tar.js';
import { readZip } from '../snapshot/unzip.js';
import { unpack } from '../snapshot/zstd.js';
import { Scratch, openBytes, seeded, vector } from './support.js';

const car = await indexCar(new Blob([vector('snapshot/snapshot.car')]));
const keys = await readKeyFile(vector('snapshot/identity.txt'));
const identities = parseCapsule(vector('snapshot/plain/capsule.txt'));
const [list] = parseManifest(vector('snapshot/plain/manifest.txt')).streams[0].lists;
const object = await car.block(list.cid);
const columns = ['bigint', 'text', 'timestamp with time zone', 'jsonb'].map((type, i) => ({ name: 'abcd'[i], type }));
const scratch = new Scratch();
scratch.run('ssh-keygen', ['-q', '-N', '', '-f', 'ssh', '-t', 'ed25519']);
const sshKey = Buffer.from(Buffer.from(scratch.read('ssh')).toString().split('-----')[2], 'base64');

const row = (codec) => (line) => {
  const cells = new Cells(codec, columns.length);
  cells.load(concat([line.filter((byte) => byte !== 10), [10]]), 0, line.filter((byte) => byte !== 10).length);
  writeCsvRow(new Output(), cells);
  assert.equal(cells.row().length, columns.length);
};

async function walkArchive(tar) {
  // Correct checksums let the changes reach the other fields.
  for (let at = 0; at + 512 <= tar.length; at += 512) {
    const header = tar.subarray(at, at + 512).fill(32, 148, 156);
    header.set(utf8(header.reduce((sum, byte) => sum + byte, 0).toString(8)), 148);
  }
  const bytes = async (start, length) => (ensure(start + length <= tar.length, 'cut off'), tar.subarray(start, start + length));
  for (let at = 0; at < 2048; ) at += (await readMember({ bytes }, at)).entry.length;
}

scratch.write('deflated', 'text '.repeat(20));
scratch.write('stored', 'text');
scratch.run('zip', ['-qX', '-fz', 'wide.zip', 'deflated', 'stored']);

async function readMembers(zip) {
  for (const { file } of await readZip(new Blob([zip]))) assert.equal((await readRange(file, 0, file.size)).length, file.size);
}

const targets = {
  ZIP: [scratch.read('wide.zip'), readMembers, 500],
  CAR: [vector('snapshot/snapshot.car'), async (bytes) => (await openBytes(bytes, keys)).verify(), 30],
  'CAR sections': [vector('snapshot/snapshot.car').subarray(0, 120), (bytes) => indexCar(new Blob([bytes])), 300],
  node: [await car.block(car.roots[0]), parseNode],
  age: [object, (bytes) => decrypt(bytes, identities), 200],
  zstd: [await decrypt(object, identities), (bytes) => unpack(bytes, { exactly: list.length })],
  capsule: [vector('snapshot/plain/capsule.txt'), parseCapsule, 200],
  'key file': [vector('snapshot/identity.txt'), readKeyFile, 300],
  'SSH key': [sshKey, (bytes) => sshIdentity('OPENSSH PRIVATE KEY', bytes), 300],
  manifest: [vector('snapshot/plain/manifest.txt'), parseManifest],
  list: [vector('snapshot/plain/list-0.txt'), (bytes) => parseList(bytes, 2)],
  'list of version 1': [vector('snapshot-1/plain/list-0.txt'), (bytes) => parseList(bytes, 1)],
  'path index': [vector('snapshot/plain/paths.txt'), (bytes) => parsePaths(bytes, 0)],
  tar: [vector('snapshot/plain/0-notes.tar').subarray(0, 2560), walkArchive],
  'record of a copy': [utf8('{"v":1,"since":"2026-01-02T03:04:05Z","packs":[["2e",41]]}'), (bytes) => parseRecord('', Buffer.from(bytes).toString())],
  'row of SQLite': [utf8(`INSERT INTO "t"("a") VALUES(-1e5,'it''s',X'00FF',CAST(X'0A' AS TEXT));`), row(sqliteCodec(''))],
  'row of PostgreSQL': [utf8('1\ta\\n\\x41\\101é\t2026-01-02 03:04:05+00\t\\N'), row(postgresCodec('', columns))],
  'row of JSON': [utf8('{"a":1.5,"c":"\\u00e9","b":[{"]":null}],"d":true}'), row(jsonCodec(columns))],
  'name of a file': [utf8('../CON.a\\b: .'), (bytes) => assert.doesNotMatch(safeName(Buffer.from(bytes).toString()), /[/\\:]|[. ]$|^(con(\.|$)|$)/i)],
};

function mutate(valid, random) {
  let bytes = new Uint8Array(valid);
  for (let count = 1 + random(3); count > 0; count--) {
    const [at, other, kind] = [random(bytes.length), random(bytes.length), random(6)];
    if (kind < 3) bytes[at] = [random(256), bytes[at] ^ (1 << random(8)), bytes[other]][kind];
    else if (kind === 3) bytes = concat([bytes.subarray(0, at), bytes.subarray(at + 1 + random(8))]);
    else if (kind === 4) bytes = concat([bytes.subarray(0, at), bytes.subarray(other, other + 1 + random(8)), bytes.subarray(at)]);
    else bytes = bytes.slice(0, Math.max(at, other));
  }
  return bytes;
}

for (const [name, [valid, decode, rounds = 2000]] of Object.entries(targets)) {
  test(`${name}: changed input gives a result or a typed error`, async () => {
    const random = seeded(name.length);
    for (let round = 0; round < rounds; round++) {
      try {
        await decode(mutate(valid, random));
      } catch (error) {
        assert.ok(error instanceof ReadError, `round ${round}: ${error.stack}`);
      }
    }
  });
}
