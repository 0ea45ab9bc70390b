// Shows failed, running, waiting and finished jobs.

import { actionButton, mayStart, openDialog, retryButtons } from '../actions.js';
import { call, list, path, read, secondsSince } from '../api.js';
import { age, empty, errorWithHint, facts, hidden, longTable, part, rowsWanted, select, sentences, status } from '../components.js';
import { h } from '../patch.js';
import { jobProgress, jobWarnings } from '../jobs.js';
import { duration, fullTime, shortCid, t } from '../text.js';
import { address, chosenTenant, navigate, view } from '../view.js';
import { editButton } from './plan.js';

/** Limits within which a failed job without a plan asks for attention. */
const [RECENT_JOBS, RECENT_SECONDS] = [500, 86400];

export const scope = 'read';
export const title = () => t('Runs');

export async function load() {
  const { task, state } = view.parameters;
  const tenant = chosenTenant();
  const jobs = (state, count) => list('/jobs', { tenant, task, state }, count);
  // The lists are read in the order of the states, so that a job cannot slip between them.
  const unfinished = [...await jobs('waiting'), ...await jobs('running')];
  const count = rowsWanted(t('Finished')) + 1;
  const recent = await jobs(null, unfinished.length + Math.max(RECENT_JOBS, count));
  const [plans, filtered] = await Promise.all([list('/plans', { tenant }), state ? jobs(state, count) : recent]);
  const known = new Map([...unfinished, ...recent].map((job) => [job.id, job]));
  const [running, waiting] = ['running', 'waiting'].map((state) => [...known.values()].filter((job) => job.state === state));
  const failedPlans = plans.filter((plan) => plan.last_run?.failure && plan.name === (task ?? plan.name));
  const failed = [...failedPlans.map((plan) => known.get(plan.last_run.job) ?? lastRunAsJob(plan)), ...otherFailures(recent)];
  const finished = filtered.filter((job) => job.finished);
  return { plans, failed: failed.filter((job) => job.failure), running, waiting, finished, isBusy: running.length + waiting.length > 0 };
}

export function draw({ plans, failed, running, waiting, finished }) {
  const planOf = (job) => plans.find((plan) => plan.tenant === job.tenant && plan.name === job.task);
  const section = (title, jobs, below) => jobs.length > 0 && part({ title, count: jobs.length }, jobTable(title, jobs, below));
  return {
    verdict: sentences(
      failed.length ? t('{n} run failed.|{n} runs failed.', { n: failed.length }) : t('No run needs attention.'),
      running.length && t('{n} is running.|{n} are running.', { n: running.length }),
      waiting.length && t('{n} is waiting.|{n} are waiting.', { n: waiting.length })),
    summary: t('A failed run stays at the top until its plan succeeds.'),
    content: [
      section(t('Failed'), failed, (job) => problem(job, planOf(job))),
      section(t('Running'), running, (job) => progress(job, planOf(job))),
      section(t('Waiting'), waiting) || part({ title: t('Waiting'), count: 0 }, empty(sentences(t('No run is waiting.'), nextRun(plans)))),
      part({ title: t('Finished'), note: t('The server keeps 1,000 runs of each tenant.'), tools: filters(plans) },
        finished.length > 0 ? jobTable(t('Finished'), finished) : empty(t('No finished run matches.'))),
    ],
  };
}

/** Describes a failed run that is not among the recent jobs, or that ran on the command line. */
function lastRunAsJob({ tenant, name, last_run: { job, finished, seconds, failure } }) {
  const started = new Date(finished) - 1000 * seconds;
  return { id: job, tenant, task: name, request: { command: 'run', plan: name }, state: 'failed', started, finished, failure };
}

/** Returns the failed jobs without a plan that nobody has repeated. A failed trial has shown its error to the user who started it. */
function otherFailures(recent) {
  const latest = new Map(recent.toReversed().map((job) => [JSON.stringify([job.tenant, job.request]), job]));
  const isTrial = ({ command, dry_run }) => command === 'subject_erase' && dry_run;
  return [...latest.values()].filter((job) => job.failure && !job.request.plan && !isTrial(job.request) && secondsSince(job.finished) < RECENT_SECONDS);
}

