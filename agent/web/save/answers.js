// Saves tables as the page shows them: filtered, sorted, with labels, and with all their partitions.

/** @import { Catalog, LogicalTable, Question } from '../query/types.js' */
/** @import { Download, Snapshot, ZipOptions } from '../snapshot/types.js' */
import { allRows } from '../query/index.js';
import { TABLE_ENGINES } from '../snapshot/engines.js';
import { TEXT_TYPES, saveTable, saveWorkbook, snapshotName } from './downloads.js';
import { safeName } from './names.js';
import { deliveryNotes, isFiltered, lackingNotes, questionNotes } from './notes.js';
import { plainSheet, workbookSheet } from './sheets.js';
import { csvOfRows, jsonOfRows } from './tables.js';
import { wordsOf } from './words.js';
import { ROWS_MAX } from './workbook/grid.js';
import { headersOf } from './workbook/names.js';

/** A spreadsheet keeps all cells in memory. */
const MANY_CELLS = 20_000_000;

/**
 * Saves all rows of a question.
 * @param {Catalog} catalog
 * @param {{ question: Question, format: 'xlsx' | 'csv' | 'json' }} request
 * @param {ZipOptions} [options]
 * @returns {Promise<Download>}
 */
export async function saveAnswer(catalog, { question, format }, options = {}) {
  const say = wordsOf(options);
  const { snapshot } = catalog;
  const table = catalog.tables[question.table];
  const name = isFiltered(question) ? say('filteredFile', { table: table.label }) : table.label;
  if (format === 'xlsx') {
    const notes = [...(await deliveryNotes(snapshot, options)), ...questionNotes(table, question, options)];
    const sheets = [workbookSheet(catalog, question, options)];
    const download = saveWorkbook({ name, created: snapshot.manifest.created, notes, sheets }, options);
    warnOfLimits([table], options);
    return download;
  }
  for (const note of lackingNotes(table, options)) options.onNote?.(note);
  if (format === 'csv' && table.rows > ROWS_MAX) options.onNote?.(say('manyLines', { table: table.label, limit: ROWS_MAX }));
  const chunks = (format === 'csv' ? csvOfAnswer : jsonOfAnswer)(catalog, question, options);
  return { name: safeName(`${name}.${format}`), type: TEXT_TYPES[format], chunks };
}

/**
 * Saves one workbook with all tables but the internal ones. Empty tables come last.
 * @param {Catalog} catalog
 * @param {ZipOptions} [options]
 */
export async function saveAllTables(catalog, options = {}) {
  const { snapshot } = catalog;
  const allowed = catalog.tables.filter(({ parts }) => !parts.some(({ table }) => snapshot.withheld.has(table.stream.source)));
  const tables = allowed.filter(({ isHidden }) => !isHidden).sort((a, b) => Number(!a.rows) - Number(!b.rows));
  const omitted = omittedParts(snapshot, allowed.filter(({ isHidden }) => isHidden), options);
  const download = saveWorkbook({
    name: snapshotName(snapshot),
    created: snapshot.manifest.created,
    notes: [...(await deliveryNotes(snapshot, options)), ...omitted],
    sheets: tables.map(({ index }) => workbookSheet(catalog, { table: index }, options)),
  }, options);
  warnOfLimits(tables, options);
  for (const note of omitted) options.onNote?.(note);
  return download;
}

/** @type {(catalog: Catalog, question: Question, options: ZipOptions) => Download['chunks']} */
function csvOfAnswer(catalog, question, options) {
  const sheet = plainSheet(catalog, question, options);
  const headers = headersOf(sheet.columns);
  const stored = storedTable(catalog, question);
  const isAsStored = stored?.columns.length === headers.length && stored.columns.every(({ name }, i) => name === headers[i]);
  return isAsStored ? saveTable(stored, 'csv', options).chunks : csvOfRows(headers, sheet.rows(options), options);
}

/** @type {(catalog: Catalog, question: Question, options: ZipOptions) => Download['chunks']} */
function jsonOfAnswer(catalog, question, options) {
  const stored = storedTable(catalog, question);
  if (stored) return saveTable(stored, 'json', options).chunks;
  return jsonOfRows(catalog.tables[question.table].columns, allRows(catalog, question, options));
}

/**
 * Returns the table whose lines are the answer, if there is one. Saving it copies bytes, which is several times as fast.
 * @param {Catalog} catalog
 * @param {Question} question
 */
function storedTable(catalog, question) {
  const { parts } = catalog.tables[question.table];
  return parts.length === 1 && !isFiltered(question) && !question.sort ? parts[0].table : undefined;
}

/**
 * @param {Snapshot} snapshot
 * @param {LogicalTable[]} internal
 * @param {ZipOptions} options
 */
function omittedParts({ manifest, withheld }, internal, options) {
  const say = wordsOf(options);
  const notes = manifest.sources.flatMap(({ name, engine }, number) => {
    if (withheld.has(number)) return [say('withheldSource', { source: name })];
    return TABLE_ENGINES.includes(engine) ? [] : [say('noFiles', { source: name })];
  });
  return internal.length ? [...notes, say('noInternal', { list: internal.map(({ name }) => name).join(', ') })] : notes;
}

/**
 * Warns before the first row is read, so it takes the size of whole tables.
 * @param {LogicalTable[]} tables
 * @param {ZipOptions} options
 */
function warnOfLimits(tables, options) {
  const say = wordsOf(options);
  if (tables.reduce((sum, { rows, columns }) => sum + rows * columns.length, 0) > MANY_CELLS) options.onForecast?.(say('manyCells'));
  for (const { label, rows, columns } of tables) {
    if (rows > ROWS_MAX) options.onForecast?.(say('manyRows', { table: label, limit: ROWS_MAX }));
    for (const column of columns) {
      if (rows && column.kind === 'binary') options.onForecast?.(say('binaryColumn', { table: label, column: column.label }));
    }
  }
}
