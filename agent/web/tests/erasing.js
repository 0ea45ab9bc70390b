// Erases persons with the program, and compares its restores with the result of agent/web/erasures.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { applyErasures, parseErasures } from '../erasures/index.js';
import { decrypt } from '../snapshot/age.js';
import { cidBytes } from '../snapshot/cid.js';
import { Scratch, bytesOf, openBytes } from './support.js';

// Each scratch folder has a listener.
process.setMaxListeners(100);

export const ALICE = 'alice@example.org';

/** A service with one database, which is SQLite unless there is a `server`. */
export class Service extends Scratch {
  #count = 0;

  constructor(script, { map, server } = {}) {
    super();
    this.server = server;
    this.url = server?.create() ?? 'sqlite:shop.sqlite';
    this.sql(script);
    this.mapFile = this.souverain('subject', 'map', this.url).trim();
    if (map) this.setMap(map);
  }

  sql(script) {
    if (this.server) this.server.execute(this.url, script);
    else this.sqlite('shop.sqlite', script);
  }

  setMap(text) {
    writeFileSync(this.mapFile, `${/^database = .*$/m.exec(readFileSync(this.mapFile, 'utf8'))[0]}\n${text}`);
  }

  /** Returns the name of a new CAR file. */
  snapshot(...options) {
    const car = `snapshot-${this.#count++}.car`;
    this.souverain('export', this.url, '--car', car, ...options);
    return car;
  }

  /** Adds tenants with the key of this home, and returns a CAR file with the delivery of each. */
  deliver(ids, ...options) {
    const recipient = /^age1.*/m.exec(readFileSync(this.path('home/recipients.txt'), 'utf8'))[0];
    this.hasTenants = true;
    for (const id of ids) this.hosting('tenant', 'add', `t-${id}`, '--id', id, '--to', recipient);
    this.hosting('export', this.url, ...options);
    for (const id of ids) this.run(process.env.SOUVERAIN, ['--home', `tenants/t-${id}`, 'car', 'export', 'latest', `${id}.car`]);
    return ids.map((id) => ({ car: `${id}.car`, list: `tenants/t-${id}/subjects/erasures.txt` }));
  }

  hosting(...args) {
    return this.attempt('--home', 'home', ...args).succeeded();
  }

  attempt(...args) {
    const env = { PATH: process.env.PATH, HOME: this.folder, ...(this.hasTenants && args[1] === 'home' && { SOUVERAIN_TENANTS: 'tenants' }) };
    const result = spawnSync(process.env.SOUVERAIN, args, { cwd: this.folder, env, encoding: 'utf8' });
    return { ...result, succeeded: () => assert.equal(result.status, 0, result.stderr + result.stdout) ?? result };
  }

  /** Accepts a failure that only says that some work is left. */
  erase(who, ...options) {
    const { stderr, stdout } = this.attempt('--home', 'home', '--json', 'subject', 'erase', who, '--yes', ...options);
    assert.match(stdout, /"subject_erased"/, stderr + stdout);
  }

  /** Returns the arguments of `applyErasures`. */
  async open(car, list = 'home/subjects/erasures.txt') {
    const keys = await this.keys();
    const snapshot = await openBytes(this.read(car), keys);
    const { manifest } = snapshot;
    const input = {
      root: cidBytes(snapshot.root),
      version: manifest.version,
      snapshot: manifest,
      sources: manifest.sources,
      streams: manifest.streams,
      read: (stream) => snapshot.read(manifest.streams[stream]),
      paths: (number) => snapshot.trees.find(({ stream }) => stream.number === number).paths(),
      decrypt: (file) => decrypt(file, keys.identities),
    };
    return { snapshot, entries: parseErasures(this.read(list)), input };
  }

  /** Returns the result of the reader, with the lines of each table. */
  async apply(car, list) {
    const { snapshot, entries, input } = await this.open(car, list);
    const applied = await applyErasures(entries, input);
    return { ...applied, lines: await linesOf(snapshot, applied.changes), codes: [...applied.warnings, ...applied.notes].map(({ code }) => code) };
  }

  /** Returns the lines and the warnings that `import` gives in a home that knows nothing about the database. */
  async restore(car, list = 'home/subjects/erasures.txt') {
    const copy = `restored-${this.#count++}.car`;
    if (!this.hasOtherHome) this.attempt('--home', 'other', 'init', '--recipient-only', '--to', 'home/recipients.txt').succeeded();
    this.hasOtherHome = true;
    const target = this.server?.create() ?? `sqlite:${copy}.sqlite`;
    const options = ['--identity', 'home/identity.txt', '--erasures', list, '--into', target, '--trust-snapshot'];
    const { stdout, stderr, status } = this.attempt('--home', 'other', '--json', 'import', car, ...options);
    const objects = `${stdout}${stderr}`.split('\n').filter((line) => line.startsWith('{')).map((line) => JSON.parse(line));
    const warnings = objects.filter(({ code }) => code === 'erasure-incomplete').map(({ warning }) => warning);
    assert.equal(status, warnings.length ? 4 : 0, stderr + stdout);
    this.attempt('--home', 'other', 'export', target, '--car', copy).succeeded();
    const uncertain = objects.filter(({ code }) => code === 'erasure-uncertain')
      .map(({ warning }) => /rows of (.*) that are left .*agrees: (\d+);/.exec(warning).slice(1).join());
    return { lines: await linesOf(await openBytes(this.read(copy), await this.keys()), new Map()), warnings, uncertain };
  }

  /** Asserts that the reader gives the rows and the warnings of the program. Returns its result. */
  async compare(car, list, adjust = (line) => line) {
    const [applied, restored] = [await this.apply(car, list), await this.restore(car, list)];
    const adjusted = ({ lines }) => Object.fromEntries(Object.entries(lines).map(([table, rows]) => [table, rows.map(adjust)]));
    assert.deepEqual(applied.refusals, []);
    assert.deepEqual(adjusted(applied), adjusted(restored));
    // Only the reader warns of unclassified tables.
    assert.deepEqual(applied.warnings.filter(({ code }) => code !== 'unclassified').map(({ text }) => text), restored.warnings);
    assert.deepEqual(applied.uncertain.map(({ table, rows }) => `${table},${rows}`).sort(), restored.uncertain.sort());
    return applied;
  }
}

/** Returns the numbers of the deleted and of the overwritten rows, and the codes of the warnings. */
export const summary = ({ deleted, overwritten, codes }) => [deleted, overwritten, ...codes];

async function linesOf(snapshot, changes) {
  const tables = {};
  for (const stream of snapshot.manifest.streams.filter(({ kind, rows }) => kind === 'table' && rows > 0)) {
    const lines = (await bytesOf(snapshot.read(stream))).subarray(stream.head, stream.bytes - stream.tail).toString().split(/(?<=\n)/);
    const changed = changes.get(stream.number) ?? new Map();
    const rows = lines.flatMap((line, position) => (changed.has(position) ? changed.get(position) && Buffer.from(changed.get(position)).toString() : line) ?? []);
    if (rows.length > 0) tables[stream.name] = rows.sort();
  }
  return tables;
}
