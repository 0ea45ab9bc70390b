// Seeded random values of the types of each engine, and their comparison with those of the program. SEED chooses others.

import assert from 'node:assert/strict';
import { saveTable } from '../save/downloads.js';
import { valueText } from '../snapshot/values.js';
import { collect, dumpStored, seeded, textOf } from './support.js';

const ROWS = 200;
const PIECES = [
  ...'aZ09 \'"`\\,;()%_=-{}\t\n\r\b\v\f\x1a\x7fé€😀\u00a0\u2028\ufeff\ufffd\uffff', 'NULL', '\\N', '\\.', '\\x41', ');', "X'", '1e5', ' BC',
];
const EDGES = [0, 5e-324, 1e-300, 1e-290, 2 ** -1022, 1e-15, 1e-5, 1e-4, 0.1 + 0.2, 1e15, 2 ** 53, 1e16, 1e21, 1e23, Number.MAX_VALUE];

const below = seeded(Number(process.env.SEED ?? 1));
const pick = (list) => list[below(list.length)];
const some = (count, make) => Array.from({ length: count }, make);
const anyOf = (...makers) => () => pick(makers)();
const oneOf = (...values) => () => pick(values);
const padded = (number, length = 2) => String(number).padStart(length, '0');
const digits = (count) => some(count, () => below(10)).join('');
const bytes = (count = below(9)) => Buffer.from(some(count, () => below(256)));
const hex = (count) => bytes(count).toString('hex');
const text = () => some(below(6), () => pick(PIECES)).join('');
const unsigned = (bits) => () => BigInt.asUintN(pick([bits, below(bits)]), pick([-1n, bytes(8).readBigUInt64BE()]));
const signed = (bits) => () => BigInt.asIntN(bits, unsigned(bits)());
const decimal = (whole, scale) => () => `${pick(['', '-'])}${BigInt(digits(below(whole)))}.${digits(1 + below(scale))}`;
const scaled = (exponentMax) => () => Number(`${decimal(2, 17)()}e${below(2 * exponentMax) - exponentMax}`);
const double = anyOf(scaled(20), scaled(308), () => pick([1, -1]) * pick(EDGES), () => 2 ** -1074 * below(2 ** 32) * 2 ** below(90));
const day = (first = 1, years = 9998) => `${padded(first + below(years), 4)}-${padded(1 + below(12))}-${padded(1 + below(28))}`;
const time = () => `${padded(below(24))}:${padded(below(60))}:${padded(below(60))}${pick(['', `.${digits(1 + below(6))}`])}`;
const moment = (...years) => `${day(...years)} ${time()}`;
const address = () => bytes(4).join('.');
const scalar = anyOf(() => JSON.stringify(text()), decimal(25, 25), scaled(30), oneOf('true', 'false', 'null'));
const json = anyOf(scalar, () => `[${scalar()}, ${scalar()}]`, () => `{${JSON.stringify(text())}:\t[${scalar()}] }`);
const quoted = (value) => `'${String(value).replaceAll("'", "''")}'`;
const blob = () => `X'${hex()}'`;

/** Returns a script for the table `t`. `types` has a function for each type, which makes a value for `toSql`. */
function script(types, toSql = String) {
  const row = () => Object.values(types).map((make) => (below(12) ? toSql(make()) : 'NULL'));
  return `CREATE TABLE t (${Object.keys(types).map((type, at) => `c${at} ${type}`)});
    INSERT INTO t VALUES ${some(ROWS, () => `(${row()})`).join(',\n')};`;
}

export function sqliteScript(encoding) {
  const real = anyOf(double, double, oneOf('9e999', '-9e999', '-0.0'));
  const anyText = anyOf(() => quoted(text()), () => `${quoted(text())} || char(0)`, () => `CAST(${blob()} AS TEXT)`);
  const any = anyOf(real, signed(64), decimal(9, 3), anyText, blob, () => quoted(moment()), () => quoted(json()));
  const loose = ['', 'integer', 'numeric', 'decimal(10, 2)', 'boolean', 'datetime', 'json', 'blob', 'text'].map((type) => [type, any]);
  return `PRAGMA encoding = '${encoding}'; ${script({ real, ...Object.fromEntries(loose) })}`;
}

