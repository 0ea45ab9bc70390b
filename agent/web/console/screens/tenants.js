// Lists the tenants, and shows the settings, the portal and the holders of one.

import { actionButton } from '../actions.js';
import { call, find, isOperator, list, may, path, session } from '../api.js';
import { button, command, empty, errorWithHint, facts, longTable, part, sentences, status } from '../components.js';
import { h } from '../patch.js';
import { addTenantButton, editTenant, removeTenant, suspendTenant } from '../tenants/dialogs.js';
import { hasProblem, holderPart } from '../tenants/holders.js';
import { fullTime, language, number, size, t } from '../text.js';
import { address, choose, chosenTenant, view } from '../view.js';

/** @typedef {import('../tenants/dialogs.js').Tenant} Tenant */

const listsTenants = () => session.hosted && isOperator();

export const scope = 'admin';
export const title = () => (listsTenants() ? t('Tenants') : t('Holders'));

export async function load() {
  const name = chosenTenant();
  const tenant = name && await find(path`/tenants/${name}`);
  return { tenant, holders: tenant && !tenant.problem ? await list(path`/tenants/${name}/holders`) : [] };
}

/** @param {{tenant: Tenant?, holders: import('../tenants/holders.js').Holder[]}} loaded */
export function draw({ tenant, holders }) {
  if (!tenant) return drawList(view.tenants);
  const failing = holders.filter(hasProblem).length;
  return {
    verdict: sentences(
      tenant.problem && t('{name} has unreadable settings.', tenant),
      tenant.settings.suspended && t('{name} is suspended.', tenant),
      !tenant.has_key && t('{name} has no key yet.', tenant),
      failing && t('{n} holder fails.|{n} holders fail.', { n: failing }),
    ) || (holders.length > 0
      ? t('{name} has {n} holder.|{name} has {n} holders.', { name: tenant.name, n: holders.length }) : t('{name} has no holder yet.', tenant)),
    summary: [
      t('{n} snapshot, {size} on this server.|{n} snapshots, {size} on this server.', { n: tenant.snapshots, size: size(tenant.stored_bytes) }), ' ',
      listsTenants() && h('a', { href: address('tenants', { tenant: null }) }, t('All tenants')),
    ],
    content: [may('portal') && tenant.id && portalPart(tenant), holderPart(tenant.name, holders), settingsPart(tenant)],
  };
}

/** @param {Tenant[]} tenants */
function drawList(tenants) {
  const [broken, keyless] = [tenants.filter(({ problem }) => problem).length, tenants.filter((tenant) => !tenant.has_key).length];
  const suspended = tenants.filter(({ settings }) => settings.suspended).length;
  /** @param {Tenant} tenant */
  const rank = (tenant) => [tenant.problem, !tenant.has_key, tenant.settings.suspended, true].findIndex(Boolean);
  const n = tenants.length;
  return {
    verdict: sentences(
      broken && t('{n} tenant has unreadable settings.|{n} tenants have unreadable settings.', { n: broken }),
      keyless && t('{n} tenant has no key yet.|{n} tenants have no key yet.', { n: keyless }),
      suspended && t('{n} tenant is suspended.|{n} tenants are suspended.', { n: suspended }),
      view.hasMoreTenants && t('The list has only {n} of the tenants. Enter a name at the top to see another one.', { n }),
    ) || (n > 0 ? t('No tenant needs attention.') : t('No tenant yet.')),
    summary: n > 0 && t('Choose a tenant to see its settings, its portal and its holders.'),
    content: part({ title: t('Tenants'), count: n },
      n === 0 ? empty(t('Each tenant gets its own home, keys and log.')) : longTable(tenants.toSorted((a, b) => rank(a) - rank(b)), [
        [t('State'), 'c-long', condition],
        [t('Name'), 'name', ({ name }) => h('a', { href: address('tenants', { tenant: name }) }, name)],
        [t('Id in the database'), 'medium.c-tenant', ({ id }) => id],
        [t('Snapshots'), 'num.medium.c-status', ({ snapshots }) => number(snapshots)],
        [t('Stored'), 'num.c-size', (tenant) => size(tenant.stored_bytes)],
        [t('Quota'), 'num.quiet.medium.c-size', ({ settings }) => size(settings.quota.bytes)],
      ], { label: t('Tenants'), key: ({ name }) => name }),
      h('p.pad', addTenantButton(n === 0 ? 'main' : ''))),
  };
}

/** @param {Tenant} tenant */
function condition({ problem, has_key: hasKey, settings, leaving }) {
  if (problem) return status('bad', t('Unreadable settings'));
  if (settings.suspended) return status('none', t('Is suspended'));
  if (leaving) return status('none', leaving.statement ? t('Has left') : t('Leaving'));
  return hasKey ? status('ok', t('Active')) : status('warn', t('No key yet'));
}

/** @param {{name: string, has_key: boolean}} tenant */
export function portalPart({ name, has_key: hasKey }) {
  const create = async () => choose({ link: await call('POST', '/portal-links', { tenant: name, language: language() }) });
  const { link } = view.local;
  return part({ title: t('Portal') }, link
    ? h('div.stack', { key: link.url },
      h('h3', { tabindex: -1, 'data-focus': true }, t('Copy this link now. It is not shown again.')),
      command([link.url], 'main'),
      h('p.quiet', t('It works once, until {time}. Send it over a private channel.', { time: fullTime(link.expires) })),
      h('div.row',
        // The operator's own downloads are no copies of the tenant.
        h('a.button', { href: `${link.url}&operator`, target: '_blank', rel: 'noreferrer' }, t('Open portal')),
        button(t('Hide link'), () => choose({ link: null }))))
    : h('div.stack', h('p', t('In the portal, the tenant makes a key, and opens its deliveries. It installs nothing.')),
      actionButton(t('Create link to the portal'), create, { look: hasKey ? '' : 'main' })));
}

/** @param {Tenant} tenant */
function settingsPart(tenant) {
  const { name, id, home, problem, settings: { quota, roots, urls, suspended } } = tenant;
  /** @param {string[]} [values] */
  const lines = (values = []) => values.length > 0 && values.map((value) => h('p', h('code', value)));
  const isHosted = session.hosted && name !== 'default';
  return part({ title: t('Settings') },
    problem && h('div.pad', errorWithHint(problem)),
    h('div.pad', facts([
      [t('State'), condition(tenant)],
      [t('Id in the database'), id],
      [t('Home'), home && h('code', home)],
      [t('Encryption'), tenant.write_only ? t('This server cannot read the snapshots.') : t('This server has a key to the snapshots.')],
      [t('Quota'), size(quota.bytes)],
      [t('Directories'), lines(roots)],
      [t('URLs'), lines(urls)],
    ])),
    isOperator() && h('div.row',
      button(t('Edit settings'), () => editTenant(tenant)),
      suspended
        ? actionButton(t('Resume'), () => call('POST', path`/tenants/${name}/resume`), { look: 'main' })
        : button(t('Suspend…'), () => suspendTenant(tenant)),
      isHosted && button(t('Remove…'), () => removeTenant(tenant))));
}
