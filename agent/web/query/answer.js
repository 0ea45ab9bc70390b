// Finds one page of a question, with its count and its sums, in one scan.

/** @import { Damage } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Answer, Asking, Catalog, Line, LogicalTable, PageRequest, Sum } from './types.js' */
import { ExactSum } from './decimals.js';
import { readingsOf, takesAllRows, testOf } from './filters.js';
import { SMALL_TABLE_BYTES, addNames, toLine } from './links.js';
import { damageError, damageList, finish, pacer, pause, readRow, scan } from './scan.js';
import { SortedRows, entryOf } from './sorting.js';

const LINES_MAX = 50;
const CELLS_MAX = 4000;
const PAGE_BYTES_MAX = 16 << 20;
/** The pages that one scan sorts. */
const SORTED_PAGES = 20;
const REMEMBERED_TOTALS_MAX = 100;

/**
 * @typedef {object} Memory The results that the next pages use again.
 * @property {Map<string, { count: number, sums: Sum[], damage: Damage[] }>} totals
 * @property {{ key: string, skipped: number, rows: SortedRows }} [sorted]
 */
/** @type {WeakMap<Catalog, Memory>} */
const memories = new WeakMap();

/**
 * @param {Catalog} catalog
 * @param {PageRequest} request
 * @param {Asking<Answer>} [options]
 */
export async function answer(catalog, request, options = {}) {
  await pause(catalog, options.signal);
  return new PageSearch(catalog, request, options).run();
}

class PageSearch {
  /** @type {Line[]} */
  #lines = [];
  #bytes = 0;
  #hasMore = false;
  /** The number of matches that the last partial answer knew. */
  #reported = 0;
  #damage = damageList();
  #isDue = pacer();

