// The engines whose tables this reader knows.

/** @import { Codec } from './cells.js' */
/** @import { Column } from './types.js' */
import { mysqlCodec } from './mysql.js';
import { postgresCodec } from './postgres.js';
import { sqliteCodec } from './sqlite.js';

/**
 * @typedef {object} SqlEngine An engine whose streams form a script.
 * @property {(before: string, columns: Column[]) => Codec} codec takes the beginning of the script
 * @property {string} loadCommand loads the script into an empty database
 */

/** @type {Map<string, SqlEngine>} */
export const SQL_ENGINES = new Map(Object.entries({
  sqlite: { codec: sqliteCodec, loadCommand: 'sqlite3 -bail DB < SCRIPT' },
  postgres: { codec: postgresCodec, loadCommand: 'psql -v ON_ERROR_STOP=1 -f SCRIPT DB' },
  mysql: { codec: mysqlCodec, loadCommand: 'mysql --binary-mode --comments --max-allowed-packet=1G DB < SCRIPT' },
}));

export const TABLE_ENGINES = [...SQL_ENGINES.keys(), 'csv', 'jsonl', 'json'];
