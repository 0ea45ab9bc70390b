// Decides what an erasure does to each row.
//
// No remaining row may refer to a deleted one. Such a reference becomes NULL. If it cannot, or if its row is kept or another
// tenant's, the row that it refers to is overwritten instead of deleted.

import { randomBytes } from '@noble/hashes/utils.js';
import { Columns } from './blank.js';
import { drain, entry } from './collections.js';
import { keyOf } from './person.js';
import { LAST_DAY } from './rules.js';

/**
 * @import { Value } from './codec.js'
 * @import { Row } from './database.js'
 * @import { Outcome } from './outcome.js'
 * @import { Rule } from './rules.js'
 * @import { Table } from './schema.js'
 * @import { Found } from './search.js'
 * @typedef {'delete' | 'overwrite' | 'needed' | 'keep'} Action `needed` overwrites a row that cannot be deleted
 */

/** Largest time of a `Date` whose year has four digits. */
const TIME_MAX_MS = 253402300799999;

export class Plan {
  /** @type {Map<number, Action>} */
  #actions = new Map();
  /** @type {Map<number, number[]>} columns of references that become NULL */
  #unlinked = new Map();
  /** @type {Map<Table, Columns>} */
  #columns = new Map();
  /** @type {Map<Table, number[]>} */
  #personal = new Map();

  /**
   * @param {Found} found
   * @param {Outcome} outcome gets the changes and the warnings
   */
  constructor(found, outcome) {
    this.found = found;
    this.outcome = outcome;
  }

