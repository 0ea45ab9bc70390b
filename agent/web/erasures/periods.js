// Compares ranges and multiranges of PostgreSQL, as a foreign key with PERIOD does.

import { ensureSupported } from './errors.js';

/**
 * @import { Reference } from './references.js'
 * @import { Schema } from './schema.js'
 * @typedef {[rank: number, major: number, minor: string]} Point a number has its exponent and digits, a time its year and the rest
 * @typedef {{ point: Point, isAfter: boolean }} Bound place just before or after a value
 * @typedef {{ start: Bound, end: Bound }} Range
 */

const [NO_START, NEGATIVE_INFINITY, NEGATIVE, ZERO, POSITIVE, INFINITY, NOT_A_NUMBER, NO_END] = [0, 1, 2, 3, 4, 5, 6, 7];
const SPECIAL = new Map([['-infinity', NEGATIVE_INFINITY], ['infinity', INFINITY], ['nan', NOT_A_NUMBER]]);
const BUILT_IN = /^(int4|int8|num|date|ts|tstz)(multi)?range$/;
/** Types of bounds whose text shows their order. */
const ORDERED = /^(smallint|integer|bigint|numeric|real|double precision|date|time without time zone|timestamp with(out)? time zone)$/;
const UNORDERED = 'the bounds of a PERIOD are neither numbers nor times';

/**
 * Returns the part of a key that is a period, or -1.
 * @param {Reference} reference
 */
export function periodPart({ parents: [{ table, columns }] }) {
  const key = table.temporalKeys.find((own) => own.length === columns.length && own.every((column) => columns.includes(column)));
  return key ? columns.indexOf(key[key.length - 1]) : -1;
}

/**
 * Returns true if the texts of a type of ranges show the order of the server.
 * @param {Schema} schema
 * @param {string} type
 */
export function canOrder(schema, type) {
  return BUILT_IN.test(type) || ORDERED.test(schema.declarations.ranges.get(schema.plainName(type)) ?? '');
}

/** Periods of the rows that have the same key otherwise. They do not overlap. */
export class Timeline {
  /** @type {{ text: string, row: number }[]} */
  versions = [];
  /** @type {(Range & { row: number })[] | undefined} */
  #sorted;

  /** @param {boolean} isOrdered */
  constructor(isOrdered) {
    this.isOrdered = isOrdered;
  }

  /**
   * Returns the rows whose periods overlap one, and true if they cover it together. `versions` must be complete.
   * @param {string} period
   */
  overlapping(period) {
    if (!this.isOrdered) {
      const same = this.versions.filter(({ text }) => this.versions.length === 1 || text === period);
      ensureSupported(same.length > 0, UNORDERED);
      return { rows: [same[0].row], isCovered: true };
    }
    this.#sorted ??= this.versions.flatMap(({ text, row }) => parse(text).map((range) => ({ ...range, row })))
      .sort((left, right) => compare(left.start, right.start));
    const sorted = this.#sorted;
    const wanted = parse(period);
    /** @type {Set<number>} */
    const rows = new Set();
    let isCovered = wanted.length > 0;
    for (const { start, end } of wanted) {
      let reached = start;
      for (let at = firstEndingAfter(sorted, start); at < sorted.length && compare(sorted[at].start, end) < 0; at++) {
        isCovered &&= compare(sorted[at].start, reached) <= 0;
        reached = sorted[at].end;
        rows.add(sorted[at].row);
      }
      isCovered &&= compare(reached, end) >= 0;
    }
    return { rows: [...rows], isCovered };
  }
}

/** @type {(sorted: Range[], bound: Bound) => number} */
function firstEndingAfter(sorted, bound) {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (compare(sorted[middle].end, bound) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** @type {(left: Bound, right: Bound) => number} */
function compare(left, right) {
  const [rank, major, minor] = left.point;
  const size = major - right.point[1] || Number(minor > right.point[2]) - Number(minor < right.point[2]);
  return rank - right.point[0] || (rank === NEGATIVE ? -size : size) || Number(left.isAfter) - Number(right.isAfter);
}

/**
 * Reads a range or a multirange as the server writes it. No number or time has a comma or a bracket.
 * @param {string} text
 * @returns {Range[]}
 */
function parse(text) {
  if (text === 'empty' || text === '{}') return [];
  return text.replace(/^\{(.*)\}$/, '$1').split(/(?<=[\])]),/).map((range) => {
    const [whole, open, lower, upper, close] = /^([[(])"?([^,"]*)"?,"?([^,"]*)"?([\])])$/.exec(range) ?? [];
    ensureSupported(whole !== undefined, UNORDERED);
    const start = { point: pointOf(lower, NO_START), isAfter: open === '(' };
    const end = { point: pointOf(upper, NO_END), isAfter: close === ']' };
    ensureSupported(compare(start, end) < 0, UNORDERED);
    return { start, end };
  });
}

/** @type {(text: string, unbounded: number) => Point} */
function pointOf(text, unbounded) {
  const special = text === '' ? unbounded : SPECIAL.get(text.toLowerCase());
  if (special !== undefined) return [special, 0, ''];
  const number = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,9}))?$/.exec(text);
  if (number) {
    const [, sign, whole, fraction = '', exponent = '0'] = number;
    const digits = (whole + fraction).replace(/^0+/, '');
    if (digits === '') return [ZERO, 0, ''];
    return [sign ? NEGATIVE : POSITIVE, Number(exponent) + digits.length - fraction.length, digits.replace(/(?<!0)0+$/, '')];
  }
  // Each export has the style ISO and the zone UTC.
  const [time, year = '0', day = '', clock = '', era] = /^(?:(\d{4,9})-(\d\d-\d\d))?( ?\d\d:\d\d:\d\d(?:\.\d+)?)?(?:\+00)?( BC)?$/.exec(text) ?? [];
  ensureSupported(time !== undefined, UNORDERED);
  return [POSITIVE, era ? -Number(year) : Number(year), day + clock];
}
