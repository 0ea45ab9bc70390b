import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'smol-toml';
import { isInternal, namingOf } from '../query/conventions.js';
import { QueryError } from '../query/errors.js';
import { toCell } from '../query/show.js';
import { readFilter } from '../query/typed.js';
import { projectPath, seeded } from './support.js';

const read = (kind, locale, text) => readFilter({ column: 0, op: 'is', text }, { kind }, locale)[0].value;
const READINGS = [
  ['decimal', 'fr', { '1 234,56': '1234.56', '1\u202f234,56\u00a0€': '1234.56', '1,234': '1.234', '1.234,5': '1234.5', '−12.5': '-12.5' }],
  ['decimal', 'en', { '1,234.56': '1234.56', '1,234': '1234', '12,5': '12.5', '0,125': '0.125', '($3.50)': '-3.50', '.5': '0.5' }],
  ['integer', 'en', { '9,223,372,036,854,775,807': '9223372036854775807', '1’000': '1000', '1e-300': '1e-300', '20 %': '20' }],
  ['date', 'fr', { '31/12/2026': '2026-12-31', '3 mars 2026': '2026-03-03', 'le 1er août 26': '2026-08-01', 'Févr. 2026': '2026-02' }],
  ['date', 'fr', { '03/2026': '2026-03', 2026: '2026', '29.02.2024': '2024-02-29', 'mardi 3 mars 2026 à 9h': '2026-03-03T09:00' }],
  ['date', 'en', { '3/4/2026': '2026-04-03', '12/31/2026': '2026-12-31', '21st of August 1999': '1999-08-21', '2026-3': '2026-03' }],
  ['date', 'en-US', { '3/4/2026': '2026-03-04', '3 Apr 2026': '2026-04-03', 'March 3, 2026, 2:30 PM': '2026-03-03T14:30' }],
  ['datetime', 'en', { '2026-03-03T14:30:59.25+00:00': '2026-03-03T14:30:59' }],
  ['time', 'fr', { '9 h 05': '09:05', '12 am': '00:00', '23:59:59': '23:59:59' }],
  ['boolean', 'fr', { Oui: 'true', no: 'false' }],
];

test('numbers and dates are read as people write them', () => {
  for (const [kind, locale, texts] of READINGS) {
    for (const [text, value] of Object.entries(texts)) assert.equal(read(kind, locale, text), value, text);
  }
});

test('nonsense is an error, and not an empty answer', () => {
  const refused = [
    ['decimal', 'not-a-number', ['', '-', 'douze', '1,2,3', '12 34', '0x10', '1e9999', '--1', '9'.repeat(1000)]],
    ['date', 'not-a-date', ['', '29/02/2026', '12/31/2026', '3 mars', 'jui 2026', '13/2026', '2026 14:30', '1/1/2026 9:00+02:00']],
    ['time', 'not-a-time', ['25:00', '9:60', '9']],
    ['boolean', 'not-yes-or-no', ['peut-être']],
  ];
  for (const [kind, code, texts] of refused) for (const text of texts) assert.throws(() => read(kind, 'fr', text), { code }, text);
});

test('a mutated text is refused, or has a reading that means the same in all languages', () => {
  const random = seeded(1);
  const letters = [...'0123456789 ,./-:ehtT€(é\n', ''];
  for (const [kind, locale, texts] of READINGS) {
    for (const seed of Object.keys(texts).flatMap((text) => Array(60).fill(text))) {
      const at = random(seed.length);
      const text = seed.slice(0, at) + letters[random(letters.length)] + seed.slice(at + random(3));
      for (const notation of ['comma', 'grouped', 'dayFirst', 'monthFirst', 'seconds', 'milliseconds', 'julian']) {
        assert.equal(typeof toCell(text, { kind, notation }).text, 'string');
      }
      let value;
      try {
        value = read(kind, locale, text);
      } catch (error) {
        assert.ok(error instanceof QueryError, text);
        continue;
      }
      for (const other of ['en', 'en-US', 'fr']) assert.equal(read(kind, other, value), value, text);
    }
  }
});

test('only JSON of translations is shown in one language', () => {
  const shown = (text) => toCell(text, { kind: 'text' }, 'fr').text;
  assert.equal(shown('{"en": "Entry", "fr": "Entr\\u00e9e"}'), 'Entrée');
  assert.equal(shown('{"es-419": "Boleto", "en": "Ticket", "fr": ""}'), 'Ticket');
  for (const text of ['{"id": "7"}', '{"en": 1}', '{"en": "a", "total": "b"}', '{"en": ']) assert.equal(shown(text), text);
});

test('all tables that the program knows as those of a framework are hidden', () => {
  const folder = projectPath('store/owners/conventions');
  const files = readdirSync(folder).filter((file) => file.endsWith('.toml'));
  const rules = files.flatMap((file) => parse(readFileSync(`${folder}/${file}`, 'utf8')).table ?? []);
  for (const rule of rules.filter(({ kind }) => kind === 'framework')) {
    for (const name of rule.names) assert.ok(isInternal(name, (rule.with ?? []).map((column) => ({ name: column }))), name);
  }
  for (const name of ['sessions', 'jobs', 'migrations']) assert.ok(!isInternal(name, [{ name: 'title' }]), name);
});

test('usual columns name a row', () => {
  const tables = [
    ['Employee', ['LastName', 'FirstName', 'Title'], ['FirstName', 'LastName']],
    ['clients', ['Nom', 'Prénom', 'société'], ['Prénom', 'Nom']],
    ['pretixbase_invoice', ['invoice_to_name', 'invoice_no', 'full_invoice_no'], ['full_invoice_no']],
    ['pretixbase_order', ['email', 'secret', 'code'], ['code']],
    ['products', ['supplier_name', 'ProductName'], ['ProductName']],
    ['keys', ['secret', 'PostalCode'], []],
  ];
  for (const [name, names, expected] of tables) {
    const { naming } = namingOf({ name, columns: names.map((column) => ({ name: column, kind: 'text' })) });
    assert.deepEqual(naming.map((at) => names[at]), expected);
  }
});
