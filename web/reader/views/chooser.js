// The list of tables or of file trees, in the margin.

import { element, fill } from '../../common/dom.js';
import { number, say } from '../text.js';
import { button, searchField } from './parts.js';

/** @import { Word } from '../text.js' */
/** @import { Item } from '../types.js' */

const ITEMS_WITHOUT_FILTER = 12;
const ITEMS_AT_ONCE = 200;

export class Chooser {
  /** @type {Item[]} */
  #items = [];
  #limit = ITEMS_AT_ONCE;
  #list = element('ul', { class: 'chooser' });
  #filter;
  #onChoice;
  /** @type {Item | undefined} */
  chosen;

  /**
   * @param {Word} filterLabel
   * @param {() => void} onChoice
   */
  constructor(filterLabel, onChoice) {
    this.#onChoice = onChoice;
    this.#filter = searchField(filterLabel, () => {
      this.#limit = ITEMS_AT_ONCE;
      this.draw();
    });
    this.node = element('div', { class: 'stack' }, this.#filter, this.#list);
  }

  /**
   * Replaces the items, and chooses the first that has content.
   * @param {Item[]} items
   */
  setItems(items) {
    this.#items = items;
    this.#filter.value = '';
    this.#filter.hidden = items.length <= ITEMS_WITHOUT_FILTER;
    this.chosen = items.find(({ rows }) => rows !== 0) ?? items[0];
    this.draw();
  }

  draw() {
    const text = this.#filter.value.toLowerCase();
    const found = this.#items.filter(({ name }) => name.toLowerCase().includes(text));
    const grouped = this.#items.some(({ source, name }) => source !== this.#items[0].source && source !== name);
    const lines = found.slice(0, this.#limit).map((item, position) => {
      const heading = grouped && item.source !== found[position - 1]?.source && element('p', { class: 'small quiet' }, item.source);
      return element('li', {}, heading, this.#button(item));
    });
    const more = found.length > this.#limit && element('li', {}, button(say('showMore'), () => this.#showMore(), { class: 'link' }));
    fill(this.#list, lines, more, !found.length && element('li', { class: 'quiet' }, say('noName')));
  }

  #showMore() {
    const first = this.#limit;
    this.#limit += ITEMS_AT_ONCE;
    this.draw();
    this.#list.querySelectorAll('button')[first].focus();
  }

  /** @param {Item} item */
  #button(item) {
    const node = button(element('bdi', {}, item.name), () => {
      this.#list.querySelector('[aria-current]')?.removeAttribute('aria-current');
      node.setAttribute('aria-current', 'true');
      this.chosen = item;
      this.#onChoice();
    }, { 'aria-current': item === this.chosen && 'true', 'data-count': item.rows === undefined ? undefined : number(item.rows), 'aria-label': item.name });
    return node;
  }
}
