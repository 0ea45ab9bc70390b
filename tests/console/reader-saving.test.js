// Saves workbooks in a browser. agent/web/tests checks their cells.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectPath } from './browser.js';
import { KEY, PHONE, Reader, setUp, shell } from './reader-page.js';

const READ_WORKBOOK = projectPath('agent/web/tests/read_workbook.py');
const sheetsOf = async ({ file }) => JSON.parse(await shell(`python3 '${READ_WORKBOOK}' '${file}'`));

setUp(() => shell(`sqlite3 shop.sqlite "CREATE TABLE bills (id INTEGER PRIMARY KEY, item TEXT, net REAL, total AS (2 * net));
    INSERT INTO bills VALUES (1, 'pommes', 1.5), (2, 'poires', 2.25)"
  souverain export sqlite:shop.sqlite --car shop.car`));

test('one click saves what is shown, or everything, and the page says what the file lacks', async () => {
  const reader = await Reader.start(PHONE);
  await reader.drop('shop.car', KEY);
  await reader.cell('pommes');
  await reader.field('Chercher dans les lignes').fill('poires');
  await reader.page.getByRole('cell', { name: 'pommes', exact: true }).waitFor({ state: 'detached' });
  const shown = await reader.save('Enregistrer pour Excel');
  assert.equal(shown.name, 'bills-extrait.xlsx');
  assert.deepEqual((await sheetsOf(shown)).bills.rows.slice(1), [[[2, ''], 'poires', [2.25, '0.00']]]);
  assert.match((await reader.save('Enregistrer en CSV')).text, /\n2;poires;2,25;\n$/);

  const { Sommaire, bills } = await sheetsOf(await reader.save('Tout enregistrer (Excel)'));
  assert.equal(bills.rows.length, 3);
  assert.match(Sommaire.rows.join(), /Aucune liste des effacements/);
  assert.match(await reader.field('Remarques sur ce fichier').textContent(), /total.*2 \* net/);
  await reader.checkAccessibility();
});
