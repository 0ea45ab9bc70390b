// Dialogs that add, change and remove a tenant.

import { openDialog } from '../actions.js';
import { call, isOperator, path, read, session } from '../api.js';
import { button, consequences, quote, withCode } from '../components.js';
import { h } from '../patch.js';
import { control, controls, count, folded, list, text, withChanges } from '../forms.js';
import { size, t } from '../text.js';
import { address, announce, view } from '../view.js';

/**
 * Parts of a tenant of the API.
 * @typedef {{name: string, id: string?, has_key: boolean, write_only: boolean, home: string?, snapshots: number, stored_bytes: number,
 *   settings: import('../forms.js').Settings, problem: {error: string}?, leaving: {statement: string?}?}} Tenant
 */

const settingGroups = () => [
  {
    title: t('Limits'),
    options: [
      count('quota.bytes', t('Storage in GiB'), { scale: 2 ** 30 }),
      count('quota.bandwidth', t('Bandwidth in MiB/s'), { scale: 2 ** 20 }),
      count('quota.jobs', t('Waiting and running jobs'), { attributes: { placeholder: '16' } }),
      count('quota.job_seconds', t('Hours for one job'), { scale: 3600, attributes: { placeholder: '12' } }),
    ],
  },
  {
    title: t('What the tenant may export'),
    options: [
      list('roots', t('Directories'), { note: t('One on each line. The tenant can read everything below them.') }),
      list('urls', t('Databases and other URLs'), { note: t('One on each line. Name no database that other tenants use.') }),
    ],
  },
  {
    title: t('Maintenance and network'),
    options: [
      text('maintenance.verify', t('Verify snapshots'), { note: t('Cron expression') }),
      text('maintenance.prune', t('Free disk space'), { note: t('Cron expression') }),
      text('maintenance.archive_log', t('Archive the log'), { note: t('Cron expression') }),
      text('maintenance.time_zone', t('Time zone'), { attributes: { placeholder: 'UTC' } }),
      list('listen', t('Addresses of the agent'), { note: t('One on each line, such as `{example}`', { example: '/ip4/0.0.0.0/tcp/4001' }) }),
    ],
  },
];
const settingOptions = () => settingGroups().flatMap(({ options }) => options);

/** @param {string} [look] */
export const addTenantButton = (look) => session.hosted && isOperator() && button(t('Add tenant'), add, { look });

function add() {
  const identity = [
    text('name', t('Name'), { note: t('Lower-case letters, digits and `-`. It should not name a person.'), attributes: { required: true } }),
    text('tenant_id', t('Id in the database'), { note: t('Needed for deliveries and the portal.') }),
  ];
  const recipients = list('recipients', t('Public keys'), {
    note: t('One on each line: `age1…` or `ssh-…`. A tenant with an id can make its key later, in the portal.'), attributes: { rows: 2 },
  });
  const form = { opened: new Set(), redraw: () => dialog.redraw() };
  const dialog = openDialog({
    title: t('Add tenant'),
    content: () => [controls(identity), control(recipients), settingGroups().map((group) => folded(group, {}, form))],
    accept: t('Add tenant'),
    isWide: true,
    async run(fields) {
      const tenant = withChanges([...identity, recipients], fields, { recipients: [] });
      if (tenant.recipients.length === 0 && !tenant.tenant_id) {
        throw Object.assign(new Error(t('the tenant has neither a key nor an id')), { hint: t('enter its public key, or its id in the database') });
      }
      tenant.recipients = tenant.recipients.map((/** @type {string} */ key) => key.trim());
      const { name } = await call('POST', '/tenants', { ...tenant, settings: withChanges(settingOptions(), fields) });
      announce(t('The tenant is added.'));
      if (view.screen !== 'deliveries' || !tenant.tenant_id) location.assign(address('tenants', { tenant: name }));
    },
  });
}

/** @param {Tenant} tenant */
export function editTenant({ name, id, settings }) {
  const target = path`/tenants/${name}`;
  const newId = text('id', t('Id in the database'), { note: t('Needed for deliveries and the portal.') });
  openDialog({
    title: t('Settings of {name}', { name }),
    content: [
      session.hosted && !id && control(newId),
      settingGroups().map(({ title, options }) => h('fieldset', h('legend', title), controls(options, settings))),
    ],
    accept: t('Save settings'),
    isWide: true,
    async run(fields) {
      // PUT replaces all settings, and they may have changed while the dialog was open.
      await call('PUT', target, withChanges(settingOptions(), fields, settings, (await read(target)).settings));
      const given = withChanges([newId], fields);
      if (given.id) await call('PUT', `${target}/id`, given);
      announce(t('The settings are saved.'));
    },
  });
}

/** @param {Tenant} tenant */
export function suspendTenant({ name }) {
  openDialog({
    title: t('Suspend {name}?', { name }),
    content: h('p', t('Its jobs, schedules and deliveries stop until you resume it. The tenant can still read and download.')),
    accept: t('Suspend tenant'),
    look: 'danger',
    run: () => call('POST', path`/tenants/${name}/suspend`),
  });
}

/** @param {Tenant} tenant */
export function removeTenant({ name, snapshots, stored_bytes: bytes }) {
  openDialog({
    title: t('Remove {name}?', { name }),
    content: [
      consequences(
        [t('The tokens of the tenant, and the history of its runs. Its plans no longer run.')],
        [
          snapshots > 0 && t('Its {n} snapshot ({size}), in its home.|Its {n} snapshots ({size}), in its home.', { n: snapshots, size: size(bytes) }),
          withCode(t('Its home with the keys and the log, which moves to `.removed` in the directory of the tenants.')),
          t('The copies at holders, and the rows in your database.'),
        ]),
      h('div.command', h('code', `souverain tenant remove ${quote(name)}`)),
    ],
    confirmation: name,
    accept: t('Remove tenant'),
    dismiss: t('Keep tenant'),
    look: 'danger',
    async run() {
      const { moved_to: place } = await call('DELETE', path`/tenants/${name}`);
      announce(t('The home of {name} is now in {place}.', { name, place }));
      location.assign(address('tenants', { tenant: null }));
    },
  });
}