export function postgresScript() {
  const special = oneOf('NaN', 'Infinity', '-Infinity', '-0');
  const instant = anyOf(moment, () => moment(9999, 280000), () => `${moment(1, 4000)} BC`, oneOf('infinity', '-infinity'));
  const element = (make) => (below(4) ? `"${String(make()).replace(/["\\]/g, '\\$&')}"` : 'NULL');
  const array = (make) => () => `{${some(below(3), () => element(make))}}`;
  const points = (count) => () => some(count, (_, at) => `(${at},${scaled(9)()})`).join();
  const types = {
    int2: signed(16), int4: signed(32), int8: signed(64), oid: unsigned(32), xid8: unsigned(64), money: decimal(9, 2),
    numeric: anyOf(decimal(50, 50), double, special), 'numeric(12, 2)': decimal(9, 4), amount: decimal(9, 2),
    float4: anyOf(scaled(30), special), float8: anyOf(double, double, special), boolean: oneOf('t', 'f'),
    text, 'varchar(30)': text, 'char(30)': text, name: text, '"char"': text, bytea: () => `\\x${hex()}`, mood: oneOf('', '1', 'a\tb'),
    date: instant, timestamp: instant, timestamptz: instant, 'timestamptz(2)': instant, time, timetz: () => `${time()}-03:30`,
    interval: () => `${signed(8)()} mons ${signed(8)()} days ${time()}`, json: () => `${json()}${pick(['', '\r\n'])}`, jsonb: json,
    uuid: () => hex(16), inet: address, cidr: address, macaddr: () => hex(6), varbit: () => unsigned(20)().toString(2),
    xml: () => `<a>\n${hex()}</a>`, tsvector: hex, point: points(1), box: points(2), polygon: points(3), pg_lsn: () => `1/${hex(2)}`,
    numrange: () => `[${double()},)`, tstzrange: () => `[${moment()},)`, pair: () => `(${below(9)},${element(text)})`,
    'text[]': array(text), 'numeric(12, 2)[]': array(decimal(9, 2)), 'timestamp(3)[]': array(instant), 'jsonb[]': array(json),
  };
  return `CREATE DOMAIN amount AS numeric; CREATE TYPE mood AS ENUM ('', '1', 'a\tb'); CREATE TYPE pair AS (a int, b text);
    ${script(types, quoted)}`;
}

export function mysqlScript(isMariadb) {
  const string = (make) => () => `_utf8mb4 X'${Buffer.from(String(make())).toString('hex')}'`;
  const anyText = string(() => text() + pick(['', '\0']));
  const anyMoment = string(anyOf(moment, moment, oneOf('0000-00-00', '2026-00-01 01:00', '2026-02-31')));
  const types = {
    boolean: signed(8), smallint: signed(16), mediumint: signed(24), int: signed(32), bigint: signed(64), 'bigint unsigned': unsigned(64),
    'int(8) zerofill': unsigned(32), 'decimal(65, 30)': decimal(35, 30), 'decimal(9, 2) zerofill': decimal(7, 2), 'bit(64)': unsigned(64),
    float: scaled(38), double, 'double(12, 3)': decimal(9, 3), year: () => pick([0, 1901 + below(255)]),
    date: anyMoment, datetime: anyMoment, 'datetime(6)': anyMoment, 'timestamp(3) NULL': string(() => moment(1960, 77)),
    'time(6)': string(() => pick(['', '-', '7']) + time()), json: string(json), point: () => `point(${double()}, ${double()})`,
    'char(30)': anyText, 'varchar(30)': anyText, longtext: anyText, 'text CHARSET utf16': anyText, 'text CHARSET cp1250': blob,
    'text CHARSET latin1': blob, 'binary(8)': blob, 'varbinary(30)': anyText, blob,
    "enum('', '0', 'it''s')": () => below(4), "set('1', 'b')": () => below(4),
    ...(isMariadb && { uuid: string(() => hex(16)), inet6: () => `X'${hex(16)}'`, inet4: string(address) }),
  };
  return `SET sql_mode = 'ALLOW_INVALID_DATES'; ${script(types)}`;
}

export const jsonObjects = () => some(ROWS, () => `{${['a', 'é', 'c\\"'].filter(() => below(5)).map((name) => `"${name}":${json()}`)}}`);
export const csvText = () => `a,b,c\n${some(ROWS, () => `"${text().replaceAll('"', '""')}",${pick(['', double()])},${day()}\n`).join('')}`;

/** Compares the text of each value with the program's CSV, and its kind with the program's JSON. Returns the snapshot. */
export async function assertSameValues(scratch, source) {
  const car = `${hex(8)}.car`;
  const snapshot = await scratch.export(car, source);
  const [table] = snapshot.tables;
  const dump = (format) => dumpStored(scratch, [car, table.name, format], 'due');
  const values = (await collect(table.rows())).flat(2).map(valueText);
  const cells = [...dump('csv').matchAll(/(?:"((?:[^"]|"")*)"|([^,\n]+))?[,\n]/gy)].slice(table.columns.length);
  assert.deepEqual([values.length, cells.length], Array(2).fill(ROWS * table.columns.length));
  for (const [at, [, inQuotes, plain = null]] of cells.entries()) assert.equal(values[at], inQuotes?.replaceAll('""', '"') ?? plain);
  const lines = (await textOf(saveTable(table, 'json'))).split('\n');
  for (const [at, line] of dump('json').split('\n').entries()) assert.deepEqual(lines[at].split(',"'), line.split(',"'));
  return snapshot;
}
