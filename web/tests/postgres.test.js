import assert from 'node:assert/strict';
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { saveTable } from '../save/downloads.js';
import { Scratch, tableOf, textOf } from './support.js';

const scratch = new Scratch();
const version = Math.max(...readdirSync('/usr/lib/postgresql').map(Number));
// The user of the server may have no access to TMPDIR, and the path of a socket must be short.
const folder = mkdtempSync('/tmp/souverain-web-');
// The server refuses to run as root.
const owner = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : {};
const server = (program, ...args) =>
  scratch.run(`/usr/lib/postgresql/${version}/bin/${program}`, ['-D', `${folder}/data`, ...args], { ...owner, cwd: folder });
const url = (database) => `postgres://postgres@/${database}?host=${folder}`;
const psql = (database, input) => scratch.run('psql', ['-X', '-v', 'ON_ERROR_STOP=1', `${url(database)}&client_encoding=UTF8`], { input });

process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
if (owner.uid) chownSync(folder, owner.uid, owner.gid);
server('initdb', '--no-sync', '--auth=trust', '--username=postgres', '--encoding=UTF8', '--locale=C');
server('pg_ctl', 'start', '--timeout=300', '--log', `${folder}/log`, '-o', `-k ${folder} -c listen_addresses= -c fsync=off`);
after(() => server('pg_ctl', 'stop', '--timeout=300', '--mode=immediate'));

test('the CSV and JSON of all kinds of values are those of the program', async () => {
  psql('postgres', String.raw`
    CREATE TABLE kinds (id bigint, amount numeric(30, 4), ratio float8, ok boolean, note text, content bytea, at timestamptz, local timestamp(3),
      day date, details jsonb, tags text[], twice numeric GENERATED ALWAYS AS (2 * amount) STORED);
    INSERT INTO kinds VALUES
      (9223372036854775807, 12345678901234567890.1200, 1e300, true, E'a\tb\nc\\N "é" \b', '\x00ff', '2026-01-02 03:04:05.6+00', '2026-01-02 03:04:05',
        '0044-03-15 BC', '{"a": [1.10, "\n"]}', '{a,NULL,"b c"}'),
      (-1, 'NaN', 'Infinity', false, '', '', 'infinity', '0044-03-15 12:00 BC', NULL, '"text"', '{}'),
      (NULL, NULL, NULL, NULL, '\N', NULL, NULL, NULL, NULL, NULL, NULL);
    CREATE TABLE bare (); INSERT INTO bare DEFAULT VALUES;`);
  const snapshot = await scratch.export('kinds.car', url('postgres'));
  for (const format of ['csv', 'json']) {
    assert.equal(await textOf(saveTable(tableOf(snapshot, 'public.kinds'), format)), scratch.souverain('dump', 'kinds.car', 'kinds', '--format', format));
  }
  assert.deepEqual((await tableOf(snapshot, 'public.bare').page()).rows, [[]]);
  assert.deepEqual((await snapshot.verify()).damage, []);
});

const encodings = [
  ['LATIN1', '', String.raw`('\xe9')`, ['é']],
  ['WIN1252', '', String.raw`('\x80'), ('\x6181')`, ['€', 'a\\x81']],
  // A byte without a character in the schema keeps the whole snapshot in the encoding of the database.
  ['WIN1251', String.raw`COMMENT ON TABLE texts IS E'\x98';`, String.raw`('\xdf')`, ['Я']],
  ['SQL_ASCII', '', String.raw`('\xc3a9'), ('\xe9')`, ['é', new Uint8Array([0xe9])]],
];
for (const [encoding, schema, values, expected] of encodings) {
  test(`text in ${encoding} is decoded`, async () => {
    const name = encoding.toLowerCase();
    psql('postgres', `CREATE DATABASE ${name} ENCODING '${encoding}' TEMPLATE template0`);
    psql(name, `CREATE TABLE texts (a text); ${schema} INSERT INTO texts SELECT convert_from(b::bytea, '${encoding}') FROM (VALUES ${values}) v(b)`);
    assert.deepEqual((await (await scratch.export(`${name}.car`, url(name))).tables[0].page()).rows.flat(), expected);
  });
}
