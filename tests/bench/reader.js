// Measures the reader in Chromium, from file://: questions to a large table, the first rows of a large snapshot, and saving everything.
//
//     cargo build --profile dist --locked -p souverain && agent/web/build && npm ci --prefix tests/console
//     unshare -rn node tests/bench/reader.js target/dist/souverain [MIB [ROWS]]
//
// The questions go to a table of ROWS invoices (1,000,000). Each answer and its time are compared with those of sqlite3, without an index.
// The saved snapshot has about MIB MiB (1024; at least 256): a fifth is one table, the rest is files of 1 MiB.
// TMPDIR needs four times that. 0 leaves a part out. The variable READER names another page.
// No program can answer the dialog of the browser, so "streamed" discards the bytes. "downloaded" writes them to the disk.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const READER = process.env.READER ? pathToFileURL(process.env.READER) : new URL('../../agent/web/dist/reader.html', import.meta.url);
const ROWS_PER_MIB = 1800;
const TIMEOUT_MS = 1_800_000;
const MIB = 1 << 20;

/** @typedef {{ column: string, op: string, text: string, sql: string }} Filter */
/** @type {Filter[]} */
const FILTERS = [
  { column: 'status', op: 'is', text: 'open', sql: "status = 'open'" },
  { column: 'total', op: 'atLeast', text: '1,234.56', sql: 'total >= 1234.56' },
  { column: 'issued', op: 'is', text: 'March 2026', sql: "issued LIKE '2026-03%'" },
  { column: 'note', op: 'contains', text: 'abc', sql: "note LIKE '%abc%'" },
  { column: 'customer_id', op: 'is', text: 'Client 42', sql: "customer_id IN (SELECT id FROM customers WHERE name = 'Client 42')" },
];
/** A second click sorts downwards. Then each row of `number` displaces an earlier one, which is the slowest case. */
const SORTS = ['total ASC', 'number ASC', 'number DESC', 'note ASC'];

const [program, mebibytes = '1024', invoices = '1000000'] = process.argv.slice(2);
const { chromium } = createRequire(new URL('../console/', import.meta.url))('playwright-core');
const folder = mkdtempSync(join(tmpdir(), 'reader-'));

/** @param {string} script */
const shell = (script) => execFileSync('sh', ['-ec', script], { cwd: folder, encoding: 'utf8', env: { ...process.env, SOUVERAIN_HOME: 'home', PROGRAM: resolve(program) } });

function makeInvoices() {
  shell(`sqlite3 shop.sqlite "CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);
      INSERT INTO customers SELECT value, 'Client ' || value FROM generate_series(1, 9973);
      CREATE TABLE invoices (id INTEGER PRIMARY KEY, number TEXT, customer_id INT REFERENCES customers, issued DATETIME, status TEXT,
        total DECIMAL(10, 2), note TEXT);
      INSERT INTO invoices SELECT value, printf('F-%08d', value), 1 + value * 31 % 9973,
        datetime(1700000000 + value * 104729 % 99999989, 'unixepoch'), iif(value % 7, 'paid', 'open'), value * 7919 % 199999 / 100.0,
        'Référence ' || hex(randomblob(8)) FROM generate_series(1, ${Number(invoices)})"
    "$PROGRAM" export -q sqlite:shop.sqlite --car shop.car`);
}

function makeSnapshot() {
  shell(`sqlite3 app.sqlite "CREATE TABLE events AS SELECT value AS id, 'user' || (value % 9973) || '@example.org' AS email,
      datetime(1700000000 + value, 'unixepoch') AS time, value * 0.25 AS amount, hex(randomblob(100)) AS payload
      FROM generate_series(1, ${ROWS_PER_MIB * Number(mebibytes)})"
    mkdir files; head -c ${Math.ceil(Number(mebibytes) * 0.8)}M /dev/urandom | split -b 1M -a 4 - files/
    "$PROGRAM" export -q sqlite:app.sqlite files --car data.car; rm -r app.sqlite files`);
}

/**
 * Returns the peak of resident memory of the process with the page and its workers, in MiB.
 * @param {any} context
 */