  /**
   * @param {Catalog} catalog
   * @param {PageRequest} request
   * @param {Asking<Answer>} options
   */
  constructor(catalog, { question, start, limit, withTotals }, options) {
    this.catalog = catalog;
    this.question = question;
    this.start = start;
    this.skipped = start?.skipped ?? 0;
    this.options = { ...options, onDamage: this.#damage.onDamage };
    this.table = catalog.tables[question.table];
    this.limit = limit || Math.min(LINES_MAX, Math.ceil(CELLS_MAX / this.table.columns.length));
    this.readings = readingsOf(catalog, question);
    /** @type {Memory} */
    this.memory = memories.get(catalog) ?? { totals: new Map() };
    memories.set(catalog, this.memory);
    this.totalsKey = JSON.stringify([question.table, question.filters ?? [], question.search ?? '', question.locale]);
    const known = this.memory.totals.get(this.totalsKey);
    // A gateway can get a missing block later, so the first page counts again.
    this.totals = known?.damage.length && !start ? undefined : known;
    this.totals?.damage.forEach(this.#damage.onDamage);
    this.tally = withTotals && !this.totals ? new Tally(this.table) : undefined;
  }

  async run() {
    const { catalog, question, options } = this;
    const { damage } = this.#damage;
    await (question.sort ? this.#findSorted() : this.#findUnsorted());
    // A page of nothing but damage would look like an empty table.
    if (!this.start && !this.#lines.length && damage.length && takesAllRows(question)) throw damageError(damage[0]);
    if (this.tally) {
      this.totals = { ...this.tally.result(), damage };
      if (this.memory.totals.size >= REMEMBERED_TOTALS_MAX) this.memory.totals.clear();
      this.memory.totals.set(this.totalsKey, this.totals);
    }
    if (this.table.references.some(({ parent }) => catalog.tables[parent].bytes > SMALL_TABLE_BYTES)) await this.#report();
    await addNames(catalog, question, this.#lines, options);
    const result = this.#result();
    if (!this.#hasMore && !this.start) result.count ??= this.#lines.length;
    return result;
  }

  async #findUnsorted() {
    const { catalog, question, options, tally } = this;
    const test = await testOf(catalog, question, options);
    const after = this.start?.after;
    const scanning = { ...options, from: tally ? undefined : after, readAhead: Boolean(tally) || !takesAllRows(question) };
    const steps = scan(catalog, question.table, scanning, (row) => {
      if (!test(row)) return true;
      if (!after || row.isAfter(after)) this.#take(row);
      tally?.add(row);
      return Boolean(tally) || !this.#hasMore;
    });
    await finish(steps, async () => {
      const isFirst = this.#reported === 0 && this.table.bytes > SMALL_TABLE_BYTES;
      if (this.#lines.length + Number(this.#hasMore) > this.#reported && (isFirst || this.#isDue())) await this.#report();
    });
  }

  async #findSorted() {
    const key = JSON.stringify(this.question);
    const known = this.memory.sorted;
    const isKnown = known?.key === key && !this.tally && known.skipped <= this.skipped
      && (!known.rows.hasMore || this.skipped + this.limit <= known.skipped + known.rows.entries.length);
    const sorted = isKnown ? known : { key, skipped: this.skipped, rows: await this.#sort() };
    for (const entry of sorted.rows.entries.slice(this.skipped - sorted.skipped)) {
      if (this.#hasMore) break;
      sorted.rows.read(entry, { name: this.table.name, onDamage: this.#damage.onDamage }, (row) => this.#take(row));
    }
    this.#hasMore ||= sorted.rows.hasMore;
    this.memory.sorted = this.#damage.damage.length ? undefined : sorted;
  }

  async #sort() {
    const { catalog, question, options, start, tally } = this;
    const test = await testOf(catalog, question, options);
    const after = start && await readRow(catalog, { table: question.table, id: start.after }, options, (row) => entryOf(row, question));
    const rows = new SortedRows(question, { rows: SORTED_PAGES * this.limit, bytes: PAGE_BYTES_MAX }, after);
    await finish(scan(catalog, question.table, options, (row) => {
      if (!test(row)) return;
      rows.add(row);
      tally?.add(row);
    }));
    rows.compact();
    return rows;
  }

  /** @param {Current} row */
  #take(row) {
    this.#hasMore = this.#lines.length >= this.limit || this.#bytes > PAGE_BYTES_MAX;
    if (this.#hasMore) return;
    this.#lines.push(toLine(this.table, row, this.question.locale));
    this.#bytes += row.end - row.start;
  }

  /** Sends a partial answer, with the names that cost no time. */
  async #report() {
    const { signal, onPartial } = this.options;
    this.#reported = this.#lines.length + Number(this.#hasMore);
    if (!onPartial) return;
    await addNames(this.catalog, this.question, this.#lines, { signal, parentBytesMax: SMALL_TABLE_BYTES });
    onPartial(this.#result());
  }

  /** @returns {Answer} */
  #result() {
    const { skipped, readings, totals } = this;
    const lines = [...this.#lines];
    const last = lines.at(-1);
    const next = this.#hasMore && last ? { after: last.id, skipped: skipped + lines.length } : null;
    const count = totals?.count ?? (takesAllRows(this.question) ? this.table.rows : undefined);
    return { lines, skipped, next, count, sums: totals?.sums, readings, damage: this.#damage.damage };
  }
}

/** Counts rows, and adds their amounts. */
class Tally {
  #count = 0;
  #sums;

  /** @param {LogicalTable} table */
  constructor({ columns }) {
    this.#sums = columns.flatMap(({ hasSum, scale }, column) => (hasSum ? [{ column, sum: new ExactSum(scale) }] : []));
  }

  /** @param {Current} row */
  add(row) {
    this.#count++;
    for (const { column, sum } of this.#sums) {
      if (row.readShort(column)) sum.addShort(row.units, row.scale);
      else if (!row.isEmpty(column)) sum.add(row.text(column));
    }
  }

  result() {
    return { count: this.#count, sums: this.#sums.map(({ column, sum }) => ({ column, value: sum.text(), skipped: sum.skipped })) };
  }
}
