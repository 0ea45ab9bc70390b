// Runs a server of PostgreSQL that listens only on a socket in a temporary folder.

import { execFileSync } from 'node:child_process';
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

const INSTALLED = '/usr/lib/postgresql';

export class Postgres {
  // The path of a socket must be short.
  #folder = mkdtempSync('/tmp/pg-');
  #programs = join(INSTALLED, String(Math.max(...readdirSync(INSTALLED).map(Number))), 'bin');
  #user = {};
  #count = 0;

  constructor() {
    // The server refuses to run as root.
    if (process.getuid() === 0) {
      const [uid, gid] = ['-u', '-g'].map((option) => Number(execFileSync('id', [option, 'postgres'])));
      this.#user = { uid, gid };
      chownSync(this.#folder, uid, gid);
    }
    this.#run('initdb', '--no-sync', '--auth=trust', '--username=app', '--encoding=UTF8', 'data');
    const options = `-F -c listen_addresses='' -k ${this.#folder}`;
    this.#run('pg_ctl', 'start', '--pgdata=data', '--log=log', '--timeout=300', `--options=${options}`);
  }

  /** Returns the URL of a new database. */
  create() {
    const name = `shop${this.#count++}`;
    this.#run('createdb', `--host=${this.#folder}`, '--username=app', name);
    return `postgres://app@/${name}?host=${this.#folder}`;
  }

  execute(url, input) {
    execFileSync(join(this.#programs, 'psql'), ['-Xq', '-v', 'ON_ERROR_STOP=1', url], { input, env: { LC_ALL: 'C.UTF-8' }, stdio: 'pipe' });
  }

  stop() {
    this.#run('pg_ctl', 'stop', '--pgdata=data', '--mode=immediate', '--timeout=300');
    rmSync(this.#folder, { recursive: true });
  }

  #run(program, ...args) {
    const env = { PATH: process.env.PATH, LC_ALL: 'C.UTF-8' };
    execFileSync(join(this.#programs, program), args, { cwd: this.#folder, env, stdio: 'pipe', ...this.#user });
  }
}
