// Runs the program in a temporary folder, and opens what it writes.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readKeyFile } from '../snapshot/keys.js';
import { openCar } from '../snapshot/places.js';
import { openSnapshot } from '../snapshot/snapshot.js';
import { loadZstd } from '../snapshot/zstd.js';

await loadZstd();

export const projectPath = (...parts) => join(process.env.PROJECT ?? fileURLToPath(new URL('../../..', import.meta.url)), ...parts);
export const vector = (path) => new Uint8Array(readFileSync(projectPath('tests/vectors', path)));

/** A folder with a home. It is deleted when the process ends. */
export class Scratch {
  constructor() {
    this.folder = mkdtempSync(join(tmpdir(), 'souverain-web-'));
    process.on('exit', () => rmSync(this.folder, { recursive: true, force: true }));
    this.souverain('init');
  }

  path(name) {
    return join(this.folder, name);
  }

  read(name) {
    return new Uint8Array(readFileSync(this.path(name)));
  }

  write(name, content) {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), content, { mode: 0o600 });
  }

  run(program, args, options = {}) {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(PG|MYSQL_|AWS_|SOUVERAIN_)/.test(name)));
    return execFileSync(program, args, { cwd: this.folder, env, encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 28, ...options });
  }

  souverain(...args) {
    return this.run(process.env.SOUVERAIN, ['--home', this.path('home'), '--quiet', ...args]);
  }

  sqlite(name, script) {
    this.run('sqlite3', ['-bail', name], { input: script });
  }

  keys() {
    return readKeyFile(this.read('home/identity.txt'));
  }

  /** Exports to a CAR file, and opens it. */
  async export(car, ...sources) {
    this.souverain('export', ...sources, '--car', car);
    return openBytes(this.read(car), await this.keys());
  }

  /** Returns the files of a folder as a browser lists them. */
  files(name) {
    return readdirSync(this.path(name), { recursive: true })
      .map((path) => `${name}/${path}`)
      .filter((path) => statSync(this.path(path)).isFile())
      .map((path) => ({ path, file: new Blob([this.read(path)]) }));
  }
}

export const openFirst = (place, keys) => openSnapshot(place, place.snapshots[0].root, keys);
export const openBytes = async (car, keys) => openFirst(await openCar(new Blob([car])), keys);
export const tableOf = (snapshot, name) => snapshot.tables.find((table) => table.name === name);

export async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

export const bytesOf = async (chunks) => Buffer.concat(await collect(chunks));
export const textOf = async (download) => (await bytesOf(download.chunks)).toString().replace(/^\uFEFF/, '');

/** Returns a function that gives the same numbers below its argument for the same seed. */
export function seeded(seed) {
  return (limit) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * limit);
  };
}

/** Returns a table as the program writes it, without a last column that the program computes and the reader lacks. */
export function dumpStored(scratch, [car, table, format], computed) {
  const text = scratch.souverain('dump', car, table, '--format', format);
  if (format === 'json') return text.replace(new RegExp(`,"${computed}":[^,"}]*("[^"]*")?}`, 'g'), '}');
  if (!text.split('\n', 1)[0].endsWith(`,${computed}`)) return text;
  return text.replace(/((?:"[^"]*"|[^"\n])*),[^,"\n]*\n/gy, '$1\n');
}
