// Tables as CSV, as JSON, and as their exact streams. All apply the changes of erasures.

/** @import { Bytes, SaveOptions, Snapshot, Table, Value } from '../snapshot/types.js' */
import { SQL_ENGINES } from '../snapshot/engines.js';
import { valueText } from '../snapshot/values.js';
import { writeCsvLine, writeCsvRow } from './csv.js';
import { Output } from './output.js';

const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/**
 * Begins with a byte order mark, without which Excel does not read UTF-8.
 * @param {Table} table
 * @param {SaveOptions} options
 */
export async function* csvChunks(table, options) {
  const [cells, output] = [await table.cells(options), new Output()];
  output.text('\uFEFF');
  writeCsvLine(output, table.columns.map(({ name }) => name));
  yield* rowChunks(table, options, output, (bytes, start, end) => {
    cells.load(bytes, start, end);
    writeCsvRow(output, cells);
  });
  yield output.take();
}

/**
 * @param {Table} table
 * @param {SaveOptions} options
 */
export async function* jsonChunks(table, options) {
  const [cells, output] = [await table.cells(options), new Output()];
  const names = table.columns.map(({ name }) => `${JSON.stringify(name)}:`);
  // Rows of plain files are JSON already, and tell an absent member from null.
  const isJson = !SQL_ENGINES.has(table.source.engine);
  let separator = '\n';
  output.text('[');
  yield* rowChunks(table, options, output, (bytes, start, end) => {
    cells.load(bytes, start, end);
    output.text(isJson ? separator : `${separator}{${cells.row().map((value, i) => names[i] + jsonOf(value)).join(',')}}`);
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

/** @param {Value} value */
function jsonOf(value) {
  if (value === null || typeof value === 'string' || value instanceof Uint8Array) return JSON.stringify(valueText(value));
  if ('json' in value) return value.json.replace(/[\r\n]/g, ' ');
  return JSON_NUMBER.test(value.number) ? value.number : JSON.stringify(value.number);
}
