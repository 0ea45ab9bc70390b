// The reader with bad input, hostile content and a full disk.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { DESKTOP, KEY, path, PHONE, Reader, setUp, shell } from './reader-page.js';

const MARKUP = '<img src=x onerror=alert(1)>';

setUp(async () => {
  writeFileSync(path('app.sql'), `CREATE TABLE "${MARKUP}" ("<b>column" TEXT, data BLOB);
    INSERT INTO "${MARKUP}" VALUES ('<script>alert(1)</script>', x'00ff'), ('=1+1', NULL), (printf('%.300c', 'x') || 'end', NULL)`);
  await shell(`sqlite3 app.sqlite < app.sql; mkdir files; echo text > 'files/${MARKUP}'; head -c 3000000 /dev/urandom > files/photo
    souverain export sqlite:app.sqlite files; souverain car export latest good.car; souverain get latest later
    age-keygen -o other.txt; age-keygen -y other.txt > public.txt; head -c 2000000 good.car > truncated.car
    age -d -i ${KEY} later/capsule.age > capsule.txt
    age -d -i capsule.txt later/manifest.age | zstd -dc | sed '1s/$/0/' > manifest.txt; rm later/manifest.age
    zstd -c manifest.txt | age -r "$(age-keygen -y capsule.txt)" > later/manifest.age`);
  // The largest object is a part of the photo.
  const [bytes, object] = ['good.car', await shell('ls -S later/s/*/* | sed -n 1p')].map((name) => readFileSync(path(name)));
  bytes[bytes.indexOf(object) + 1000] ^= 1;
  writeFileSync(path('changed.car'), bytes);
});

test('each bad file gets a sentence and a next step, and a good one then opens', async () => {
  const reader = await Reader.start();
  await reader.choose('Snapshot file', 'good.car');
  for (const [label, file, sentence] of [
    ['Key file', 'other.txt', /This is the wrong key.*Choose the key that you had/],
    ['Key file', 'public.txt', /This is a public key.*Choose the file that you saved/],
    ['Key file', 'app.sql', /contains no key.*Choose the file that you saved/],
    ['Snapshot file', 'app.sql', /This is not a snapshot.*Choose the file whose name ends in \.car/],
    ['Key file', KEY, /This is not a snapshot/],
    ['Snapshot file', 'truncated.car', /is incomplete.*Download or copy it again/],
    ['Folder of a snapshot, or copy on a disk', 'later', /version of the format that this reader does not know.*Get a newer reader/],
  ]) {
    await reader.choose(label, file);
    await reader.alert(sentence);
  }
  await reader.checkAccessibility();
  await reader.choose('Snapshot file', 'good.car');
  await reader.verdict('is intact.');
  assert.equal(await reader.page.getByRole('alert').count(), 0);
});

test('a wrong key and a changed file get their sentences in French', async () => {
  const reader = await Reader.start(PHONE);
  await reader.drop('changed.car', 'other.txt');
  await reader.alert(/pas la bonne clé.*Choisissez la clé/);
  await reader.choose('Fichier de clé', KEY);
  await Promise.all([reader.verdict('est endommagé.'), reader.alert(/a été modifiée.*Téléchargez-le/)]);
  await reader.checkAccessibility();
});

test('a download that is cut off, or needs another key, is named beside the one that opens', async () => {
  await shell(`zip -q -0 good.zip good.car; head -c 9000 good.zip > cut.zip; mkdir unpacked; export SOUVERAIN_HOME=new; souverain init
    souverain export sqlite:app.sqlite --car unpacked/delivery.car; zip -qr newer.zip unpacked`);
  const reader = await Reader.start(PHONE);
  await reader.page.setInputFiles('#snapshotFile', ['cut.zip', KEY, 'newer.zip', 'good.zip'].map(path));
  await reader.sees('effacements plus récents');
  await reader.button('Afficher les données sans les effacements').click();
  await reader.verdict('est intact.');
  await reader.alert(/cut\.zipLe téléchargement est incomplet.*unpackedCe n’est pas la bonne clé.*peut-être plus récent/);
  await reader.checkAccessibility();
  await reader.page.reload();
  await reader.page.setInputFiles('#snapshotFile', [KEY, 'newer.zip', 'good.zip'].map(path));
  await reader.verdict('est intact.');
  await reader.choose('Un autre téléchargement, ou une ancienne clé', 'new/identity.txt');
  await reader.page.locator('#otherFile:focus ~ .chosen', { hasText: 'good.car' }).waitFor();
});

