// Runs `souverain serve` in a temporary directory.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { TIMEOUT_MS } from './browser.js';

const POLL_MS = 100;
const CONFIG = `min-free-space = "1KiB"
alerts.ops = { type = "command", run = ["/bin/true"] }
alerts.on-call = { type = "command", run = ["/bin/false"], severity = "critical" }
`;

export class Server {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'console-')));
  env = { PATH: `${this.folder}:${process.env.PATH}`, HOME: this.folder, SOUVERAIN_HOME: join(this.folder, 'home') };

  /** Starts a server with one home, which stops at the end of a test. */
  static async single(context) {
    const server = new Server();
    context.after(() => server.stop());
    await server.start();
    return server;
  }

  /** Starts a server with an empty directory of tenants, which stops at the end of a test. */
  static async hosted(context) {
    const server = new Server();
    context.after(() => server.stop());
    await server.start('--tenants', `${server.folder}/tenants`);
    return server;
  }

  async start(...options) {
    symlinkSync(realpathSync(process.env.SOUVERAIN), join(this.folder, 'souverain'));
    await this.shell('souverain init && mkdir -m 700 tenants');
    writeFileSync(join(this.folder, 'home/serve.toml'), CONFIG);
    this.child = spawn('souverain', ['serve', '--listen', '127.0.0.1:0', ...options], { cwd: this.folder, env: this.env });
    this.closed = once(this.child, 'close');
    process.on('exit', () => this.child.kill('SIGKILL'));
    let errors = '';
    this.child.stderr.on('data', (text) => (errors += text));
    for await (const line of createInterface({ input: this.child.stdout, signal: AbortSignal.timeout(TIMEOUT_MS) })) {
      if (line.startsWith('http ')) this.url = line.slice(5);
      if (line === 'ready') break;
    }
    this.child.stdout.resume();
    assert.ok(this.url, errors);
    this.env.TOKEN = await this.shell('souverain token create --scope admin --name operator');
  }

  /** Cancels the jobs first, because they would outlive the server. */
  async stop() {
    try {
      const jobs = this.env.TOKEN ? (await this.call('GET', '/jobs')).items : [];
      for (const job of jobs.filter((job) => !job.finished)) {
        await this.send('POST', `/jobs/${job.id}/cancel`);
        await this.waitFor(job);
      }
    } finally {
      this.child?.kill('SIGKILL');
      await this.closed;
      rmSync(this.folder, { recursive: true, maxRetries: 5 });
    }
  }

  async shell(script) {
    return (await promisify(execFile)('sh', ['-ec', script], { cwd: this.folder, env: this.env, timeout: TIMEOUT_MS })).stdout.trim();
  }

  send(method, path, body) {
    const headers = { Authorization: `Bearer ${this.env.TOKEN}`, 'Content-Type': 'application/json', Connection: 'close' };
    return fetch(`${this.url}/api/v1${path}`, { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(TIMEOUT_MS) });
  }

  async call(...request) {
    const response = await this.send(...request);
    const text = await response.text();
    assert.ok(response.ok, text);
    return text && JSON.parse(text);
  }

  async waitFor(job) {
    await (await this.send('GET', `/jobs/${job.id}/events`)).text();
  }

  /** Asks again until `isReady` returns true. */
  async until(isReady) {
    for (const signal = AbortSignal.timeout(TIMEOUT_MS); !await isReady(); await setTimeout(POLL_MS)) signal.throwIfAborted();
  }

  /** Writes identity.txt, and returns its public key. */
  newKey() {
    return this.shell('age-keygen -o identity.txt; age-keygen -y identity.txt');
  }

  /** Saves a plan, and waits for one run of it. */
  async runPlan(tenant, plan, settings) {
    await this.call('PUT', `/tenants/${tenant}/plans/${plan}`, settings);
    await this.waitFor(await this.call('POST', `/tenants/${tenant}/jobs`, { command: 'run', plan }));
  }

  /** Creates shop.db with its map. `persons` has the id of the tenant for each address. The law requires keeping invoices. */
  addShop(persons) {
    const users = Object.entries(persons).map(([address, tenant]) => `(NULL, ${tenant}, '${address}')`);
    return this.shell(`sqlite3 shop.db "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
      CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id NOT NULL REFERENCES tenants, email TEXT); INSERT INTO users VALUES ${users};
      CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id NOT NULL REFERENCES users); INSERT INTO orders SELECT id, id FROM users;
      CREATE TABLE invoices (id INTEGER PRIMARY KEY, user_id NOT NULL REFERENCES users); INSERT INTO invoices SELECT id, id FROM users"
      map=$(souverain subject map sqlite:shop.db)
      sed -i '/^tenant = /d; 1i tenant = "tenants.id"' "$map"
      sed -i '/^\\[personal.invoices]/a erase = "keep"\\nground = "Commercial Code, L123-22"\\nuntil = "2099-12-31"' "$map"`);
  }

  /** Adds three tenants with five plans. The plan `nightly` of lumen-dental succeeds once, and then gets a wrong path. */
  async addTenants() {
    const recipient = await this.shell(`mkdir -p data/uploads; echo contract > data/uploads/contract.txt; touch data/uploads/draft.tmp
      sqlite3 data/app.db 'CREATE TABLE orders AS SELECT value FROM generate_series(1, 4210); CREATE TABLE "it'\\''s new" AS SELECT 7 AS n'
      age-keygen -o identity.txt; age-keygen -y identity.txt`);
    const [files, database] = [`${this.folder}/data/uploads`, `sqlite:${this.folder}/data/app.db`];
    // No scheduled run may start during the tests.
    const schedule = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
    const plan = { schedule, max_age: '26h', whole_database: true, export: { exclude: ['*.tmp'] } };
    for (const name of ['lumen-dental', 'nordwind-cargo', 'papeterie-huet']) {
      const settings = { roots: [`${this.folder}/data`], quota: { bytes: 2 ** 40 } };
      await this.call('POST', '/tenants', { name, recipients: [recipient], settings });
      await this.runPlan(name, 'nightly', { ...plan, sources: [files, database] });
    }
    await this.runPlan('lumen-dental', 'uploads', { ...plan, sources: [files] });
    await this.runPlan('nordwind-cargo', 'orders', { ...plan, sources: [files, database] });
    await this.runPlan('lumen-dental', 'nightly', { ...plan, sources: [`${this.folder}/data/uplods`] });
    await this.call('POST', '/tokens', { name: 'grafana', scopes: ['metrics'], expires_in: '30d' });
    await this.call('POST', '/channels/ops/test');
    await this.send('POST', '/channels/on-call/test');
  }
}
