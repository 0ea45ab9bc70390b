// Compares two deliveries, after their erasures. A table or a folder is compared in full, or is named as not compared.

import { catalogOf } from '../query/index.js';
import { ReadError } from '../snapshot/errors.js';
import { readLegend } from '../snapshot/legend.js';
import { named, pairByName, pairColumns, structureNotes } from './columns.js';
import { hasErasedRows } from './erased-files.js';
import { compareFiles } from './files.js';
import { LIMITS, total } from './limits.js';
import { compareRows, sizeOf } from './rows.js';
import { Withheld } from './withheld.js';

/** @import { Catalog, LogicalTable, Part } from '../query/types.js' */
/** @import { Options, Snapshot, Source } from '../snapshot/types.js' */
/** @import { Age, Both, Comparison, Finding, Mismatch, Obstacle, Pair, Result, Version } from './types.js' */
/** @typedef {Pair<Source> & {latest: Source, omissions: Both<Withheld>}} Sources */

const AGES = /** @type {const} */ (['older', 'newer']);

/**
 * @param {Both<Snapshot>} snapshots
 * @param {Options & {limits?: typeof LIMITS}} options
 * @returns {Promise<Comparison>}
 */
export async function compare(snapshots, { signal, onProgress, limits = LIMITS } = {}) {
  const catalogs = { older: await catalogOf(snapshots.older, { signal }), newer: await catalogOf(snapshots.newer, { signal }) };
  const withFiles = new Set(AGES.flatMap((age) => snapshots[age].trees.map(({ source }) => source)));
  const databases = pairSources(snapshots, (source) => !withFiles.has(source));
  const folders = pairSources(snapshots, (source) => withFiles.has(source));
  const plans = databases.flatMap((sources) => planTables(catalogs, sources, databases.length > 1));
  const tables = (await compareTables(plans, limits, { signal, onProgress })).filter(isNews);
  const results = [...tables];
  for (const sources of folders) {
    const result = await compareFolder(snapshots, sources, databases, { signal, limit: limits.files });
    if (isNews(result)) results.push(result);
  }
  const withheld = plans.map(({ finding, columns }) => {
    return { table: named(finding), columns: columns.filter((column) => column.withheld).map(({ info }) => named(info)) };
  });
  const overview = {
    mismatches: await findMismatches(snapshots, [...databases, ...folders]),
    findings: results.map(({ finding }) => finding),
    sameTables: plans.length - tables.length,
    withheld: withheld.filter(({ columns }) => columns.length > 0),
  };
  return { snapshots, catalogs, overview, results };
}

/** @param {Result} result */
const isNews = ({ finding }) => Boolean(finding.obstacle) || finding.notes.length > 0 || total(finding.counts) > 0;

/**
 * Pairs sources by name. If each delivery has only one, it can have been renamed.
 * @param {Both<Snapshot>} snapshots
 * @param {(source: Source) => boolean} test
 * @returns {Sources[]}
 */
function pairSources(snapshots, test) {
  const [older, newer] = AGES.map((age) => snapshots[age].manifest.sources.filter(test));
  const isSingle = older.length === 1 && newer.length === 1;
  const pairs = isSingle ? [{ older: older[0], newer: newer[0], latest: newer[0] }] : pairByName(older, newer);
  return pairs.map((pair) => ({ ...pair, omissions: { older: new Withheld(pair.older), newer: new Withheld(pair.newer) } }));
}

/**
 * @param {Both<Snapshot>} snapshots
 * @param {Sources[]} sources
 * @returns {Promise<Mismatch[]>}
 */
async function findMismatches({ older, newer }, sources) {
  const common = sources.filter((pair) => pair.older && pair.newer).map(({ omissions }) => omissions);
  const isOtherTenant = common.some((pair) => pair.older.tenant !== pair.newer.tenant);
  // The digest of a map also covers the tenant.
  const hasOtherRules = !isOtherTenant && common.some((pair) => pair.older.selection !== pair.newer.selection);
  const hasOtherSources = sources.some((pair) => pair.older?.name !== pair.newer?.name);
  /** @type {[Mismatch, boolean][]} */
  const checks = [
    ['other-tenant', isOtherTenant],
    ['other-sender', older.manifest.node !== newer.manifest.node],
    ['other-selection', hasOtherSources || hasOtherRules],
    ['masked', (await readLegend(older)).masked || (await readLegend(newer)).masked],
  ];
  return checks.filter(([, applies]) => applies).map(([mismatch]) => mismatch);
}

/**
 * Finds out all that needs no rows.
 * @param {Both<Catalog>} catalogs
 * @param {Sources} sources
 * @param {boolean} namesSource
 */
