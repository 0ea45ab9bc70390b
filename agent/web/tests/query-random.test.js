// Seeded random questions have the same answers as in sqlite3. QUERY_SEED gives other rows and questions.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allRows, facets } from '../query/index.js';
import { askAbout } from './questions.js';
import { Scratch, collect, seeded } from './support.js';

const ROWS = 250;
const QUESTIONS = 100;
const NAMES = ['Ada', 'ADA', 'Adam', "O'Neil", 'a\nb', 'x,y', 'Bob', 'b\\n', '50%', 'NULL'];
const SIGNS = { is: '=', isNot: 'IS NOT', above: '>', atLeast: '>=', below: '<', atMost: '<=' };

const random = seeded(Number(process.env.QUERY_SEED ?? 1));
const pick = (items) => items[random(items.length)];
const quote = (text) => `'${text.replaceAll("'", "''")}'`;
const orNull = (sql) => (random(8) ? sql : 'NULL');
const cents = () => (random(60) - 20) * pick([1, 10, 9973]);
const large = () => pick([1n, -1n]) * (2n ** 53n + BigInt(random(8)));
const day = () => [String(2024 + random(3)), pick(['01', '02', '12']), pick(['01', '12', '28'])];

function randomRow(id) {
  const time = quote(`${day().join('-')}${pick(['', ' 00:00:00', 'T23:59:59', ' 12:30'])}`);
  return `(${id}, ${[1 + random(12), quote(pick([...NAMES, ''])), `${cents()} * 0.01`, large(), time, random(2)].map(orNull)})`;
}

/** Takes an expression, and a function that returns a value as it is typed and in SQL. */
function ordered(column, expression, make) {
  const op = pick([...Object.keys(SIGNS), 'between']);
  const [typed, sql] = make();
  if (op !== 'between') return [[column, op, typed], `${expression} ${SIGNS[op]} ${sql}`];
  const [typedEnd, sqlEnd] = make();
  return [[column, op, typed, typedEnd], `${expression} BETWEEN ${sql} AND ${sqlEnd}`];
}

const FILTERS = [
  (locale) => ordered('price', 'round(price * 100)', (value = cents()) => [(value / 100).toLocaleString(locale), value]),
  (locale) => ordered('amount', 'amount', (value = large()) => [value.toLocaleString(locale), value]),
  () => ordered('note', "nullif(lower(note), '')", (value = pick(NAMES)) => [value, quote(value.toLowerCase())]),
  () => {
    const parts = 1 + random(3);
    const make = (value = day().slice(0, parts)) => [value.toReversed().join('/'), quote(value.join('-'))];
    return ordered('due', `substr(due, 1, ${1 + 3 * parts})`, make);
  },
  (_, text = pick(['da', "'", '%', '\\', 'l'])) => [['note', 'contains', text], `instr(lower(note), ${quote(text)})`],
  (_, text = pick(NAMES)) => [['note', 'oneOf', [text, null]], `coalesce(note, '') IN (${quote(text)}, '')`],
  (_, id = 1 + random(12)) => [['client', 'noneOf', [String(id)]], `client IS NOT ${id}`],
  (_, text = pick(['ad', 'b'])) => [['client', 'contains', text], `client IN (SELECT id FROM clients WHERE name LIKE '%${text}%')`],
  () => [['client', 'isNot', 'ada'], 'coalesce(client, 0) NOT IN (1, 2)'],
  (_, value = random(2)) => [['paid', 'is', ['non', 'yes'][value]], `paid = ${value}`],
  (_, column = pick(['note', 'price'])) => [[column, 'empty'], `coalesce(${column}, '') = ''`],
  (_, column = pick(['note', 'due'])) => [[column, 'notEmpty'], `${column} <> ''`],
];
const SORTS = { id: 'id', note: "nullif(lower(note), '')", price: 'price', amount: 'amount', due: 'julianday(due)', paid: 'paid' };

function randomQuestion() {
  const locale = pick(['en', 'fr']);
  const filters = Array.from({ length: random(4) }, () => pick(FILTERS)(locale));
  const column = pick([...Object.keys(SORTS), undefined]);
  const sign = pick(['', '-']);
  const from = (some) => `FROM bills WHERE ${[1, ...some.map(([, sql]) => sql)].join(' AND ')}`;
  const order = column ? `${SORTS[column]} ${sign && 'DESC'} NULLS LAST, id` : 'id';
  const notes = `SELECT coalesce(note, '') AS v, count(*) AS n ${from(filters.filter(([[name]]) => name !== 'note'))}
    GROUP BY v ORDER BY n DESC, v LIMIT 4`;
  const sql = `SELECT json_object('count', count(*), 'price', printf('%.2f', total(round(price * 100)) / 100),
    'amount', '' || coalesce(sum(amount), 0), 'ids', (SELECT json_group_array(id) FROM (SELECT id ${from(filters)} ORDER BY ${order})),
    'notes', (SELECT json_group_array(json_object('value', nullif(v, ''), 'count', n)) FROM (${notes}))) ${from(filters)};`;
  return { asked: { where: filters.map(([filter]) => filter), sort: column && sign + column, locale }, sql };
}

test('pages, streams, counts, sums and frequent values are those of sqlite3', async () => {
  const scratch = new Scratch();
  scratch.sqlite('a.db', `CREATE TABLE clients (id INTEGER PRIMARY KEY, name TEXT);
    INSERT INTO clients (name) VALUES ${NAMES.map((name) => `(${quote(name)})`)};
    CREATE TABLE bills (id INTEGER PRIMARY KEY, client REFERENCES clients, note TEXT, price DECIMAL(9,2), amount, due TEXT, paid BOOL);
    INSERT INTO bills VALUES ${Array.from({ length: ROWS }, (_, id) => randomRow(id))};`);
  const bills = await askAbout(await scratch.export('a.car', 'sqlite:a.db'), 'bills');
  const questions = Array.from({ length: QUESTIONS }, randomQuestion);
  const results = scratch.run('sqlite3', ['-bail', 'a.db'], { input: questions.map(({ sql }) => sql).join('\n') }).split('\n');
  for (const [at, { asked }] of questions.entries()) {
    const question = bills.question(asked);
    const ids = await bills.ids(asked, pick([3, 17, 50]));
    const { facets: [notes] } = await facets(bills.catalog, { question, columns: [bills.at('note')], limit: 4 });
    const found = { count: (await bills.ask(asked)).count, ...await bills.sums(asked), ids, notes: notes.values };
    assert.deepEqual({ asked, ...found }, { asked, ...JSON.parse(results[at]) });
    const streamed = await collect(allRows(bills.catalog, question, { capacity: { rows: 30 + random(60), bytes: 3000 + random(9000) } }));
    assert.deepEqual(streamed.flat().map(([id]) => Number(id.number)), ids);
  }
});
