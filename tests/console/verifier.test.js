// Runs the verifier in Chromium, on a page without the console.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { launch, newPage, projectPath } from './browser.js';
import { ENTRIES, KEYS, forge, logPage, rowsOf, tamper, vector } from './example-log.js';

const [key, policy] = [KEYS[2], vector('policy.txt')];
let browser, page;

before(async () => {
  browser = await launch();
  page = await newPage(browser);
  await page.route('**/*', (route) => {
    const { pathname } = new URL(route.request().url());
    return route.fulfill(/^\/(agent|tests)/.test(pathname) ? { path: projectPath(pathname) } : { contentType: 'text/html', body: '' });
  });
  await load('https://verifier.example/');
});
after(() => browser?.close());

async function load(url) {
  await page.goto(url);
  await page.evaluate(async () => Object.assign(globalThis, await import('/agent/web/common/verifier.js'), {
    fromHex: (text) => Uint8Array.from(text.match(/../g), (digits) => parseInt(digits, 16)),
    read: async (name) => new Uint8Array(await (await fetch(`/tests/vectors/log/${name}`)).arrayBuffer()),
  }));
}

/** Returns the result of a function of the verifier, or the code of its error. */
const call = (...words) => page.evaluate(([name, ...values]) => globalThis[name](...values).catch((error) => error.code), words);

async function statuses(log, trust = { key }) {
  const results = await call('verifyPage', log, trust);
  return Array.isArray(results) ? results.map((result) => result.status).reverse() : results;
}

test('agrees with the program on all Ed25519 vectors', async () => {
  const accepted = await page.evaluate((text) => Promise.all(JSON.parse(text).map(({ key, msg, sig }) =>
    verifySignature(fromHex(key), new TextEncoder().encode(msg), fromHex(sig)))), vector('../ed25519/ed25519vectors.json'));
  const refused = ['low_order_A', 'low_order_R', 'non_canonical_A', 'non_canonical_R', 'low_order_residue'];
  const vectors = JSON.parse(vector('../ed25519/ed25519vectors.json'));
  assert.deepEqual(accepted, vectors.map(({ flags }) => !flags?.some((flag) => refused.includes(flag))));
  assert.deepEqual([accepted.length, accepted.filter(Boolean).length], [914, 43]);
});

test('follows the published inclusion proofs', async () => {
  const { inclusion } = JSON.parse(vector('../merkle/proofs.json'));
  const accepted = await page.evaluate((vectors) => Promise.all(vectors.map(({ leafHash, leafIdx: index, proof, treeSize: size, root }) => {
    const bytes = (text) => Uint8Array.from(atob(text ?? ''), (character) => character.charCodeAt(0));
    return verifyInclusion({ leaf: bytes(leafHash), index, hashes: (proof ?? []).map(bytes) }, { size, root: bytes(root) });
  })), inclusion);
  assert.deepEqual(accepted, inclusion.map(({ wantErr }) => !wantErr));
});

test('verifies the example log with each of its keys', async () => {
  for (const key of KEYS) {
    const [rows, tile] = await page.evaluate(async (trust) => {
      const { toHex } = await import('/agent/web/common/verifier/bytes.js');
      const describe = async ({ seq, revoked, bytes }) =>
        [String(seq), revoked ? 'revoked' : 'vouched', await entryCid(bytes), toHex(await leafHash(bytes)), toHex(bytes)];
      return [await Promise.all((await verifyLog(read, trust)).map(describe)), toHex(await read('tile/0/000.p/8'))];
    }, { key, policy });
    assert.deepEqual(rows, rowsOf('entries.txt'));
    assert.equal(rows.map((row) => row[3]).join(''), tile);
    assert.deepEqual(await statuses(logPage(), { key, policy }), Array(8).fill('verified').with(5, 'revoked'));
  }
});

test('refuses a log with a changed byte', async () => {
  const missed = await page.evaluate(async (trust) => {
    const files = { checkpoint: await read('checkpoint'), 'tile/entries/000.p/8': await read('tile/entries/000.p/8') };
    const missed = [];
    for (const [name, bytes] of Object.entries(files)) {
      for (let offset = 0; offset < bytes.length; offset += 23) {
        const changed = { ...files, [name]: bytes.with(offset, bytes[offset] ^ 1) };
        if (!(await verifyLog((path) => changed[path], trust).catch((error) => error) instanceof VerifyError)) missed.push([name, offset]);
      }
    }
    return missed;
  }, { key, policy });
  assert.deepEqual(missed, []);
});

test('refuses the entries that the program refuses', async () => {
  for (const [name, hex] of rowsOf('refused.txt')) {
    const reason = await page.evaluate(async ([hex, genesis]) => {
      try {
        const { message, sig } = parseEntry(fromHex(hex));
        return await verifySignature(parseEntry(fromHex(genesis)).control.key, message, sig) || 'wrong-signature';
      } catch (error) {
        return error.code;
      }
    }, [hex, ENTRIES[0].toString('hex')]);
    assert.equal(reason, ['later-version', 'wrong-signature'].includes(name) ? name : 'invalid', name);
  }
});

