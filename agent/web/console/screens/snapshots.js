// Lists snapshots, and shows how to open and restore one, with its copies and contents.

import { actionButton, openDialog, startJob } from '../actions.js';
import { find, list, may, path, secondsSince } from '../api.js';
import {
  age, button, command, empty, input, longTable, quote, rowsWanted, select, sentences, status, submitted, table, withCode,
} from '../components.js';
import { h } from '../patch.js';
import { download, fileName, openInReader } from '../download.js';
import { finish } from '../jobs.js';
import { duration, number, shortCid, size, t } from '../text.js';
import { address, choose, chosenTenant, navigate, omitsTenants, shownTenants, view } from '../view.js';

/** Numbers of newest snapshots that the screen reads, without and with a search. */
const [READ_MIN, SEARCHED_MAX] = [500, 5000];

export const scope = 'read';
export const title = () => t('Snapshots');

export async function load() {
  const { owner, cid, search = '' } = view.parameters;
  const count = Math.max(search ? SEARCHED_MAX : READ_MIN, rowsWanted(title()) + 1);
  const filter = { tenant: chosenTenant() };
  const [all, plans] = await Promise.all([list('/snapshots', filter, count), list('/plans', filter)]);
  const copying = new Set(plans.filter(({ settings: { copy, pin } }) => copy.to.length > 0 || pin.backend || pin.pin_service)
    .map((p) => `${p.tenant}/${p.name}`));
  for (const item of all) item.lacksCopy = item.copies.length === 0 && item.tags.some((tag) => copying.has(`${item.tenant}/${tag}`));
  const matches = all.filter((item) => [item.cid, item.tenant, ...item.tags, ...item.sources].some((text) => text.includes(search)));
  matches.sort((a, b) => b.damaged - a.damaged || b.lacksCopy - a.lacksCopy);
  // A new snapshot must not replace the one that the reader is looking at.
  const chosen = cid ? { tenant: owner, cid } : matches.find((item) => item.cid === view.local.shown) ?? matches[0];
  view.local.shown = chosen?.cid;
  const details = chosen && await find(path`/tenants/${chosen.tenant}/snapshots/${chosen.cid}`);
  return { all, matches, plans, details, owners: [chosen?.tenant], isChosen: Boolean(cid), isPartial: all.length === count };
}

export function draw({ all, matches, plans, details, isChosen, isPartial }) {
  if (all.length === 0) return { verdict: t('No snapshot yet.'), summary: t('Run a plan to create one.') };
  const [damaged, uncopied] = ['damaged', 'lacksCopy'].map((flag) => all.filter((item) => item[flag]).length);
  const sum = (member) => shownTenants().reduce((total, tenant) => total + tenant[member], 0);
  const back = h('a.narrow.pad', { href: address('snapshots', { search: view.parameters.search }) }, t('All snapshots'));
  return {
    verdict: sentences(
      damaged && t('{n} snapshot is damaged.|{n} snapshots are damaged.', { n: damaged }),
      uncopied && t('{n} snapshot lacks its copy.|{n} snapshots lack their copy.', { n: uncopied }),
    ) || t('No snapshot is known to be damaged.'),
    summary: sentences(
      !omitsTenants() && t('{n} snapshot, {size} on this server.|{n} snapshots, {size} on this server.',
        { n: sum('snapshots'), size: size(sum('stored_bytes')) }),
      isPartial && t('This page covers the newest {n}.', { n: all.length })),
    content: h(isChosen ? 'div.split.chosen' : 'div.split',
      snapshotList(matches, details?.snapshot),
      h('article.detail', { key: details?.snapshot.cid }, back,
        details ? detail(details, plans, isChosen) : isChosen && empty(t('This snapshot is not on the server.')))),
  };
}

const nameOf = ({ tags, sources, cid }) => tags.join(', ') || sources.join(', ') || shortCid(cid);
const keyOf = (snapshot) => `${snapshot?.tenant}/${snapshot?.cid}`;

function snapshotList(snapshots, current) {
  const { search } = view.parameters;
  const link = (item) => h('a', { href: address('snapshots', { search, owner: item.tenant, cid: item.cid }) }, nameOf(item));
  function condition({ damaged, lacksCopy, copies }) {
    const text = t('{n} copy|{n} copies', { n: copies.length });
    if (damaged) return status('bad', t('Damaged'));
    return lacksCopy ? status('warn', text) : text;
  }
  return h('div.list',
    h('form.inline', { onsubmit: submitted((fields) => navigate({ search: fields.get('search').trim() })) },
      input('search', search, { type: 'search', 'aria-label': t('CID, plan or tag'), placeholder: t('CID, plan or tag') }),
      h('button', t('Find'))),
    snapshots.length === 0 ? empty(t('No snapshot matches.')) : longTable(snapshots, [
      [t('Created'), 'num.c-age', (item) => age(item.created)],
      [t('Plan'), 'name', (item) => [link(item), h('span.sub', item.tenant)]],
      [t('Size'), 'num', (item) => [size(item.bytes), h('span.sub', condition(item))]],
    ], { label: title(), look: 'pick', key: keyOf, isCurrent: (item) => keyOf(item) === keyOf(current) }));
}

