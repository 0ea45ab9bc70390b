// Tables as CSV, as JSON, and as their exact streams. All apply the changes of erasures.

/** @import { Bytes, Row, SaveOptions, Snapshot, Table, Value, ZipOptions } from '../snapshot/types.js' */
import { SQL_ENGINES } from '../snapshot/engines.js';
import { valueText } from '../snapshot/values.js';
import { writeCsvLine, writeCsvRow } from './csv.js';
import { Output } from './output.js';

const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/**
 * Returns an output with a byte order mark, without which Excel does not read UTF-8.
 * @param {string[]} headers
 * @param {ZipOptions} options
 */
export function beginCsv(headers, { language }) {
  const output = new Output();
  output.text('\uFEFF');
  writeCsvLine(output, headers, language);
  return output;
}

/**
 * @param {string[]} headers
 * @param {AsyncIterable<Row[]>} batches
 * @param {ZipOptions} options
 */
export async function* csvOfRows(headers, batches, options) {
  const output = beginCsv(headers, options);
  for await (const rows of batches) {
    for (const row of rows) {
      writeCsvLine(output, headers.map((_, i) => row[i] ?? null), options.language);
      if (output.isFull) yield output.take();
    }
  }
  yield output.take();
}

/**
 * @param {{ name: string }[]} columns
 * @param {AsyncIterable<Row[]>} batches
 */
export async function* jsonOfRows(columns, batches) {
  const output = new Output();
  const objectOf = objectWriter(columns);
  let separator = '\n';
  output.text('[');
  for await (const rows of batches) {
    for (const row of rows) {
      output.text(separator + objectOf(row));
      separator = ',\n';
      if (output.isFull) yield output.take();
    }
  }
  output.text('\n]\n');
  yield output.take();
}

/**
 * @param {Table} table
 * @param {ZipOptions} options
 */
export async function* csvChunks(table, options) {
  const cells = await table.cells(options);
  const output = beginCsv(table.columns.map(({ name }) => name), options);
  yield* rowChunks(table, options, output, (bytes, start, end) => {
    cells.load(bytes, start, end);
    writeCsvRow(output, cells, options.language);
  });
  yield output.take();
}

/**
 * @param {Table} table
 * @param {SaveOptions} options
 */
export async function* jsonChunks(table, options) {
  const [cells, output] = [await table.cells(options), new Output()];
  const objectOf = objectWriter(table.columns);
  // Rows of plain files are JSON already, and tell an absent member from null.
  const isJson = !SQL_ENGINES.has(table.source.engine);
  let separator = '\n';
  output.text('[');
  yield* rowChunks(table, options, output, (bytes, start, end) => {
    cells.load(bytes, start, end);
    output.text(isJson ? separator : separator + objectOf(cells.row()));
    if (isJson) output.write(bytes.subarray(start, end));
    separator = ',\n';
  });
  output.text('\n]\n');
  yield output.take();
}

/**
 * @param {Snapshot} snapshot
 * @param {Table} table
 * @param {SaveOptions} options
 */
export async function* exactChunks(snapshot, table, options) {
  const { stream } = table;
  const output = new Output();
  yield* snapshot.read(stream, { signal: options.signal, end: stream.head });
  yield* rowChunks(table, options, output, (bytes, start, end) => output.write(bytes.subarray(start, end + 1)));
  yield output.take();
  yield* snapshot.read(stream, { signal: options.signal, start: stream.bytes - stream.tail });
}

/**
 * Leaves the last chunk in `output`.
 * @param {Table} table
 * @param {SaveOptions} options
 * @param {Output} output
 * @param {(bytes: Bytes, start: number, end: number) => void} write
 */
async function* rowChunks(table, options, output, write) {
  const scan = table.scan(options, (bytes, start, end) => {
    const { length } = output;
    try {
      write(bytes, start, end);
    } catch (error) {
      output.length = length;
      throw error;
    }
    return true;
  });
  while (!(await scan.next()).done) if (output.isFull) yield output.take();
}

/** @type {(columns: { name: string }[]) => (row: Row) => string} */
function objectWriter(columns) {
  const names = columns.map(({ name }) => `${JSON.stringify(name)}:`);
  return (row) => `{${row.map((value, i) => names[i] + jsonOf(value)).join(',')}}`;
}

/** @param {Value} value */
function jsonOf(value) {
  if (value === null || typeof value === 'string' || value instanceof Uint8Array) return JSON.stringify(valueText(value));
  if ('json' in value) return value.json.replace(/[\r\n]/g, ' ');
  return JSON_NUMBER.test(value.number) ? value.number : JSON.stringify(value.number);
}
