// Saves a comparison as a workbook. A changed row takes two lines, so that each column keeps its type.

import { catalogOf } from '../query/index.js';
import { saveWorkbook } from '../save/downloads.js';
import { deliveryNotes, lackingNotes } from '../save/notes.js';
import { workbookFields } from '../save/sheets.js';
import { countListed } from './limits.js';
import { changedRows, rowBytes } from './rows.js';
import { Wording } from './wording.js';

/** @import { Catalog } from '../query/types.js' */
/** @import { Field } from '../save/sheets.js' */
/** @import { Sheet } from '../save/types.js' */
/** @import { Row, SaveOptions, ZipOptions } from '../snapshot/types.js' */
/** @import { Age, Both, Comparison, FileChange, Pair, RowChange, RowChanges } from './types.js' */

const AGES = /** @type {const} */ (['older', 'newer']);
const FILES_PER_BATCH = 1000;
/** A guess of the size of a line for a file. */
const FILE_LINE_BYTES = 100;

/**
 * Returns the workbook, and an estimate of its size.
 * @param {Comparison} comparison
 * @param {ZipOptions} options
 */
export async function saveChanges(comparison, options = {}) {
  const { older, newer } = comparison.snapshots;
  const words = new Wording(options.language ?? 'en');
  const catalogs = { older: await catalogOf(older, options), newer: await catalogOf(newer, options) };
  const sheets = comparison.results.filter(({ finding }) => countListed(finding) > 0).map(({ finding, rows, files = [] }) => ({
    title: words.title(finding),
    weight: countListed(finding) * (rows ? rowBytes(rows.versions) : FILE_LINE_BYTES),
    ...(rows ? rowSheet(rows, catalogs, words, options) : fileSheet(files, words)),
  }));
  const name = [words.say('diff-file-name'), ...[older, newer].map(({ manifest }) => manifest.created.slice(0, 10))].join('-');
  const workbook = { name, created: newer.manifest.created, notes: await notesOf(comparison, words, options), sheets };
  return { bytes: sheets.reduce((sum, { weight }) => sum + weight, 0), download: saveWorkbook(workbook, options) };
}

/** @type {(comparison: Comparison, words: Wording, options: ZipOptions) => Promise<string[]>} */
async function notesOf({ snapshots, overview }, words, options) {
  const notes = [words.verdict(overview), ...words.warnings(overview)];
  for (const age of AGES) {
    const text = (await deliveryNotes(snapshots[age], { ...options, remarks: [] })).join(' ');
    notes.push(words.say('diff-about', { name: words.say(`diff-${age}`), text }));
  }
  for (const finding of overview.findings) {
    const texts = [words.counts(finding), words.obstacle(finding) ?? '', ...words.notes(finding)].filter(Boolean);
    notes.push(...texts.map((text) => words.say('diff-about', { name: words.title(finding), text })));
  }
  return [...notes, ...words.ignored(overview), ...options.remarks ?? []];
}

/** @type {(changes: RowChanges, catalogs: Both<Catalog>, words: Wording, options: ZipOptions) => Omit<Sheet, 'title'>} */
function rowSheet(changes, catalogs, words, options) {
  const tables = AGES.map((age) => catalogs[age].tables[changes.versions[age]?.table.index ?? -1]);
  const fields = changes.columns.filter(({ withheld }) => withheld !== 'all').flatMap((column) => {
    const [older, newer] = AGES.map((age, side) => {
      const position = column[age];
      return position === undefined ? [] : workbookFields(catalogs[age], tables[side], position, options);
    });
    return (newer.length > 0 ? newer : older).map(({ label, type }, at) => ({
      label,
      type: column.isRetyped ? '' : type,
      older: at === 0 ? older[0] : older.find((field) => field.label === label),
      newer: newer[at],
    }));
  });
  /** @type {(change: RowChange, age: Age) => Row} */
  const heading = ({ kind, differing }, age) => {
    return [words.say(`diff-${kind === 'changed' ? age : kind}`), words.label(...differing.map(({ info }) => info)) || null];
  };
  return {
    columns: [{ label: words.say('diff-kind'), type: 'text' }, { label: words.say('diff-columns'), type: 'text' }, ...fields],
    notes: lackingNotes(tables[1] ?? tables[0], options),
    async *rows(reading) {
      for await (const batch of changedRows(changes, reading)) {
        const lines = { older: await linesOf(batch, 'older', fields, reading), newer: await linesOf(batch, 'newer', fields, reading) };
        yield batch.flatMap((change) => {
          return AGES.filter((age) => change[age]).map((age) => [...heading(change, age), ...lines[age].get(change) ?? []]);
        });
      }
    },
  };
}

/** @type {(batch: RowChange[], age: Age, fields: Pair<Field>[], options: SaveOptions) => Promise<Map<RowChange, Row>>} */
async function linesOf(batch, age, fields, options) {
  const own = batch.filter((change) => change[age]);
  const rows = own.map((change) => change[age] ?? []);
  /** @type {Partial<Row>[]} */
  const columns = [];
  for (const field of fields) columns.push(await field[age]?.values(rows, options) ?? []);
  return new Map(own.map((change, at) => [change, columns.map((values) => values[at] ?? null)]));
}

/** @type {(files: FileChange[], words: Wording) => Omit<Sheet, 'title'>} */
function fileSheet(files, words) {
  const size = (/** @type {number | undefined} */ bytes) => (bytes === undefined ? null : { number: String(bytes) });
  return {
    columns: [
      { label: words.say('diff-kind'), type: 'text' },
      { label: words.say('diff-path'), type: 'text' },
      ...AGES.map((age) => ({ label: words.say(`diff-bytes-${age}`), type: 'bigint' })),
    ],
    async *rows() {
      for (let at = 0; at < files.length; at += FILES_PER_BATCH) {
        const batch = files.slice(at, at + FILES_PER_BATCH);
        yield batch.map(({ kind, path, older, newer }) => [words.say(`diff-${kind}`), path, size(older), size(newer)]);
      }
    },
  };
}
