// Reads workbooks with Python, and compares them with those of the program.

import assert from 'node:assert/strict';
import { catalogOf } from '../query/index.js';
import { saveAllTables } from '../save/answers.js';
import { bytesOf, projectPath } from './support.js';

const ADDED_COLUMN = / \((name|rounded|converted|to the second|not in the export.*)\)$/s;

const readFile = (scratch, name) => JSON.parse(scratch.run('python3', [projectPath('agent/web/tests/read_workbook.py'), name]));

export async function readWorkbook(scratch, download) {
  scratch.write('saved.xlsx', await bytesOf((await download).chunks));
  return readFile(scratch, 'saved.xlsx');
}

/** Asserts that the tables have the same cells and formats, apart from the columns that the reader adds or hides. */
export async function assertLikeProgram(scratch, { car, snapshot, tables, computed }) {
  const workbook = await readWorkbook(scratch, saveAllTables(await catalogOf(snapshot)));
  for (const table of tables) {
    const dump = ['--home', scratch.path('home'), '--quiet', 'dump', car, table, '--format', 'xlsx'];
    scratch.write('dumped.xlsx', scratch.run(process.env.SOUVERAIN, dump, { encoding: 'buffer' }));
    assert.deepEqual(commonCells(workbook[table]), commonCells(Object.values(readFile(scratch, 'dumped.xlsx'))[0], computed));
  }
}

/** Leaves out the columns that only one side adds. The reader computes no generated column. */
function commonCells({ rows }, computed) {
  const positions = rows[0].flatMap((header, i) => (['rowid', computed].includes(header) || ADDED_COLUMN.test(header) ? [] : [i]));
  return rows.map((row) => positions.map((i) => row[i] ?? null));
}
