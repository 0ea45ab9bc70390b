// Lists, adds and removes the holders of a tenant.

import { openDialog } from '../actions.js';
import { call, find, isOperator, path } from '../api.js';
import {
  age, button, consequences, empty, errorWithHint, field, hidden, longTable, part, quote, select, status, warning,
} from '../components.js';
import { h } from '../patch.js';
import { choice, control, controls, folded, text, withChanges } from '../forms.js';
import { number, t } from '../text.js';
import { announce } from '../view.js';

/**
 * Parts of a holder of the API.
 * @typedef {{name: string, kind: string?, address: string?, of_tenant: boolean, plans: string[], exports: string,
 *   copies: {copied: number, pending: number, failed: number}, last_copy: string?, problem: string?}} Holder
 * @typedef {import('../forms.js').Option} Option
 */

/** @param {Holder} holder */
export const hasProblem = ({ problem, copies }) => Boolean(problem) || copies.failed > 0;

/** @param {string} tenant @param {Holder[]} holders */
export function holderPart(tenant, holders) {
  /** @param {Holder} holder */
  function condition(holder) {
    if (hasProblem(holder)) return status('bad', t('Failed'));
    if (holder.copies.pending > 0) return status('busy', t('Copying'));
    return holder.last_copy ? status('ok', t('Up to date')) : status('none', t('No copy yet'));
  }
  /** @param {Holder} holder */
  const action = (holder) => (isOperator() || holder.of_tenant)
    && button(t('Remove…'), () => remove(tenant, holder), { look: 'plain', 'aria-label': t('Remove {name}', holder) });
  return part({ title: t('Holders'), count: holders.length, note: t('Places that keep encrypted copies.') },
    holders.length === 0 ? empty(t('No holder yet, so the snapshots exist only on this server.')) : longTable(holders, [
      [t('Last copy'), 'num.medium.c-age', (holder) => age(holder.last_copy)],
      [t('State'), 'c-long', condition],
      [t('Holder'), 'name', ({ name, address, kind }) => [name, h('span.sub', address ?? kind)]],
      [t('Gets'), 'medium.c-long', ({ exports, plans }) => (exports === 'all' ? t('All snapshots') : plans.join(', ') || t('No plan names it'))],
      [t('Copies'), 'num.medium.c-short', ({ copies }) => number(copies.copied)],
      [hidden(t('Actions')), 'actions', action],
    ], { label: t('Holders'), key: ({ name }) => name, below: (/** @type {Holder} */ { problem }) => problem && errorWithHint({ error: problem }) }),
    h('p.pad', button(t('Add holder'), () => add(tenant))));
}

/** Returns the kinds of holders that the token may add, each with an example of its address and its own options. */
function kinds() {
  const endpoint = text('endpoint', t('Endpoint'), { note: t('URL of the server, unless it is that of the provider') });
  const file = isOperator() ? [text('credentials_file', t('File with the credentials'), { note: t('Path on the server') })] : [];
  const key = [text('key_id', t('Key id')), text('secret', t('Secret key'), { attributes: { type: 'password', autocomplete: 'new-password' } })];
  /** @type {{label: string, example: string, options: Option[], needsOperator?: boolean}[]} */
  const all = [
    { label: t('S3 bucket'), example: 's3://BUCKET/PREFIX', options: [endpoint, text('region', t('Region')), ...key, ...file] },
    { label: t('Directory on the server'), example: '/mnt/disk/copies', options: [], needsOperator: true },
    { label: t('Google Cloud Storage'), example: 'gs://BUCKET/PREFIX', options: [endpoint, ...file], needsOperator: true },
    { label: t('Azure Blob Storage'), example: 'az://CONTAINER/PREFIX', options: [endpoint, ...file], needsOperator: true },
    { label: t('Peer'), example: 'peer:NAME', options: [] },
    { label: t('Kubo node'), example: 'kubo:http://127.0.0.1:5001', options: file },
    { label: t('Pinning service'), example: 'pin:SERVICE', options: [] },
    { label: t('IPFS Cluster'), example: 'cluster:http://127.0.0.1:9094', options: file },
  ];
  return all.filter(({ needsOperator }) => !needsOperator || isOperator());
}

/** @param {string} tenant */
function add(tenant) {
  const offered = kinds();
  let [kind] = offered;
  const name = text('name', t('Name'), { attributes: { required: true } });
  const address = () => text('address', t('Address'), { note: t('Such as `{example}`', kind), attributes: { required: true, class: 'mono' } });
  const exports = choice('exports', t('Snapshots to copy'), { choices: [['all', t('All snapshots')], ['named', t('Those of plans that name it')]] });
  const limits = {
    title: t('Limits'),
    options: [
      text('keep_at_least', t('Keep each copy at least'), { note: t('Such as `30d`. On S3, nobody can shorten this time.') }),
      text('limit', t('Bytes per second'), { note: t('Such as `{example}`', { example: '10MiB' }) }),
    ],
  };
  const form = { opened: new Set(), redraw: () => dialog.redraw() };
  /** @param {{target: HTMLSelectElement}} event */
  function onchange({ target }) {
    kind = offered[target.selectedIndex];
    dialog.redraw();
  }
  const dialog = openDialog({
    title: t('Add a holder to {tenant}', { tenant }),
    content: () => [
      h('div.fields', control(name), field(t('Kind'), select({ onchange }, offered.map(({ label }) => [label])))),
      control(address()), h('div', { key: kind.label }, controls(kind.options)), control(exports, { exports: 'all' }), folded(limits, {}, form),
      h('p.quiet', t('The server tests the access before it adds the holder.')),
    ],
    accept: t('Add holder'),
    async run(fields) {
      const target = path`/tenants/${tenant}/holders/${withChanges([name], fields).name}`;
      if (await find(target)) throw new Error(t('a holder with this name exists'));
      /** @type {{warnings: string[]}} */
      const { warnings } = await call('PUT', target, withChanges([address(), exports, ...kind.options, ...limits.options], fields));
      const title = t('The holder is added.');
      announce(title);
      if (warnings.length > 0) openDialog({ title, content: warnings.map(warning) });
    },
  });
}

/** @param {string} tenant @param {Holder} holder */
function remove(tenant, { name, copies, plans }) {
  openDialog({
    title: t('Remove {name} of {tenant}?', { name, tenant }),
    content: [
      consequences(
        [t('The settings of the holder on this server. It gets no more copies.')],
        [t('{n} copy at the holder, until you delete it there.|{n} copies at the holder, until you delete them there.', { n: copies.copied })]),
      plans.length > 0 && warning(t('These plans name the holder: {plans}.', { plans: plans.join(', ') })),
      h('div.command', h('code', `souverain copy remove ${quote(name)}`)),
    ],
    accept: t('Remove holder'),
    dismiss: t('Keep holder'),
    look: 'danger',
    run: () => call('DELETE', path`/tenants/${tenant}/holders/${name}`),
  });
}
