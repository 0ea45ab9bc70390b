// The reader says what changed between two deliveries.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEY, PHONE, Reader, path, setUp, shell } from './reader-page.js';

setUp(() => shell(`
  sqlite3 shop.db "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, last_name TEXT);
    INSERT INTO users VALUES (1, 'alice@example.org', 'Archer'), (2, 'bob@example.org', 'Baker')"
  mkdir uploads; touch uploads/alice.txt uploads/bob.txt
  souverain export sqlite:shop.db uploads --car old.car
  rm uploads/alice.txt
  souverain subject map sqlite:shop.db
  souverain subject erase alice@example.org --yes
  sqlite3 shop.db "UPDATE users SET last_name = '<b>Brown</b>'; INSERT INTO users SELECT value, NULL, 'New' FROM generate_series(10, 19)"
  souverain export sqlite:shop.db uploads --car new.car
  head -c 300 new.car >cut.car; head -c 20 new.car >stump.car`));

test('shows and saves the changes, and forgets a removed row once it is known to be erased', async () => {
  const reader = await Reader.start(PHONE);
  const section = reader.page.locator('#changes');
  await reader.page.locator('#snapshotFile').setInputFiles(['new.car', 'old.car', KEY].map((name) => path(name)));
  await section.getByRole('row', { name: 'last_name Baker <b>Brown</b>' }).waitFor();
  await reader.checkAccessibility();
  await reader.button('Changements suivants').click();
  await reader.sees('11 à 12 sur 12');
  assert.match(await section.textContent(), /Archer/);

  await reader.drop('home/subjects/erasures.txt');
  await reader.sees('1 à 10 sur 11');
  await reader.button('English').click();
  await reader.button('Next changes').click();
  await reader.sees('11 to 11 of 11');
  assert.doesNotMatch(await section.textContent(), /Archer|alice/);
  assert.match((await reader.save('Save changes (Excel)')).name, /^changes-.*\.xlsx$/);

  await reader.page.locator('select', { hasText: 'old.car' }).first().selectOption({ index: 1 });
  await Promise.all(['be compared (1)', 'bob.txt', 'Removed files are not named'].map(reader.sees));
  assert.doesNotMatch(await reader.page.locator('main').textContent(), /Archer|alice/);
});

for (const damaged of ['cut.car', 'stump.car']) {
  test(`shows no file of a delivery with erased persons beside ${damaged}, which may be newer`, async () => {
    const reader = await Reader.start(PHONE);
    await reader.page.locator('#snapshotFile').setInputFiles([damaged, 'old.car', KEY].map((name) => path(name)));
    await reader.sees('alice.txt');
    await reader.drop('home/subjects/erasures.txt');
    await reader.sees('impossibles à comparer (2)');
    await reader.page.getByText('alice.txt').waitFor({ state: 'detached' });
  });
}
