// Controls that the screens of the tables share.

import { element, fill } from '../../common/dom.js';
import { number } from '../text.js';
import { button, searchField } from '../views/parts.js';

/** @import { Attributes, Child } from '../../common/dom.js' */
/** @import { Word } from '../text.js' */

const TYPING_PAUSE_MS = 250;

/**
 * Replaces the children of an element. The focus goes on to the control with the same `data-key`, or else to the title of the screen.
 * @param {HTMLElement} parent
 * @param {(Child | Child[])[]} children
 */
export function refill(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  const key = focused?.getAttribute('data-key');
  fill(parent, ...children);
  if (!focused || focused === parent) return;
  const successor = [...parent.querySelectorAll('button')].find(({ dataset }) => dataset.key === key);
  (successor ?? parent.closest('.screen')?.querySelector('h3'))?.focus({ preventScroll: true });
}

/**
 * Returns a button with the number of rows that it leads to.
 * @param {{label: string, count: number}} content
 * @param {() => void} onclick
 * @param {Attributes} [attributes]
 */
export function countButton({ label, count }, onclick, attributes) {
  const content = element('span', {}, element('bdi', {}, label), ' ', element('span', { class: 'quiet small' }, number(count)));
  return button(content, onclick, { class: 'choice', ...attributes });
}

/** An input that searches after a pause in the typing, and at Enter. */
export class SearchBox {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {Word} label
   * @param {(text: string) => void} onSearch
   */
  constructor(label, onSearch) {
    /** @param {number} delay */
    const searchAfter = (delay) => {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => onSearch(this.node.value.trim()), delay);
    };
    /** @type {HTMLInputElement} */
    this.node = searchField(label, () => searchAfter(TYPING_PAUSE_MS));
    this.node.addEventListener('keydown', ({ key }) => key === 'Enter' && searchAfter(0));
  }

  /** Shows a text, and drops a search that waits. */
  set(text = '') {
    clearTimeout(this.#timer);
    if (this.node.value.trim() !== text) this.node.value = text;
  }
}
