// Finds the files of erased persons in the file trees of a snapshot. Paths are compared from the name of their tree on.

import { entry } from './collections.js';
import { digest } from './person.js';

/**
 * @import { Database } from './database.js'
 * @import { Table } from './schema.js'
 * @typedef {{ patterns: string[], protecting: string[], paths: bigint[] }} ErasedFiles
 * @typedef {{ database: Database, files: ErasedFiles, released: Map<Table, Set<number>> }} Searched
 * @typedef {{ key: string, matches(path: string): boolean }} Target the files that one row names; each has `key` as a name, unless that is empty
 */

/**
 * Returns those of the paths of a tree that only erased rows name, or that an erasure has deleted, and the directories of which nothing stays.
 * @param {AsyncIterable<string>} all
 * @param {Searched[]} searched
 * @param {ErasedFiles[]} erasures
 */
export async function erasedPaths(all, searched, erasures) {
  const deleted = new Set(erasures.flatMap(({ paths }) => paths));
  /** @type {Map<string, Target[]>} */
  const byKey = new Map();
  for (const { database, files, released } of searched) {
    for (const pattern of files.patterns) {
      await visitTargets(database, pattern, (table, position) => Boolean(released.get(table)?.has(position)), (one) => entry(byKey, one.key, () => []).push(one));
    }
  }
  /** @type {Map<string, string[]>} */
  const byName = new Map();
  /** @type {Map<string | undefined, number>} */
  const lengths = new Map();
  for await (const path of all) {
    const parent = withParents(path)[1];
    lengths.set(parent, (lengths.get(parent) ?? 0) + 1);
    const names = [...path.split('/'), ''];
    const isDeleted = deleted.size > 0 && withParents(path).some((one) => deleted.has(digest('file', one)));
    if (isDeleted || names.some((name) => byKey.get(name)?.some((target) => target.matches(path)))) names.forEach((name) => entry(byName, name, () => []).push(path));
  }

  const erased = new Set(byName.get(''));
  for (const { database, files, released } of erased.size > 0 ? searched : []) {
    for (const pattern of new Set([...files.patterns, ...files.protecting])) {
      await visitTargets(database, pattern, (table, position) => !files.patterns.includes(pattern) || !released.get(table)?.has(position), (target) => {
        for (const path of byName.get(target.key) ?? []) if (target.matches(path)) withParents(path).forEach((one) => erased.delete(one));
      });
    }
  }

  // The application can need the directory of a pattern when it is empty. The loop also visits what it adds.
  const starts = erasures.flatMap(({ patterns }) => patterns.map((pattern) => pattern.split('{')[0]));
  for (const path of erased) {
    const parent = withParents(path)[1];
    lengths.set(parent, (lengths.get(parent) ?? 0) - 1);
    if (parent && lengths.get(parent) === 0 && !starts.some((start) => start.includes(`${parent}/`))) erased.add(parent);
  }
  return erased;
}

/**
 * Visits what the wanted rows name by a pattern. A pattern that does not fit the schema names nothing.
 * @param {Database} database
 * @param {string} pattern
 * @param {(table: Table, position: number) => boolean} isWanted
 * @param {(target: Target) => void} visit
 */
async function visitTargets(database, pattern, isWanted, visit) {
  const pieces = pattern.split(/\{(.*?)\}/s);
  const fields = pieces.filter((_, at) => at % 2 === 1).map((text) => text.split('|'));
  for (const table of database.schema.named(fields[0]?.[0].replace(/\.[^.]*$/, '') ?? '')) {
    const columns = fields.map(([name]) => table.columns.findIndex((column) => name.endsWith(`.${column.name}`)));
    if (columns.includes(-1)) continue;
    await database.scan(table, (row) => {
      if (!isWanted(table, row.position)) return;
      const choices = columns.map((column, at) => pathsIn(row.text(column) ?? '', fields[at].slice(1)));
      for (const values of choices.reduce((all, next) => all.flatMap((start) => next.map((value) => [...start, value])), /** @type {string[][]} */ ([[]]))) {
        // With such a value, the pattern would select the files of everybody.
        if (!values.some((value) => /(^|\/)\.{0,2}(\/|$)/.test(value))) visit(toTarget(pieces, values));
      }
    });
  }
}

