// Measures the reader in Chromium, from file://: the first rows of a large snapshot, and saving everything.
//
//     cargo build --profile dist --locked -p souverain && web/build && npm ci --prefix tests/console
//     unshare -rn node bench/reader.js target/dist/souverain [MIB]
//
// The CAR file has about MIB MiB (1024; at least 256): a fifth is one table, the rest is files of 1 MiB. TMPDIR needs four times that.
// No program can answer the dialog of the browser, so "streamed" discards the bytes. "downloaded" writes them to the disk.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const READER = new URL('../web/dist/reader.html', import.meta.url);
const ROWS_PER_MIB = 1800;
const TIMEOUT_MS = 1_800_000;
const MIB = 1 << 20;

const [program, mebibytes = '1024'] = process.argv.slice(2);
const { chromium } = createRequire(new URL('../tests/console/', import.meta.url))('playwright-core');
const folder = mkdtempSync(join(tmpdir(), 'reader-'));

/** @param {string} script */
const shell = (script) => execFileSync('sh', ['-ec', script], { cwd: folder, encoding: 'utf8', env: { ...process.env, SOUVERAIN_HOME: 'home', PROGRAM: resolve(program) } });

function makeSnapshot() {
  shell(`sqlite3 app.sqlite "CREATE TABLE events AS SELECT value AS id, 'user' || (value % 9973) || '@example.org' AS email,
      datetime(1700000000 + value, 'unixepoch') AS time, value * 0.25 AS amount, hex(randomblob(100)) AS payload
      FROM generate_series(1, ${ROWS_PER_MIB * Number(mebibytes)})"
    mkdir files; head -c ${Math.ceil(Number(mebibytes) * 0.8)}M /dev/urandom | split -b 1M -a 4 - files/
    "$PROGRAM" init -q; "$PROGRAM" export -q sqlite:app.sqlite files --car data.car; rm -r app.sqlite files`);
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

/** @param {any} context */
async function measure(context) {
  const [page] = context.pages();
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(READER.href);
  await page.getByLabel('Key file').setInputFiles(join(folder, 'home/identity.txt'));
  await page.evaluate(instrument);
  let start = performance.now();
  await page.getByLabel('Snapshot file').setInputFiles(join(folder, 'data.car'));
  await page.locator('.rows td').first().waitFor();
  console.log(`first rows: ${Math.round(performance.now() - start)} ms, peak memory ${await peakMemory(context)} MiB`);

  const save = () => page.getByRole('button', { name: 'Save everything' }).click();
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
  makeSnapshot();
  console.log(`page: ${Math.round(statSync(fileURLToPath(READER)).size / 1024)} KiB, CAR file: ${Math.round(statSync(join(folder, 'data.car')).size / MIB)} MiB`);
  const args = ['--host-resolver-rules=MAP * ~NOTFOUND'];
  const options = { args, executablePath: shell('command -v chromium').trim(), locale: 'en-GB', downloadsPath: join(folder, 'downloads') };
  const context = await chromium.launchPersistentContext(join(folder, 'profile'), options);
  await measure(context).finally(() => context.close());
} finally {
  rmSync(folder, { recursive: true, force: true });
}