test('checks a proof against its key and policy', async () => {
  const proof = vector('entry-1.tlog-proof');
  const grouped = (members) => ({ key, policy: policy.replace('quorum w1', `group g ${members}\nquorum g`) });
  for (const trust of [{ key }, { key, policy }, grouped('all w1')]) assert.equal((await call('verifyProof', proof, trust)).seq, 1);
  for (const [code, text, trust] of [
    ['invalid', tamper(proof), { key }],
    ['invalid', proof.replace('index 1', 'index 0'), { key }],
    ['invalid', proof.replace('s37gNTV7', 's37gNTV8'), { key, policy }],
    ['no-quorum', proof.replace(/— witness.*\n/, ''), grouped('any w1')],
    ['bad-policy', proof, grouped('2 w1 w1')],
    ['other-key', proof, { key: KEYS[0] }],
    ['bad-key', proof, { key: key.replace('+5', '+6') }],
  ]) assert.equal(await call('verifyProof', text, trust), code);
});

test('checks a disclosed detail', async () => {
  const [disclosed, expected, changed] = await page.evaluate(async (hex) => {
    const { decodeCbor } = await import('/agent/web/common/verifier/bytes.js');
    const [entry, bytes] = [parseEntry(fromHex(hex)), await read('disclosure.cbor')];
    const changed = await verifyDisclosure(bytes.with(-1, 0), entry).catch((error) => error.code);
    return [await verifyDisclosure(bytes, entry), decodeCbor(await read('details.cbor')).fields.source.value, changed];
  }, ENTRIES[1].toString('hex'));
  assert.deepEqual([disclosed, changed], [{ name: 'source', value: expected }, 'invalid']);
});

test('accepts only fork proofs that show a contradiction', async () => {
  const keys = [key, rowsOf('keys.txt').at(-1)[2]];
  for (const kind of ['entries', 'roots', 'growth']) {
    const text = vector(`fork-${kind}.txt`);
    assert.equal(await call('verifyFork', text, keys), kind);
    assert.equal(await call('verifyFork', text, [KEYS[0]]), 'other-key');
    assert.equal(await call('verifyFork', text.replace(/first (.+)\nsecond .+/, 'first $1\nsecond $1'), keys), 'invalid');
  }
  assert.equal(await call('verifyFork', vector('fork-growth.txt').replace('hash CQ', 'hash CR'), keys), 'invalid');
});

test('refuses pages from a dishonest server or a thief of a key', async () => {
  const honest = logPage();
  const ending = (index, ...change) => [...ENTRIES.slice(0, index), forge(index, ...change)];
  const otherRecoveryKey = rowsOf('keys.txt').filter(([kind]) => kind === 'recovery').map((row) => row[2]);
  for (const [name, log, code, trusted = KEYS[0]] of [
    ['gap', { ...honest, items: honest.items.toSpliced(3, 1) }, 'invalid'],
    ['newest entry left out', { ...honest, items: honest.items.slice(1) }, 'invalid'],
    ['no entries', { ...honest, items: [] }, 'invalid'],
    ['no genesis', logPage({ controls: [] }), 'invalid'],
    ['hidden rotation', logPage({ controls: [0, 6] }), 'invalid'],
    ['hidden recovery', logPage({ controls: [0, 3] }), 'invalid'],
    ['replaced key', logPage({ epoch: 2 }), 'invalid'],
    ['wrong recovery key', logPage({ entries: ending(6, ...otherRecoveryKey, 102), epoch: 3 }), 'invalid'],
    ['wrong proof of a key', logPage({ entries: ending(3, '59e0e2b2', '59e0e2b3', 1), controls: [0, 3], epoch: 1 }), 'invalid'],
    ['state before the key', logPage({ entries: ENTRIES.slice(0, 6), controls: [0, 3], epoch: 2 }), 'other-key', KEYS[2]],
    ['older signer', logPage({ entries: ENTRIES.slice(0, 4), controls: [0, 3], epoch: 1 }), 'other-key', KEYS[1]],
  ]) assert.equal(await statuses(log, { key: trusted }), code, name);
  for (const [change, status] of [[['', '', 3], 'verified'], [['', '', 2], 'failed'], [[/01711220../, '0171122000', 3], 'failed']]) {
    assert.equal((await statuses(logPage({ entries: ending(7, ...change), epoch: 3 })))[7], status);
  }
});

test('does not accuse a log on a page without WebCrypto', async () => {
  await load('http://verifier.example/');
  assert.equal(await statuses(logPage()), 'unsupported');
});
