// Reduces each row to 16 bytes, so that large tables are compared without their values in memory.

import { plainText } from '../query/show.js';
import { utf8 } from '../snapshot/bytes.js';
import { ENCODED, HEX, NULL, NUMBER, TEXT } from '../snapshot/cells.js';
import { valueText } from '../snapshot/values.js';
import { looksMadeUp } from './withheld.js';

/** @import { ColumnInfo, Part } from '../query/types.js' */
/** @import { Cells } from '../snapshot/cells.js' */
/** @import { Value } from '../snapshot/types.js' */
/** @import { ColumnPair, Version } from './types.js' */

/** A fingerprint has two words for the key, and two for the other columns. */
export const KEY_WORDS = 2;
export const WORDS = 4;
const PLACEHOLDER = -1;
const NOTHING = new Uint8Array(0);
/** Random, so that nobody can prepare two rows with one hash. */
const SEEDS = crypto.getRandomValues(new Int32Array(2));

/** A hash of 64 bits. Those of cryptography take several times as long in JavaScript. */
export class Hash {
  words = SEEDS.slice();

  /**
   * @param {number} kind
   * @param {Uint8Array} bytes
   */
  add(kind, bytes = NOTHING, start = 0, end = bytes.length) {
    let low = this.words[0] ^ kind;
    let high = this.words[1] + end - start | 0;
    // Two more rounds mix the kind and the length before the first byte, and two spread the last byte.
    for (let at = start - 2; at < end + 2; at++) {
      low = Math.imul(at >= start && at < end ? low ^ bytes[at] : low, 0x9e3779b1);
      high = Math.imul(high ^ (low << 15 | low >>> 17), 0x85ebca6b);
      low = low + (high << 13 | high >>> 19) | 0;
    }
    this.words[0] = low;
    this.words[1] = high;
  }

  /**
   * Writes the two words, and begins a new hash.
   * @param {Int32Array} target
   * @param {number} at
   */
  moveTo(target, at) {
    for (let word = 0; word < SEEDS.length; word++) {
      target[at + word] = this.words[word];
      this.words[word] = SEEDS[word];
    }
  }
}

/**
 * Returns a function that adds one cell of the current row to a hash.
 * @param {ColumnPair} column
 * @param {Version} version
 * @param {Part} part
 * @returns {(hash: Hash, cells: Cells) => void}
 */
export function cellHasher(column, { age, table }, part) {
  const own = Number(column[age]);
  const position = part.positions[own];
  return (hash, cells) => {
    const kind = cells.spans[3 * position];
    if (kind === NULL) hash.add(NULL);
    else if (column.withheld && looksMadeUp(valueText(cells.value(position)) ?? '', table.columns[own].type)) hash.add(PLACEHOLDER);
    else if (column.isRetyped) addValue(hash, withoutType(cells.value(position), table.columns[own], column));
    else if (kind === ENCODED) addValue(hash, cells.value(position));
    else hash.add(kind, cells.bytes, cells.spans[3 * position + 1], cells.spans[3 * position + 2]);
  };
}

/**
 * @param {Hash} hash
 * @param {Value} value
 */
function addValue(hash, value) {
  if (value === null) hash.add(NULL);
  else if (value instanceof Uint8Array) hash.add(HEX, value);
  else hash.add(typeof value === 'string' ? TEXT : NUMBER, utf8(valueText(value) ?? ''));
}

/**
 * Returns a text that a change of the type keeps: 5 is 5.00, and a day is its midnight.
 * @param {Value} value
 * @param {ColumnInfo} info
 * @param {ColumnPair} column
 */
function withoutType(value, info, { kinds }) {
  const text = plainText(value, info) ?? valueText(value);
  if (text === null) return null;
  if (kinds.includes('boolean')) return text.replace(/^true$/, '1').replace(/^false$/, '0');
  if (kinds.includes('decimal')) return text.replace(/^(-?\d+)\.0+$|^(-?\d+\.\d*[1-9])0+$/, '$1$2');
  if (!kinds.includes('datetime')) return text;
  return text.replace(/^(\d{4}-\d\d-\d\d)T/, '$1 ').replace(/(?:\.0+)?(?:Z|\+00(?::00)?)?$/, '').replace(/ 00:00:00$/, '');
}
