// Draws the last audit of a tenant. The server sends the page of the HTML report, already translated.

import { actionButton, startJob } from '../actions.js';
import { find, list, may, path, read, secondsSince } from '../api.js';
import { command, empty, errorWithHint, facts, part, status, tenantChoice } from '../components.js';
import { h } from '../patch.js';
import { saveFile } from '../download.js';
import { jobProgress } from '../jobs.js';
import { language, t } from '../text.js';
import { chosenTenant, refresh, view } from '../view.js';

export const scope = 'log';
export const title = () => t('Audit');

export async function load() {
  const [tenant, asked] = [chosenTenant(), language()];
  if (!tenant) return {};
  // The job comes first, so that the report is never older than a job that is done.
  const job = await lastJob(tenant, view.local);
  return { tenant, asked, job, isBusy: job && !job.finished, audit: await find(path`/tenants/${tenant}/audit?language=${asked}`) };
}

/** Returns the audit that runs, or that ran while this screen was open. */
async function lastJob(tenant, local) {
  const unfinished = async (state) => (await list('/jobs', { tenant, state })).find(({ request }) => request.command === 'audit')?.id;
  if (may('read')) local.job ??= await unfinished('waiting') ?? await unfinished('running') ?? local.job;
  return local.job && read(path`/jobs/${local.job}`);
}

export function draw({ tenant, asked, audit, job }) {
  if (!tenant) return { verdict: t('Choose a tenant.'), summary: t('Each tenant has its own audit.'), content: tenantChoice('audit') };
  if (asked !== language()) queueMicrotask(refresh);
  if (!audit) {
    return {
      verdict: t('{tenant} has no audit yet.', { tenant }),
      content: part({ title: t('First audit') },
        empty(t('An audit checks where the data is, who can read it, and whether it can be restored.')), actions(tenant, job, audit)),
    };
  }
  const { page, expires } = audit;
  return {
    verdict: text(page.verdict),
    summary: [page.title, ' ', secondsSince(expires) > 0 && status('warn', t('Some results have expired'))],
    content: [actions(tenant, job, audit), h('div.report', { lang: page.language }, page.sections.map(section))],
  };
}

function actions(tenant, job, audit) {
  const { local } = view;
  const isRunning = job && !job.finished;
  const run = async () => (local.job = (await startJob(tenant, { command: 'audit' })).id);
  const save = (label, route, name) => actionButton(label, () => saveFile(path`/tenants/${tenant}/audit/` + route, name), { look: 'plain' });
  return h('div.audit', { key: 'actions' },
    h('div.row',
      !isRunning && actionButton(t('Run audit'), run, { look: !audit || secondsSince(audit.expires) > 0 ? 'main' : '' }),
      audit && [
        save(t('Save report'), `report?language=${language()}`, 'audit.html'),
        save(t('Save results (OSCAL)'), 'oscal', 'audit.json'),
        save(t('Save signature'), 'signature', 'audit.json.dsse'),
      ]),
    isRunning && h('div.progress', jobProgress(job, job.state === 'waiting' ? t('The audit waits for other runs…') : t('The audit is running…'))),
    h('div', { role: 'alert' }, job?.failure && errorWithHint(job.failure)));
}

const text = (spans) => spans.map((span) => (span.is_code ? h('code', span.text) : span.text));
const factList = (list) => facts(list.map(({ term, blocks }) => [term, blocks.map(block)]));

function block({ text: sentence, detail, command: line }) {
  return line ? command([line]) : h(detail ? 'p.quiet' : 'p', text(detail ?? sentence));
}

function section({ title, count, note, collapsed, body }, index, sections) {
  const content = drawBody(body, title, index === sections.length - 1);
  return part({ title, count: count ?? undefined, note: note?.map((span) => span.text).join('') },
    collapsed ? h('details', h('summary', collapsed), content) : content);
}

function drawBody({ sentence, facts: list, changes, failures, table }, label, isAppendix) {
  if (sentence) return h('p.empty', text(sentence));
  if (list) return factList(list);
  if (changes) return h('ul.changes', changes.map((change) => h('li', status(change.look, change.label), h('span', text(change.text)))));
  if (failures) {
    const heading = (failure, index) => h('h3', h(isAppendix ? 'span.quiet' : 'span.bad', index + 1), ' ', text(failure.title));
    return failures.map((failure, index) => h('article.finding', heading(failure, index), factList(failure.facts)));
  }
  const cell = (blocks, column) => (column === 0 ? h('th', { scope: 'row' }, blocks.map(block)) : h('td', blocks.map(block)));
  return h('table', { 'aria-label': label },
    h('thead', h('tr', table.head.map((heading) => h('th', { scope: 'col' }, heading)))),
    h('tbody', table.rows.map((row) => h('tr', row.map(cell)))));
}
