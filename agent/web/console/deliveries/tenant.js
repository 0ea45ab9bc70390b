// Shows who gets the data of a tenant, and if each delivery came in time. The operator invites, confirms, revokes and ends.

import { openDialog } from '../actions.js';
import { call, find, isOperator, list, may, path, read, session } from '../api.js';
import {
  age, button, command, empty, errorWithHint, facts, field, hidden, input, longTable, part, sentences, status,
} from '../components.js';
import { h } from '../patch.js';
import { portalPart } from '../screens/tenants.js';
import { fullTime, shortCid, t } from '../text.js';
import { address, choose, view } from '../view.js';
import { giveUp, leave } from './decisions.js';
import { remedies } from './remedies.js';
import { periodStates, showState } from './states.js';

/**
 * Parts of the answers of the API.
 * @typedef {{fingerprint: string, state: string, since: string, via: 'node' | 'portal'}} Subscriber
 * @typedef {{keep_until: string?, statement: string?}} Leaving
 * @typedef {{name: string, id: string?, has_key: boolean, subscribers: Subscriber[], open_tickets: number, leaving: Leaving?,
 *   last_download: string?}} Tenant
 * @typedef {import('./states.js').Period} Period
 * @typedef {import('./states.js').Entry} Entry
 * @typedef {{bucket: string}} Bucket
 * @typedef {{name: string, tenant: Tenant?, entry?: Entry, plans: string[], periods: Period[], bucket?: Bucket}} Loaded
 */

const PERIODS_MAX = 500;

/** Returns null for an unknown tenant. One whose home is gone has only its `entry` in the roster. @param {string} name */
export async function load(name) {
  const [tenant, page] = await Promise.all([find(path`/tenants/${name}`), find(path`/roster?tenant=${name}`)]);
  if (!page) return null;
  const [entry] = page.items;
  const hasHistory = tenant?.id && entry?.cause !== 'rollback';
  const [{ plans, running }, periods, bucket] = await Promise.all([
    read('/roster/summary', { tenant: name }),
    hasHistory ? list(path`/tenants/${name}/deliveries`, {}, PERIODS_MAX) : entry?.periods.toReversed() ?? [],
    tenant?.id && find(path`/tenants/${name}/bucket`),
  ]);
  return { name, tenant, entry, plans, periods, bucket, isBusy: running || entry?.running || (tenant?.leaving && !tenant.leaving.statement) };
}

/** @param {Loaded} loaded */
export function draw({ name, tenant, entry, plans, periods, bucket }) {
  /** @type {Record<string, string>} */
  const problems = {
    stopped: t('The deliveries to {name} are stopped.', { name }), failed: t('The delivery to {name} failed.', { name }),
    overdue: t('The delivery to {name} is overdue.', { name }), suspended: t('{name} is suspended.', { name }),
  };
  return {
    verdict: (entry && problems[entry.state]) ?? (tenant ? verdict(tenant, periods) : name),
    summary: [
      sentences(
        entry?.id && t('Its id in the database is {id}.', entry),
        tenant && periods.length > 0 && lastDownload(tenant),
        tenant?.open_tickets && t('{n} ticket is open.|{n} tickets are open.', { n: tenant.open_tickets })),
      ' ', !session.token.tenant && h('a', { href: address('deliveries', { tenant: null }) }, t('All tenants')),
    ],
    content: [
      view.local.ticket && ticketPart(view.local.ticket),
      entry && entry.state !== 'no_key' && statePart(entry, plans),
      tenant?.leaving && leavingPart(tenant.leaving),
      tenant?.id && !tenant.has_key && may('portal') && portalPart(tenant),
      tenant && subscriberPart(tenant, entry?.cause === 'row', bucket),
      entry && periodPart(periods),
    ],
  };
}

/** A tenant with a node needs no download. @param {Tenant} tenant */
function lastDownload({ last_download: time, subscribers }) {
  if (time) return t('Last download: {time}.', { time: fullTime(time) });
  return subscribers.every(({ via }) => via === 'portal') && t('It has downloaded no copy yet.');
}

/** @param {Entry} entry @param {string[]} plans */
function statePart(entry, plans) {
  return part({ title: t('State') }, h('div.stack',
    h('div.row', showState(entry), remedies(entry, plans),
      entry.cause === 'home_gone' && isOperator() && button(t('Remove…'), () => giveUp(entry.name))),
    entry.failure && errorWithHint(entry.failure, { isWarning: entry.severity !== 'problem' })));
}

/** @param {Subscriber} subscriber */
const isPending = (subscriber) => subscriber.state === 'pending';

/** @param {Tenant} tenant @param {Period[]} periods */
function verdict(tenant, periods) {
  const [pending, missed] = [tenant.subscribers.filter(isPending).length, periods.filter(({ state }) => ['late', 'missing'].includes(state)).length];
  if (tenant.leaving) return tenant.leaving.statement ? t('{name} has left.', tenant) : t('{name} is leaving.', tenant);
  return sentences(
    pending && t('{n} request needs a confirmation.|{n} requests need a confirmation.', { n: pending }),
    missed && t('{n} delivery is late or missing.|{n} deliveries are late or missing.', { n: missed }),
  ) || (periods.length > 0 ? t('All deliveries were on time.') : t('{name} has no delivery yet.', tenant));
}

