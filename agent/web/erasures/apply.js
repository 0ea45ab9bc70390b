// Chooses the erasures that concern each source of a snapshot, and collects their effects.

import { blake3 } from '@noble/hashes/blake3.js';
import { bytesToHex, concatBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { ReadError } from '../snapshot/errors.js';
import { entry } from './collections.js';
import { Database } from './database.js';
import { engineNamed } from './engines.js';
import { ErasureError } from './errors.js';
import { erasedPaths } from './files.js';
import { parseErasure } from './list.js';
import { Outcome } from './outcome.js';
import { Person } from './person.js';
import { clearTextIndexes } from './text-indexes.js';

/**
 * @import { ErasedFiles, Searched } from './files.js'
 * @import { Erasure } from './list.js'
 * @import { Group } from './outcome.js'
 * @import { Applied, Entry, Input, Refusal } from './types.js'
 * @typedef {{ timeMs: number, source: string, erasure: Erasure | ErasureError }} Opened
 */

/** Engines of the sources from which nobody is erased. */
const FILE_ENGINES = ['tree', 'csv', 'jsonl', 'json'];
const CLOCK_SKEW_MAX_MS = 60_000;
const TIME_MAX_MS = 253402207200000;

/**
 * Returns true if a person was erased from any database after the export of a snapshot began.
 * @param {Entry[]} entries
 * @param {Input['snapshot']} snapshot
 */
export function mayApply(entries, snapshot) {
  return laterEntries(entries, snapshot).length > 0;
}

/**
 * Searches a snapshot for the erased persons. It reads and decrypts nothing unless an erasure is later than the snapshot.
 * @param {Entry[]} entries of one or more lists
 * @param {Input} input
 * @returns {Promise<Applied>}
 */
export async function applyErasures(entries, input) {
  const later = laterEntries(entries, input.snapshot);
  /** @type {Applied} */
  const applied = { later: later.length, changes: new Map(), files: new Map(), deleted: 0, overwritten: 0, warnings: [], uncertain: [], notes: [], refusals: [] };
  const sources = [...input.sources.keys()].filter((source) => later.length > 0 && !FILE_ENGINES.includes(input.sources[source].engine));
  const trees = input.streams.flatMap(({ kind }, number) => (kind === 'tree' && later.length > 0 ? [number] : []));
  const opened = sources.length + trees.length > 0 ? await openAll(later, input) : [];
  /** @type {Searched[]} */
  const searched = [];
  for (const source of sources) {
    const outcome = new Outcome(source, input.sources[source]);
    try {
      for (const [stream, rows] of outcome.changes(await search(input, outcome, opened, searched))) applied.changes.set(stream, rows);
      for (const warning of outcome.warnings()) applied[warning.code === 'check-ignored' ? 'notes' : 'warnings'].push(warning);
      applied.uncertain.push(...outcome.likeness.uncertain(outcome.edits));
      applied.refusals.push(...refusedTables(outcome));
    } catch (error) {
      applied.refusals.push({ source, ...explain(error) });
    }
  }
  // Without a database, only the name of a tree suggests that it is the folder of the erasure.
  const owners = sources.length > 0 ? searched : opened.flatMap(({ erasure }) => (erasure instanceof ErasureError ? [] : [erasure]));
  const erasures = owners.map(({ files }) => files);
  for (const tree of erasures.some(({ paths }) => paths.length > 0) || searched.some(({ files }) => files.patterns.length > 0) ? trees : []) {
    applied.files.set(tree, await erasedPaths(input.paths(tree), searched, erasures));
  }
  for (const rows of applied.changes.values()) rows.forEach((line) => applied[line ? 'overwritten' : 'deleted']++);
  return applied;
}

/**
 * Returns the entries since the start of an export, each once. The start is in the session id, a UUIDv7.
 * @param {Entry[]} entries
 * @param {Input['snapshot']} snapshot
 */
function laterEntries(entries, { session }) {
  const began = parseInt(session.slice(0, 13).replace('-', ''), 16) || 0;
  const later = entries.filter(({ timeMs }) => began <= timeMs).sort((left, right) => left.timeMs - right.timeMs);
  return [...new Map(later.map((one) => [`${one.source} ${one.address} ${bytesToHex(one.encrypted)}`, one])).values()];
}

/**
 * @param {Entry[]} entries
 * @param {Input} input
 */
async function openAll(entries, input) {
  /** @type {Opened[]} */
  const opened = [];
  for (const { timeMs, source, encrypted } of entries) {
    try {
      opened.push({ timeMs, source, erasure: parseErasure(await input.decrypt(encrypted)) });
    } catch (error) {
      if (!(error instanceof ErasureError || error instanceof ReadError)) throw error;
      const erasure = error instanceof ErasureError ? error : new ErasureError('undecryptable', 'no key decrypts an erasure from this database');
      opened.push({ timeMs, source, erasure });
    }
  }

  // An entry for a former key has a twin for the new one.
  const twins = new Set(opened.filter(({ erasure }) => !(erasure instanceof ErasureError)).map(({ timeMs, source }) => `${timeMs} ${source}`));
  return opened.filter(({ timeMs, source, erasure }) => !(erasure instanceof ErasureError && erasure.code === 'undecryptable' && twins.has(`${timeMs} ${source}`)));
}

/**
 * Searches the source of an outcome. Returns its tables, if it had to read them.
 * @param {Input} input
 * @param {Outcome} outcome
 * @param {Opened[]} opened
 * @param {Searched[]} searched gets the database, if it has erasures
 */
async function search(input, outcome, opened, searched) {
  const engine = engineNamed(input.sources[outcome.index].engine);
  const [own, others] = sortOut(input, outcome, opened);
  const open = () => Database.open(input, outcome.index, engine);
  let database = own.length > 0 ? await open() : undefined;
  const doubtful = [];
  // A later erasure can delete a row that an earlier one left to another tenant.
  for (const group of own.sort((left, right) => left.timeMs - right.timeMs)) {
    doubtful.push({ group, rows: await outcome.erase(/** @type {Database} */ (database), group) });
  }
  for (const group of others) {
    try {
      doubtful.push({ group, rows: await outcome.compare(database ??= await open(), group) });
    } catch (error) {
      // Erasures from other databases must not prevent reading.
      outcome.warn('other-unsearched', { detail: explain(error).text });
    }
  }
  if (!database) return [];
  for (const { group, rows } of doubtful) await outcome.leaveOut(database, group, rows);
  await clearTextIndexes(database, outcome);
  searched.push({ database, released: outcome.released, files: joinFiles(own.map(({ files }) => files)) });
  return database.schema.tables;
}

/**
 * Returns the erasures from the database of a source, and the others.
 * @param {Input} input
 * @param {Outcome} outcome
 * @param {Opened[]} opened
 */
function sortOut({ root, sources }, outcome, opened) {
  const { engine, name } = sources[outcome.index];
  // An export numbers equal names: `shop`, `shop-2`.
  const isNumbered = sources.some((other) => other.engine === engine && other.name.startsWith(name) && /^-\d+$/.test(other.name.slice(name.length)));
  const nameTag = isNumbered ? undefined : tag(utf8ToBytes(`${engine}\0${name}`));
  const index = new Uint8Array(8);
  new DataView(index.buffer).setUint32(4, outcome.index);
  const position = BigInt(`0x${tag(concatBytes(root, index))}`);
  /** @type {(Erasure & { timeMs: number })[][]} */
  const [own, others] = [[], []];
  for (const { timeMs, source, erasure } of opened) {
    if (!(erasure instanceof ErasureError)) {
      (erasure.sources.has(position) || (source === nameTag && !erasure.isNameShared) ? own : others).push({ ...erasure, timeMs });
    } else if (source === nameTag) {
      throw erasure;
    } else {
      outcome.warn('other-undecryptable');
    }
  }
  const times = new Set(own.map(({ timeMs }) => timeMs));
  const last = own.reduce((time, { timeMs }) => Math.max(time, timeMs), 0);
  const detail = `${new Date(Math.min(last, TIME_MAX_MS)).toISOString().slice(0, 19)}Z`;
  if (last > Date.now() + CLOCK_SKEW_MAX_MS) outcome.warn('future', { detail });
  // The entries of one command have the same time, and are about the same person.
  const groups = [group(own), group(others.filter(({ timeMs }) => !times.has(timeMs)))];
  const everybody = new Person();
  own.forEach(({ person }) => everybody.extend(person));
  groups[0].forEach(({ person }) => person.addEvidence(everybody));
  return groups;
}

/**
 * Joins the erasures with the same rules, so that one search finds all their persons.
 * @param {Group[]} erasures
 */
function group(erasures) {
  /** @type {Map<string, Group>} */
  const groups = new Map();
  for (const { map, tables, tenant, person, files, timeMs } of erasures) {
    const known = entry(groups, JSON.stringify([map, tables, tenant]), () => ({ map, tables, tenant, person: new Person(), files, timeMs }));
    known.files = joinFiles([known.files, files]);
    known.person.extend(person);
    known.timeMs = Math.max(known.timeMs, timeMs);
  }
  return [...groups.values()];
}

/**
 * @param {ErasedFiles[]} all
 * @returns {ErasedFiles}
 */
function joinFiles(all) {
  const [patterns, protecting] = /** @type {const} */ (['patterns', 'protecting']).map((kind) => [...new Set(all.flatMap((one) => one[kind]))]);
  return { patterns, protecting, paths: [...new Set(all.flatMap(({ paths }) => paths))] };
}

/**
 * @param {Outcome} outcome
 * @returns {Refusal[]}
 */
function refusedTables({ index, refused }) {
  const [tables, names] = [[...refused].map(({ stream }) => stream.number), [...new Set([...refused].map(({ name }) => name))]];
  const text = `the map of an erasure has no rule for these tables, which the database no longer had: ${names.join(', ')}`;
  return refused.size > 0 ? [{ code: 'unsupported', source: index, tables, text }] : [];
}

/**
 * Throws the error again if it is a cancellation or a bug.
 * @param {unknown} error
 * @returns {Omit<Refusal, 'source'>}
 */
function explain(error) {
  if (error instanceof ErasureError) return { code: /** @type {Refusal['code']} */ (error.code), text: error.message };
  if (error instanceof ReadError) return { code: 'unreadable', text: error.message, cause: error };
  throw error;
}

const tag = (/** @type {Uint8Array} */ bytes) => bytesToHex(blake3(bytes, { dkLen: 8 }));
