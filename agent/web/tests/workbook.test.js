import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { saveWorkbook } from '../save/downloads.js';
import { Scratch, bytesOf, seeded } from './support.js';
import { assertLikeProgram, readWorkbook } from './workbooks.js';

const scratch = new Scratch();
const save = (sheets, options) => saveWorkbook({ name: 'book', created: '2026-01-02T03:04:05Z', notes: [], sheets }, options);

function sheet(title, types, ...batches) {
  async function* rows() {
    yield* batches;
  }
  return { title, columns: types.map((type) => ({ label: type, type })), rows };
}

test('cells and formats are those of the program', async () => {
  const random = seeded(1);
  const pick = (...choices) => choices[random(choices.length)];
  const digits = (most) => Array.from({ length: 1 + random(most) }, () => pick(0, random(10))).join('');
  const number = () => pick('', '-') + pick('0', `1${digits(16)}`) + pick('', `.${digits(pick(3, 33))}`) + pick('', '', 'e-310', 'E+300');
  const day = () => `${pick('0099', '1899', '1900', '2024', '9999')}-${pick('00', '02', '03', '12')}-${pick('00', '01', '29', '31')}`;
  const time = () => `${pick('00', '23', '24')}:59:${pick('00', '59', '60')}${pick('', '.5', `.${digits(10)}`)}`;
  const stamp = () => day() + pick('', pick('T', ' ') + time() + pick('', 'Z', '+00', '+00:00', '+02:00'));
  const lines = (line) => Array.from({ length: 600 }, line).join('\n');
  scratch.sqlite('kinds.db', `BEGIN; CREATE TABLE kinds (at DATETIME, hour TIME, paid BOOLEAN, other);
    ${lines(() => `INSERT INTO kinds VALUES ('${stamp()}', '${time()}', ${random(3)}, ${pick(number(), 'NULL', "'007'", "x'00ff'")});`)}
    COMMIT`);
  scratch.write('events.jsonl', lines(() => `{"n":${number()},"any":${pick('true', 'null', '[1]', '"2026-01-01"')},"ok":false}`));
  scratch.write('people.csv', 'zip,total,grouped,born,code\n01000,12.50,1.250,1984-05-16,12E3\n75001,-3,2,,1\n');
  const snapshot = await scratch.export('kinds.car', 'sqlite:kinds.db', 'jsonl:events.jsonl', 'csv:people.csv');
  await assertLikeProgram(scratch, { car: 'kinds.car', snapshot, tables: ['kinds', 'events', 'people'] });
});

test('all text stays the same text', async () => {
  const random = seeded(2);
  const parts = ['=1+1', '_x000D_', '_x2_', '_x', '000D', '_', '\0', '\x1b', '\r', '\n', ' ', '</t>', '&amp;', '😀', '\ud800', '\uffff'];
  const rows = Array.from({ length: 2000 }, () => [Array.from({ length: random(6) }, () => parts[random(parts.length)]).join('')]);
  const { texts } = await readWorkbook(scratch, save([sheet('texts', ['text'], [], rows.slice(0, 7), [], rows.slice(7))]));
  assert.deepEqual(texts.rows, [['text'], ...rows]);
});

test('sheets have valid names, and all names and headers differ', async () => {
  const long = 'x'.repeat(30);
  const titles = ['contents', "'a/b[c]:*?\\\n'", 'History', '', 'É&<"', 'é&<"', `${long}😀`, `${long}😁`];
  const workbook = await readWorkbook(scratch, save(titles.map((title) => sheet(title, ['=a', '=A']))));
  const names = ['contents (2)', '_a_b_c_______', 'History_', '_', 'É&<"', 'é&<" (2)', long, `${long.slice(3)} (2)`];
  assert.deepEqual(Object.keys(workbook), ['Contents', ...names]);
  assert.deepEqual(workbook.Contents.rows.slice(3), titles.map((title, i) => [title, names[i], [0, '']]));
  assert.deepEqual(workbook._, { rows: [['=a', '=A (2)']], filters: ['A1:B1'], panes: ['frozen'], widths: [13, 13] });
});

