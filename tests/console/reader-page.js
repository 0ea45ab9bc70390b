// Makes snapshots with the program, and drives the reader from file://.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import axe from 'axe-core';
import { launch, TIMEOUT_MS } from './browser.js';

export const DESKTOP = { viewport: { width: 1440, height: 960 }, locale: 'en-GB' };
export const PHONE = { viewport: { width: 360, height: 740 }, locale: 'fr-FR', colorScheme: 'dark', isMobile: true, hasTouch: true };
export const KEY = 'home/identity.txt';

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'reader-')));
export const environment = { PATH: `${folder}:${process.env.PATH}`, HOME: folder, SOUVERAIN_HOME: join(folder, 'home'), LANG: 'C.UTF-8' };
export const path = (name) => resolve(folder, name);
export const problems = [];
let browser;

export async function shell(script) {
  return (await promisify(execFile)('sh', ['-ec', script], { cwd: folder, env: environment, timeout: TIMEOUT_MS })).stdout.trim();
}

/** Starts the browser, and runs `prepare` in a new home. After each test, closes its pages and fails it if they had a problem. */
export function setUp(prepare) {
  before(async () => {
    symlinkSync(realpathSync(process.env.SOUVERAIN), path('souverain'));
    browser = await launch();
    await shell('souverain init && souverain reader reader.html');
    // READER names a page that the program does not have yet.
    if (process.env.READER) copyFileSync(process.env.READER, path('reader.html'));
    await prepare();
  });
  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()));
    assert.deepEqual(problems.splice(0), []);
  });
  after(async () => {
    await browser?.close();
    rmSync(folder, { recursive: true, maxRetries: 5 });
  });
}

export class Reader {
  /** Opens a page in a new profile. An exception, a violation of the policy, and a request to any host but `host` are problems. */
  static async start(device = DESKTOP, { host, url = pathToFileURL(path('reader.html')).href } = {}) {
    const context = await browser.newContext({ ...device, timezoneId: 'UTC' });
    context.setDefaultTimeout(TIMEOUT_MS);
    context.on('weberror', (error) => problems.push(error.error().stack));
    context.on('request', (request) => {
      if (/^(http|ws)/.test(request.url()) && new URL(request.url()).origin !== host) problems.push(`request to ${request.url()}`);
    });
    await context.addInitScript(() => addEventListener('securitypolicyviolation', (event) => reportError(new Error(event.violatedDirective))));
    const page = await context.newPage();
    await page.goto(url);
    return new Reader(page);
  }

  /** Opens a snapshot in English, and waits until all its blocks are checked. */
  static async open(snapshot, key = KEY) {
    const reader = await Reader.start();
    await reader.choose('Snapshot file', snapshot);
    await reader.choose('Key file', key);
    await reader.verdict('is intact.');
    return reader;
  }

  constructor(page) {
    this.page = page;
  }

  field = (label) => this.page.getByLabel(label, { exact: true });
  button = (name) => this.page.getByRole('button', { name, exact: true });
  choose = (label, file) => this.field(label).setInputFiles(path(file));
  verdict = (hasText) => this.page.locator('h1', { hasText }).waitFor();
  sees = (text) => this.page.getByText(text).filter({ visible: true }).first().waitFor();
  alert = (hasText) => this.page.getByRole('alert').filter({ hasText }).waitFor();
  cell = (name) => this.page.getByRole('cell', { name, exact: true }).first().waitFor();
  rows = () => this.page.locator('.rows tbody tr').evaluateAll((rows) => {
    return rows.map((row) => [...row.querySelectorAll('td:not(.opener)')].map((cell) => cell.textContent));
  });

  async submit(label, text) {
    await this.field(label).fill(text);
    await this.field(label).press('Enter');
  }

  /** Presses a button, and returns the name and the path of the file that it downloads. */
  async save(name) {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.button(name).click()]);
    const file = await download.path();
    return { name: download.suggestedFilename(), file, text: readFileSync(file, 'utf8') };
  }

  async drop(...names) {
    await this.page.locator('h1').waitFor();
    const files = names.map((name) => [name.split('/').at(-1), readFileSync(path(name), 'latin1')]);
    await this.page.evaluate((files) => {
      const dataTransfer = new DataTransfer();
      for (const [name, bytes] of files) dataTransfer.items.add(new File([Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))], name));
      document.body.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
    }, files);
  }

  async checkAccessibility() {
    if (!await this.page.evaluate(() => 'axe' in globalThis)) await this.page.evaluate(axe.source);
    problems.push(...await this.page.evaluate(async (width) => {
      const { violations } = await axe.run({ preload: false, resultTypes: ['violations'] });
      const wide = document.documentElement.scrollWidth > width ? ['the page scrolls sideways'] : [];
      return [...violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), ...wide];
    }, this.page.viewportSize().width));
  }
}