/** @param {{ticket: string, expires: string}} issued */
function ticketPart({ ticket, expires }) {
  return part({ title: t('New ticket') }, h('div.stack', { key: expires },
    h('h3', { tabindex: -1, 'data-focus': true }, t('Copy this ticket now. It is not shown again.')),
    command([ticket], 'main'),
    h('p.quiet', t('It works once, until {time}. Send it over a private channel.', { time: fullTime(expires) })),
    button(t('Hide ticket'), () => choose({ ticket: null }))));
}

/** @param {Leaving} leaving */
function leavingPart({ keep_until: until, statement }) {
  return part({ title: t('Leaving') }, statement
    ? h('div.stack', h('p', t('The last delivery stays until {time}.', { time: fullTime(until) })), command([statement]))
    : empty(t('Waiting for the last delivery and its receipt.')));
}

/** @param {Tenant} tenant @param {boolean} isStopped @param {Bucket} [bucket] */
function subscriberPart(tenant, isStopped, bucket) {
  const { name, subscribers, open_tickets: tickets, leaving } = tenant;
  /** @param {string} label @param {() => void} onclick @param {string} described */
  const plain = (label, onclick, described) => button(label, onclick, { look: 'plain', 'aria-label': described });
  /** @param {Subscriber} subscriber */
  const actions = (subscriber) => isOperator() && [
    isPending(subscriber) && plain(t('Confirm'), () => confirm(name, subscriber), t('Confirm {fingerprint}', subscriber)),
    plain(t('Revoke'), () => revoke(name, subscriber), t('Revoke {name}', { name: subscriber.fingerprint })),
  ];
  return part({ title: t('Subscribers'), count: subscribers.length, note: t('Nodes that fetch the deliveries, and keys from the portal.') },
    subscribers.length === 0 ? empty(t('No node has subscribed.')) : longTable(subscribers, [
      [t('Fingerprint'), 'name', ({ fingerprint, via }) => [h('code', fingerprint), via === 'portal' && h('span.sub', t('Key from the portal; signs no receipts'))]],
      [t('State'), 'c-tenant', (one) => (isPending(one) ? status('warn', t('Not confirmed')) : status('ok', t('Subscribed')))],
      [t('Started'), 'num.light.medium.c-status', ({ since }) => age(since)],
      [hidden(t('Actions')), 'actions.c-long', actions],
    ], { label: t('Subscribers'), key: ({ fingerprint }) => fingerprint }),
    bucket && facts([[t('Bucket'), h('code', bucket.bucket)]]),
    isOperator() && h('div.row.pad',
      !leaving && button(t('Invite…'), () => invite(tenant), { look: subscribers.length === 0 ? 'main' : '' }),
      tickets > 0 && button(t('Revoke tickets…'), () => revokeTickets(name)),
      tenant.id && tenant.has_key && !leaving?.statement && button(t('Leave…'), () => leave(name, isStopped))));
}

/** @param {Period[]} periods */
function periodPart(periods) {
  const states = periodStates();
  return part({ title: t('Deliveries'), count: periods.length, note: t('Newest first. Only a receipt confirms the operator’s word.') },
    periods.length === 0 ? empty(t('No delivery yet')) : longTable(periods, [
      [t('Created'), 'num.c-age', ({ time }) => age(time)],
      [t('State'), 'c-tenant', ({ state }) => status(...states[state])],
      [t('Plan'), 'name', ({ plan }) => plan],
      [t('Receipt'), 'num.light.medium.c-status', ({ received }) => received && age(received)],
      ['CID', 'medium.c-size', ({ snapshot }) => snapshot && h('code', { title: snapshot }, shortCid(snapshot))],
    ], { label: t('Deliveries'), key: ({ id }) => id }));
}

/** @param {Tenant} tenant */
function invite({ name, id }) {
  openDialog({
    title: t('Invite {name}', { name }),
    content: [
      !id && field(t('Id in the database'), input('id', '', { required: true }), t('Value of the column that `--each-tenant` names.')),
      field(t('Lifetime'), input('expires_in', '7d', { required: true })),
    ],
    accept: t('Create ticket'),
    run: async (fields) => choose({ ticket: await call('POST', path`/tenants/${name}/tickets`, Object.fromEntries(fields)) }),
  });
}

/** @param {string} name @param {Subscriber} subscriber */
function confirm(name, { fingerprint, via }) {
  openDialog({
    title: t('Confirm {fingerprint}', { fingerprint }),
    content: h('p', via === 'portal'
      ? t('This key will read all later deliveries. Ask the tenant if the portal showed this fingerprint.')
      : t('This node will read all later deliveries. Ask the tenant if `souverain subscribe` showed this fingerprint.')),
    accept: t('Confirm'),
    run: () => call('POST', path`/tenants/${name}/subscribers/${fingerprint}/confirm`),
  });
}

/** @param {string} name @param {Subscriber} subscriber */
function revoke(name, { fingerprint, via }) {
  openDialog({
    title: t('Revoke {name}?', { name: fingerprint }),
    content: h('p', via === 'portal'
      ? t('Later deliveries are not encrypted to this key. It still opens the earlier ones.')
      : t('The node gets no more deliveries, and later ones are not encrypted to its keys. It keeps what it has.')),
    accept: t('Revoke'),
    look: 'danger',
    run: () => call('DELETE', path`/tenants/${name}/subscribers/${fingerprint}`),
  });
}

/** @param {string} name */
function revokeTickets(name) {
  openDialog({
    title: t('Revoke tickets'),
    content: h('p', t('Open tickets stop working, and requests without a confirmation are dropped. Subscribers stay.')),
    accept: t('Revoke tickets'),
    look: 'danger',
    run: () => call('DELETE', path`/tenants/${name}/tickets`),
  });
}
