// Dialogs that create, edit and remove a plan.

import { actionButton, closeDialogs, openDialog } from '../actions.js';
import { call, find, isOperator, may, path, read, session } from '../api.js';
import { button, errorWithHint, field, input, select } from '../components.js';
import { h } from '../patch.js';
import { control, controls, folded, withChanges } from '../forms.js';
import { deliveryOptions, planOptions } from '../plans/options.js';
import { Preview } from '../plans/preview.js';
import { t } from '../text.js';
import { announce, shownTenants } from '../view.js';

/**
 * @typedef {import('../forms.js').Settings} Settings
 * @typedef {{tenant: string, name: string, settings: Settings}} Plan
 * @typedef {ReturnType<typeof planOptions>} Options
 */

/** Name of the server's own home, to which the plans that deliver belong. */
const OWN_TENANT = 'default';

/** @param {{tenant: string, name: string}} plan */
const planPath = ({ tenant, name }) => path`/tenants/${tenant}/plans/${name}`;

/** @param {string} look */
export const createButton = (look) => may('plans') && shownTenants().length > 0 && button(t('Create plan'), create, { look });

/** @param {Plan & {restricted: boolean}} plan @param {string} label @param {Record<string, unknown>} [attributes] */
export function editButton(plan, label, attributes) {
  const isAllowed = isOperator() || (may('plans') && plan.restricted);
  return isAllowed && actionButton(label, async () => edit(await read(planPath(plan))), attributes);
}

function create() {
  const offersOwn = session.hosted && isOperator();
  const tenants = shownTenants().map(({ name }) => [name]).filter(([name]) => !offersOwn || name !== OWN_TENANT);
  if (offersOwn) tenants.push([OWN_TENANT, t('default (delivers to all)')]);
  openNew(field(t('Tenant'), select({ name: 'tenant' }, tenants)), planOptions());
}

/** @param {string} name */
export const editDeliveryPlan = async (name) => edit(await read(planPath({ tenant: OWN_TENANT, name })));

export function createDeliveryPlan() {
  openNew(input('tenant', OWN_TENANT, { type: 'hidden' }), deliveryOptions());
}

/** @param {unknown} tenantField @param {Options} options */
function openNew(tenantField, options) {
  // `souverain plan add` verifies the same share.
  const defaults = {
    sources: [], schedule: may('run') ? '15 3 * * *' : null, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone, max_age: '26h',
    verify: { sample: '5%' },
  };
  openForm({
    title: t('Create plan'),
    first: h('div.fields', field(t('Name'), input('name', '', { required: true })), tenantField),
    options,
    shown: defaults,
    async current(fields) {
      const plan = { tenant: String(fields.get('tenant')), name: String(fields.get('name')).trim(), settings: defaults };
      if (await find(planPath(plan))) throw new Error(t('a plan with this name exists'));
      return plan;
    },
  });
}

/** @param {Plan} plan */
function edit(plan) {
  openForm({
    title: t('Edit {name} of {tenant}', plan),
    shown: plan.settings,
    // PUT replaces all settings, and they may have changed while the dialog was open.
    current: () => read(planPath(plan)),
    extra: button(t('Remove…'), () => remove(plan)),
  });
}

/**
 * Opens the form with the `shown` settings. `current` returns the plan to which the changed fields apply.
 * @param {{title: string, first?: unknown, shown: Settings, current: (fields: FormData) => Promise<Plan>, extra?: unknown,
 *   options?: Options}} form
 */
function openForm({ title, first, shown, current, extra, options = planOptions() }) {
  const { common, groups, all } = options;
  const form = { opened: new Set(), redraw: () => dialog.redraw() };
  /** @param {FormData} fields */
  async function changed(fields) {
    const plan = await current(fields);
    return { ...plan, settings: withChanges(all, fields, shown, plan.settings) };
  }
  const preview = new Preview(changed, form.redraw);
  const content = () => h('div', { oninput: () => preview.discard() },
    first,
    common.sources.map((option) => control(option, shown)), controls(common.rows, shown), controls(common.times, shown),
    common.keep.length > 0 && h('fieldset', h('legend', t('Snapshots to keep')),
      h('p.sub', t('Each run forgets the snapshots that no rule keeps. Without rules, all stay.')),
      h('div.columns', common.keep.map((option) => control(option, shown)))),
    groups.map((group) => folded(group, shown, form)),
    preview.draw());
  const dialog = openDialog({
    title,
    content,
    accept: t('Save plan'),
    extra: h('span.row.apart', may('run') && preview.button(), extra),
    isWide: true,
    onclose: () => preview.discard(),
    run: async (fields) => save(await changed(fields)),
  });
}

/** @param {Plan} plan */
async function save(plan) {
  const { warnings } = await call('PUT', planPath(plan), plan.settings);
  announce(t('The plan is saved.'));
  // The overview may show only this tenant, and a warning can concern another.
  if (warnings.length > 0) openDialog({ title: t('The plan is saved.'), content: warnings.map((/** @type {Error} */ one) => showWarning(one)) });
}

/** @param {Plan} plan */
function remove(plan) {
  openDialog({
    title: t('Remove {name} of {tenant}?', plan),
    content: h('p', t('This deletes the settings of the plan, and stops its schedule. Its snapshots stay.')),
    accept: t('Remove plan'),
    dismiss: t('Keep plan'),
    look: 'danger',
    run: () => call('DELETE', planPath(plan)).then(closeDialogs),
  });
}

/** @param {Parameters<typeof errorWithHint>[0]} warning @param {unknown} [actions] */
export const showWarning = (warning, actions) => errorWithHint(warning, { isWarning: true, label: t('Warning:'), actions });
