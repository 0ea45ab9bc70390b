// Reads from a manifest what the provider has left out, which must not look like a change.

/** @import { Source } from '../snapshot/types.js' */

const MARKED = /^(?:~[0-9a-f-]*$|withheld-|\\x[0-9a-f]{0,31}[1-9a-f]0*$)/;
/** The length of a random placeholder, with the prefix that a CHECK asks for. */
const RANDOM_LENGTH = 32;
const RANDOM_DIGITS_MIN = 16;
/** The same for a text that fills its column. */
const FILLING_DIGITS_MIN = 6;
/** Numbered placeholders count down from the top of an integer type. */
const INTEGER_TOPS = [31n, 32n, 63n].map((bits) => 2n ** bits - 1n);
const COUNTED_MAX = 1n << 20n;
/** Rules of a selection that follow from the data. */
const DERIVED_RULE = /^paths that are not in list/;

/**
 * Returns true if a text has the form of a random or numbered placeholder. `souverain diff` has the same rule.
 * @param {string} text
 * @param {string} type
 */
export function looksMadeUp(text, type) {
  if (MARKED.test(text)) return true;
  if (/^\d{1,19}$/.test(text)) return INTEGER_TOPS.some((top) => BigInt(text) <= top && BigInt(text) >= top - COUNTED_MAX);
  let start = text.length;
  while (start > 0 && '0123456789abcdef-'.includes(text[start - 1])) start--;
  const digits = text.slice(start);
  const fills = type.includes(`(${text.length})`);
  if (start > 0 && !fills && text.length !== RANDOM_LENGTH) return false;
  return digits.length >= (fills ? FILLING_DIGITS_MIN : RANDOM_DIGITS_MIN) && /[a-f]/.test(digits);
}

/** The omissions of one source. */
export class Withheld {
  #omissions;

  /** @param {Source} [source] */
  constructor(source) {
    this.#omissions = source?.omissions ?? [];
    const { only = [], without = [] } = source?.selection ?? {};
    this.tenant = JSON.stringify(source?.tenant);
    const rules = [source?.tenant ? [] : only, without].map((all) => all.filter((rule) => !DERIVED_RULE.test(rule)).sort());
    this.selection = JSON.stringify(rules);
    this.choosesTables = rules.flat().some((rule) => !rule.startsWith('other rows'));
  }

  /** @param {string} table */
  lacksAllRows(table) {
    return this.#omissions.some(({ kind, name, items }) => {
      return kind === 'tables' ? items.includes(table) : kind === 'undecided' && name === table && items.length === 0;
    });
  }

  /**
   * Returns the rows in which a column has placeholders.
   * @param {string} table
   * @param {string} column
   * @returns {'all' | 'some' | undefined}
   */
  placeholders(table, column) {
    const kinds = this.#omissions.filter(({ name, items }) => name === table && items.includes(column)).map(({ kind }) => kind);
    if (kinds.includes('columns')) return 'all';
    const isBlanked = this.#omissions.some(({ kind, items }) => kind.startsWith('secret') && items[0] === `${table}.${column}`);
    return isBlanked || kinds.includes('columns-of-others') ? 'some' : undefined;
  }

  /**
   * Returns a text that is equal for two deliveries if they leave out the same of a table or of a source of files.
   * @param {string} part
   */
  gaps(part) {
    const own = this.#omissions.filter(({ kind, name }) => name === part && kind !== 'columns');
    return JSON.stringify([own, this.#omissions.some(({ kind, items }) => kind === 'ownerless-rows' && items.includes(part))]);
  }
}
