// Searches all tables, the small ones first.

/** @import { Current } from './current.js' */
/** @import { Asking, Catalog, Found, Hit, LogicalTable } from './types.js' */
import { report } from '../snapshot/errors.js';
import { matcher } from '../snapshot/text.js';
import { toLine } from './links.js';
import { damageList, finish, pacer, partOf, scan } from './scan.js';
import { RowSearch } from './words.js';

const LINES_MAX = 5;
/** The cells of all lines. Further tables have only their count. */
const CELLS_MAX = 20_000;

/**
 * @param {Catalog} catalog
 * @param {{ text: string, locale?: string, withHidden?: boolean }} request
 * @param {Asking<Found>} [options]
 * @returns {Promise<Found>}
 */
export async function search(catalog, { text, locale = 'en', withHidden }, { signal, onProgress, onPartial } = {}) {
  const tables = catalog.tables.filter(({ isHidden, rows }) => text.trim() && rows > 0 && (withHidden || !isHidden));
  const total = tables.reduce((sum, { bytes }) => sum + bytes, 0);
  const { damage, onDamage } = damageList();
  const hits = new Hits(text, locale);
  const isDue = pacer();
  let done = 0;
  for (const table of tables.sort((first, second) => first.bytes - second.bytes)) {
    const rowSearch = new RowSearch(table, text, locale);
    const steps = scan(catalog, table.index, { signal, onDamage, onProgress: partOf(onProgress, done, total) }, (row) => {
      if (rowSearch.test(row)) hits.add(table, row, rowSearch);
    });
    try {
      await finish(steps, () => hits.hasNews && isDue() && onPartial?.({ hits: hits.ranked(), damage }));
    } catch (error) {
      report(error, table.name, onDamage);
    }
    done += table.bytes;
  }
  return { hits: hits.ranked(), damage };
}

class Hits {
  /** @type {Map<LogicalTable, Hit>} */
  #byTable = new Map();
  #cells = 0;
  /** True if a line was added after the last call of `ranked`. */
  hasNews = false;

  /**
   * @param {string} text
   * @param {string} locale
   */
  constructor(text, locale) {
    this.text = text;
    this.locale = locale;
  }

  /** @type {(table: LogicalTable, row: Current, rowSearch: RowSearch) => void} */
  add(table, row, rowSearch) {
    const { text, locale } = this;
    /** @type {Hit} */
    const hit = this.#byTable.get(table) ?? { question: { table: table.index, search: text, locale }, count: 0, lines: [], matched: [] };
    if (hit.lines.length < LINES_MAX && this.#cells < CELLS_MAX) {
      hit.lines.push(toLine(table, row, locale));
      hit.matched.push(rowSearch.matched(row));
      this.#cells += table.columns.length;
      this.hasNews = true;
    }
    if (hit.count++ === 0) this.#byTable.set(table, hit);
  }

  /** Puts first the rows that the text names, and among them the tables that many others refer to. */
  ranked() {
    this.hasNews = false;
    const matches = matcher(this.text.trim());
    const scored = [...this.#byTable].map(([table, hit]) => {
      const score = hit.lines.some(({ name }) => matches(name)) ? 1 + table.referrers.length : 0;
      return { hit, score, index: table.index };
    });
    return scored.sort((first, second) => second.score - first.score || first.index - second.index).map(({ hit }) => hit);
  }
}
