// Shows the age of the last good snapshot of each plan, worst first, the failing deliveries, and the open incidents.

import { actionButton, retryButtons, startJob } from '../actions.js';
import { isOperator, list, may, read, secondsSince, session } from '../api.js';
import { age, chart, errorWithHint, hidden, longTable, part, sentences, status, timeUntil } from '../components.js';
import { causePart } from '../deliveries/remedies.js';
import { problems as deliveryProblems } from '../deliveries/states.js';
import { h } from '../patch.js';
import { duration, size, t } from '../text.js';
import { address, chosenTenant, LISTED_MAX, omitsTenants, shownTenants, view } from '../view.js';
import { addTenantButton } from '../tenants/dialogs.js';
import { incidentPart } from './incidents.js';
import { createButton, editButton, showWarning } from './plan.js';

/** Position of the limit in its column. The style sheet draws the line there. */
const LIMIT_PERCENT = 60;
const CHART_DAYS = 30;

export const scope = 'read';
export const title = () => t('Overview');

export async function load() {
  const filter = { tenant: chosenTenant() };
  const lists = [list('/plans', filter), list('/usage', filter, LISTED_MAX), list('/incidents', { ...filter, open: true })];
  // The plans of the server's own home deliver to all tenants.
  const summary = session.hosted && read('/roster/summary', filter.tenant === 'default' ? {} : filter);
  const [plans, usage, incidents, roster] = await Promise.all([...lists, summary]);
  for (const plan of plans) plan.failsTenants = Boolean(roster) && failsTenants(plan, roster);
  plans.sort((a, b) => b.overdue - a.overdue || Boolean(failureOf(b)) - Boolean(failureOf(a)) || shareOfLimit(b) - shareOfLimit(a));
  return { plans, usage, incidents, roster, owners: plans.map((plan) => plan.tenant), isBusy: plans.some((plan) => plan.job) };
}

export function draw({ plans, usage, incidents, roster }) {
  const tenants = shownTenants();
  const broken = tenants.filter((tenant) => tenant.problem);
  const groups = { failed: [], missed: [], overdue: [], partial: [], suspended: [], unused: [], good: [] };
  for (const plan of plans) groups[conditionOf(plan)].push(plan);
  const urgent = plans.filter((plan) => plan.overdue || plan.failsTenants || failureOf(plan));
  const disclosing = plans.filter((plan) => plan.warnings.length > 0);
  const others = (group) => group.filter((plan) => plan.warnings.length === 0);
  const isExplained = ({ tenant, subject, failure }) =>
    urgent.some((plan) => plan.tenant === tenant && plan.name === subject && failureOf(plan)?.error === failure.error)
    || (roster && roster.causes.some((cause) => cause.failure.error === failure.error));
  const further = incidents.every(isExplained) ? 0 : incidents.length;
  return {
    verdict: sentences(
      disclosing.length && t('{n} plan gives its tenant a whole shared database.|{n} plans give their tenants a whole shared database.',
        { n: disclosing.length }),
      verdict(groups, broken, roster),
      further && t('{n} open incident.|{n} open incidents.', { n: further })),
    summary: sentences(!omitsTenants() && t('{n} tenant.|{n} tenants.', { n: tenants.length }), t('{n} plan.|{n} plans.', { n: plans.length })),
    content: [
      roster && causePart(roster, h('p.pad', h('a', { href: address('deliveries') }, t('Show the deliveries')))),
      broken.length > 0 && part({ title: t('Unreadable settings') },
        broken.map(({ name, problem }) => h('div.empty', h('h3', name), errorWithHint(problem)))),
      planPart(disclosing, t('Shared database'), t('Snapshots of these plans can contain the rows of other tenants.')),
      planPart(others(urgent), t('Needs attention'), t('Age above its limit, or the last run failed or did not start.')),
      incidentPart(incidents, isExplained),
      planPart(others(groups.unused), t('No snapshot yet')),
      planPart(others(groups.good), t('On time'), t('Closest to its limit first.')),
      planPart(others(groups.suspended), t('Suspended')),
      h('p.row.create', { key: 'create' },
        roster && isOperator() && plans.length === 0 && h('a.button', { href: address('deliveries', { tenant: null }) }, t('Set up deliveries')),
        tenants.length === 0 && addTenantButton('main'), createButton(plans.length === 0 && tenants.length > 0 ? 'main' : '')),
      tenants.length > 0 && trends(tenants, usage),
    ],
  };
}