function detail({ snapshot, streams }, plans, isChosen) {
  const { tenant, cid, created, verified, damaged, copies } = snapshot;
  const heading = t('{name} of {tenant}, {time} ago', { name: nameOf(snapshot), tenant, time: duration(secondsSince(created)) });
  const plan = plans.find((plan) => keyOf(plan.last_good) === keyOf(snapshot));
  const verify = () => startJob(tenant, { command: 'verify', snapshot: cid }).then(() => location.assign(address('runs')));
  const home = { holder: t('this server'), time: created, check: damaged ? status('bad', t('Damaged')) : age(verified) };
  return [
    h('header', h('div', h('h2', { tabindex: -1, 'data-focus': isChosen }, heading), h('p.mono.quiet', cid)),
      h('div.row',
        may('verify') && actionButton(t('Verify'), verify),
        may('forget') && button(t('Forget…'), () => forget(snapshot, plan)))),
    may('download') && !snapshot.erasable && h('section', h('h3', t('Read')), readButtons(snapshot)),
    h('section', h('h3', t('Restore')), restore(snapshot, streams ?? [])),
    h('section', h('h3', t('Copies')), table([home, ...copies], [
      [t('Holder'), 'name', (copy) => copy.holder],
      [t('Stored'), 'num.light', (copy) => age(copy.time)],
      [t('Checked'), 'num.light', (copy) => copy.check ?? (copy.checked && age(copy.checked))],
    ], { label: t('Copies'), key: (copy) => copy.holder })),
    h('section', h('h3', t('Contents'), ' ', streams && h('span.count', t('as the run recorded them'))), streams ? longTable(streams, [
      [t('Stream'), 'name', (stream) => stream.name],
      [t('Kind'), 'quiet', (stream) => (stream.rows === null ? t('files') : t('table'))],
      [t('Rows'), 'num', (stream) => stream.rows !== null && number(stream.rows)],
      [t('Size'), 'num', (stream) => size(stream.bytes)],
    ], { label: t('Contents'), key: (stream) => streams.indexOf(stream) }) : empty(t('Encrypted. No run has recorded the contents.'))),
  ];
}

function readButtons(snapshot) {
  return [
    h('div.row', button(t('Open in reader'), () => openInReader(snapshot), { look: 'main' }), button(t('Download'), () => download(snapshot))),
    h('p.sub.note', t('The reader asks for the key, and decrypts in this browser. The download stays encrypted.')),
  ];
}

function restore(snapshot, streams) {
  const { cid, erasable } = snapshot;
  const { home, write_only: isWriteOnly } = view.tenants.find(({ name }) => name === snapshot.tenant) ?? {};
  const choice = view.local[cid] ?? '';
  const stream = streams[choice];
  const target = [stream && `--stream=${quote(stream.name)}`, stream && stream.rows !== null && '--format csv', '--into restored'];
  const chooser = streams.length > 1 && select(
    { 'aria-label': t('Part to restore'), value: choice, onchange: (event) => choose({ [cid]: event.target.value }) },
    [['', t('Everything')], ...streams.map(({ name }, index) => [String(index), name])]);
  if (erasable || (home && !isWriteOnly)) {
    return [
      chooser,
      command(['souverain import', cid, `--home ${home ? quote(home) : '"$TENANT_HOME"'}`, isWriteOnly && '-i identity.txt', ...target]),
      h('p.sub', sentences(t('Run this on the server.'), erasable && t('The snapshot is erasable, so its keys stay in the home.'))),
    ];
  }
  const [url, file] = [location.origin + path`/api/v1/tenants/${snapshot.tenant}/snapshots/${cid}/car`, quote(fileName(snapshot))];
  return [
    h('details', h('summary', t('Download with a command')),
      command(['echo "Authorization: Bearer $TOKEN" |', 'curl --fail -H @-', `-o ${file}`, quote(url)]),
      h('p.sub', withCode(t('Set `TOKEN` to a token with the scope `download`.')))),
    chooser,
    command(['souverain import', file, '-i identity.txt', ...target]),
    h('p.sub', sentences(
      t('Download the snapshot, and run this where the tenant’s identity is.'),
      isWriteOnly && t('This server has no identity and cannot read the snapshot.'))),
  ];
}

/** Asks before it forgets a snapshot. `plan` is the plan whose newest good snapshot this is, if any. */
function forget(snapshot, plan) {
  const { tenant, cid, copies } = snapshot;
  const holders = copies.map((copy) => copy.holder).join(', ');
  openDialog({
    title: plan ? t('Forget the newest good snapshot of {name}?', plan) : t('Forget snapshot {cid}?', { cid: shortCid(cid) }),
    content: [
      h('p', t('This removes the snapshot from the home of {tenant}. The next prune deletes the data that only it uses.', { tenant })),
      h('p', holders ? t('The copy at {holders} stays.', { holders }) : t('The server knows of no other copy.')),
      h('div.command', h('code', `souverain forget ${cid}${plan ? ' --all' : ''}`)),
      !plan && h('div.choice', h('label', input('all', 'on', { type: 'checkbox' }), t('Even if it is the newest of its source (--all)'))),
    ],
    confirmation: plan?.name,
    accept: t('Forget snapshot'),
    dismiss: t('Keep snapshot'),
    look: 'danger',
    async run(fields) {
      await finish(await startJob(tenant, { command: 'forget', snapshot: cid, all: Boolean(plan) || fields.has('all') }));
      if (view.parameters.cid === cid) navigate({ owner: null, cid: null });
    },
  });
}
