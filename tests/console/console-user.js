// Operates the console as a user does, in either language. Tests name the controls by their English texts.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { after, before, test } from 'node:test';
import axe from 'axe-core';
import { launch, newPage, projectPath } from './browser.js';
import { CHANGED_CELLS_MAX, capture, changedCells } from './screenshots.js';

export const DESKTOP = { name: 'in English on a desktop', language: 'en', viewport: { width: 1440, height: 960 } };
export const PHONE = { name: 'in French on a phone', language: 'fr', viewport: { width: 360, height: 740 } };

const catalogue = projectPath('agent/web/console/catalogue');
const load = async (name) => (await import(`data:text/javascript,${encodeURIComponent(readFileSync(`${catalogue}/${name}`, 'utf8'))}`)).default;
const FRENCH = Object.assign({}, ...await Promise.all(readdirSync(catalogue).map(load)));

let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

/** Defines a test for each device. `body` gets a user with a new profile. */
export function story(title, body, devices = [DESKTOP, PHONE]) {
  for (const device of devices) {
    test(`${title}, ${device.name}`, async (context) => {
      const problems = [];
      const page = await newPage(browser, problems);
      context.after(async () => {
        await page.unrouteAll({ behavior: 'ignoreErrors' });
        await page.context().close();
      });
      await page.setViewportSize(device.viewport);
      await page.addInitScript((language) => localStorage.setItem('language', language), device.language);
      await body(new User(page, device.language, problems), context);
      assert.deepEqual(problems, []);
    });
  }
}

class User {
  constructor(page, language, problems) {
    Object.assign(this, { page, language, problems });
  }

  /** Translates a text. Of a text with a plural, the singular is enough. */
  say(english, values = {}) {
    const key = english in FRENCH ? english : Object.keys(FRENCH).find((text) => text.startsWith(`${english}|`));
    assert.ok(key, `the catalogue lacks "${english}"`);
    const forms = (this.language === 'fr' ? FRENCH[key] : key).split('|');
    return (values.n > 1 ? forms.at(-1) : forms[0]).replace(/\{(\w+)\}/g, (_, name) => values[name]);
  }

  get dialog() {
    return this.page.getByRole('dialog').last();
  }

  async logIn(server, address, token = server.env.TOKEN) {
    await this.page.goto(server.url);
    await this.page.evaluate(() => sessionStorage.clear());
    await this.page.reload();
    await this.page.locator('input[name=token]').fill(token);
    await this.page.keyboard.press('Enter');
    await this.page.locator('main:not([data-screen=""])[aria-busy=false]').waitFor();
    await this.show(address);
  }

  /** Opens a screen, and waits for its content. */
  async show(address) {
    await this.page.evaluate((hash) => location.hash === hash || new Promise((resolve) => {
      addEventListener('hashchange', () => resolve(true), { once: true });
      location.assign(hash);
    }), `#${address}`);
    await this.page.locator(`main[data-screen=${address.split('?')[0]}][aria-busy=false]`).waitFor();
  }

  refresh() {
    return this.page.evaluate(() => dispatchEvent(new Event('refresh')));
  }

  button(english, values, parent = this.page) {
    return parent.getByRole('button', { name: this.say(english, values), exact: true });
  }

  /** Presses a button of the screen. */
  press(english, values) {
    return this.button(english, values, this.page.locator('main')).click();
  }

  /** Presses a button of the dialog. */
  choose(english) {
    return this.button(english, {}, this.dialog).click();
  }

  /** Presses a button of the dialog, and waits until no dialog is open. */
  async confirm(english) {
    await this.choose(english);
    await this.page.locator('dialog').last().waitFor({ state: 'detached' });
  }

  field(english, values) {
    const label = this.page.locator('span:first-child').and(this.page.getByText(this.say(english, values), { exact: true }));
    return this.dialog.locator('label', { has: label }).locator('input, select, textarea');
  }

  /** Fills in the fields with these labels. */
  async fill(fields) {
    for (const [english, text] of Object.entries(fields)) await this.field(english).fill(text);
  }

  unfold(english) {
    return this.dialog.locator('summary', { hasText: this.say(english) }).press('Enter');
  }

  verdict(english, values) {
    return this.page.locator('h1', { hasText: this.say(english, values) }).waitFor();
  }

  sees(english, values) {
    return this.page.locator('main, dialog').getByText(this.say(english, values)).filter({ visible: true }).first().waitFor();
  }

  /** Returns the name and the path of the file that `action` downloads. */
  async download(action) {
    const [download] = await Promise.all([this.page.waitForEvent('download'), action()]);
    return { name: download.suggestedFilename(), path: await download.path() };
  }

  async checkAccessibility() {
    if (!await this.page.evaluate(() => 'axe' in globalThis)) await this.page.evaluate(axe.source);
    this.problems.push(...await this.page.evaluate(async () => {
      const { violations } = await globalThis.axe.run({ preload: false, resultTypes: ['violations'] });
      const wide = [...document.querySelectorAll('html, dialog')].filter((element) => element.scrollWidth > element.clientWidth);
      const markup = [...document.querySelectorAll(':is(main, dialog) :is(img, script)')];
      return [
        ...violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
        ...wide.map(({ tagName }) => `${tagName} scrolls sideways`),
        ...markup.map(({ outerHTML }) => `a text became markup: ${outerHTML}`),
      ];
    }));
  }

  /** Compares the page with a picture in docs/screens. `BLESS=1` updates the picture. */
  async matchPicture(name) {
    await this.page.mouse.move(0, 0);
    const file = projectPath('docs/screens', name);
    let picture;
    // A late update of the screen undoes the changes of `capture`, such as the name of the host.
    do picture = await capture(this.page, []);
    while (!(await this.page.locator('.brand').textContent()).includes('example.org'));
    writeFileSync(process.env.BLESS ? file : name, picture);
    if (changedCells(picture, readFileSync(file)) > CHANGED_CELLS_MAX) this.problems.push(`${resolve(name)} differs from ${file}`);
  }
}
