// Dialogs in which the operator decides if the deliveries of a tenant go on.

import { closeDialogs, openDialog } from '../actions.js';
import { call, list, path } from '../api.js';
import { button, errorWithHint, field, input, select, table, warning, withCode } from '../components.js';
import { h } from '../patch.js';
import { control, flag } from '../forms.js';
import { t } from '../text.js';
import { announce, navigate } from '../view.js';

/**
 * @typedef {{tenant: string, reason: string, subscribers: {fingerprint: string, recipients: string[]}[], recipients: string[],
 *   revoked: string[], waits_for: string[], notes: string[], resumed: boolean}} Restore
 */

/** Number of tenants in one request, whose size and duration are limited. */
const BATCH = 50;

/** @param {string} name @param {boolean} isStopped */
export function leave(name, isStopped) {
  openDialog({
    title: t('End the deliveries of {name}?', { name }),
    content: [
      h('p', isStopped
        ? t('The tenant leaves with the last delivery that exists. The server waits for its receipt, and signs a statement.')
        : t('The server makes a last delivery, waits for its receipt, and signs a statement. It deletes nothing in the database.')),
      field(t('Retrieval period'), input('keep', '30d', { required: true })),
      isStopped && control(flag('without_receipt', t('Sign the statement without a receipt'))),
    ],
    confirmation: name,
    accept: t('End deliveries'),
    look: 'danger',
    run: (fields) => call('POST', path`/tenants/${name}/leave`, {
      keep: fields.get('keep'), without_receipt: fields.getAll('without_receipt').includes('on'),
    }).then(closeDialogs),
  });
}

/** Removes a tenant whose home is gone. @param {string} name */
export function giveUp(name) {
  openDialog({
    title: t('Remove {name}?', { name }),
    content: h('p', t('The server forgets the tenant, its tokens and its deliveries. If its disk is only unmounted, mount it instead.')),
    confirmation: name,
    accept: t('Remove tenant'),
    dismiss: t('Keep tenant'),
    look: 'danger',
    run: () => call('DELETE', path`/tenants/${name}`).then(() => navigate({ tenant: null })),
  });
}

/** @param {import('./states.js').Entry} entry */
export function decideRow({ name, failure }) {
  let choice = '';
  /** @param {{target: HTMLSelectElement}} event */
  function onchange({ target }) {
    choice = target.value;
    dialog.redraw();
  }
  const dialog = openDialog({
    title: t('Decide about {name}', { name }),
    content: () => [
      errorWithHint({ error: failure?.error }, { isWarning: true }),
      h('p', t('If the customer is gone, let the tenant leave. Otherwise, say which row is its own.')),
      field(t('Row of the tenant'), select({ required: true, onchange }, [
        ['', t('Not specified')], ['follow', t('Its earlier row, which has a new id')], ['all', t('The same for all tenants with a new id')],
        ['accept', t('The row that has its id now')], ['move', t('The row with another id')],
      ])),
      choice === 'move' && field(t('Id in the database'), input('id', '', { required: true })),
    ],
    extra: button(t('Leave…'), () => leave(name, true), { look: 'apart' }),
    accept: t('Show the row'),
    run: (fields) => confirmRows(choice === 'all' ? { tenants: [], decision: 'follow' } : { tenants: [name], decision: choice, id: fields.get('id') }),
  });
}

/** Shows the result of a dry run, and asks. @param {object} request */
async function confirmRows(request) {
  /** @type {{tenants: {tenant: string, id: string, label: string?}[]}} */
  const { tenants } = await call('POST', '/roster/rows', { ...request, dry_run: true });
  openDialog({
    title: t('Resume deliveries'),
    content: [
      warning(t('Each tenant gets all data of its row. Check that the row is not that of another customer.')),
      table(tenants, [
        [t('Tenant'), 'name', ({ tenant }) => tenant], [t('Id in the database'), 'c-tenant', ({ id }) => id],
        [t('Name in the database'), 'c-tenant', ({ label }) => label],
      ], { label: t('Rows'), key: ({ tenant }) => tenant }),
    ],
    accept: tenants.length > 0 ? t('Resume deliveries') : undefined,
    look: 'danger',
    run: () => call('POST', '/roster/rows', { ...request, tenants: tenants.map(({ tenant }) => tenant) }),
  });
}

/** Lists the subscribers of one stopped tenant or of all, and confirms exactly the listed tenants. @param {string} [name] */
export async function confirmRestore(name) {
  /** @type {Restore[]} */
  const open = await list('/roster/restores', { tenant: name });
  /** @type {Restore[]} */
  const waiting = [];
  openDialog({
    title: t('Confirm restore'),
    content: () => [
      h('p', t('A backup can bring back a key that was revoked. These subscribers and keys will read all later deliveries.')),
      open.map(restoreFields),
      open.some((one) => one.waits_for.length > 0)
        && control(flag('force', t('Do not wait. A node that has a longer log will then accuse this server, and refuse its deliveries.'))),
    ],
    accept: t('Confirm restore'),
    look: 'danger',
    isWide: true,
    async run(fields) {
      for (; open.length > 0; open.splice(0, BATCH)) {
        const tenants = open.slice(0, BATCH).map(({ tenant }) => ({ tenant, revoke: fields.getAll(`revoke ${tenant}`) }));
        const answer = await call('POST', '/roster/restores', { tenants, force: fields.getAll('force').includes('on') });
        waiting.push(...answer.tenants.filter((/** @type {Restore} */ one) => !one.resumed));
      }
      announce(t('The restore is confirmed.'));
      if (waiting.length > 0) openDialog({ title: t('The restore is confirmed.'), content: waiting.map((one) => [h('h3', one.tenant), waits(one)]) });
    },
  });
}

/** @param {Restore} restore */
const waits = ({ waits_for: all }) => all.length > 0 && h('p', withCode(t('Its deliveries wait for: {what}', { what: all.join('; ') })));

/** @param {Restore} restore */
function restoreFields(restore) {
  const { tenant, reason, subscribers, recipients, revoked, notes } = restore;
  return h('fieldset', { key: tenant }, h('legend', tenant), h('p.quiet', withCode(reason)),
    subscribers.map(({ fingerprint }) =>
      h('div.choice.flag', h('label', input(`revoke ${tenant}`, fingerprint, { type: 'checkbox' }), t('Revoke {name}', { name: fingerprint })))),
    h('ul.items', { 'aria-label': t('Public keys') }, recipients.map((key) => h('li', h('code', key)))),
    revoked.length > 0 && h('p', t('These stay revoked: {names}', { names: revoked.join(', ') })),
    notes.map(warning), waits(restore));
}
