// Shows the content of a file in the way that fits its format.

import { element, fill, status } from '../common/dom.js';
import { Problem } from '../reader/calls.js';
import { say, size } from '../reader/text.js';
import { form, problemView } from '../reader/views/parts.js';
import { SHOWN_BYTES_MAX, textOf } from './content.js';
import { openImage } from './image.js';
import { SheetsView } from './sheets.js';

/** @import { Content } from './types.js' */

export class Display {
  #warning = element('p', { role: 'status' });
  #body = element('div', { class: 'viewer-body' }, element('p', { class: 'quiet', role: 'status' }, say('viewOpening')));
  #name;
  #signal;
  nodes = [this.#warning, this.#body];

  /**
   * @param {string} name
   * @param {AbortSignal} signal ends the display
   */
  constructor(name, signal) {
    this.#name = name;
    this.#signal = signal;
  }

  /** @param {Content} content */
  async show(content) {
    const { kind } = content.format;
    if (!content.size) fill(this.#body, element('p', { role: 'status' }, say('viewEmpty')));
    else if (kind === 'other') fill(this.#body, element('p', { role: 'status' }, say('viewOther')));
    else if (kind === 'text') this.#showText(content);
    else if (content.size > SHOWN_BYTES_MAX[kind]) this.fail(new Problem('view-too-large'));
    else await this.#showSheets(content).catch((error) => this.fail(error));
  }

  /** @param {unknown} error */
  fail(error) {
    const problem = error instanceof Problem ? error : new Problem('view-failed', String(error));
    this.#warning.hidden = true;
    fill(this.#body, element('div', { role: 'alert' }, problemView(problem)));
  }

  /** @param {Content} content */
  #showText(content) {
    if (content.size > SHOWN_BYTES_MAX.text) this.#warn(say('viewCut', { size: size(SHOWN_BYTES_MAX.text) }));
    const text = element('pre', { class: 'viewer-text mono' }, textOf(content.bytes));
    const stage = element('div', { class: 'stage', tabindex: 0, role: 'group', 'aria-label': say('viewText') }, text);
    fill(this.#body, stage);
    stage.focus();
  }

  /** @param {Content} content */
  async #showSheets(content) {
    const isPdf = content.format.kind === 'pdf';
    const sheets = await (isPdf ? this.#openPdf(content) : openImage(content));
    this.#signal.throwIfAborted();
    new SheetsView(sheets, { name: this.#name, hasText: isPdf }).showIn(this.#body, this.#signal);
  }

  /** @param {Content} content */
  async #openPdf(content) {
    // The module is part of the page, but runs only now.
    const { openPdf } = await import('./pdf.js');
    return openPdf(content, {
      signal: this.#signal,
      askPassword: (wasWrong) => this.#askPassword(wasWrong),
      // The warning stays for all pages, because PDF.js reports a font or an image that they share only once.
      onLoss: () => this.#warn(say('viewLoss')),
      onCrash: (error) => this.fail(error),
    });
  }

  /**
   * @param {boolean} wasWrong
   * @returns {Promise<string>}
   */
  #askPassword(wasWrong) {
    return new Promise((resolve) => {
      const input = element('input', { type: 'password', id: 'viewPassword', autocomplete: 'off' });
      const field = element('div', { class: 'field' }, element('label', { for: input.id }, say('viewPassword')), input);
      fill(this.#body,
        element('p', { role: 'alert' }, wasWrong ? status('bad', say('viewWrongPassword')) : say('viewLocked')),
        form(() => resolve(input.value), 'inline', field, element('button', { class: 'main' }, say('open'))));
      input.focus();
    });
  }

  /** @param {string} sentence */
  #warn(sentence) {
    if (!this.#warning.hasChildNodes()) fill(this.#warning, status('warn', sentence));
  }
}
