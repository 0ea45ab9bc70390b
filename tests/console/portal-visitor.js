// A user of the portal, who reads it in English or in French.

import { join } from 'node:path';
import axe from 'axe-core';
import { TIMEOUT_MS } from './browser.js';

/** @import { Browser, Page } from 'playwright-core' */
/** @import { Server } from './server.js' */
/** @typedef {{browser: Browser, server: Server, problems: string[], language: 'en' | 'fr', viewport: {width: number, height: number}}} Setting */

let savedFiles = 0;

export class Visitor {
  link = '';
  /** @type {string[]} the addresses and bodies of all requests */
  sent = [];

  /**
   * @param {Setting} setting
   * @param {Page} page
   */
  constructor(setting, page) {
    this.setting = setting;
    this.page = page;
  }

  /** @param {Setting} setting */
  static async create(setting) {
    const context = await setting.browser.newContext({ viewport: setting.viewport, locale: setting.language, timezoneId: 'UTC' });
    context.setDefaultTimeout(TIMEOUT_MS);
    context.on('weberror', (error) => setting.problems.push(String(error.error().stack)));
    await context.addInitScript(() => addEventListener('securitypolicyviolation', (event) => reportError(new Error(event.violatedDirective))));
    const visitor = new Visitor(setting, await context.newPage());
    context.on('request', (request) => visitor.sent.push(`${request.url()} ${request.postData()}`));
    return visitor;
  }

  /** @param {number} id */
  async logIn(id) {
    this.link = (await this.setting.server.call('POST', '/portal-links', { tenant_id: String(id) })).url;
    await this.page.goto(this.link);
  }

  /** @type {(english: string, french?: string) => string} */
  #say = (english, french = english) => (this.setting.language === 'fr' ? french : english);

  /** @type {(english: string, french?: string) => import('playwright-core').Locator} the button in the dialog, if one is open */
  button = (...name) => this.page.locator('dialog, body:not(:has(dialog))').getByRole('button', { name: this.#say(...name), exact: true });

  /** @type {(english: string, french?: string) => import('playwright-core').Locator} */
  field = (...label) => this.page.getByLabel(this.#say(...label), { exact: true });

  /** @type {(english: string, french?: string) => Promise<void>} */
  press = (...name) => this.button(...name).click();

  /** @type {(english: string, french: string, file: string) => Promise<void>} */
  choose = (english, french, file) => this.field(english, french).setInputFiles(file);

  /** @type {(english: string, french?: string) => Promise<void>} */
  verdict = (...text) => this.page.locator('h1', { hasText: this.#say(...text) }).waitFor();

  /** @type {(english: string, french?: string) => Promise<void>} */
  read = (...text) => this.page.getByText(this.#say(...text)).waitFor();

  /** @type {(english: string, french?: string) => Promise<void>} */
  alert = (...text) => this.page.getByRole('alert').getByText(this.#say(...text)).waitFor();

  /**
   * Presses a button, and returns the path of the file that the browser saves.
   * @param {[english: string, french?: string]} name
   */
  async save(...name) {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.press(...name)]);
    const path = join(this.setting.server.folder, `${++savedFiles}-${download.suggestedFilename()}`);
    await download.saveAs(path);
    return path;
  }

  async saveAndUseKey() {
    const key = await this.save('Save key file', 'Enregistrer le fichier de clé');
    await this.choose('Saved key file', 'Fichier de clé enregistré', key);
    await this.press('Use this key', 'Utiliser cette clé');
    return key;
  }

  /** @param {string} key */
  async confirmWith(key) {
    await this.choose('Key file that you already use', 'Fichier de clé déjà utilisé', key);
    await this.press('Confirm', 'Confirmer');
  }

  /** Adds the violations that axe finds to the problems, and whatever scrolls sideways. */
  async check() {
    if (!await this.page.evaluate(() => 'axe' in globalThis)) await this.page.evaluate(axe.source);
    this.setting.problems.push(...await this.page.evaluate(async () => {
      const { violations } = await axe.run({ preload: false, resultTypes: ['violations'] });
      const wide = [...document.querySelectorAll('html, dialog')].filter((element) => element.scrollWidth > element.clientWidth);
      return [...violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), ...wide.map(({ tagName }) => `${tagName} scrolls sideways`)];
    }));
  }
}