test('a value that does not fit is named in the contents and on the page', async () => {
  const start = 'a'.repeat(32_766);
  const row = [`${start}😀b`, new Uint8Array(16_383), `\\x${'00'.repeat(16_383)}`, { number: '9007199254740993' }];
  const notes = [];
  const download = save([sheet('odd', ['text', 'blob', 'bytea', 'bigint'], [row])], { onNote: (note) => notes.push(note) });
  const { Contents, odd } = await readWorkbook(scratch, download);
  const omitted = 'Left out: a file of 16,383 bytes';
  assert.deepEqual(odd.rows[1], [start, omitted, omitted, '9007199254740993', 'column A, continued:', '😀b']);
  assert.deepEqual(odd.filters, ['A1:F2']);
  assert.match(notes.join('\n'), /“text”.*continue.*\n.*“blob”.*left out.*CSV.*\n.*“bytea”.*\n.*“bigint”.*sums leave them out/);
  assert.deepEqual(Contents.rows.slice(1, 5).flat(), notes);
});

test('a time with microseconds stays whole, and gets a date beside it', async () => {
  const time = '2026-01-01T12:00:00.999999+00:00';
  const { times } = await readWorkbook(scratch, save([sheet('times', ['timestamp'], [[time]])]));
  assert.deepEqual(times.rows, [['timestamp', 'timestamp (to the second)'], [time, [46023.5, 'yyyy-mm-dd hh:mm:ss" UTC"']]]);
});

test('a fraction with too many digits stays whole, and gets a number beside it', async () => {
  const { sums } = await readWorkbook(scratch, save([sheet('sums', ['real'], [[{ number: '0.30000000000000004' }]])]));
  assert.deepEqual(sums.rows, [['real', 'real (rounded)'], ['0.30000000000000004', [0.3, '0.0']]]);
});

test('too many columns are reported before a row is read', async () => {
  const wide = sheet('wide', Array(16_385).fill('text'));
  assert.throws(() => save([wide]), { code: 'sheet-too-wide' });
  const notes = [];
  save([wide, sheet('narrow', ['text'])], { onNote: (note) => notes.push(note) });
  assert.match(notes[0], /“wide” is left out.*CSV/);
  const full = sheet('full', Array(16_384).fill('text'), [['a'.repeat(32_768)]]);
  await assert.rejects(bytesOf(save([full]).chunks), { code: 'sheet-too-wide' });
});

test('the first row that a sheet cannot hold begins the next one', async () => {
  scratch.write('long.xlsx', await bytesOf(save([sheet('long', ['text'], Array(1_048_574).fill([]), [['last'], ['next']])]).chunks));
  const script = 'import zipfile\nfor i in 1, 2, 3: print(zipfile.ZipFile("long.xlsx").read(f"xl/worksheets/sheet{i}.xml")[-2000:])';
  const [contents, first, second] = scratch.run('python3', ['-c', script]).split('\n');
  assert.match(contents, /continues in the sheet.*<v>1048575<.*long \(2\).*<v>1</);
  assert.match(first, /"A1048576".*>last<.*"A1:A1048576"/);
  assert.match(second, /"A1".*>text<.*"A2".*>next<.*"A1:A2"/);
});

test('rows are read only as fast as the file is written, and a signal stops that', async () => {
  let read = 0;
  async function* rows() {
    for (; read < 10_000; read++) yield [[randomBytes(500).toString('hex')]];
  }
  const controller = new AbortController();
  const { chunks } = save([{ ...sheet('noise', ['text']), rows }], { signal: controller.signal });
  await chunks.next();
  assert.ok(read < 4000, `${read} rows`);
  controller.abort();
  await assert.rejects(bytesOf(chunks), { name: 'AbortError' });
});