async function peakMemory(context) {
  const { processInfo } = await (await context.browser().newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  const pages = /** @type {{type: string, id: number}[]} */ (processInfo).filter(({ type }) => type === 'renderer');
  return Math.round(Math.max(...pages.map(({ id }) => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${id}/status`, 'utf8'))?.[1]))) / 1024);
}

/** Runs in the page. Records the longest pause between two timers, and provides a dialog whose file discards its bytes. */
function instrument() {
  const probe = { stall: 0, bytes: 0 };
  let last = performance.now();
  setInterval(() => {
    probe.stall = Math.max(probe.stall, performance.now() - last);
    last = performance.now();
  }, 4);
  const writable = { write: async (/** @type {ArrayBuffer} */ chunk) => void (probe.bytes += chunk.byteLength), close: async () => {} };
  Object.assign(window, { probe, showSaveFilePicker: async () => ({ name: 'all.zip', createWritable: async () => writable }) });
}

/**
 * Opens a CAR file in a new browser, and passes the page to `measure`.
 * @param {string} car
 * @param {(page: any) => Promise<void>} measure
 */
async function withReader(car, measure) {
  const args = ['--host-resolver-rules=MAP * ~NOTFOUND'];
  const options = { args, executablePath: shell('command -v chromium').trim(), locale: 'en-GB', downloadsPath: join(folder, 'downloads') };
  const context = await chromium.launchPersistentContext(join(folder, `profile-${car}`), options);
  try {
    const [page] = context.pages();
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.goto(READER.href);
    await page.locator('#keyFile').setInputFiles(join(folder, 'home/identity.txt'));
    await page.evaluate(instrument);
    const start = performance.now();
    await page.locator('#snapshotFile').setInputFiles(join(folder, car));
    await page.locator('.rows td').first().waitFor();
    const time = Math.round(performance.now() - start);
    const size = Math.round(statSync(join(folder, car)).size / MIB);
    console.log(`${car}, ${size} MiB: first rows ${time} ms, peak memory ${await peakMemory(context)} MiB`);
    await measure(page);
  } finally {
    await context.close();
  }
}

/**
 * Runs in the page. Clicks, and returns the times until the first rows and the count are drawn.
 * @param {HTMLElement} button
 */
async function clickAndTime(button) {
  /** @type {(selector: string, pattern: RegExp) => Promise<string>} */
  const drawn = async (selector, pattern) => {
    const find = () => pattern.exec(document.querySelector(`#tables ${selector}`)?.textContent ?? '')?.[0];
    while (!find()) await new Promise((resolve) => setTimeout(resolve, 10));
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    return String(find()).replaceAll(',', '');
  };
  const { probe } = Object(window);
  probe.stall = 0;
  const start = performance.now();
  button.click();
  const first = await drawn('.grid:not([aria-busy]) tbody td:nth-child(3)', /F-\d+/);
  const rowsMs = Math.round(performance.now() - start);
  const count = await drawn('.totals .count', /^[\d,]+/);
  return { answer: `${first}|${count}`, rowsMs, countMs: Math.round(performance.now() - start), stallMs: Math.round(probe.stall) };
}

/**
 * @param {string} title
 * @param {any} button asks the question
 * @param {string} sql gives the number of the first invoice, and the count
 */
async function timeQuestion(title, button, sql) {
  const start = performance.now();
  const expected = shell(`sqlite3 shop.sqlite "${sql}"`).trim();
  const sqliteMs = performance.now() - start;
  const { answer, rowsMs, countMs, stallMs } = await button.evaluate(clickAndTime);
  assert.equal(answer, expected, title);
  const times = `first rows ${rowsMs} ms, with the count ${countMs} ms (${(countMs / sqliteMs).toFixed(1)} times sqlite3)`;
  console.log(`${title}: ${times}, longest stall ${stallMs} ms, peak memory ${await peakMemory(button.page().context())} MiB`);
}

/** @param {any} page */
async function measureQuestions(page) {
  // A search by role would itself stall the page.
  const labelled = (/** @type {string} */ label) => page.locator(`#tables button[aria-label^="${label}"]`);
  const settled = () => page.locator('#tables .grid:not([aria-busy])').waitFor();
  await page.locator('#tables .chooser button', { hasText: 'invoices' }).click();
  for (const { column, op, text, sql } of FILTERS) {
    await labelled(`Filter by ${column}`).click();
    await page.locator('#filterOperator').selectOption(op);
    await page.locator('#filterValue').fill(text);
    const counting = `SELECT min(number), count(*) FROM invoices WHERE ${sql}`;
    await timeQuestion(`${column} ${op} ${text}`, page.locator('dialog[open] button.main'), counting);
    await labelled('Remove the filter').click();
    await settled();
  }
  for (const order of SORTS) {
    const sorting = `SELECT number, ${Number(invoices)} FROM invoices ORDER BY ${order}, id LIMIT 1`;
    await timeQuestion(`sort by ${order}`, labelled(`Sort by ${order.split(' ')[0]}`), sorting);
  }
}

/** @param {any} page */
async function measureSaving(page) {
  const context = page.context();
  let start = 0;
  const save = () => page.getByRole('button', { name: 'Save everything (ZIP)' }).click();
  /** @type {(way: string, bytes: number) => Promise<void>} */
  const report = async (way, bytes) => {
    const rate = bytes / 1000 / (performance.now() - start);
    const stall = Math.round(await page.evaluate('probe.stall'));
    console.log(`${way}: ${Math.round(bytes / MIB)} MiB at ${rate.toFixed(1)} MB/s, longest stall ${stall} ms, peak memory ${await peakMemory(context)} MiB`);
  };
  await page.evaluate('probe.stall = 0');
  start = performance.now();
  await save();
  await page.locator('.saves [role=status] .st, .saves .error').first().waitFor();
  await report('streamed', await page.evaluate('probe.bytes'));

  await page.evaluate('probe.stall = 0; showSaveFilePicker = undefined');
  start = performance.now();
  const [download] = await Promise.all([page.waitForEvent('download'), save()]);
  await report('downloaded', statSync(await download.path()).size);
}

try {
  console.log(`page: ${Math.round(statSync(fileURLToPath(READER)).size / 1024)} KiB`);
  shell('"$PROGRAM" init -q');
  if (Number(invoices)) {
    makeInvoices();
    await withReader('shop.car', measureQuestions);
  }
  if (Number(mebibytes)) {
    makeSnapshot();
    await withReader('data.car', measureSaving);
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
