// The places that the user has visited. Browsers write their history to the disk, so it gets only a random number for each.

/** @import { Place } from './types.js' */

export class Trail {
  /** @type {Map<number, Place>} */
  #places = new Map();
  #first = 0;
  #current = 0;

  /** @param {() => void} onMove is called after Back and Forward */
  constructor(onMove) {
    history.scrollRestoration = 'manual';
    addEventListener('popstate', ({ state }) => {
      this.#current = this.#places.has(state) ? state : this.#first;
      if (this.place) onMove();
    });
  }

  get place() {
    return this.#places.get(this.#current);
  }

  get canGoBack() {
    return this.#current !== this.#first;
  }

  /** Forgets all places. Their entries in the history then lead to the next first place. */
  clear() {
    this.#places.clear();
    this.#current = this.#first;
  }

  /** @param {Place} place */
  push(place) {
    const id = Math.random();
    try {
      history.pushState(id, '');
      this.#current = id;
    } catch {
      // Safari limits the rate of new entries. The place then replaces the current one.
    }
    this.replace(place);
  }

  /** @param {Place} place */
  replace(place) {
    this.#places.set(this.#current, place);
  }
}