function planTables(catalogs, sources, namesSource) {
  const { omissions } = sources;
  const [older, newer] = AGES.map((age) => catalogs[age].tables.filter(({ source }) => source === sources[age]?.name));
  const isWithheld = (/** @type {string} */ name) => AGES.every((age) => omissions[age].lacksAllRows(name));
  const pairs = pairByName(older, newer).filter(({ latest }) => !latest.isHidden && !(latest.rows === 0 && isWithheld(latest.name)));
  return pairs.map((tables) => {
    const { name } = tables.latest;
    const columns = pairColumns(tables, omissions);
    const lacking = AGES.find((age) => {
      const table = tables[age];
      if (!sources[age] || (!table?.rows && omissions[age].lacksAllRows(name))) return true;
      if (table) return table.parts.some((part) => catalogs[age].snapshot.withheld.has(part.table.stream.source));
      return omissions[age].choosesTables && omissions.older.selection !== omissions.newer.selection;
    });
    /** @type {Finding} */
    const finding = {
      ...named(tables.latest),
      kind: 'table',
      source: namesSource ? sources.latest.name : undefined,
      counts: { changed: 0, added: 0, removed: 0 },
      notes: lacking ? [] : structureNotes(tables, columns),
      obstacle: lacking && `${lacking}-lacks`,
    };
    const hasOtherGaps = omissions.older.gaps(name) !== omissions.newer.gaps(name);
    return { finding, columns, hasOtherGaps, versions: lacking ? {} : differingParts(catalogs, tables) };
  });
}

/**
 * Leaves out the partitions that have the same hash in both deliveries, and no erased rows.
 * @param {Both<Catalog>} catalogs
 * @param {Pair<LogicalTable>} tables
 * @returns {Pair<Version>}
 */
function differingParts(catalogs, tables) {
  /** @type {(age: Age, part: Part) => string} */
  const signature = (age, { table: { stream } }) => {
    return catalogs[age].snapshot.changes.get(stream.number)?.size ? age : JSON.stringify([stream.name, stream.content, stream.columns]);
  };
  /** @type {(age: Age, other: Age) => Version | undefined} */
  const version = (age, other) => {
    const table = tables[age];
    const known = new Set(tables[other]?.parts.map((part) => signature(other, part)));
    return table && { age, table, parts: table.parts.filter((part) => !known.has(signature(age, part))), marks: [] };
  };
  return { older: version('older', 'newer'), newer: version('newer', 'older') };
}

/**
 * @param {ReturnType<typeof planTables>} plans
 * @param {typeof LIMITS} limits
 * @param {Options} options
 */
async function compareTables(plans, limits, { signal, onProgress }) {
  const sizes = plans.map(({ versions }) => AGES.map((age) => sizeOf(versions[age], 'rows')));
  const allRows = sizes.filter((rows) => Math.max(...rows) <= limits.rows).flat().reduce((sum, rows) => sum + rows, 0);
  let done = 0;
  let kept = 0;
  const onRows = (/** @type {number} */ count) => onProgress?.((done += count), allRows);
  /** @type {Result[]} */
  const results = [];
  for (const [at, { finding, columns, versions, hasOtherGaps }] of plans.entries()) {
    const fits = Math.max(...sizes[at]) <= limits.rows;
    const found = fits ? await compareRows(versions, columns, { signal, onRows }).catch(toObstacle) : 'too-many-rows';
    if (typeof found === 'string' || kept + total(found.counts) > limits.changes) {
      results.push({ finding: { ...finding, obstacle: typeof found === 'string' ? found : 'too-many-rows' } });
      continue;
    }
    const { counts, numbers } = found;
    kept += total(counts);
    if (counts.added > 0 && counts.removed > 0 && !columns.some(({ isKey }) => isKey)) finding.notes.push({ code: 'no-key' });
    if (total(counts) > 0 && hasOtherGaps) finding.notes.push({ code: 'other-omissions' });
    results.push({ finding: { ...finding, counts }, rows: { columns, versions, numbers } });
  }
  return results;
}

/**
 * @param {Both<Snapshot>} snapshots
 * @param {Sources} sources
 * @param {Sources[]} databases have the records of missing files
 * @param {{limit: number, signal?: AbortSignal}} options
 * @returns {Promise<Result>}
 */
async function compareFolder(snapshots, sources, databases, options) {
  const { name } = sources.latest;
  /** @type {Finding} */
  const finding = { kind: 'files', name, counts: { changed: 0, added: 0, removed: 0 }, notes: [] };
  const [older, newer] = AGES.map((age) => snapshots[age].trees.find(({ source }) => source === sources[age]));
  if (!older || !newer) return { finding: { ...finding, obstacle: older ? 'newer-lacks' : 'older-lacks' } };
  const files = await compareFiles({ older, newer }, options).catch(toObstacle) ?? 'too-many-files';
  if (typeof files === 'string') return { finding: { ...finding, obstacle: files } };
  for (const { kind } of files) finding.counts[kind]++;
  const hasOtherGaps = [sources, ...databases].some(({ omissions }) => omissions.older.gaps(name) !== omissions.newer.gaps(name));
  if (files.length > 0 && hasOtherGaps) finding.notes.push({ code: 'other-omissions' });
  if (finding.counts.removed === 0 || !hasErasedRows(snapshots.older)) return { finding, files };
  finding.notes.push({ code: 'erased-files' });
  return { finding: { ...finding, unnamed: finding.counts.removed }, files: files.filter(({ kind }) => kind !== 'removed') };
}

/**
 * Throws an error again if it would affect every other part too.
 * @param {unknown} error
 * @returns {Obstacle}
 */
function toObstacle(error) {
  if (!(error instanceof ReadError) || error.code === 'unreadable') throw error;
  return error.code === 'unsupported' ? 'unsupported' : 'damaged';
}
