// The JSON objects of the manifest (docs/format.md, sections 6 and 14).

import { utf8 } from './bytes.js';
import { ReadError, ensure } from './errors.js';

/** @typedef {(value: unknown) => boolean} Check */

/** @type {Check} */
const text = (value) => typeof value === 'string' && !/\p{Surrogate}/u.test(value);
/** @type {(pattern: RegExp) => Check} */
const matching = (pattern) => (value) => text(value) && pattern.test(String(value));
/** @type {(words: string) => Check} */
const oneOf = (words) => (value) => words.split(/\s+/).some((word) => word === value);
/** @type {(limit: number) => Check} */
const below = (limit) => (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) < limit;
/** @type {(item: Check) => Check} */
const arrayOf = (item) => (value) => Array.isArray(value) && value.every(item);
/** @type {Check} */
const flag = (value) => typeof value === 'boolean';
/** @type {(check: Check) => Check} */
const filled = (check) => (value) => check(value) && !['""', '[]', '{}', 'false', '0'].includes(JSON.stringify(value));
/** @type {(item: Check) => Check} */
const sortedSet = (item) => (value) =>
  arrayOf(item)(value) && /** @type {string[]} */ (value).every((name, i, all) => i === 0 || precedes(all[i - 1], name));

const count = below(2 ** 53);
const small = below(2 ** 32);
const hash = matching(/^[0-9a-f]{64}$/);
const texts = arrayOf(text);
/** @type {Check} */
const tag = (value) => matching(/^[^\p{White_Space}\p{Cc}./:~,]+$/u)(value) && utf8(String(value)).length <= 64;
/** @type {Check} */
const time = (value) => matching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/)(value) && !Number.isNaN(Date.parse(String(value)));

const SNAPSHOT = { created: time, mode: matching(/^(portable|erasable)$/), node: text, program: text, session: text };
const SOURCE = { engine: matching(/^[a-z0-9]{1,32}$/), name: text, 'version?': filled(text) };
const WARNINGS = { 'warnings?': filled(texts) };
const STREAM = {
  source: small,
  kind: matching(/^(tree|before|table|after)$/),
  name: text,
  head: small,
  tail: small,
  bytes: count,
  'rows?': count,
};
const COLUMN = object({
  name: text,
  type: text,
  'required?': filled(flag),
  'default?': filled(text),
  // A masked snapshot has the formula only in its SQL.
  'generated?': text,
  'identity?': matching(/^(always|by default)$/),
  'collation?': filled(text),
  'labels?': filled(texts),
});
const KEYS = object({
  'primary?': filled(texts),
  'unique?': filled(arrayOf(texts)),
  'foreign?': filled(arrayOf(object({ columns: texts, table: text, references: texts }))),
});
const DIALECT = object({
  separator: matching(/^.$/su),
  encoding: text,
  header: flag,
  'cr?': filled(flag),
  'trimmed?': filled(flag),
  'skipped?': filled(texts),
  'empty_lines?': filled(count),
  'empty_rows?': filled(count),
  'empty_columns?': filled(count),
  'short_rows?': filled(count),
});
const SELECTION = object({ 'only?': filled(sortedSet(text)), 'without?': filled(sortedSet(text)) });
const TENANT = object({ 'key?': object({ column: text, value: text }), 'schema?': text });
const WARNING_KINDS = `denied unreadable changed missing-file open-database missing-rows grants access dangling-key hard-links own-copies
  untested-extension hidden-objects lost-folder ownerless-files other`;
const WARNING = object({ kind: (kind) => oneOf(WARNING_KINDS)(kind) || object({ more: count })(kind), text, 'path?': text });
const OMISSION_KINDS = `undecided files tables columns columns-of-others secrets secret-members secret-settings secret-texts rows ownerless-rows
  links code`;
const OMISSION = object({ kind: oneOf(OMISSION_KINDS), name: text, items: texts, count });
const LINES_SINCE_2 = {
  snapshot: object({ ...SNAPSHOT, key: hash, 'tags?': filled(sortedSet(tag)) }),
  stream: object({ ...STREAM, 'columns?': filled(arrayOf(COLUMN)), 'keys?': filled(KEYS), content: hash }),
};

const OBJECTS = {
  1: {
    snapshot: object(SNAPSHOT),
    source: object({ ...SOURCE, engine: matching(/^(tree|sqlite|postgres)$/), ...WARNINGS }),
    stream: object({ ...STREAM, 'columns?': filled(arrayOf(object({ name: text, type: text }))), content: hash }),
  },
  2: {
    ...LINES_SINCE_2,
    source: object({ ...SOURCE, 'selection?': filled(SELECTION), ...WARNINGS, 'grants?': filled(texts), 'dialect?': DIALECT }),
  },
  3: {
    ...LINES_SINCE_2,
    source: object({
      ...SOURCE,
      'selection?': filled(SELECTION),
      'tenant?': TENANT,
      'masked?': filled(flag),
      'undo?': filled(flag),
      'warnings?': filled(arrayOf(WARNING)),
      'omissions?': filled(arrayOf(OMISSION)),
      'grants?': filled(texts),
      'dialect?': DIALECT,
      // `labels.js` leaves out what is malformed.
      'legend?': filled((value) => typeof value === 'object'),
    }),
  },
};

/**
 * Parses an object, and refuses every form but the one that writers must use.
 * @param {string} json
 * @param {1 | 2 | 3} version
 * @param {'snapshot' | 'source' | 'stream'} kind
 */
export function parseMembers(json, version, kind) {
  let value;
  try {
    value = JSON.parse(json);
  } catch {
    throw new ReadError('malformed', `a ${kind} line of the manifest is not JSON`);
  }
  // JavaScript reorders the keys of a legend that are numbers, so only the length shows another form.
  const isCanonical = value?.legend ? JSON.stringify(value).length === json.length : JSON.stringify(value) === json;
  ensure(OBJECTS[version][kind](value) && isCanonical, `a ${kind} line of the manifest has invalid members`);
  return value;
}

/**
 * Returns a check for an object with these members in this order. A name with `?` is optional.
 * @param {Record<string, Check>} members
 * @returns {Check}
 */
function object(members) {
  return (value) => {
    if (typeof value !== 'object' || !value || Array.isArray(value)) return false;
    const actual = Object.entries(value);
    let at = 0;
    for (const [name, check] of Object.entries(members)) {
      if (actual[at]?.[0] === name.replace('?', '') ? !check(actual[at++][1]) : !name.endsWith('?')) return false;
    }
    return at === actual.length;
  };
}

/**
 * Compares by the bytes of UTF-8, which JavaScript's `<` does not.
 * @param {string} a
 * @param {string} b
 */
function precedes(a, b) {
  const [left, right] = [utf8(a), utf8(b)];
  const at = left.findIndex((byte, i) => byte !== right[i]);
  return at < 0 ? left.length < right.length : left[at] < right[at];
}
