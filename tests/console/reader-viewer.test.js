// The reader shows images, PDFs and texts. None of them runs a script or causes a request.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { pdf, PNG, scanPage, SCANS, textPage } from './documents.js';
import { path, problems, Reader, setUp, shell } from './reader-page.js';

const KEY = 'xtapjjcjiudrlk3tmwyjgpuobabd';
const LOSS = 'Parts of this document may be missing';
const CHINESE = `/Subtype/Type0/BaseFont/STSong-Light/Encoding/UniGB-UCS2-H/DescendantFonts[<</Type/Font/Subtype/CIDFontType0
  /BaseFont/STSong-Light/CIDSystemInfo<</Registry(Adobe)/Ordering(GB1)/Supplement 0>>/FontDescriptor<</FontName/STSong-Light/Flags 6>>>>]`;

function files(url) {
  const script = `<script>fetch('${url}'); throw new Error('a script ran')</script>`;
  const link = `/Annots[<</Subtype/Link/Rect[0 0 400 200]/A<</S/URI/URI(${url})>>>>]`;
  const pages = [
    { ...textPage('Total: 12,50 \x80'), more: link },
    ...SCANS,
    textPage('abg', '/Subtype/Type1/BaseFont/Symbol'),
    textPage('\x53\xd1\x79\x68', CHINESE),
    scanPage('JPXDecode', 8, 'damaged'),
  ];
  return {
    'bills/1.pdf': pdf(pages, { catalog: `/OpenAction<</S/JavaScript/JS(app.launchURL("${url}"))>>` }),
    'locked.pdf': pdf([textPage('Salary')], { password: 'sesame' }),
    'cut.pdf': '%PDF-1.4\n1 0 obj',
    'cut.png': PNG.slice(0, 20),
    'a/logo.png': `<!doctype html>${script}<img src="${url}">`,
    'b/logo.png': `<svg xmlns="http://www.w3.org/2000/svg" width="16" height="8">${script}<image href="${url}"/>
      <rect width="16" height="8" fill="white"/><rect width="8" height="8"/></svg>`,
    'huge.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="90000" height="90000"/>',
    'long.txt': 'line\n'.padStart(1000).repeat(300),
    'book.xlsx': 'PK\x03\x04',
    [`xt/ap/${KEY}`]: PNG,
  };
}

setUp(async () => {
  const server = createServer((_, response) => response.end()).on('connection', () => problems.push('a file caused a connection'));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  for (const [name, content] of Object.entries(files(`http://127.0.0.1:${server.address().port}/`))) {
    mkdirSync(dirname(path(`media/${name}`)), { recursive: true });
    writeFileSync(path(`media/${name}`), content, 'latin1');
  }
  await shell(`sqlite3 shop.sqlite "CREATE TABLE bills (id INTEGER PRIMARY KEY, file TEXT, logo TEXT, key TEXT, stamp BLOB);
    INSERT INTO bills VALUES (1, '/media/bills/1.pdf', 'logo.png', '${KEY}', readfile('media/xt/ap/${KEY}'))"
    souverain export sqlite:shop.sqlite media --car shop.car`);
});

async function seesPicture({ page }) {
  const isBright = await page.locator('.stage[aria-busy=false] canvas').evaluate((canvas) => {
    return [0.25, 0.75].map((part) => canvas.getContext('2d').getImageData(canvas.width * part, canvas.height / 2, 1, 1).data[0] > 127);
  });
  assert.deepEqual(isBright, [false, true]);
}

test('files open from rows, from cells and from the list, or the page says why not', async () => {
  const reader = await Reader.open('shop.car');
  for (const step of [readsPdf, asksForPassword, showsImages, offersFiles, explainsFailures]) await step(reader);
  assert.equal(reader.page.context().pages().length, 1);
});

const close = ({ page }) => page.locator('[open] > .viewer-head').last().getByText('Close').press('Enter');

async function readsPdf(reader) {
  const { page } = reader;
  const [worker] = await Promise.all([page.waitForEvent('worker'), reader.button('Open 1.pdf').first().click()]);
  await page.getByText('Total: 12,50 €').click({ clickCount: 3 });
  assert.equal(await page.evaluate(() => getSelection().toString().trim()), 'Total: 12,50 €');
  await reader.button('Zoom in').click();
  await page.locator('canvas[width="800"]').waitFor();
  await reader.checkAccessibility();
  for (const at of SCANS.keys()) {
    await reader.submit('Page', String(at + 2));
    await seesPicture(reader);
  }
  for (const text of ['αβγ', '发票']) {
    await reader.button('Next page').click();
    await reader.sees(text);
  }
  assert.equal(await page.getByText(LOSS).count(), 0);
  await reader.button('Next page').click();
  await Promise.all([reader.sees(LOSS), reader.sees('This page looks blank.')]);
  await reader.button('Text only').click();
  await reader.sees('This page has no text to copy.');
  assert.deepEqual(readFileSync((await reader.save('Save')).file), readFileSync(path('media/bills/1.pdf')));
  await Promise.all([worker.waitForEvent('close'), close(reader)]);
}

async function asksForPassword(reader) {
  await reader.button('locked.pdf').click();
  await reader.submit('Password of the PDF', 'wrong');
  await reader.alert('This password does not open the PDF.');
  await reader.submit('Password of the PDF', 'sesame');
  await reader.sees('Salary');
  await close(reader);
}

async function showsImages(reader) {
  for (const name of [`Open ${KEY}`, /^Open .*stamp/i]) {
    await reader.button(name).first().click();
    await seesPicture(reader);
    const saved = await reader.save('Save');
    assert.match(saved.name, /\.png$/);
    assert.equal(readFileSync(saved.file, 'latin1'), PNG);
    await close(reader);
  }
}

async function offersFiles(reader) {
  await reader.button('Open logo.png').first().click();
  await reader.sees('2 files match.');
  await reader.button('media/a/logo.png').click();
  await reader.sees('<!doctype html><script>');
  await close(reader);
  await reader.button('media/b/logo.png').click();
  await seesPicture(reader);
  assert.equal(await reader.page.locator('.viewer :is([src], [href], [data])').count(), 0, 'nothing can be opened in a new tab');
  await close(reader);
  await reader.page.keyboard.press('Escape');
}

async function explainsFailures(reader) {
  const sentences = {
    'cut.pdf': 'it was already damaged',
    'cut.png': 'it was already damaged',
    'huge.svg': 'too large to be shown',
    'long.txt': 'Only the first 256.0 KiB are shown.',
    'book.xlsx': 'This kind of file cannot be shown',
  };
  for (const [name, sentence] of Object.entries(sentences)) {
    await reader.button(name).press('Enter');
    await reader.sees(sentence);
    assert.ok(await reader.button('Save').isEnabled());
    await close(reader);
  }
}