test('a dropped folder opens where the browser lists it', async () => {
  await shell('mkdir -p dropped/week; cp good.car dropped/week');
  // Chromium lists no folder for a page from the disk. The test answers all requests itself.
  const host = 'https://reader.example';
  const reader = await Reader.start(DESKTOP, { host, url: 'about:blank' });
  await reader.page.route(`${host}/`, (route) => route.fulfill({ path: path('reader.html') }));
  await reader.page.goto(host);
  await reader.verdict('Open your data');
  const tools = await reader.page.context().newCDPSession(reader.page);
  const data = { items: [], files: ['dropped', KEY].map(path), dragOperationsMask: 1 };
  for (const type of ['dragEnter', 'dragOver', 'drop']) await tools.send('Input.dispatchDragEvent', { type, x: 700, y: 100, data });
  await reader.verdict('is intact.');
});

test('a changed file saves only what is intact, and says so in its name', async () => {
  const reader = await Reader.start();
  const downloads = [];
  reader.page.on('download', (download) => downloads.push(download.suggestedFilename()));
  await reader.drop('changed.car', KEY);
  await Promise.all([reader.verdict('is damaged.'), reader.alert(/was changed after the export.*Download or copy it again/), reader.cell('=1+1')]);
  await reader.button('Save photo').click();
  await reader.sees('Nothing was saved.');
  await reader.button('Save everything (ZIP)').click();
  const { name, file } = await reader.save('Save what is intact');
  assert.deepEqual(downloads, [name]);
  assert.match(name, /^incomplete-.*\.zip$/);
  await reader.sees('Damaged parts are left out');
  assert.match(await shell(`python3 -m zipfile -e '${file}' intact; cat intact/NOTES.csv`), /files\/photo.*damaged/);
});

test('names and values stay text', async () => {
  const reader = await Reader.open('good.car');
  await Promise.all([reader.cell('<script>alert(1)</script>'), reader.cell(MARKUP), reader.button(MARKUP).nth(1).waitFor()]);
  await Promise.all([reader.sees('<b>column'), reader.sees('binary, 2')]);
  assert.equal(await reader.page.locator('main :is(img, script, b)').count(), 0);
  assert.match((await reader.save('Save as CSV')).text, /'=1\+1/);
  await reader.button('Show all').click();
  assert.equal(await reader.page.locator('dialog .value').textContent(), `${'x'.repeat(300)}end`);
  await reader.checkAccessibility();
});

test('the name of a file cannot hide its extension', async () => {
  await shell(`mkdir turned; touch 'turned/photo\u202egpj.exe'; souverain export turned --car turned.car`);
  const reader = await Reader.open('turned.car');
  await reader.cell('photo%E2%80%AEgpj.exe');
  assert.equal((await reader.save('Save photo%E2%80%AEgpj.exe')).name, 'photo%E2%80%AEgpj.exe');
});

/** Replaces the browser's dialog, which a test cannot answer, by a disk that takes `room` bytes, or that is to `refuse` or to `stall`. */
function useDisk(page, room) {
  return page.evaluate((room) => {
    const disk = (window.disk = { bytes: 0, events: [] });
    const stream = new WritableStream({
      async write({ byteLength }) {
        if (room === 'stall') await new Promise((resolve) => (disk.resume = resolve));
        if ((disk.bytes += byteLength) > room) throw new DOMException('no space', 'QuotaExceededError');
      },
      close: () => void disk.events.push('close'),
    });
    window.showSaveFilePicker = async ({ suggestedName }) => {
      if (room === 'refuse') throw new DOMException('closed', 'AbortError');
      return { name: suggestedName, createWritable: async () => stream.getWriter(), getFile: async () => new Blob(), remove: () => disk.events.push('remove') };
    };
  }, room);
}

test('a large result streams to the chosen place, and a full disk or a cancel leaves no file', async () => {
  await shell('mkdir large; truncate -s 260M large/disk.img; souverain export large --car large.car');
  const reader = await Reader.open('large.car');
  const disk = () => reader.page.evaluate(() => [window.disk.bytes, window.disk.events]);
  await useDisk(reader.page, 2 ** 30);
  await reader.button('Save disk.img').click();
  await reader.sees(/^Saved disk\.img \(260\.0.MiB\)/);
  assert.deepEqual(await disk(), [260 << 20, ['close']]);

  await useDisk(reader.page, 5 << 20);
  await reader.button('Save disk.img').click();
  await Promise.all([reader.sees('Your disk is full.'), reader.sees('Free some space')]);
  assert.deepEqual((await disk())[1], ['remove']);
  await reader.checkAccessibility();

  await useDisk(reader.page, 'stall');
  await reader.button('Save disk.img').click();
  await reader.page.waitForFunction(() => window.disk.resume);
  await reader.button('Cancel').click();
  await reader.page.evaluate(() => window.disk.resume());
  await reader.sees('Nothing was saved.');
  assert.deepEqual(await disk(), [4 << 20, ['remove']]);

  await useDisk(reader.page, 'refuse');
  await reader.button('Save disk.img').click();
  await reader.button('Save to my downloads').waitFor();
});
