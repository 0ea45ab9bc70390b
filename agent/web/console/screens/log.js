// Verifies a page of a log. Everything on this screen comes from the proofs; the server's `vkey`, `size` and `seq` are ignored.

import { path, read } from '../api.js';
import {
  age, button, command, errorWithHint, facts, field, hidden, icon, input, part, quote, sentences, status, submitted, table, tenantChoice,
} from '../components.js';
import { h } from '../patch.js';
import { number, shortCid, t } from '../text.js';
import { VerifyError, parseEntry, parseProof, verifyPage } from '../../common/verifier.js';
import { address, choose, chosenTenant, navigate, refresh, view } from '../view.js';

const PAGE_SIZE = 50;

export const scope = 'log';
export const title = () => t('Log');

export async function load() {
  const tenant = chosenTenant();
  if (!tenant) return {};
  const cursor = /^\d{1,15}$/.test(view.parameters.entry) ? Number(view.parameters.entry) + 1 : undefined;
  const page = await read(path`/tenants/${tenant}/log`, { cursor, limit: PAGE_SIZE });
  const trust = JSON.parse(sessionStorage.getItem(`trust ${tenant}`)) ?? {};
  const rows = page.items.map(decode);
  try {
    const results = trust.key ? await verifyPage(page, trust, cursor) : [];
    return { tenant, trust, rows: rows.map((row, position) => ({ ...row, ...results[position] })) };
  } catch (error) {
    if (!(error instanceof VerifyError)) throw error;
    return { tenant, trust, error, rows: rows.map((row) => ({ ...row, status: error.code === 'invalid' ? 'failed' : 'unknown' })) };
  }
}

export function draw({ tenant, trust, rows, error }) {
  if (!tenant) return { verdict: t('Choose a tenant.'), summary: t('Each tenant has its own log.'), content: tenantChoice('log') };
  return {
    verdict: trust.key ? verdict(rows, error) : t('Enter the key of the log to verify its entries.'),
    summary: t('Log of {tenant}. This browser does the checks, not the server.', { tenant }),
    content: [keyForm(tenant, trust, error), entries(rows), limits(trust)],
  };
}

/** Returns as much of an item as can be decoded. */
function decode({ proof }) {
  const row = { proof };
  try {
    Object.assign(row, parseProof(proof));
    row.entry = parseEntry(row.bytes);
  } catch (error) {
    if (!(error instanceof VerifyError)) throw error;
  }
  return row;
}

function verdict(rows, error) {
  if (error) return error.code === 'invalid' ? t('This page of the log does not verify.') : t('Cannot verify this log here.');
  const count = (status) => rows.filter((row) => row.status === status).length;
  const [failed, revoked, unknown, n] = ['failed', 'revoked', 'unknown', 'verified'].map(count);
  if (n === rows.length) return t('The entry on this page verifies.|All {n} entries on this page verify.', { n });
  return sentences(
    failed && t('{n} entry does not verify.|{n} entries do not verify.', { n: failed }),
    revoked && t('{n} entry is revoked.|{n} entries are revoked.', { n: revoked }),
    unknown && t('{n} entry cannot be verified here.|{n} entries cannot be verified here.', { n: unknown }),
    n && t('{n} other on this page verifies.|{n} others on this page verify.', { n }));
}

function keyForm(tenant, trust, error) {
  const onsubmit = submitted((fields) => {
    sessionStorage.setItem(`trust ${tenant}`, JSON.stringify({ key: fields.get('key').trim(), policy: fields.get('policy').trim() }));
    refresh();
  });
  const reason = {
    'unsupported': t('this page needs HTTPS or localhost, and a browser with Ed25519'),
    'bad-key': t('this is not a log key; `souverain log vkey` prints one'),
    'bad-policy': t('the witness policy is invalid; `souverain log policy` prints one'),
    'other-log': t('the key belongs to another log; if the key is right, the server sent the wrong log'),
    'other-key': t('the log does not use this key; if the key is right, the server sent an old or false log'),
    'no-quorum': t('too few witnesses have cosigned the latest checkpoint; `souverain log cosign` asks them'),
    'later-version': t('a later version of the program wrote this log'),
  }[error?.code];
  return part({ title: t('Key'), note: t('Get it from the tenant, not from this server.') }, h('form', { onsubmit },
    h('div.inline', input('key', trust.key, { class: 'mono', 'aria-label': t('Log key'), placeholder: 'souverain/bafy…' }),
      h('button', t('Verify'))),
    h('details', { open: Boolean(trust.policy) }, h('summary', t('Add witness keys')),
      field(t('Witness policy'), h('textarea.mono', { name: 'policy', rows: 3, spellcheck: 'false' }, trust.policy))),
    h('div', { role: 'alert' }, error && errorWithHint({ error: reason ?? error.message }, { isWarning: Boolean(reason) }))));
}