const failsTenants = ({ tenant, name }, { plans, causes }) =>
  tenant === 'default' && plans.includes(name) && causes.some(({ plan, severity }) => severity === 'problem' && (plan ?? name) === name);
const failureOf = (plan) => plan.last_run?.failure ?? plan.missed?.failure;
/** The snapshots of a plan that delivers are in the homes of the tenants. */
const lastSuccess = (plan) => plan.delivered ?? plan.last_good?.created;
const limitOf = (plan) => plan.max_age_seconds && duration(plan.max_age_seconds);

/** Returns the age of the last good snapshot, divided by the limit or else by the interval. */
function shareOfLimit(plan) {
  const time = lastSuccess(plan);
  return time ? Math.max(0, Math.floor(secondsSince(time))) / (plan.max_age_seconds ?? plan.interval_seconds ?? Infinity) : 1;
}

function conditionOf(plan) {
  if (plan.last_run?.failure) return 'failed';
  if (plan.missed) return 'missed';
  if (plan.overdue) return 'overdue';
  if (plan.failsTenants) return 'partial';
  if (view.tenants.find(({ name }) => name === plan.tenant)?.settings.suspended) return 'suspended';
  return lastSuccess(plan) ? 'good' : 'unused';
}

function verdict({ failed, missed, overdue, suspended, unused, good }, broken, roster) {
  const problems = sentences(
    roster && deliveryProblems(roster),
    broken.length && t('{n} tenant has unreadable settings.|{n} tenants have unreadable settings.', { n: broken.length }),
    failed.length && t('{n} plan failed.|{n} plans failed.', { n: failed.length }),
    missed.length && t('{n} plan missed a run.|{n} plans missed a run.', { n: missed.length }),
    overdue.length && t('{n} plan is past its limit.|{n} plans are past their limit.', { n: overdue.length }),
    unused.length && t('{n} plan has no snapshot yet.|{n} plans have no snapshot yet.', { n: unused.length }),
    suspended.length && t('{n} plan is suspended.|{n} plans are suspended.', { n: suspended.length }));
  const n = good.length;
  if (problems) return sentences(problems, n && t('{n} plan is on time.|{n} plans are on time.', { n }));
  if (shownTenants().length === 0) return t('No tenant yet.');
  return n > 0 ? t('The plan is on time.|All {n} plans are on time.', { n }) : t('No plan yet.');
}

function planPart(plans, title, note) {
  const link = (plan) => h('a', { href: address('runs', { tenant: plan.tenant, task: plan.name }) }, plan.name);
  const limit = (plan) => limitOf(plan) && h('span.sub.narrow', t('of {limit}', { limit: limitOf(plan) }));
  const columns = [
    [t('Last good'), 'num.c-age', (plan) => [age(lastSuccess(plan)), limit(plan)]],
    [t('Age against limit'), 'limit.medium', limitBar],
    [t('Limit'), 'quiet.medium.c-short', limitOf],
    [t('Last run'), 'c-status', lastRun],
    [t('Plan'), 'name', (plan) => [link(plan), h('span.sub.compact', plan.tenant)]],
    [t('Tenant'), 'wide.c-tenant', (plan) => plan.tenant],
    [t('Next run'), 'quiet.medium.c-size', (plan) => plan.next_run && timeUntil(plan.next_run)],
    [t('Size'), 'num.medium.c-size', (plan) => size(plan.last_good?.bytes)],
    [t('Copies'), 'num.wide.c-short', (plan) => plan.last_good?.copies.length],
    [hidden(t('Actions')), 'actions', (plan) => !failureOf(plan) && plan.warnings.length === 0 && planActions(plan)],
  ];
  const options = { label: title, key: (plan) => `${plan.tenant}/${plan.name}`, below: problem, indent: 3 };
  return plans.length > 0 && part({ title, note, count: plans.length }, longTable(plans, columns, options));
}

