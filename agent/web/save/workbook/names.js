// The names of sheets, and the headers of columns.

import { startOf } from './xml.js';

const SHEET_NAME_LENGTH_MAX = 31;
const REFUSED = /[[\]:*?/\\\p{Cc}\p{Surrogate}\ufffe\uffff]|^'|'$/gu;
/** The name that Excel keeps for its list of changes, in English, French and German. */
const RESERVED = ['history', 'historique', 'verlauf'];

/** Gives out names that differ in more than letter case. */
class Names {
  /**
   * The last number that each name got.
   * @type {Map<string, number>}
   */
  #taken = new Map();
  lengthMax = Infinity;

  /** @param {string} wanted */
  take(wanted) {
    let number = this.#taken.get(keyOf(wanted)) ?? 1;
    let name = wanted;
    while (this.#taken.has(keyOf(name))) {
      const suffix = ` (${++number})`;
      name = startOf(wanted, this.lengthMax - suffix.length) + suffix;
    }
    this.#taken.set(keyOf(name), 1).set(keyOf(wanted), number);
    return name;
  }
}

export class SheetNames extends Names {
  lengthMax = SHEET_NAME_LENGTH_MAX;

  /** @param {string} title */
  take(title) {
    const valid = startOf(title, this.lengthMax).replace(REFUSED, '_');
    return super.take(!valid || RESERVED.includes(keyOf(valid)) ? `${valid}_` : valid);
  }
}

/** @param {{ label: string }[]} columns */
export function headersOf(columns) {
  const names = new Names();
  return columns.map(({ label }) => names.take(label));
}

/** @param {string} name */
const keyOf = (name) => name.normalize('NFKC').toUpperCase().toLowerCase();
