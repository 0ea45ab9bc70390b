// The columns that a person gets for a question.

/** @import { Catalog, ColumnInfo, LogicalTable, Question } from '../query/types.js' */
/** @import { Damage, Row, SaveOptions, Value, ZipOptions } from '../snapshot/types.js' */
/** @import { Sheet, SheetColumn } from './types.js' */
import { allRows, namesOf } from '../query/index.js';
import { plainText } from '../query/show.js';
import { SQL_ENGINES } from '../snapshot/engines.js';
import { ReadError } from '../snapshot/errors.js';
import { labelText } from '../snapshot/labels.js';
import { valueText } from '../snapshot/values.js';
import { lackingNotes } from './notes.js';
import { wordsOf } from './words.js';

/** @typedef {(Value | undefined)[]} Values */
/** @typedef {SheetColumn & { values: (rows: Row[], options: SaveOptions) => Values | Promise<Values> }} Field */

/**
 * Returns the columns that the page shows, and an empty one for each generated column.
 * @type {(catalog: Catalog, question: Question, options: ZipOptions) => Sheet}
 */
export function plainSheet(catalog, question, options) {
  const table = catalog.tables[question.table];
  const fields = table.columns.flatMap(({ isHidden }, position) => (isHidden ? [] : [storedField(table, position)]));
  return sheetOf(catalog, question, fields, options);
}

/**
 * Returns the same with a name beside each id, and a label beside each code.
 * @type {(catalog: Catalog, question: Question, options: ZipOptions) => Sheet}
 */
export function workbookSheet(catalog, question, options) {
  const table = catalog.tables[question.table];
  const fields = table.columns.flatMap((_, position) => workbookFields(catalog, table, position, options));
  return sheetOf(catalog, question, fields, options);
}

/** @type {(catalog: Catalog, table: LogicalTable, position: number, options: ZipOptions) => Field[]} */
export function workbookFields(catalog, table, position, options) {
  const column = table.columns[position];
  if (column.isHidden) return [];
  return [
    storedField(table, position),
    ...nameFields(catalog, table, column, options),
    ...meaningFields(column, position, options),
    ...convertedFields(column, position, options),
  ];
}

/** @type {(catalog: Catalog, question: Question, fields: Field[], options: ZipOptions) => Sheet} */
function sheetOf(catalog, question, fields, options) {
  const table = catalog.tables[question.table];
  const lacking = table.lacking.map(({ label, formula }) => ({ label: wordsOf(options)('lackingColumn', { column: label, formula }) }));
  return {
    title: table.label,
    origin: `${table.source}/${table.name}`,
    columns: [...fields, ...lacking],
    notes: lackingNotes(table, options),
    weight: table.bytes,
    async *rows(reading) {
      for await (const rows of allRows(catalog, question, reading)) {
        /** @type {Values[]} */
        const columns = [];
        for (const field of fields) columns.push(await field.values(rows, reading));
        yield rows.map((_, row) => columns.map((values) => values[row] ?? null));
      }
    },
  };
}

/** @type {(table: LogicalTable, position: number) => Field} */
function storedField({ engine, columns }, position) {
  const { label, type } = columns[position];
  // Plain files declare no types. The values of JSON have their own, and those of CSV are all text.
  const declared = SQL_ENGINES.has(engine) ? type : '';
  const isLoose = engine === 'sqlite' || !SQL_ENGINES.has(engine);
  return { label, type: engine === 'csv' ? undefined : declared, isLoose, values: (rows) => rows.map((row) => row[position]) };
}

/** @type {(catalog: Catalog, table: LogicalTable, column: ColumnInfo, options: ZipOptions) => Field[]} */
function nameFields(catalog, table, column, options) {
  if (column.reference === undefined) return [];
  const reference = table.references[column.reference];
  if (catalog.tables[reference.parent].naming.every((position) => reference.parentColumns.includes(position))) return [];
  return [{
    label: wordsOf(options)('nameColumn', { column: column.label }),
    type: 'text',
    values: (rows, { signal, onDamage = fail }) => namesOf(catalog, reference, rows, { locale: options.language, signal, onDamage }),
  }];
}

/** @type {(column: ColumnInfo, position: number, options: ZipOptions) => Field[]} */
function meaningFields({ label, values }, position, options) {
  if (!values || ![...values.values()].some((text) => labelText(text, options.language ?? 'en'))) return [];
  /** @param {string | null} code */
  const meaning = (code) => (code === null ? null : labelText(values.get(code), options.language ?? 'en'));
  return [{
    label: wordsOf(options)('meaningColumn', { column: label }),
    type: 'text',
    values: (rows) => rows.map((row) => meaning(valueText(row[position]))),
  }];
}

/**
 * Returns the numbers or dates that the page reads in values such as `1 234,5` or a Unix time.
 * @type {(column: ColumnInfo, position: number, options: ZipOptions) => Field[]}
 */
function convertedFields(column, position, options) {
  if (!column.notation) return [];
  const isNumber = column.kind === 'integer' || column.kind === 'decimal';
  return [{
    label: wordsOf(options)('convertedColumn', { column: column.label }),
    type: column.kind,
    values: (rows) => rows.map((row) => plainText(row[position], column)).map((text) => (text && isNumber ? { number: text } : text)),
  }];
}

/**
 * Stops a save. The page can do without a damaged name, but a file must not lack it unnoticed.
 * @param {Damage} damage
 */
function fail({ code, message, part }) {
  throw new ReadError(code, message, part);
}
