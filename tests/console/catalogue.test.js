// Compares the catalogue with the texts in the code.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const folder = join(process.env.PROJECT, 'agent/web/console');
const source = (name) => readFileSync(join(folder, name), 'utf8');
const load = async (name) => (await import(`data:text/javascript,${encodeURIComponent(source(`catalogue/${name}`))}`)).default;
const entries = (await Promise.all(readdirSync(join(folder, 'catalogue')).map(load))).flatMap(Object.entries);

test('the catalogue has exactly the texts that the code uses', () => {
  const code = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.js')).map(source).join('');
  assert.equal(code.match(/(?<!function )\bt\([^'].*/g), null, 'each text must be a literal');
  assert.deepEqual(entries.map(([english]) => english).sort(), [...new Set(code.match(/(?<=\bt\(')[^']+/g))].sort());
});

test('translations keep the plural forms, values and commands', () => {
  const shape = (text) => text.split('|').map((form) => form && form.match(/\{\w+\}|`.+?`/g)?.sort());
  for (const [english, french] of entries) assert.deepEqual(shape(french), shape(english), english);
});
