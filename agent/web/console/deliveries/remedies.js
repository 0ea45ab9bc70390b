// Shows why deliveries fail, with the buttons that end each cause.

import { actionButton, startJob } from '../actions.js';
import { isOperator } from '../api.js';
import { button, errorWithHint, part, status } from '../components.js';
import { h } from '../patch.js';
import { t } from '../text.js';
import { address } from '../view.js';
import { confirmRestore, decideRow } from './decisions.js';

/** Queues a run of each plan, for one tenant or for all. @param {string[]} plans @param {string} [name] */
export async function deliver(plans, name) {
  for (const plan of plans) await startJob('default', { command: 'run', plan, only: name && [name] });
}

/** Shows the button for the next step with a tenant. @param {import('./states.js').Entry} entry @param {string[]} plans */
export function remedies(entry, plans) {
  const { name, state, cause, plan, failure } = entry;
  if (!isOperator() || ['left', 'suspended'].includes(state)) return null;
  const decides = { 'aria-label': t('Decide about {name}', entry) };
  if (cause === 'row') return button(t('Decide…'), () => decideRow(entry), decides);
  if (cause === 'rollback') return actionButton(t('Decide…'), () => confirmRestore(name), decides);
  if (!entry.has_key) return h('a', { href: address('deliveries', { tenant: name }), 'aria-label': t('Invite {name}', entry) }, t('Invite…'));
  if (entry.running) return status('busy', t('Running'));
  if (plans.length === 0) return null;
  return failure
    ? actionButton(t('Retry'), () => deliver(plan && plans.includes(plan) ? [plan] : plans, name), { 'aria-label': t('Retry {name}', entry) })
    : actionButton(t('Deliver'), () => deliver(plans, name), { look: 'plain', 'aria-label': t('Deliver to {name}', entry) });
}

/** Shows each cause once, however many tenants it concerns. @param {import('./states.js').Summary} summary @param {unknown} [more] */
export function causePart({ causes }, more) {
  return causes.length > 0 && part({ title: t('Failing deliveries') },
    causes.map(({ cause, severity, failure }) => h('div.empty', errorWithHint(failure, {
      isWarning: severity !== 'problem',
      actions: cause === 'rollback' && isOperator() && actionButton(t('Confirm restore…'), () => confirmRestore()),
    }))), more);
}
