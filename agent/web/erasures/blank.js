// Chooses the columns of a row that an erasure overwrites, and their new values.

import { periodPart } from './periods.js';
import { mayBePersonal } from './vocabulary.js';

/**
 * @import { Value } from './codec.js'
 * @import { Domain } from './domain.js'
 * @import { Reference } from './references.js'
 * @import { Rule } from './rules.js'
 * @import { Table } from './schema.js'
 */

/** Maximum length of a text to which PostgreSQL adds spaces. */
const PADDING_MAX = 10 << 20;

/** The constraints on the columns of one table. */
export class Columns {
  /**
   * @param {Table} table
   * @param {Reference[]} references
   */
  constructor(table, references) {
    this.table = table;
    this.outgoing = references.filter(({ child }) => child.table === table);
    this.referred = new Set(references.flatMap(({ parents }) => parents).flatMap((key) => (key.table === table ? key.columns : [])));
  }

  /**
   * Returns true for a column that names the row, or decides on its partition. No erasure changes it.
   * @param {number} column
   */
  isFixed(column) {
    const { table } = this;
    return table.primary.includes(column) || table.columns[column].isRowid || this.referred.has(column)
      || table.isConstrained(column, 'partitioning');
  }

  /**
   * Returns the columns that become NULL to cut a reference from this table, or nothing if that is impossible.
   * @param {Reference} reference
   */
  toUnlink(reference) {
    const { path, child } = reference;
    // No constraint looks into JSON, so the key can stay.
    if (path) return [];
    // One NULL is enough, and a column such as `tenant_id` belongs to other keys too.
    const uses = (/** @type {number} */ column) => this.outgoing.filter((other) => other.child.columns.includes(column)).length;
    const naming = child.columns.filter((column) => column !== child.columns[periodPart(reference)]);
    const free = naming.toReversed().filter((column) => this.#isFree(column)).sort((left, right) => uses(left) - uses(right));
    return free.length > 0 ? free.slice(0, 1) : undefined;
  }

  /**
   * Returns the columns to overwrite if the map names none: all but keys, and required columns such as a status.
   * @param {Rule} rule
   */
  personal(rule) {
    const isPersonal = (/** @type {number} */ position) => {
      const column = this.table.columns[position];
      const refers = this.outgoing.some(({ path, child }) => !path && child.columns.includes(position));
      // The application needs to know which kind of person the row was.
      const isKind = (column.name === 'type' && rule.via.length === 0) || rule.tenantsWhen.some(([at]) => at === position);
      if (isKind && !refers) return false;
      return refers ? this.#isFree(position) && !rule.via.includes(position) : !column.domain.isRequired || mayBePersonal(column);
    };
    return [...[...this.table.columns.keys()].filter(isPersonal), ...rule.replacements.keys()];
  }

  /**
   * Returns the new value of a column in the row with this key, or nothing if no value of the type is known.
   * @param {Rule} rule
   * @param {number} position
   * @param {bigint} key
   * @returns {Value | null | undefined}
   */
  newValue(rule, position, key) {
    const { table } = this;
    const { name, domain } = table.columns[position];
    const [digits, replacement] = [key.toString(16).padStart(32, '0'), rule.replacements.get(position)];
    if (replacement !== undefined) return typed(domain, replacement.replaceAll('{key}', digits.slice(0, 16)));
    if (!domain.isRequired) return null;
    const isUnique = rule.identifiers.includes(position) || table.keys.unique.some((one) => one.includes(name))
      || table.isConstrained(position, 'unique');
    if (domain.isText) {
      const text = `erased${isUnique ? `-${digits.slice(0, 16)}` : ''}${name.toLowerCase().includes('mail') ? '@example.invalid' : ''}`;
      return typed(domain, text.length <= (domain.lengthMax ?? Infinity) ? text : digits.slice(0, domain.lengthMax));
    }
    const max = domain.integerMax;
    /** @type {Partial<Record<Domain['kind'], string>>} */
    const distinct = {
      // Without a sign, the upper half has the fewest real values.
      integer: String(domain.details?.isUnsigned ? max - (key % ((max + 1n) / 2n)) : -1n - (key % max)),
      uuid: digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
      binary: domain.binary(digits),
    };
    const text = (isUnique ? distinct[domain.kind] : undefined) ?? domain.neutral();
    return text === undefined ? undefined : typed(domain, text);
  }

  /** @param {number} column */
  #isFree(column) {
    return !this.table.columns[column].domain.isRequired && !this.isFixed(column) && !this.table.isConstrained(column, 'check', 'full-match');
  }
}

/**
 * Returns a value in the form in which the database returns it.
 * @param {Domain} domain
 * @param {string} text
 * @returns {Value}
 */
function typed({ kind, details, isStrict, isNumber, ignoresPadding, lengthMax = 0 }, text) {
  const padding = isStrict && !details && ignoresPadding ? Math.min(lengthMax, PADDING_MAX) - [...text].length : 0;
  if (kind === 'binary' || (details && kind === 'other')) return { kind: 'binary', text };
  return { kind: isNumber || kind === 'boolean' ? 'number' : 'text', text: text + ' '.repeat(Math.max(0, padding)) };
}