  /** @param {number} timeMs the time of the erasure, which decides whether rows must still be kept */
  async apply(timeMs) {
    const { found, outcome } = this;
    await this.#applyRules(new Date(timeMs >= 0 && timeMs <= TIME_MAX_MS ? timeMs : 0).toISOString().slice(0, 10));
    this.#protectReferences();
    found.spared.forEach((row) => this.#actions.set(row, 'keep'));
    const changed = [...this.#actions].filter(([, action]) => action !== 'keep').map(([row]) => row);
    changed.forEach((row) => outcome.release(found.graph.locate(row)));
    await found.read([...changed, ...this.#unlinked.keys(), ...found.naming.keys()], (number, row) => {
      if (this.#actions.get(number) === 'delete') return outcome.edit(row, null);
      const rule = found.ruleOf(number);
      const values = rule ? this.#newValues(row, rule, this.#overwritten(number, row.table, rule)) : new Map();
      this.#unlinked.get(number)?.forEach((column) => values.set(column, null));
      if (values.size > 0) outcome.edit(row, values);
    });
  }

  /** @param {string} today */
  async #applyRules(today) {
    const { found } = this;
    const rows = [...found.own, ...found.unused];
    /** @type {Map<Table, number>} */
    const undated = new Map();
    for (const row of rows) {
      const treatment = found.ruleOf(row)?.treatment;
      // No tenant needs a private record.
      if (treatment) this.#actions.set(row, treatment === 'overwrite' && found.private.has(row) ? 'delete' : treatment);
    }
    await found.read(rows.filter((row) => this.#actions.get(row) === 'keep'), (number, row) => {
      const last = lastDay(/** @type {Required<Rule>} */ (found.ruleOf(number)).retention, row, today);
      if (last === undefined) undated.set(row.table, (undated.get(row.table) ?? 0) + 1);
      else if (last < today) this.#actions.set(number, 'delete');
    });
    undated.forEach((count, table) => this.outcome.warn('kept-undated', { table: table.name, rows: count }));
  }

  /** Changes the actions so that no remaining row refers to a deleted one. */
  #protectReferences() {
    const [{ graph, foreign, rules }, actions] = [this.found, this.#actions];
    const toUnlink = new Map(rules.references.map((reference) => [reference, this.#columnsOf(reference.child.table).toUnlink(reference)]));
    const deleted = () => [...actions.keys()].filter((row) => actions.get(row) === 'delete');
    const remaining = (/** @type {number} */ row) => graph.children(row)
      .filter((child) => actions.get(child.row) !== 'delete' && !this.outcome.isGone(graph.locate(child.row)));
    const pending = deleted();
    for (const row of drain(pending)) {
      const isNeeded = remaining(row).some((child) => actions.get(child.row) === 'keep' || !toUnlink.get(child.reference) || foreign.has(child.row));
      if (!isNeeded || actions.get(row) !== 'delete') continue;
      actions.set(row, 'needed');
      pending.push(...graph.parents(row).map((parent) => parent.row).filter((parent) => actions.get(parent) === 'delete'));
    }
    for (const child of deleted().flatMap(remaining)) entry(this.#unlinked, child.row, () => []).push(...toUnlink.get(child.reference) ?? []);
  }

  /**
   * @param {number} number
   * @param {Table} table
   * @param {Rule} rule
   */
  #overwritten(number, table, rule) {
    const action = this.#actions.get(number);
    if (action === 'overwrite' && rule.overwrite.length > 0) return [...rule.overwrite, ...rule.identifiers];
    if (action === 'overwrite' || action === 'needed') {
      return [...entry(this.#personal, table, () => this.#columnsOf(table).personal(rule)), ...rule.identifiers];
    }
    return action === undefined && rule.treatment !== 'keep' ? this.found.naming.get(number) ?? [] : [];
  }

  /**
   * Returns the new values of those columns that do not have them yet.
   * @param {Row} row
   * @param {Rule} rule
   * @param {number[]} overwritten
   */
  #newValues(row, rule, overwritten) {
    const [{ table }, { outcome }] = [row, this];
    const [columns, hasKey] = [this.#columnsOf(table), table.primary.length > 0];
    /** @type {Map<number, Value | null>} */
    const values = new Map();
    for (const column of new Set(overwritten)) {
      const [old, place] = [row.text(column), { table: table.name, column: table.label(column) }];
      if (old === null) continue;
      if (columns.isFixed(column)) {
        if (rule.identifiers.includes(column) || rule.overwrite.includes(column)) outcome.warn('kept-key', place);
        continue;
      }
      // Without a primary key, the hash would depend on the erased values.
      const value = columns.newValue(rule, column, hasKey ? keyOf(row) : new DataView(randomBytes(8).buffer).getBigUint64(0) << 64n);
      if (value === undefined) outcome.warn('kept-value', place);
      else if (value === null || (value.text !== old && (hasKey || !old.startsWith('erased-')))) values.set(column, value);
      if (values.has(column) && this.#mayBeRefused(table, column, values.get(column))) outcome.warn('check-ignored', place);
    }
    return values;
  }

  /**
   * Returns true if a CHECK constraint could make the program choose another value. One that has only this column accepts NULL.
   * @param {Table} table
   * @param {number} column
   * @param {Value | null} [value]
   */
  #mayBeRefused(table, column, value) {
    const { constraints } = this.found.database.schema.declarations;
    const checks = table.constraints.filter(({ kind, columns }) => kind === 'check' && columns.includes(column));
    if (value === null) return checks.some(({ columns }) => columns.length > 1);
    return checks.length > 0 || table.columns[column].domain.named.some((name) => constraints.has(name));
  }

  /** @param {Table} table */
  #columnsOf(table) {
    return entry(this.#columns, table, () => new Columns(table, this.found.rules.references));
  }
}

/**
 * Returns the last day on which a row must be kept, or nothing if its date is not such as 2026-01-31. With NULL, the time begins today.
 * @param {Required<Rule>['retention']} retention
 * @param {Row} row
 * @param {string} today
 */
function lastDay(retention, row, today) {
  if ('until' in retention) return retention.until;
  const start = (row.text(retention.since) ?? today).slice(0, 10);
  const time = /^\d{4}-\d\d-\d\d$/.test(start) ? Date.parse(start) : NaN;
  if (Number.isNaN(time) || !new Date(time).toISOString().startsWith(start)) return undefined;
  const year = Number(start.slice(0, 4)) + retention.years;
  // 29 February of a year without one compares like the 28th.
  return year > 9999 ? LAST_DAY : `${String(year).padStart(4, '0')}${start.slice(4)}`;
}
