// Dialogs that create, edit and remove a plan.

import { actionButton, closeDialogs, openDialog } from '../actions.js';
import { call, find, isOperator, may, path, read } from '../api.js';
import { button, field, input, select } from '../components.js';
import { h } from '../dom.js';
import { t } from '../text.js';
import { announce, shownTenants } from '../view.js';

const planPath = ({ tenant, name }) => path`/tenants/${tenant}/plans/${name}`;
const keepRules = () => Object.entries({
  keep_last: t('Latest'), keep_daily: t('Daily'), keep_weekly: t('Weekly'), keep_monthly: t('Monthly'),
});

export const createButton = (look) => may('plans') && shownTenants().length > 0 && button(t('Create plan'), create, { look });

export function editButton(plan, label, attributes) {
  const isAllowed = isOperator() || (may('plans') && plan.restricted);
  return isAllowed && actionButton(label, async () => edit(await read(planPath(plan))), attributes);
}

function create() {
  const defaults = { sources: [], schedule: '15 3 * * *', time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone, max_age: '26h' };
  openDialog({
    title: t('Create plan'),
    content: [
      h('div.columns',
        field(t('Name'), input('name', '', { required: true })),
        field(t('Tenant'), select({ name: 'tenant' }, shownTenants().map(({ name }) => [name])))),
      settingsFields(defaults),
    ],
    accept: t('Save plan'),
    async run(fields) {
      const target = planPath({ tenant: fields.get('tenant'), name: fields.get('name').trim() });
      if (await find(target)) throw new Error(t('a plan with this name exists'));
      // `souverain plan add` has the same default.
      await save(target, { verify: { sample: '5%' } }, fields);
    },
  });
}

function edit(plan) {
  openDialog({
    title: t('Edit {name} of {tenant}', plan),
    content: [settingsFields(plan.settings), h('p.quiet', t('Other settings of the plan stay as they are.'))],
    accept: t('Save plan'),
    extra: button(t('Remove…'), () => remove(plan), { look: 'apart' }),
    // PUT replaces all settings, and the hidden ones may have changed while the dialog was open.
    run: async (fields) => save(planPath(plan), (await read(planPath(plan))).settings, fields),
  });
}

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

function settingsFields({ sources, schedule, time_zone, max_age, forget, accept_warnings = [] }) {
  return [
    field(t('Sources'), h('textarea.mono', { name: 'sources', rows: 3, required: true, spellcheck: 'false' }, sources.join('\n')),
      t('One on each line: `/srv/files`, `sqlite:/srv/shop.db` or `postgres://…`')),
    h('div.columns',
      field(t('Schedule'), input('schedule', schedule), t('Cron expression')),
      field(t('Time zone'), input('time_zone', time_zone, { placeholder: 'UTC' })),
      field(t('Age limit'), input('max_age', max_age), t('Such as `26h`'))),
    field(t('Accepted warnings'), h('textarea', { name: 'accept_warnings', rows: 2 }, accept_warnings.join('\n')),
      t('One part of a warning on each line. Other warnings make a run fail.')),
    may('forget') && h('fieldset', h('legend', t('Snapshots to keep')),
      h('p.sub', t('Each run forgets the snapshots that no rule keeps. Without rules, all stay.')),
      h('div.columns', keepRules().map(([name, label]) => field(label, input(name, forget?.[name], { type: 'number', min: 0 }))))),
  ];
}

async function save(target, old, fields) {
  const settings = { ...old, forget: { ...old.forget } };
  for (const name of ['sources', 'accept_warnings']) settings[name] = fields.get(name).split(/\r?\n/).filter((line) => line.trim());
  for (const name of ['schedule', 'time_zone', 'max_age']) settings[name] = fields.get(name).trim() || null;
  for (const [name] of keepRules()) {
    if (fields.has(name)) settings.forget[name] = fields.get(name) ? Number(fields.get(name)) : null;
  }
  await call('PUT', target, settings);
  announce(t('The plan is saved.'));
}
