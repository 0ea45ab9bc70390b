// Dialogs that create, edit and remove a plan.

import { actionButton, closeDialogs, openDialog } from '../actions.js';
import { call, find, isOperator, may, path, read, session } from '../api.js';
import { button, errorWithHint, field, input, select } from '../components.js';
import { h } from '../dom.js';
import { t } from '../text.js';
import { announce, shownTenants } from '../view.js';

const planPath = ({ tenant, name }) => path`/tenants/${tenant}/plans/${name}`;
const lines = (text) => text.split(/\r?\n/).filter((line) => line.trim());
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
      await save(target, { verify: { sample: '5%' }, ...defaults }, formValues(defaults), fields);
    },
  });
}

function edit(plan) {
  openDialog({
    title: t('Edit {name} of {tenant}', plan),
    content: [settingsFields(plan.settings), h('p.quiet', t('Other settings of the plan stay as they are.'))],
    accept: t('Save plan'),
    extra: button(t('Remove…'), () => remove(plan), { look: 'apart' }),
    // PUT replaces all settings, and they may have changed while the dialog was open.
    run: async (fields) => save(planPath(plan), (await read(planPath(plan))).settings, formValues(plan.settings), fields),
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

/** Returns the texts of the fields, by their names. */
function formValues({ sources, schedule, time_zone, max_age, whole_database, accept_warnings, forget, export: options }) {
  const values = {
    sources, schedule, time_zone, max_age, accept_warnings, row_filter: options?.tenant, shared: options?.shared,
    whole_database: whole_database ? 'on' : '', ...Object.fromEntries(keepRules().map(([name]) => [name, forget?.[name]])),
  };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, [value ?? ''].flat().join('\n')]));
}

const offersWholeDatabase = () => session.hosted && isOperator();

function settingsFields(settings) {
  const values = formValues(settings);
  const text = (name, attributes) => input(name, values[name], attributes);
  return [
    field(t('Sources'), h('textarea.mono', { name: 'sources', rows: 3, required: true, spellcheck: 'false' }, values.sources),
      t('One on each line: `/srv/files`, `sqlite:/srv/shop.db` or `postgres://…`')),
    h('div.columns',
      field(t('Row filter'), text('row_filter', { class: 'mono' }), t('Such as `tenant_id=42`. Without it, the tenant gets all rows.')),
      field(t('Shared tables'), h('textarea.mono', { name: 'shared', rows: 1, spellcheck: 'false' }, values.shared),
        t('One on each line. The row filter leaves them whole.'))),
    offersWholeDatabase() && h('div.choice', h('label',
      input('whole_database', 'on', { type: 'checkbox', checked: Boolean(values.whole_database) }),
      t('Export the whole database, even if other tenants use it'))),
    h('div.columns',
      field(t('Schedule'), text('schedule'), t('Cron expression')),
      field(t('Time zone'), text('time_zone', { placeholder: 'UTC' })),
      field(t('Age limit'), text('max_age'), t('Such as `26h`'))),
    field(t('Accepted warnings'), h('textarea', { name: 'accept_warnings', rows: 2 }, values.accept_warnings),
      t('One part of a warning on each line. Other warnings make a run fail.')),
    may('forget') && h('fieldset', h('legend', t('Snapshots to keep')),
      h('p.sub', t('Each run forgets the snapshots that no rule keeps. Without rules, all stay.')),
      h('div.columns', keepRules().map(([name, label]) => field(label, text(name, { type: 'number', min: 0 }))))),
  ];
}

/** Saves `old` with the fields that differ from the `shown` values. Everything else stays exactly as it is. */
async function save(target, old, shown, fields) {
  const settings = { ...old, export: { ...old.export }, forget: { ...old.forget } };
  // A form leaves out a checkbox that is not checked.
  const typed = { ...(offersWholeDatabase() && { whole_database: '' }), ...Object.fromEntries(fields) };
  for (const [name, text] of Object.entries(typed)) {
    if (!(name in shown) || text.replaceAll('\r\n', '\n') === shown[name]) continue;
    if (name === 'row_filter') settings.export.tenant = text.trim() || null;
    else if (name === 'shared') settings.export.shared = lines(text);
    else if (name === 'whole_database') settings[name] = Boolean(text);
    else if (name.startsWith('keep_')) settings.forget[name] = text ? Number(text) : null;
    else if (['sources', 'accept_warnings'].includes(name)) settings[name] = lines(text);
    else settings[name] = text.trim() || null;
  }
  const { warnings } = await call('PUT', target, settings);
  announce(t('The plan is saved.'));
  // The overview may show only this tenant, and a warning can concern another.
  if (warnings.length > 0) openDialog({ title: t('The plan is saved.'), content: warnings.map((warning) => showWarning(warning)) });
}

export const showWarning = (warning, actions) => errorWithHint(warning, { isWarning: true, label: t('Warning:'), actions });
