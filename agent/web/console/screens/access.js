// Shows alert channels and tokens.

import { actionButton, openDialog } from '../actions.js';
import { call, isOperator, list, may, path, secondsSince, session } from '../api.js';
import {
  age, button, command, empty, errorWithHint, field, hidden, input, longTable, part, select, sentences, status, timeUntil,
} from '../components.js';
import { h } from '../patch.js';
import { fullTime, t } from '../text.js';
import { announce, choose, chosenTenant, view } from '../view.js';

const SCOPES = 'read download export run verify pull share pin forget prune anonymize log plans subject portal metrics admin'.split(' ');
const SOON_SECONDS = 7 * 86400;

export const title = () => t('Access');

export async function load() {
  const { tenant } = view.parameters;
  const [tokens, channels] = await Promise.all([list('/tokens'), isOperator() ? list('/channels') : null]);
  const applies = (item) => !tenant || !item.tenant || item.tenant === tenant;
  return {
    tokens: tokens.filter(applies).sort((a, b) => hasExpired(a) - hasExpired(b) || a.expires.localeCompare(b.expires)),
    channels: channels?.filter(applies).sort((a, b) => Boolean(b.failure) - Boolean(a.failure)),
  };
}

export function draw({ tokens, channels }) {
  const [silent, expiring] = [channels?.filter((channel) => channel.failure).length, tokens.filter(expiresSoon).length];
  return {
    verdict: sentences(
      channels?.length === 0 && t('No channel receives alerts.'),
      silent && t('{n} alert channel does not deliver.|{n} alert channels do not deliver.', { n: silent }),
      expiring && t('{n} token expires soon.|{n} tokens expire soon.', { n: expiring }),
    ) || t('No token needs attention.'),
    summary: t('You are logged in as {name}, with these scopes: {scopes}.', describe(session.token)),
    content: [
      view.local.created && newToken(view.local.created),
      channels && channelPart(channels),
      tokenPart(tokens),
    ],
  };
}

const hasExpired = (token) => secondsSince(token.expires) >= 0;
const expiresSoon = (token) => !token.session && !hasExpired(token) && -secondsSince(token.expires) < SOON_SECONDS;
const tenantOf = (item) => item.tenant ?? t('all tenants');
const describe = (token) => ({ name: token.name || token.id, scopes: token.scopes.join(', '), tenant: tenantOf(token) });

function newToken({ secret, token }) {
  return part({ title: t('New token') }, h('div.stack', { key: token.id },
    h('h3', { tabindex: -1, 'data-focus': true }, t('Copy this token now. It is not shown again.')),
    command([secret], 'main'),
    h('p.quiet', t('{name} allows {scopes} for {tenant} until {time}.', { ...describe(token), time: fullTime(token.expires) })),
    button(t('Hide token'), () => choose({ created: null }))));
}

function channelPart(channels) {
  const severities = { warning: t('everything'), error: t('errors and critical incidents'), critical: t('critical incidents') };
  const send = ({ name }) => call('POST', path`/channels/${name}/test`).then(() => announce(t('Delivered')));
  const test = (channel) => actionButton(t('Test'), () => send(channel), { look: 'plain', 'aria-label': t('Test {name}', channel) });
  const below = ({ failure, pending: n }) =>
    failure && errorWithHint(failure, { note: n > 0 && t('{n} alert is waiting.|{n} alerts are waiting.', { n }) });
  function delivery({ failure, last_attempt }) {
    if (failure) return status('bad', t('Not delivered'));
    return last_attempt ? status('ok', t('Delivered')) : status('none', t('None'));
  }
  return part({ title: t('Alerts'), count: channels.length, note: t('One message for each incident, and one when it is over.') },
    channels.length === 0 ? empty(t('Add a channel to `serve.toml`, and restart the server.')) : longTable(channels, [
      [t('Channel'), 'name.c-long', (channel) => [channel.name, h('span.sub', channel.transport)]],
      [t('Last alert'), 'c-tenant', delivery],
      [t('Sent'), 'num.light.medium.c-status', (channel) => age(channel.last_attempt)],
      [t('Receives'), 'medium', (channel) => severities[channel.severity]],
      [t('Tenant'), 'wide.c-tenant', tenantOf],
      [hidden(t('Actions')), 'actions', test],
    ], { label: t('Alerts'), key: (channel) => channel.name, below }));
}

function tokenPart(tokens) {
  function name(token) {
    const parent = tokens.find(({ id }) => id === token.parent);
    return [
      h('span', { title: token.id }, describe(token).name),
      token.id === session.token.id && h('span.sub', t('this login')),
      parent && h('span.sub', t('made with {name}', describe(parent))),
      h('span.sub.compact', tenantOf(token)),
      h('span.sub.narrow', describe(token).scopes),
    ];
  }
  function expiry(token) {
    if (hasExpired(token)) return status('none', t('Expired'));
    return expiresSoon(token) ? status('warn', timeUntil(token.expires)) : timeUntil(token.expires);
  }
  const action = (token) => button(t('Revoke'), () => revoke(token), { look: 'plain', 'aria-label': t('Revoke {name}', describe(token)) });
  return part({ title: t('Tokens'), count: tokens.length, note: t('Soonest expiry first.') }, longTable(tokens, [
    [t('Name'), 'name.c-long', name],
    [t('Expires'), 'c-tenant', expiry],
    [t('Last used'), 'num.light.medium.c-status', (token) => age(token.last_used)],
    [t('Scopes'), 'medium', (token) => describe(token).scopes],
    [t('Tenant'), 'wide.c-tenant', tenantOf],
    [hidden(t('Actions')), 'actions', action],
  ], { label: t('Tokens'), key: (token) => token.id }), h('p.pad', button(t('Create token'), create)));
}

function create() {
  const tenants = [['', t('All tenants')], ...view.tenants.map(({ name }) => [name])];
  const checkbox = (scope) => h('label', input('scopes', scope, { type: 'checkbox', checked: scope === 'read' }), scope);
  const hasChoice = session.hosted && !session.token.tenant;
  openDialog({
    title: t('Create token'),
    content: [
      field(t('Name'), input('name', '', { required: true, maxlength: 64 })),
      h('div.columns',
        hasChoice && field(t('Tenant'), select({ name: 'tenant', value: chosenTenant() ?? '' }, tenants)),
        field(t('Lifetime'), input('expires_in', '90d', { required: true }))),
      h('fieldset', h('legend', t('Scopes')), h('div.choice', SCOPES.filter(may).map(checkbox))),
      may('subject') && h('p.quiet', t('An application needs only subject, for requests of persons, and portal, for links to the portal.')),
      isOperator() && h('p.quiet', t('A token with the scope admin for all tenants can run any program on the server.')),
    ],
    accept: t('Create token'),
    async run(fields) {
      const request = { ...Object.fromEntries(fields), scopes: fields.getAll('scopes'), tenant: fields.get('tenant') || null };
      choose({ created: await call('POST', '/tokens', request) });
    },
  });
}

function revoke(token) {
  openDialog({
    title: t('Revoke {name}?', describe(token)),
    content: [
      h('p', token.session ? t('This ends the login.') : t('The token stops working, and so do all tokens that were made with it.')),
      h('div.command', h('code', `souverain token revoke ${token.id}`)),
    ],
    accept: t('Revoke token'),
    dismiss: t('Keep token'),
    look: 'danger',
    run: () => call('DELETE', path`/tokens/${token.id}`),
  });
}