function planActions(plan) {
  const run = () => startJob(plan.tenant, { command: 'run', plan: plan.name });
  return [
    may('run') && !plan.job && actionButton(t('Run'), run, { look: 'plain', 'aria-label': t('Run {name} of {tenant}', plan) }),
    editButton(plan, t('Edit'), { look: 'plain', 'aria-label': t('Edit {name} of {tenant}', plan) }),
  ];
}

function limitBar(plan) {
  if (!lastSuccess(plan) || !plan.max_age_seconds) return null;
  const share = shareOfLimit(plan);
  const width = Math.min(95, Math.ceil(share * LIMIT_PERCENT));
  return [
    h('svg', { 'aria-hidden': 'true' },
      h('rect', { y: 8, width: `${Math.min(width, LIMIT_PERCENT)}%`, height: 4 }),
      share > 1 && h('rect.failed', { x: `${LIMIT_PERCENT}%`, y: 5, width: `${width - LIMIT_PERCENT}%`, height: 10 })),
    hidden(t('{n} % of the limit', { n: share * 100 })),
  ];
}

function lastRun(plan) {
  if (plan.job) return status('busy', t('Running'));
  if (plan.last_run?.failure) return status('bad', t('Failed'));
  if (plan.missed) return status('warn', t('Missed'));
  if (plan.overdue) return status('bad', t('Too old'));
  if (plan.failsTenants) return status('bad', t('Incomplete'));
  return plan.last_run ? status('ok', t('Done')) : status('none', t('None'));
}

function problem(plan) {
  const failure = failureOf(plan);
  const warnings = plan.warnings.map((warning, index) =>
    showWarning(warning, index === 0 && !failure && editButton(plan, t('Edit plan'), { look: 'main' })));
  if (!failure) return warnings.length > 0 && warnings;
  return [warnings, errorWithHint(failure, {
    isWarning: !plan.last_run?.failure,
    actions: [
      !plan.job && retryButtons({ tenant: plan.tenant, request: { command: 'run', plan: plan.name }, failure }),
      editButton(plan, t('Edit plan')),
    ],
  })];
}

function trends(tenants, usage) {
  const days = new Map(usage.map((item) => [item.tenant, lastDays(item.days)]));
  const rows = tenants.filter(({ name }) => days.has(name)).sort((a, b) => b.stored_bytes - a.stored_bytes);
  const trend = (member, format) => ({ name }) => {
    const bars = days.get(name).map((work) => ({ value: work[member], failed: member === 'seconds' && work.failed }));
    const values = bars.map((bar) => bar.value);
    const total = t('total {value}', { value: format(values.reduce((sum, value) => sum + value)) });
    const peak = t('peak {value}', { value: format(Math.max(...values)) });
    return h('div.trend', chart(bars, `${total}, ${peak}`), h('span.sub', { 'aria-hidden': 'true' }, total, h('br'), peak));
  };
  const title = t('Last 30 days');
  const note = sentences(t('Bars start at zero. Red marks a day with a failed run.'),
    (omitsTenants() || tenants.length > LISTED_MAX)
      && t('The list has only {n} of the tenants. Enter a name at the top to see another one.', { n: rows.length }));
  return part({ title, note }, longTable(rows, [
    [t('Tenant'), 'name.c-tenant', (tenant) => [tenant.name, h('span.sub.narrow', size(tenant.stored_bytes))]],
    [t('Stored'), 'num.medium.c-size', (tenant) => size(tenant.stored_bytes)],
    [t('Quota'), 'num.quiet.medium.c-size', (tenant) => size(tenant.settings.quota.bytes)],
    [t('New data per day'), '', trend('written', size)],
    [t('Duration per day'), '', trend('seconds', duration)],
  ], { label: title, key: (tenant) => tenant.name }));
}

/** Returns the work of each day until today. The API leaves out days without jobs. */
function lastDays(days) {
  const byAge = new Map(days.map(({ start, work }) => [Math.floor(secondsSince(start) / 86400), work]));
  return Array.from({ length: CHART_DAYS }, (_, index) => byAge.get(CHART_DAYS - 1 - index) ?? { written: 0, seconds: 0 });
}
