// The choices and formats behind the reader's screens of tables.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { columnOrder, referringQuestion, toggleValue, withShortLabels } from '../reader/tables/choices.js';
import { formatDecimal, formatReading, formatValue, shortenTime } from '../reader/tables/format.js';
import { labelText } from '../snapshot/labels.js';

test('a number keeps all its digits, and other texts stay as they are', () => {
  assert.equal(formatDecimal('en', '-12345678901234567890.125', 2), '-12,345,678,901,234,567,890.125');
  assert.equal(formatDecimal('fr', '1234.5', 2), '1\u202f234,50');
  for (const text of ['00123', '1e-300', 'NaN', '']) assert.equal(formatDecimal('fr', text, 2), text);
  assert.equal(formatValue('en', '75001', { kind: 'integer' }), '75001');
});

test('a date keeps its day and its zone', () => {
  assert.equal(formatValue('fr', '2026-03-04T23:30:00.5-08:00', { kind: 'datetime' }), '04/03/2026 23:30:00.5-08:00');
  assert.equal(formatValue('en', '2026-03-04T23:30:00.5+00:00', { kind: 'datetime' }), '2026-03-04 23:30:00.5 UTC');
  assert.equal(formatValue('fr', '0044-03-15 BC', { kind: 'date' }), '0044-03-15 BC');
  assert.equal(shortenTime('2026-03-04 00:00:00'), '2026-03-04');
  assert.equal(shortenTime('2026-03-04 00:00:00.25+00'), '2026-03-04 00:00:00 UTC');
  assert.equal(formatReading('fr', { as: 'date', value: '2026-03', unit: 'month' }), 'mars 2026');
  assert.equal(formatReading('en', { as: 'date', value: '2026-03-01T00:30', unit: 'minute' }), '1 March 2026, 00:30');
});

test('a common prefix goes, unless two tables would get one label', () => {
  const labels = (names) => withShortLabels(names.map((name) => ({ name, label: name }))).map(({ label }) => label);
  assert.deepEqual(labels([...[...'abcdefgh'].map((name) => `wp_${name}`), 'h']), [...'abcdefg', 'wp_h', 'h']);
  assert.deepEqual(labels(['order_lines', 'order_notes']), ['order_lines', 'order_notes']);
  assert.deepEqual(labels([]), []);
});

test('a wide table begins with its key, its name, its amounts, its status and a date', () => {
  const kinds = { created: 'date', changed: 'date', total: 'decimal' };
  const columns = ['id', 'a', 'b', 'status', 'created', 'changed', 'c', 'total', 'code']
    .map((name) => ({ name, kind: kinds[name] ?? 'text', hasSum: name === 'total' }));
  assert.deepEqual(columnOrder({ columns, key: [0], naming: [8] }), [0, 8, 7, 3, 4, 1, 2, 5, 6]);
  assert.deepEqual(columnOrder({ columns: columns.slice(0, 5), key: [0], naming: [2] }), [0, 1, 2, 3, 4]);
  assert.deepEqual(columnOrder({ columns: [...columns, { name: 'pdf_file' }], key: [0], naming: [8] }), [0, 8, 7, 3, 4, 9, 1, 2, 5, 6]);
});

test('the English page shows no French label', () => {
  assert.equal(labelText({ fr: 'payée' }, 'en'), undefined);
  assert.equal(labelText({ de: 'bezahlt', en: 'paid' }, 'fr'), 'paid');
  assert.equal(labelText({ de: 'bezahlt' }, 'en'), 'bezahlt');
});

test('frequent values add up, and a second click removes one', () => {
  const chosen = (...values) => values.reduce((filters, value) => toggleValue(filters, 1, { value }), []).map(({ values }) => values);
  assert.deepEqual(chosen('open', null), [['open', null]]);
  assert.deepEqual(chosen('open', null, 'open'), [[null]]);
  assert.deepEqual(chosen('open', 'open'), []);
});

test('the rows linked to an answer are offered only if the page has all its keys', () => {
  const line = (cell) => ({ cells: [cell], name: '' });
  const whole = { lines: [line({ text: '7' }), line(null)], count: 2, damage: [] };
  const ask = (answer) => referringQuestion({ columns: [{ kind: 'text' }] }, answer, { child: 1, columns: [2], parentColumns: [0] });
  assert.deepEqual(ask(whole).filters[0].values, ['7']);
  for (const lack of [{ count: 3 }, { count: undefined }, { damage: [{}] }, { lines: [line({ text: '7', cut: true }), line(null)] }]) {
    assert.equal(ask({ ...whole, ...lack }), undefined);
  }
});
