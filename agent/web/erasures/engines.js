// All that the search must know about each engine. It follows `Syntax` and `Features` in store/tables/src/rows.

import { COPY, mysqlCodec, sqliteCodec } from './codec.js';
import { ensureSupported } from './errors.js';
import { mysqlDetails, mysqlKind } from './mysql-types.js';
import { MYSQL_LEXICON, POSTGRES_LEXICON, SQLITE_LEXICON, asciiLower } from './sql.js';

/**
 * @import { Details, Kind } from './domain.js'
 * @import { Lexicon, Token } from './sql.js'
 * @typedef {object} Engine
 * @property {Lexicon} lexicon
 * @property {(sql: string) => string} encoding returns that of the rows, in lower case
 * @property {(table: import('./schema.js').Table, encoding: string) => import('./codec.js').Codec} codec
 * @property {(sql: string, name: string) => Kind} kind takes a type, and its first word without quotes
 * @property {(column: import('./types.js').Column, definition: Token[]) => Details} [details]
 * @property {boolean} [isStrict] a column refuses values of other types
 * @property {boolean} [hasSchemas] names of tables begin with a schema, and can have quotes
 * @property {boolean} [isOneSchema] a database is a single schema with the same name
 * @property {boolean} [hasInlineIndexes] `CREATE TABLE` contains the indexes
 * @property {boolean} [ignoresCase] names of tables that differ only in case are equal
 * @property {string} [internalPrefix] start of the names of the engine's own tables
 * @property {string[]} [rowNumberNames]
 * @property {string} [caselessCollation]
 * @property {string} [unpaddedCollation]
 */

/** @type {[Kind, RegExp][]} */
const SQLITE_KINDS = [
  ['integer', /int/], ['text', /char|clob|text/], ['binary', /blob/], ['decimal', /real|floa|doub|numeric|decimal/],
  ['date', /date|timestamp/], ['boolean', /bool/], ['json', /json/],
];
/** @type {[Kind, RegExp][]} */
const POSTGRES_KINDS = [
  ['text', /^(text|character|bpchar)$/], ['integer', /^(smallint|integer|bigint)$/], ['decimal', /^(numeric|real|double)$/],
  ['date', /^(date|timestamp)$/], ['boolean', /^boolean$/], ['uuid', /^uuid$/], ['json', /^jsonb?$/], ['binary', /^bytea$/], ['ip', /^(inet|cidr)$/],
];

/** @type {Engine} */
const sqlite = {
  lexicon: SQLITE_LEXICON,
  encoding: (sql) => /^PRAGMA encoding='(UTF-16[lb]e)';\n/.exec(sql)?.[1].toLowerCase() ?? 'utf-8',
  codec: sqliteCodec,
  kind: (sql) => SQLITE_KINDS.find(([, parts]) => parts.test(asciiLower(sql)))?.[0] ?? 'any',
  ignoresCase: true,
  internalPrefix: 'sqlite_',
  rowNumberNames: ['rowid', '_rowid_', 'oid'],
  caselessCollation: 'nocase',
  unpaddedCollation: 'rtrim',
};

/** @type {Engine} */
const postgres = {
  lexicon: POSTGRES_LEXICON,
  encoding(sql) {
    const encoding = /^SET client_encoding = '(.*)';$/m.exec(sql)?.[1].toLowerCase();
    ensureSupported(['utf8', 'sql_ascii', undefined].includes(encoding), 'the schema cannot be converted to UTF-8');
    return 'utf-8';
  },
  codec: () => COPY,
  kind(sql, name) {
    if (sql.endsWith(']')) return 'array';
    if (sql.includes('.')) return sql.endsWith('.citext') ? 'text' : 'other';
    return POSTGRES_KINDS.find(([, names]) => names.test(name))?.[0] ?? 'other';
  },
  isStrict: true,
  hasSchemas: true,
};

/** @type {Engine} */
const mysql = {
  lexicon: MYSQL_LEXICON,
  encoding: () => 'utf-8',
  codec: mysqlCodec,
  kind: mysqlKind,
  details: mysqlDetails,
  isStrict: true,
  isOneSchema: true,
  hasInlineIndexes: true,
};

const ENGINES = new Map(Object.entries({ sqlite, postgres, mysql }));

/** @param {string} name */
export function engineNamed(name) {
  ensureSupported(ENGINES.has(name), `this reader does not know the engine ${name}`);
  return /** @type {Engine} */ (ENGINES.get(name));
}
