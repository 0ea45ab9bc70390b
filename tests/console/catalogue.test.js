// Compares the catalogue with the texts in the code.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const folder = join(process.env.PROJECT, 'serve/console');
const source = (name) => readFileSync(join(folder, name), 'utf8');
const { FRENCH } = await import(`data:text/javascript,${encodeURIComponent(source('catalogue.js'))}`);

test('the catalogue has exactly the texts that the code uses', () => {
  const code = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.js')).map(source).join('');
  assert.equal(code.match(/(?<!function )\bt\([^'].*/g), null, 'each text must be a literal');
  assert.deepEqual(Object.keys(FRENCH).sort(), [...new Set(code.match(/(?<=\bt\(')[^']+/g))].sort());
});

test('translations keep the plural forms, values and commands', () => {
  const shape = (text) => text.split('|').map((form) => form && form.match(/\{\w+\}|`.+?`/g)?.sort());
  for (const [english, french] of Object.entries(FRENCH)) assert.deepEqual(shape(french), shape(english), english);
});
