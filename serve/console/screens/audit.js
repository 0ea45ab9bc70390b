// Draws the last audit of a tenant. The server sends the page of the HTML report, already translated.

import { find, path, secondsSince } from '../api.js';
import { command, facts, part, status, tenantChoice } from '../components.js';
import { h } from '../dom.js';
import { language, t } from '../text.js';
import { chosenTenant, refresh } from '../view.js';

export const scope = 'log';
export const title = () => t('Audit');

export async function load() {
  const [tenant, asked] = [chosenTenant(), language()];
  return { tenant, asked, audit: tenant && await find(path`/tenants/${tenant}/audit?language=${asked}`) };
}

export function draw({ tenant, asked, audit }) {
  if (!tenant) return { verdict: t('Choose a tenant.'), summary: t('Each tenant has its own audit.'), content: tenantChoice('audit') };
  if (asked !== language()) queueMicrotask(refresh);
  if (!audit) {
    return {
      verdict: t('{tenant} has no audit yet.', { tenant }),
      content: part({ title: t('First audit') },
        h('div.stack', h('p', t('Run this command on the server, with the home of the tenant.')), command(['souverain', '--home HOME', 'audit']))),
    };
  }
  const { page, expires } = audit;
  return {
    verdict: text(page.verdict),
    summary: [page.title, ' ', secondsSince(expires) > 0 && status('warn', t('Some results have expired'))],
    content: h('div.report', { lang: page.language }, page.sections.map(section)),
  };
}

const text = (spans) => spans.map((span) => (span.is_code ? h('code', span.text) : span.text));
const factList = (list) => facts(list.map(({ term, blocks }) => [term, blocks.map(block)]));

function block({ text: sentence, detail, command: line }) {
  return line ? command([line]) : h(detail ? 'p.quiet' : 'p', text(detail ?? sentence));
}

function section({ title, count, note, collapsed, body }) {
  const content = drawBody(body, title);
  return part({ title, count: count ?? undefined, note: note?.map((span) => span.text).join('') },
    collapsed ? h('details', h('summary', collapsed), content) : content);
}

function drawBody({ sentence, facts: list, changes, failures, table }, label) {
  if (sentence) return h('p.empty', text(sentence));
  if (list) return factList(list);
  if (changes) return h('ul.changes', changes.map((change) => h('li', status(change.look, change.label), h('span', text(change.text)))));
  if (failures) {
    return failures.map((failure, index) => h('article.finding', h('h3', h('span.bad', index + 1), ' ', text(failure.title)), factList(failure.facts)));
  }
  const cell = (blocks, column) => (column === 0 ? h('th', { scope: 'row' }, blocks.map(block)) : h('td', blocks.map(block)));
  return h('table', { 'aria-label': label },
    h('thead', h('tr', table.head.map((heading) => h('th', { scope: 'col' }, heading)))),
    h('tbody', table.rows.map((row) => h('tr', row.map(cell)))));
}
