// Shows an image or one page of a PDF, with the controls for pages and zoom.

import { element, fill, status } from '../common/dom.js';
import { say } from '../reader/text.js';
import { button, problemView } from '../reader/views/parts.js';

/** @import { Word } from '../reader/text.js' */
/** @import { Sheet, Sheets } from './types.js' */

/** Multiples of the size that fits the window. */
const ZOOMS = [0.5, 0.75, 1, 1.5, 2, 3, 4, 6];
/** A larger canvas stays blank on an iPhone. */
const CANVAS_PIXELS_MAX = 16_000_000;
const CANVAS_SIDE_MAX = 16_000;
const STRIP_HEIGHT = 256;

export class SheetsView {
  #number = 1;
  #zoom = ZOOMS.indexOf(1);
  #asText = false;
  #drawing = new AbortController();
  #previous = control('‹', 'viewPrevious', () => this.#turnTo(this.#number - 1));
  #next = control('›', 'viewNext', () => this.#turnTo(this.#number + 1));
  #smaller = control('−', 'viewSmaller', () => this.#zoomBy(-1));
  #larger = control('+', 'viewLarger', () => this.#zoomBy(1));
  #textButton = button(say('viewText'), () => this.#toggleText(), { 'aria-pressed': 'false' });
  #field = element('input', { inputmode: 'numeric', autocomplete: 'off', 'aria-label': say('viewPage') });
  #note = element('p', { role: 'status' });
  #stage = element('div', { class: 'stage', tabindex: 0, role: 'group' });
  #sheets;
  #file;

  /**
   * @param {Sheets} sheets
   * @param {{name: string, hasText: boolean}} file
   */
  constructor(sheets, file) {
    this.#sheets = sheets;
    this.#file = file;
    this.#field.addEventListener('change', () => this.#turnTo(parseInt(this.#field.value) || this.#number));
  }

  /**
   * @param {HTMLElement} parent
   * @param {AbortSignal} signal ends the view
   */
  showIn(parent, signal) {
    const { count } = this.#sheets;
    const pages = count > 1 && element('div', { class: 'row' }, this.#previous, this.#field, say('viewOf', { count }), this.#next);
    const zoom = element('div', { class: 'row' }, this.#smaller, this.#larger, this.#file.hasText && this.#textButton);
    fill(parent, element('div', { class: 'row viewer-tools' }, pages, zoom), this.#note, this.#stage);
    let width = innerWidth;
    addEventListener('resize', () => {
      if (width !== innerWidth) this.#draw();
      width = innerWidth;
    }, { signal });
    signal.addEventListener('abort', () => {
      this.#drawing.abort();
      this.#replace();
    });
    this.#stage.focus();
    this.#turnTo(1);
  }

  /** @param {number} number */
  #turnTo(number) {
    const { count } = this.#sheets;
    this.#number = Math.max(1, Math.min(number, count));
    this.#field.value = String(this.#number);
    this.#stage.ariaLabel = say('viewPageOf', { number: this.#number, count });
    fill(this.#note);
    this.#replace(element('p', { class: 'viewer-text quiet' }, say('viewOpening')));
    this.#draw();
  }

  /** @param {number} steps */
  #zoomBy(steps) {
    this.#zoom += steps;
    this.#draw();
  }

  #toggleText() {
    this.#asText = !this.#asText;
    this.#textButton.ariaPressed = String(this.#asText);
    this.#draw();
  }

  #updateControls() {
    const focused = document.activeElement;
    this.#previous.disabled = this.#number === 1;
    this.#next.disabled = this.#number === this.#sheets.count;
    this.#smaller.disabled = this.#asText || this.#zoom === 0;
    this.#larger.disabled = this.#asText || this.#zoom === ZOOMS.length - 1;
    if (focused?.matches(':disabled')) this.#stage.focus();
  }

  async #draw() {
    this.#drawing.abort();
    this.#drawing = new AbortController();
    const { signal } = this.#drawing;
    this.#updateControls();
    this.#stage.ariaBusy = 'true';
    try {
      const sheet = await this.#sheets.sheet(this.#number);
      signal.throwIfAborted();
      await (this.#asText ? this.#showText(sheet, signal) : this.#showPicture(sheet, signal));
    } catch (error) {
      if (signal.aborted) return;
      this.#replace(element('div', { class: 'viewer-text', role: 'alert' }, problemView({ code: 'view-page', message: String(error) })));
    }
    this.#stage.ariaBusy = 'false';
  }

  /**
   * @param {Sheet} sheet
   * @param {AbortSignal} signal
   */
  async #showPicture(sheet, signal) {
    const width = Math.ceil(Math.min(sheet.width, this.#stage.clientWidth) * ZOOMS[this.#zoom]);
    const canvas = newCanvas(width, width * sheet.height / sheet.width);
    const [text] = await Promise.all([sheet.text?.(width), sheet.draw(canvas, signal)]);
    signal.throwIfAborted();
    canvas.ariaLabel = text && !text.textContent ? say('viewNoText') : this.#file.name;
    const node = element('div', { class: 'sheet' }, canvas, text);
    node.style.width = `${width}px`;
    this.#replace(node);
    fill(this.#note, isBlank(canvas) && status('warn', say('viewBlank')));
  }

  /**
   * @param {Sheet} sheet
   * @param {AbortSignal} signal
   */
  async #showText(sheet, signal) {
    const layer = await sheet.text?.(sheet.width);
    signal.throwIfAborted();
    const text = [...layer?.children ?? []].map((child) => (child.matches('br') ? '\n' : child.textContent)).join('');
    this.#replace(element('p', { class: 'viewer-text', dir: 'auto' }, text.trim() || say('viewNoText')));
  }

  /** @param {HTMLElement} [node] */
  #replace(node) {
    const old = this.#stage.querySelector('canvas');
    fill(this.#stage, node);
    // Safari frees a canvas late, and limits the memory of all of them.
    if (old) old.width = 0;
  }
}

/**
 * @param {string} sign
 * @param {Word} label
 * @param {() => void} onclick
 */
function control(sign, label, onclick) {
  return button(sign, onclick, { class: 'viewer-sign', 'aria-label': say(label), title: say(label) });
}

/**
 * Returns a canvas for a size in CSS pixels, as sharp as the screen and the limits allow.
 * @param {number} width
 * @param {number} height
 */
function newCanvas(width, height) {
  const density = Math.min(devicePixelRatio, Math.sqrt(CANVAS_PIXELS_MAX / width / height), CANVAS_SIDE_MAX / Math.max(width, height));
  return element('canvas', { role: 'img', width: Math.ceil(width * density), height: Math.ceil(height * density) });
}

/**
 * Returns true if all pixels are white or transparent.
 * @param {HTMLCanvasElement} canvas
 */
function isBlank(canvas) {
  const context = canvas.getContext('2d');
  try {
    for (let top = 0; context && top < canvas.height; top += STRIP_HEIGHT) {
      const pixels = new Int32Array(context.getImageData(0, top, canvas.width, STRIP_HEIGHT).data.buffer);
      if (pixels.some((pixel) => pixel !== 0 && pixel !== -1)) return false;
    }
    return true;
  } catch {
    // Some browsers hide the pixels of an SVG that contains HTML.
    return false;
  }
}
