// Starts Chromium, and finds the files of the project.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { chromium } from 'playwright-core';

export const TIMEOUT_MS = 120_000;
export const projectPath = (...parts) => join(process.env.PROJECT, ...parts);

export function launch() {
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  const onlyLoopback = '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost';
  const args = ['--font-render-hinting=none', '--disable-lcd-text', '--disable-gpu', onlyLoopback];
  return chromium.launch({ executablePath, args, timeout: TIMEOUT_MS });
}

/** Opens a page in a new profile. Adds its exceptions and its violations of the content security policy to `problems`. */
export async function newPage(browser, problems = []) {
  const page = await browser.newPage({ viewport: { width: 1440, height: 960 }, locale: 'en-GB', timezoneId: 'UTC' });
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on('pageerror', (error) => problems.push(error.stack));
  await page.addInitScript(() => addEventListener('securitypolicyviolation', (event) => reportError(new Error(event.violatedDirective))));
  return page;
}
