// Shows who gets the data of a tenant, and if each delivery came in time. The operator invites, confirms, revokes and ends.

import { openDialog } from '../actions.js';
import { call, find, isOperator, list, path } from '../api.js';
import {
  age, button, command, empty, facts, field, hidden, input, longTable, part, sentences, status, tenantChoice,
} from '../components.js';
import { h } from '../dom.js';
import { fullTime, shortCid, t } from '../text.js';
import { choose, chosenTenant, view } from '../view.js';

/**
 * Parts of the answers of the API.
 * @typedef {{fingerprint: string, state: string, since: string, via: 'node' | 'portal'}} Subscriber
 * @typedef {{keep_until: string?, statement: string?}} Leaving
 * @typedef {{name: string, id: string?, has_key: boolean, subscribers: Subscriber[], open_tickets: number, leaving: Leaving?}} Tenant
 * @typedef {'confirmed' | 'unconfirmed' | 'late' | 'missing'} State
 * @typedef {{id: string, plan: string, state: State, time: string, received: string?, snapshot: string?}} Period
 * @typedef {{bucket: string}} Bucket
 */

const PERIODS_MAX = 500;

export const scope = 'read';
export const needsTenants = true;
export const title = () => t('Deliveries');

export async function load() {
  const name = chosenTenant();
  const tenant = name && await find(path`/tenants/${name}`);
  if (!tenant?.id) return { tenant, periods: [] };
  const [periods, bucket] = await Promise.all([list(path`/tenants/${name}/deliveries`, {}, PERIODS_MAX), find(path`/tenants/${name}/bucket`)]);
  return { tenant, periods, bucket, isBusy: tenant.leaving && !tenant.leaving.statement };
}

/** @param {{tenant: Tenant?, periods: Period[], bucket?: Bucket}} loaded */
export function draw({ tenant, periods, bucket }) {
  if (!tenant) return { verdict: t('Choose a tenant.'), summary: t('Each tenant has its own deliveries.'), content: tenantChoice('deliveries') };
  return {
    verdict: verdict(tenant, periods),
    summary: sentences(
      tenant.id && t('Its id in the database is {id}.', tenant),
      tenant.open_tickets > 0 && t('{n} ticket is open.|{n} tickets are open.', { n: tenant.open_tickets })),
    content: [
      view.local.ticket && ticketPart(view.local.ticket),
      tenant.leaving && leavingPart(tenant.leaving),
      subscriberPart(tenant, bucket),
      tenant.id && periodPart(periods),
    ],
  };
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

/** @param {Tenant} tenant @param {Bucket} [bucket] */
function subscriberPart(tenant, bucket) {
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
      tenant.id && tenant.has_key && !leaving?.statement && button(t('Leave…'), () => leave(name))));
}

/** @param {Period[]} periods */
function periodPart(periods) {
  const states = {
    confirmed: status('ok', t('Confirmed')), unconfirmed: status('none', t('No receipt')), late: status('warn', t('Late')),
    missing: status('bad', t('Missing')),
  };
  return part({ title: t('Deliveries'), count: periods.length, note: t('Newest first. Only a receipt confirms the operator’s word.') },
    periods.length === 0 ? empty(t('No delivery yet. Create a plan of `default` that delivers to each tenant.')) : longTable(periods, [
      [t('Created'), 'num.c-age', ({ time }) => age(time)],
      [t('State'), 'c-tenant', ({ state }) => states[state]],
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

/** @param {string} name */
function leave(name) {
  openDialog({
    title: t('End the deliveries of {name}?', { name }),
    content: [
      h('p', t('The server makes a last delivery, waits for its receipt, and signs a statement. It deletes nothing in the database.')),
      field(t('Retrieval period'), input('keep', '30d', { required: true })),
    ],
    confirmation: name,
    accept: t('End deliveries'),
    look: 'danger',
    run: (fields) => call('POST', path`/tenants/${name}/leave`, { keep: fields.get('keep') }),
  });
}
