// Makes databases on the servers in MYSQL_URL and MARIADB_URL, which tests/tests/serve/pages.rs starts.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';

class Mysql {
  constructor(name, variable) {
    this.name = name;
    this.variable = variable;
  }

  /** Returns the URL of a new database. */
  create() {
    const server = process.env[this.variable] ?? assert.fail(`${this.variable} names no server`);
    const name = `db_${randomBytes(6).toString('hex')}`;
    this.execute(server, `CREATE DATABASE ${name} CHARACTER SET utf8mb4`);
    return new URL(`/${name}?no-defaults=1`, server).href;
  }

  execute(url, input) {
    const { hostname, port, username, pathname } = new URL(url);
    const options = ['--no-defaults', '--binary-mode', '--comments', '--default-character-set=utf8mb4', '-h', hostname, '-P', port, '-u', username];
    execFileSync('mariadb', [...options, pathname.slice(1)], { input, env: { PATH: process.env.PATH }, stdio: 'pipe' });
  }
}

export const MYSQL_SERVERS = [new Mysql('MySQL', 'MYSQL_URL'), new Mysql('MariaDB', 'MARIADB_URL')];

/** Adapts a script for SQLite. MySQL ignores REFERENCES in a column, checks each row at once, and reserves the word `lines`. */
export const toMysql = (script) => `SET foreign_key_checks = 0; ${script}`
  .replace(/(\w+)( INT\w*(?: NOT NULL)?) (REFERENCES \w+)/g, '$1$2, FOREIGN KEY ($1) $3 (id)')
  .replace(/\blines\b/g, '`lines`');
