// The reader from file:// in WebKit, the engine of Safari, and in Firefox. Starting each browser takes seconds.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { projectPath } from './browser.js';
import { pdf, textPage } from './documents.js';
import { eventually, startFirefox, startWebKit } from './webdriver.js';

const { makeTwoWeeks, TENANT_KEY } = await import(pathToFileURL(projectPath('agent/web/tests/two-weeks.js')));
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'browsers-')));
const path = (name) => join(folder, name);
const env = { PATH: `${folder}:${process.env.PATH}`, HOME: folder, SOUVERAIN_HOME: path('home') };
const shell = (script) => execFileSync('sh', ['-ec', script], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
const choose = (tab, input, ...names) => tab.type(input, names.map(path).join('\n'));
const readerPath = process.env.READER ?? path('reader.html');

before(async () => {
  symlinkSync(realpathSync(process.env.SOUVERAIN), path('souverain'));
  writeFileSync(path('scan.pdf'), pdf([textPage('Total to pay')]), 'latin1');
  shell('souverain init; souverain reader reader.html');
  await makeTwoWeeks(folder);
  shell(`zip -qr deflated.zip week1
    ID=$(souverain export -q sqlite:app.sqlite --mode erasable); souverain get $ID erasable --capsule capsule.age
    souverain subject erase bob@example.org --yes; souverain subject erasures erasures.txt
    souverain log bundle log.car; souverain log vkey > log-key.txt`);
  writeFileSync(path('probed.html'), withProbes(readFileSync(readerPath, 'utf8')));
});

after(() => rmSync(folder, { recursive: true, maxRetries: 10 }));

for (const [name, start] of Object.entries({ WebKit: startWebKit, Firefox: startFirefox })) {
  test(`a tenant gets answers from two downloads in ${name}, and nothing can leave the page`, async (context) => {
    mkdirSync(path(name));
    const tab = await start(context, path(name));
    await tab.visit(pathToFileURL(readerPath));
    await choose(tab, '#snapshotFile', 'deflated.zip', TENANT_KEY, 'week2.zip');
    await tab.sees(/is intact\..*log key signed.*only as much as its sender.*overwrite 1 row/s, '.verdict');
    await asksQuestions(tab);
    await savesWorkbook(tab, name);
    await tab.visit(pathToFileURL(path('probed.html')));
    await takesEachInput(tab);
    await reachesNoHost(tab, context);
  });
}

async function asksQuestions(tab) {
  await tab.press('invoices', '#tables .chooser');
  await tab.press('Filter by title');
  await tab.type('#filterValue', 'Anvil\uE007');
  await tab.sees(/1 row of 3/, '#tables');
  await tab.press('Open', '#tables td:not(.opener)');
  await tab.sees(/Total to pay/, 'dialog[open]');
  await tab.press('Close', 'dialog[open]');
  await tab.sees(/erasures also apply to 2 rows.*overdue.*paid/s, '#changes');
  assert.doesNotMatch(await tab.text('body'), /alice|carol/);
}

async function savesWorkbook(tab, downloads) {
  await tab.press('Save everything (Excel)');
  await tab.sees(/now downloads .*\.xlsx/);
  const sheets = await eventually(() => {
    tab.acceptDownload?.();
    return shell(`cd ${downloads}; test -s *.xlsx; python3 -m zipfile -e *.xlsx book; cat book/xl/*.xml book/xl/worksheets/*.xml`);
  });
  assert.match(sheets, /bob@example\.org/);
  assert.doesNotMatch(sheets, /alice|carol/);
}

async function takesEachInput(tab) {
  await tab.press('Open a folder');
  await chooseFolder(tab, 'erasable');
  await choose(tab, '#keyFile', 'home/identity.txt');
  await tab.sees(/also needs its capsule/, '.verdict');
  await choose(tab, '#capsule', 'capsule.age');
  await tab.sees(/is intact/, '.verdict');
  await choose(tab, '#erasuresFile', 'erasures.txt');
  await choose(tab, '#bundle', 'log.car');
  await choose(tab, '#savedLogKey', 'log-key.txt');
  await tab.sees(/log key signed.*overwrite 1 row/s, '.verdict');
}

/** Chooses the files of a folder from the disk, and gives them their paths, because neither driver lists a folder. */
async function chooseFolder(tab, name) {
  const files = shell(`find ${name} -type f`).trim().split('\n');
  await tab.evaluate((paths) => {
    const input = Object.assign(document.querySelector('#folder'), { webkitdirectory: false, multiple: true });
    addEventListener('change', () => {
      for (const file of input.files) {
        Object.defineProperty(file, 'webkitRelativePath', { value: paths.find((path) => path.endsWith(`/${file.name}`)) });
      }
    }, { capture: true, once: true });
  }, files);
  await choose(tab, '#folder', ...files);
}

async function reachesNoHost(tab, context) {
  const arrived = [];
  const trap = createServer((request, response) => response.end(String(arrived.push(request.url)))).listen(0, '127.0.0.1');
  context.after(() => trap.close().closeAllConnections());
  await once(trap, 'listening');
  assert.equal(await tab.evaluate((url) => window.probe(url), `http://127.0.0.1:${trap.address().port}`), 2);
  // The first worker fetches blocks, and shows that the trap works. The second has the key.
  assert.deepEqual(arrived, ['/worker-0']);
}

/** Returns the reader with the same policies and with `installProbes`, because WebDriver cannot run code in a worker. */
function withProbes(html) {
  const [, script] = /<script>(.*)<\/script>/s.exec(html);
  const probed = `(${installProbes})();${script}`;
  const hash = (text) => createHash('sha256').update(text).digest('base64');
  return html.replace(hash(script), hash(probed)).replace(script, () => probed);
}

/** Defines `probe`, which lets the page and each worker try a request, and returns the number of workers. */
function installProbes() {
  const request = (url) => fetch(url, { mode: 'no-cors' }).catch(() => {});
  const listener = `addEventListener('message', ({ data, ports }) => {
    if (data.url) (${request})(data.url).then(() => ports[0].postMessage(0));
  });`;
  const workers = [];
  window.Blob = new Proxy(Blob, {
    construct: (Real, [parts, options]) => new Real(options?.type === 'text/javascript' ? [listener, ...parts] : parts, options),
  });
  window.Worker = new Proxy(Worker, { construct: (Real, args) => workers[workers.push(new Real(...args)) - 1] });
  window.probe = async (url) => {
    await request(`${url}/page`);
    for (const [index, worker] of workers.entries()) {
      const { port1, port2 } = new MessageChannel();
      worker.postMessage({ url: `${url}/worker-${index}` }, [port2]);
      await new Promise((resolve) => (port1.onmessage = resolve));
    }
    return workers.length;
  };
}
