// Counts the frequent values of columns.

/** @import { Options } from '../snapshot/types.js' */
/** @import { Current } from './current.js' */
/** @import { Catalog, Facet, LogicalTable, Question } from './types.js' */
import { compareTexts } from './comparisons.js';
import { STATUS_RANK, facetRank } from './conventions.js';
import { conditionsOf } from './filters.js';
import { findNames } from './names.js';
import { damageList, finish, scan } from './scan.js';
import { keyText, translate, valueLabel } from './show.js';

const VALUE_LENGTH_MAX = 200;
/** The different values that are counted: in all columns that the caller names, and in each column that could be suggested. */
const VALUES_MAX = 100_000;
const SUGGESTED_VALUES_MAX = 30;
const CANDIDATES_MAX = 40;
const SUGGESTIONS_MAX = 6;

/**
 * Without `columns`, it suggests those with few different values, the most useful first.
 * @param {Catalog} catalog
 * @param {{ question: Question, columns?: number[], limit?: number }} request
 * @param {Options} [options]
 */
export async function facets(catalog, { question, columns, limit = 10 }, options = {}) {
  const table = catalog.tables[question.table];
  const { damage, onDamage } = damageList();
  const conditions = await conditionsOf(catalog, question, { ...options, onDamage });
  const capacity = columns ? VALUES_MAX / columns.length : SUGGESTED_VALUES_MAX;
  const counters = (columns ?? candidates(table)).map((column) => new Counter(column, capacity));
  let open = counters;
  await finish(scan(catalog, table.index, { ...options, onDamage, readAhead: !catalog.snapshot.isRemote }, (row) => {
    let failed;
    for (const { column, test } of conditions) {
      if (column === failed || test(row)) continue;
      if (failed !== undefined) return open.length > 0;
      failed = column;
    }
    for (const counter of open) {
      if ((failed ?? counter.column) === counter.column && !counter.add(row)) open = open.filter((other) => other !== counter);
    }
    return open.length > 0;
  }));
  const chosen = columns ? counters : open.filter((counter) => isUseful(counter, table)).slice(0, SUGGESTIONS_MAX);
  const found = chosen.map((counter) => counter.facet(limit));
  for (const facet of found) await nameValues(catalog, question, facet, options);
  return { facets: found, damage };
}

class Counter {
  /** @type {Map<string, { value: string | null, count: number }>} */
  counts = new Map();
  hasUncounted = false;

  /**
   * @param {number} column
   * @param {number} capacity
   */
  constructor(column, capacity) {
    this.column = column;
    this.capacity = capacity;
  }

  /**
   * Returns false, and forgets all, if there are too many different values.
   * @param {Current} row
   */
  add(row) {
    const text = row.text(this.column);
    const key = keyText(text, row.columns[this.column]);
    const known = this.counts.get(key);
    if (known) known.count++;
    else if (key.length > VALUE_LENGTH_MAX) this.hasUncounted = true;
    else this.counts.set(key, { value: text || null, count: 1 });
    if (this.counts.size <= this.capacity) return true;
    this.counts.clear();
    this.hasUncounted = true;
    return false;
  }

  /** @type {(limit: number) => Facet} */
  facet(limit) {
    const all = [...this.counts.values()];
    all.sort((first, second) => second.count - first.count || compareTexts(first.value ?? '', second.value ?? ''));
    return { column: this.column, values: all.slice(0, limit), hasMore: this.hasUncounted || all.length > limit };
  }
}

/** @param {LogicalTable} table */
function candidates(table) {
  const ranks = table.columns.map((column) => facetRank(column, table));
  const possible = [...ranks.keys()].filter((at) => ranks[at] > 0 && String(table.key) !== String(at));
  return possible.sort((first, second) => ranks[second] - ranks[first]).slice(0, CANDIDATES_MAX);
}

/**
 * Returns true for a status, even with one value: "all are paid" is an answer. Any other column must divide the rows into groups.
 * @type {(counter: Counter, table: LogicalTable) => boolean}
 */
function isUseful({ column, counts, hasUncounted }, table) {
  const rank = facetRank(table.columns[column], table);
  const filled = [...counts.values()].filter(({ value }) => value !== null);
  if (hasUncounted || !filled.length) return false;
  if (rank === STATUS_RANK) return true;
  return counts.size > 1 && (rank > 1 || filled.reduce((sum, { count }) => sum + count, 0) >= 2 * filled.length);
}

/** @type {(catalog: Catalog, question: Question, facet: Facet, options: Options) => Promise<void>} */
async function nameValues(catalog, { table, locale = 'en' }, { column, values }, { signal }) {
  const { columns, references } = catalog.tables[table];
  const reference = references.find((other) => String(other.columns) === String(column) && catalog.tables[other.parent].naming.length);
  const texts = values.map(({ value }) => value ?? '');
  const parents = reference ? await findNames(catalog, reference, texts.map((text) => [text]), { signal, locale }) : [];
  for (const [at, text] of texts.entries()) {
    const name = parents[at] || valueLabel(text, columns[column], locale) || translate(text, locale);
    if (name !== text) values[at].name = name;
  }
}
