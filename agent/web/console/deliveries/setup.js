// Leads the operator from an empty server to the first delivery.

import { actionButton, openDialog } from '../actions.js';
import { call, isOperator } from '../api.js';
import { button, errorWithHint, field, part, select, status, table } from '../components.js';
import { h } from '../patch.js';
import { createDeliveryPlan, editDeliveryPlan } from '../screens/plan.js';
import { addTenantButton } from '../tenants/dialogs.js';
import { t } from '../text.js';
import { announce } from '../view.js';
import { ownersButton } from './owners.js';
import { deliver } from './remedies.js';

/**
 * @typedef {import('./states.js').Summary} Summary
 * @typedef {{name: string, id: string, failure: import('./states.js').Failure?}} Found
 * @typedef {{tenants: Found[], known: number, remaining: number}} Enrolment
 */

const SHOWN_MAX = 20;

/** @param {Summary} summary @param {string} [look] */
const addAllButton = ({ plans }, look) => plans.length > 0 && button(t('Add all tenants of the database…'), () => addAll(plans), { look });
/** @param {Summary} summary @param {string} [look] */
const deliverButton = ({ plans, running }, look) => plans.length > 0 && !running && actionButton(t('Deliver to all now'), () => deliver(plans), { look });

/** @param {Summary} summary */
export const setupButtons = (summary) =>
  isOperator() && h('p.row.create', { key: 'create' }, deliverButton(summary), addAllButton(summary), addTenantButton(), ownersButton(summary.plans));

/** Shows the steps until a plan has tried to deliver. @param {Summary} summary */
export function firstSteps(summary) {
  const { plans, tenants, states } = summary;
  const done = [plans.length > 0, tenants > 0, tenants > states.no_key, tenants > states.no_key + states.waiting];
  const next = done.indexOf(false);
  const steps = [
    [t('Name the database, and the column with the ids of its tenants.'), !done[0] && button(t('Create plan'), createDeliveryPlan, { look: 'main' }),
      plans.length === 1 && actionButton(t('Edit plan'), () => editDeliveryPlan(plans[0])), ownersButton(plans)],
    [t('Add the tenants.'), addAllButton(summary, next === 1 ? 'main' : ''), addTenantButton()],
    [t('Invite each tenant. It makes its own key, in the portal or on its node.')],
    [t('Make the first delivery, or wait for the schedule.'), next === 3 && deliverButton(summary, 'main')],
  ];
  return isOperator() && next >= 0 && part({ title: t('First delivery') }, h('ol.setup', steps.map(([text, ...buttons], index) =>
    h('li.row', { 'aria-current': index === next && 'step' },
      done[index] ? status('ok', t('Done')) : status('none', t('To do')), h('span.apart', text), buttons))));
}

/** @param {string[]} plans */
function addAll(plans) {
  let request = { plan: plans[0], name_by_id: false };
  /** @type {unknown} */
  let shown;
  let isOpen = true;
  /** @param {unknown} content */
  function show(content) {
    shown = content;
    dialog.redraw();
  }
  /** @param {{plan?: string, name_by_id?: boolean}} changes */
  async function preview(changes) {
    const asked = request = { ...request, ...changes };
    show(h('p.quiet', t('Reading the database…')));
    const content = await call('POST', '/roster/tenants', { ...asked, dry_run: true }).then(describe, errorWithHint);
    if (asked === request) show(content);
  }
  async function run() {
    /** @type {Enrolment} */
    let answer;
    do {
      answer = await call('POST', '/roster/tenants', request);
      show(h('p', t('{n} tenant remains.|{n} tenants remain.', { n: answer.remaining })));
    } while (answer.remaining > 0 && isOpen);
    const refused = answer.tenants.filter(({ failure }) => failure);
    if (refused.length > 0) {
      show(foundTable(refused));
      throw new Error(t('cannot add {n} tenant|cannot add {n} tenants', { n: refused.length }));
    }
    if (answer.remaining === 0) announce(t('The tenants are added.'));
  }
  /** @param {{target: HTMLSelectElement}} event */
  const onchange = ({ target: { name, value } }) => preview(name === 'plan' ? { plan: value } : { name_by_id: value === 'id' });
  const dialog = openDialog({
    title: t('Add all tenants'),
    content: () => [
      h('div.fields',
        field(t('Plan'), select({ name: 'plan', onchange }, plans.map((plan) => [plan]))),
        field(t('Names'), select({ name: 'names', onchange }, [['row', t('As in the database')], ['id', t('From the ids')]]),
          t('Metrics show the names, so they should not name persons.'))),
      h('div', { 'aria-live': 'polite' }, shown),
    ],
    accept: t('Add all tenants'),
    isWide: true,
    onclose: () => (isOpen = false),
    run,
  });
  preview({});
}

/** @param {Enrolment} enrolment */
const describe = ({ tenants, known }) => [
  h('p', t('The database has {n} new tenant.|The database has {n} new tenants.', { n: tenants.length }), ' ',
    known > 0 && t('{n} is already on this server.|{n} are already on this server.', { n: known })),
  tenants.length > 0 && foundTable(tenants),
];

/** @param {Found[]} tenants */
const foundTable = (tenants) => [
  table(tenants.slice(0, SHOWN_MAX), [[t('Name'), 'name', ({ name }) => name], [t('Id in the database'), 'c-tenant', ({ id }) => id]],
    { label: t('New tenants'), key: ({ name }) => name, below: ({ failure }) => failure && errorWithHint(failure) }),
  tenants.length > SHOWN_MAX && h('p.quiet', t('The table shows the first {n}.', { n: SHOWN_MAX })),
];