function entries(rows) {
  const isFalse = (row) => Boolean(row.checks) && row.status === 'failed';
  const isOpen = (row) => view.local[`entry ${row.index}`] ?? isFalse(row);
  const toggle = (row) => button(number(row.index), () => choose({ [`entry ${row.index}`]: !isOpen(row) }),
    { look: 'open', 'aria-label': t('Entry {n}', { n: row.index }), 'aria-expanded': String(isOpen(row)) });
  const statuses = {
    verified: status('ok', t('Verified')),
    failed: status('bad', t('Not verified')),
    revoked: status('warn', t('Revoked')),
    unknown: status('none', t('Cannot verify here')),
  };
  const tools = h('form', { onsubmit: submitted((fields) => navigate({ entry: fields.get('entry') })) },
    input('entry', '', { type: 'number', min: 0, 'aria-label': t('Go to number'), placeholder: t('Go to number') }));
  const oldest = rows.at(-1)?.index;
  return part({ title: t('Entries'), count: rows[0]?.checkpoint?.size, note: t('Newest first.'), tools },
    table(rows.toSorted((a, b) => isFalse(b) - isFalse(a)), [
      [t('No.'), 'num.c-short', (row) => (row.checkpoint ? toggle(row) : '?')],
      [t('Time'), 'num.light.c-age', ({ entry }) => entry && age(entry.time)],
      [t('Action'), 'name.c-tenant', ({ entry }) => [entry?.action ?? t('unreadable'), h('span.sub.narrow', entry?.outcome)]],
      [t('Outcome'), 'medium.c-size', ({ entry }) => entry?.outcome],
      [t('Subject'), 'medium', ({ entry }) => h('code', entry?.subject?.map(shortCid).join(' '))],
      [t('Checked here'), 'c-long', (row) => statuses[row.status]],
    ], { label: t('Entries'), key: (row) => row.index, below: (row) => isOpen(row) && entryDetails(row), indent: 2 }),
    h('p.row.pad',
      oldest > 0 && h('a', { href: address('log', { entry: String(oldest - 1) }) }, t('Show older')),
      view.parameters.entry && h('a', { href: address('log') }, t('Show newest'))));
}

function entryDetails(row) {
  const { entry, index, checks } = row;
  const lines = checks ? [
    [checks.format, t('Format of the entry')],
    [checks.signature, t('Signature by the key of the log')],
    [checks.tree, t('Place among the signed entries')],
    index > 0 && [checks.link, t('Link to entry {n}', { n: index - 1 })],
    entry?.commit && [null, t('Encrypted details')],
  ].filter(Boolean).sort(([a], [b]) => (b === false) - (a === false)) : [];
  const marks = new Map([[true, ['ok', t('Holds:')]], [false, ['bad', t('Fails:')]], [null, ['none', t('Cannot verify here:')]]]);
  const line = ([kind, word], text) => h(`li.${kind}`, icon(kind), h('span', kind === 'ok' ? hidden(word) : word, ' ', text));
  return h('div.entry',
    h('ul.checks', lines.map(([holds, text]) => line(marks.get(holds), text))),
    h('div',
      row.status === 'failed' && h('p', h('b', t('Do not rely on this entry. Compare it with a copy that another member keeps.'))),
      row.status === 'revoked' && h('p', h('b', t('A recovery revoked this entry. A thief of the key may have written it.'))),
      entry && facts([[t('By'), h('code', entry.actor)], [t('Subject'), entry.subject?.map((cid) => h('p.mono', String(cid)))]]),
      h('a', { href: `data:text/plain;charset=utf-8,${encodeURIComponent(row.proof)}`, download: 'entry.tlog-proof' }, t('Save proof'))));
}

function limits({ key }) {
  const items = [
    [t('Times.'), t('They come from the node’s own clock.')],
    [t('Other entries.'), t('The server can withhold newer entries, also one that revokes these. Other pages are not checked.')],
    [t('Another history.'), t('Without witness keys, this page cannot tell if others were shown a different log.')],
    [t('This page.'), t('The server sent the code that does the checks. For an independent check, save a proof and run:')],
  ];
  return part({ title: t('Cannot verify here') },
    h('ul.checks.pad', items.map(([name, text]) => h('li.none', icon('none'), h('span', h('b', name), ' ', text)))),
    command(['souverain log verify entry.tlog-proof', '--vkey', quote(key || 'KEY')]));
}