function nextRun(plans) {
  const [plan] = plans.filter((plan) => plan.next_run).sort((a, b) => a.next_run.localeCompare(b.next_run));
  return plan && t('Next: {name} of {tenant} in {time}.', { ...plan, time: duration(-secondsSince(plan.next_run)) });
}

function filters(plans) {
  const names = [...new Set([...plans.map((plan) => plan.name), view.parameters.task])].filter(Boolean).sort();
  const onchange = ({ target }) => navigate({ [target.name]: target.value });
  const filter = (name, label, options) => select({ name, 'aria-label': label, value: view.parameters[name] ?? '', onchange }, options);
  return [
    filter('task', t('Plan'), [['', t('All plans')], ...names.map((name) => [name])]),
    filter('state', t('Result'), [['', t('All results')], ['done', t('Done')], ['failed', t('Failed')], ['cancelled', t('Cancelled')]]),
  ];
}

function jobTable(label, jobs, below) {
  const link = ({ tenant, snapshot: cid }) => cid && h('a.mono', { href: address('snapshots', { owner: tenant, cid }) }, shortCid(cid));
  const warnings = ({ warnings: n }) => n > 0 && h('span.sub', t('{n} warning|{n} warnings', { n }));
  const seconds = ({ started, finished }) => (finished ? (new Date(finished) - new Date(started)) / 1000 : secondsSince(started));
  return longTable(jobs, [
    [t('Started'), 'num.c-age', (job) => age(job.started ?? job.created)],
    [t('Result'), 'c-status', (job) => [result(job), warnings(job)]],
    [t('Plan or command'), 'name', (job) => [job.request.command === 'run' ? job.request.plan : h('code', job.request.command), h('span.sub.compact', job.tenant)]],
    [t('Tenant'), 'wide.c-tenant', (job) => job.tenant],
    [t('Duration'), 'num.medium.c-size', (job) => job.started && duration(seconds(job))],
    [t('Snapshot'), 'medium.c-status', link],
    [t('Started by'), 'wide.quiet.c-status', (job) => job.created && (job.token ? t('token') : t('schedule'))],
    [hidden(t('Actions')), 'actions', jobAction],
  ], { label, key: (job) => job.id ?? `${job.tenant}/${job.task}`, below, indent: 1 });
}

function result(job) {
  if (job.cancelling && !job.finished) return status('busy', t('Stopping'));
  return status(...{
    waiting: ['none', t('Waiting')],
    running: ['busy', t('Running')],
    done: ['ok', t('Done')],
    failed: ['bad', t('Failed')],
    cancelled: ['none', t('Cancelled')],
  }[job.state]);
}

function jobAction({ id, finished, cancelling, request }) {
  if (finished) return id && actionButton(t('Details'), async () => showDetails(await read(path`/jobs/${id}`)), { look: 'plain' });
  return !cancelling && mayStart(request) && actionButton(t('Cancel run'), () => call('POST', path`/jobs/${id}/cancel`));
}

function showDetails(job) {
  const lines = (objects) => objects?.map((object) => h('p.mono', JSON.stringify(object)));
  openDialog({
    title: t('{name} of {tenant}', { name: job.request.plan ?? job.request.command, tenant: job.tenant }),
    content: [
      job.failure && errorWithHint(job.failure),
      jobWarnings(job),
      facts([[t('Run id'), job.id], [t('Token'), job.token], [t('Ended'), fullTime(job.finished)], [t('Request'), lines([job.request])]]),
      h('details', h('summary', t('Output')), lines(job.results)),
    ],
  });
}

function problem(job, plan) {
  return errorWithHint(job.failure, {
    note: plan?.last_good && t('The last good snapshot is {time} old.', { time: duration(secondsSince(plan.last_good.created)) }),
    actions: [!plan?.job && retryButtons(job), plan && editButton(plan, t('Edit plan'))],
  });
}

function progress(job, plan) {
  const last = plan?.last_run;
  return h('div.progress', jobProgress(job),
    last?.seconds > 0 && !last.failure && h('p.quiet', t('The last run took {time}.', { time: duration(last.seconds) })));
}
