// The reader has the same values as the program. The tests of PostgreSQL and MySQL are beside their servers.

import { test } from 'node:test';
import { assertSameValues, csvText, jsonObjects, sqliteScript } from './random-values.js';
import { Scratch } from './support.js';

const scratch = new Scratch();

for (const encoding of ['UTF-8', 'UTF-16le', 'UTF-16be']) {
  test(`random values of SQLite in ${encoding} are those of the program`, async () => {
    scratch.sqlite(encoding, sqliteScript(encoding));
    await assertSameValues(scratch, `sqlite:${encoding}`);
  });
}

const FILES = { csv: csvText(), jsonl: `${jsonObjects().join('\n')}\n`, json: `[${jsonObjects().join(',\n')}]` };
for (const [engine, text] of Object.entries(FILES)) {
  test(`random values of a ${engine} file are those of the program`, async () => {
    scratch.write(`t.${engine}`, text);
    await assertSameValues(scratch, `${engine}:t.${engine}`);
  });
}