/**
 * @param {string[]} pieces the texts of a pattern, with a field between each two
 * @param {string[]} values
 * @returns {Target}
 */
function toTarget(pieces, values) {
  const join = (/** @type {(text: string) => string} */ text, /** @type {(value: string) => string} */ value) => (
    pieces.map((piece, at) => (at % 2 ? value(values[at >> 1]) : text(piece))).join(''));
  const plain = join((text) => text.replace(/[*?[\\]/g, '\0'), (value) => value);
  const ends = values.map((value) => value.slice(value.lastIndexOf('/') + 1));
  const key = plain.split('/').findLast((name) => name.includes(ends[ends.length - 1]) && !name.includes('\0')) ?? '';
  /** @param {string} path */
  function matches(path) {
    if (!ends.every((end) => path.includes(end))) return false;
    const names = join((text) => text, (value) => value.replace(/[*?[\\]/g, '\\$&')).replace(/\/\*\*$/, '').split('/');
    const endings = names.slice(0, -1).flatMap((name, at) => (name.includes('*') ? [] : [toExpression(names.slice(at).join('/'))]));
    // A row that names a directory must not bring in the files of others.
    return withParents(path).slice(0, plain.includes('\0') ? undefined : 1).some((one) => endings.some((ending) => ending.test(one)));
  }
  return { key, matches };
}

/** @param {string} glob */
function toExpression(glob) {
  /** @type {Record<string, string>} */
  const wildcards = { '**/': '(?:.*/)?', '*': '[^/]*', '?': '[^/]' };
  const source = glob.replace(/\*\*\/|\[!?.[^\]]*\]|\\?./gsu, (token) => (
    wildcards[token] ?? (/^\[./s.test(token) ? token.replace('[!', '[^') : token.replace(/^\\(?=.)/s, '').replace(/[$()*+.?[\\\]^{|}]/, '\\$&'))));
  return new RegExp(`^${source}$`, 's');
}

/**
 * Returns the paths in a value, by the options of its field.
 * @param {string} value
 * @param {string[]} words
 */
function pathsIn(value, words) {
  const options = Object.fromEntries(words.map((word) => word.split(/=(.*)/s)));
  const prefix = options.after ?? options.url ?? '';
  const start = new RegExp(`^${prefix.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&').replace(/\/+/g, '/+')}`);
  const texts = textsIn(value).filter(([key]) => options.key === undefined || key === options.key);
  return texts.flatMap(([, text]) => {
    const whole = options.url?.startsWith('/') ? text.replace(/^https?:\/\/[^/]*/, '') : text;
    let path = start.test(whole) ? whole.replace(start, '') : '';
    if (options.url) path = path.replace(/[?#].*/s, '').replace(/(%[0-9a-f]{2})+/gi, (bytes) => new URLSearchParams(`v=${bytes}`).get('v') ?? '');
    else if (path && 'partition' in options) path = path.padStart(9, '0').slice(0, 9).replace(/(...)(?=.)/g, '$1/');
    return path ? [path.replace(/^(\.\/)*\/*/, '')] : [];
  });
}

/**
 * Returns the strings in JSON with the names of their members, the elements of an array, or else the value itself.
 * @param {string} value
 * @returns {[string | undefined, string][]}
 */
function textsIn(value) {
  /** @type {(json: unknown, key?: string) => [string | undefined, string][]} */
  const strings = (json, key) => (typeof json === 'string' ? [[key, json]]
    : Object.entries(json ?? {}).flatMap(([name, member]) => strings(member, Array.isArray(json) ? key : name)));
  try {
    if (/^([[{"]|null$)/.test(value)) return strings(JSON.parse(value));
  } catch {
    // It can be an array of PostgreSQL.
  }
  if (!/^\{.*\}$/s.test(value)) return [[undefined, value]];
  const elements = [...value.matchAll(/"((?:[^"\\]|\\.)*)"|[^{},]+/gs)].filter(([text]) => text !== 'NULL');
  return elements.map(([text, quoted]) => [undefined, quoted?.replace(/\\(.)/gs, '$1') ?? text]);
}

/**
 * Returns a path and the directories above it, without the tree itself.
 * @param {string} path
 */
const withParents = (path) => path.split('/').map((_, at, names) => names.slice(0, names.length - at).join('/')).slice(0, -1);
