// The list of tables or of file trees, in the margin.

import { element, fill } from '../../common/dom.js';
import { matcher } from '../../snapshot/text.js';
import { number, say } from '../text.js';
import { button, searchField } from './parts.js';

/** @import { Word } from '../text.js' */
/** @import { Item } from '../types.js' */
/** @typedef {Item & {alias?: string, fold?: Word}} Choice is found by its alias too, and is listed only while its fold is open */

const ITEMS_WITHOUT_FILTER = 12;
const ITEMS_AT_ONCE = 200;

export class Chooser {
  /** @type {Choice[]} */
  #items = [];
  /** @type {Set<Word>} */
  #openFolds = new Set();
  #limit = ITEMS_AT_ONCE;
  #list = element('ul', { class: 'chooser' });
  #filter;
  #onChoice;
  /** @type {Choice | undefined} */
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
   * @param {Choice[]} items
   */
  setItems(items) {
    this.#items = items;
    this.#filter.value = '';
    this.#filter.hidden = items.length <= ITEMS_WITHOUT_FILTER;
    this.chosen = items.find(({ rows }) => rows !== 0) ?? items[0];
    this.draw();
  }

  /**
   * Shows an item as the chosen one, and scrolls the list to it.
   * @param {number | undefined} index
   */
  mark(index) {
    const list = this.#list;
    this.chosen = this.#items.find((item) => item.index === index);
    list.querySelector('[aria-current]')?.removeAttribute('aria-current');
    const node = list.querySelector(`[data-index="${index}"]`);
    if (!node) return;
    node.setAttribute('aria-current', 'true');
    const top = node.getBoundingClientRect().top - list.getBoundingClientRect().top;
    if (top < 0 || top + node.clientHeight > list.clientHeight) list.scrollTop += top - list.clientHeight / 3;
  }

  draw() {
    const search = this.#filter.value.trim();
    if (search) {
      const matches = matcher(search);
      const found = this.#items.filter(({ name, alias = '' }) => matches(name) || matches(alias));
      fill(this.#list, this.#lines(found), !found.length && element('li', { class: 'quiet' }, say('noName')));
      return;
    }
    const folds = [...new Set(this.#items.flatMap(({ fold }) => fold ?? []))].sort();
    fill(this.#list, this.#lines(this.#items.filter(({ fold }) => !fold)), folds.flatMap((fold) => this.#foldLines(fold)));
  }

  /** @param {Choice[]} items */
  #lines(items) {
    const grouped = this.#items.some(({ source, name }) => source !== this.#items[0].source && source !== name);
    const lines = items.slice(0, this.#limit).map((item, position) => {
      const heading = grouped && item.source !== items[position - 1]?.source && element('p', { class: 'small quiet' }, item.source);
      return element('li', {}, heading, this.#button(item));
    });
    const next = items.at(this.#limit);
    const showMore = () => {
      this.#limit += ITEMS_AT_ONCE;
      this.#drawAndFocus(`[data-index="${next?.index}"]`);
    };
    return [...lines, next && element('li', {}, button(say('showMore'), showMore, { class: 'link' }))];
  }

  /** @param {Word} fold */
  #foldLines(fold) {
    const items = this.#items.filter((item) => item.fold === fold);
    const isOpen = this.#openFolds.has(fold);
    const toggle = () => {
      if (!this.#openFolds.delete(fold)) this.#openFolds.add(fold);
      this.#drawAndFocus(`[data-fold="${fold}"]`);
      if (!isOpen && this.#list.scrollTop) this.#list.scrollTop += this.#list.clientHeight / 2;
    };
    const node = button(say(fold, { count: items.length }), toggle, { class: 'fold', 'aria-expanded': String(isOpen), 'data-fold': fold });
    return [element('li', {}, node), ...this.#lines(isOpen ? items : [])];
  }

  /** @param {string} selector */
  #drawAndFocus(selector) {
    this.draw();
    /** @type {HTMLElement | null} */ (this.#list.querySelector(selector))?.focus();
  }

  /** @param {Choice} item */
  #button(item) {
    const choose = () => {
      this.mark(item.index);
      this.#onChoice();
    };
    return button(element('bdi', {}, item.name), choose, {
      'aria-current': item === this.chosen && 'true',
      'aria-label': item.name,
      'data-count': item.rows === undefined ? undefined : number(item.rows),
      'data-index': item.index,
    });
  }
}
