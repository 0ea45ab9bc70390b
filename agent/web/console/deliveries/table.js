// Shows the state of all tenants, worst first. The server searches and sorts them.

import { list, read } from '../api.js';
import { age, empty, errorWithHint, hidden, input, longTable, part, rowsWanted, select, sentences, submitted, warning } from '../components.js';
import { h } from '../patch.js';
import { number, t } from '../text.js';
import { address, navigate, view } from '../view.js';
import { causePart, remedies } from './remedies.js';
import { firstSteps, setupButtons } from './setup.js';
import { periodStates, problems, showState, tenantStates } from './states.js';

/**
 * @typedef {import('./states.js').Entry} Entry
 * @typedef {import('./states.js').Summary} Summary
 * @typedef {{entries: Entry[], summary: Summary}} Loaded
 */

const PERIODS = 30;
/** Top and height of the mark of a period. The shapes differ, so that colour only repeats them. */
const MARKS = { confirmed: [0, 10], unconfirmed: [7, 3], late: [5, 10], missing: [10, 10] };

export async function load() {
  const { search, state, sort } = view.parameters;
  const [entries, summary] = await Promise.all([list('/roster', { search, state, sort }, rowsWanted(t('Tenants')) + 1), read('/roster/summary')]);
  return { entries, summary, isBusy: summary.running || entries.some(({ running }) => running) };
}

/** @param {Loaded} loaded */
export function draw({ entries, summary }) {
  const { tenants: n, states, pending, notes } = summary;
  return {
    verdict: sentences(
      problems(summary),
      pending && t('{n} request needs a confirmation.|{n} requests need a confirmation.', { n: pending }),
      summary.plans.length === 0 && t('No plan delivers yet.'),
      states.waiting && t('{n} tenant has no delivery yet.|{n} tenants have no delivery yet.', { n: states.waiting }),
    ) || (n > 0 ? t('No tenant needs attention.') : t('No tenant yet.')),
    summary: sentences(
      n && t('{n} tenant.|{n} tenants.', { n }),
      states.not_fetched && t('{n} has not fetched its newest delivery.|{n} have not fetched their newest delivery.', { n: states.not_fetched }),
      summary.running && t('A delivery is running.')),
    content: [notes.map(warning), causePart(summary), firstSteps(summary) || setupButtons(summary), n > 0 && tenantPart(entries, summary)],
  };
}

/** @param {Entry[]} entries @param {Summary} summary */
function tenantPart(entries, summary) {
  /** The hint stands once, above the table. @param {Entry} entry */
  const below = ({ failure, severity }) => failure && errorWithHint({ error: failure.error }, { isWarning: severity !== 'problem' });
  return part({ title: t('Tenants'), count: summary.tenants }, filters(summary),
    h('div', { role: 'status' }, entries.length === 0 && empty(t('No tenant matches.'))),
    entries.length > 0 && [longTable(entries, [
      [t('State'), 'c-long', (entry) => [showState(entry), entry.pending > 0 && h('span.sub', t('A request needs a confirmation'))]],
      [t('Name'), 'name', (entry) => [
        h('a', { href: address('deliveries', { tenant: entry.name }) }, entry.name), h('div.narrow', strip(entry)),
      ]],
      [t('Id in the database'), 'wide.c-tenant', ({ id }) => id],
      [t('Last 30 periods'), 'medium.c-long', strip],
      [t('Last delivery'), 'num.medium.c-status', ({ delivered, current }) => [age(delivered), current && h('span.sub', t('Current as of'), ' ', age(current))]],
      [t('Receipt'), 'num.light.medium.c-size', ({ received }) => received && age(received)],
      [hidden(t('Actions')), 'actions', (entry) => remedies(entry, summary.plans)],
    ], { label: t('Tenants'), key: ({ name }) => name, below, indent: 1 }), legend()]);
}

/** @param {Summary} summary */
function filters({ states }) {
  const { search, state = '', sort = '' } = view.parameters;
  const present = Object.entries(tenantStates()).filter(([name]) => states[name] > 0 || name === state);
  /** @param {{target: HTMLSelectElement}} event */
  const onchange = ({ target }) => target.form?.requestSubmit();
  return h('form.inline.filters', { role: 'search', onsubmit: submitted((/** @type {FormData} */ fields) => navigate(Object.fromEntries(fields))) },
    input('search', search, { type: 'search', 'aria-label': t('Name or id'), placeholder: t('Name or id') }),
    h('button', t('Find')),
    select({ name: 'state', 'aria-label': t('State'), value: state, onchange },
      [['', t('All states')], ...present.map(([name, [, word]]) => [name, `${word} (${number(states[name])})`])]),
    select({ name: 'sort', 'aria-label': t('Order'), value: sort, onchange }, [['', t('Worst first')], ['name', t('By name')]]));
}

/** @param {string} state @param {number} place */
function mark(state, place) {
  const [y, height] = MARKS[/** @type {keyof MARKS} */ (state)];
  return h(`rect.${state}`, { x: place * 6, y, width: 4, height });
}

/** Shows a mark for each period, with the newest at the right. @param {Entry} entry */
function strip({ periods }) {
  const label = Object.entries(periodStates()).flatMap(([name, [, word]]) => {
    const n = periods.filter(({ state }) => state === name).length;
    return n > 0 ? [`${word} (${n})`] : [];
  }).join(', ');
  return periods.length > 0 && h('div', { title: label },
    h('svg.periods', { viewBox: `0 0 ${PERIODS * 6} 20`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
      h('rect.axis', { y: 10, width: PERIODS * 6, height: 1 }), periods.map(({ state }, index) => mark(state, PERIODS - periods.length + index))));
}

const legend = () => h('p.row.pad.legend', { 'aria-hidden': 'true' }, Object.entries(periodStates()).map(([state, [, word]]) =>
  h('span.row', h('svg.periods', { viewBox: '0 0 16 20' }, h('rect.axis', { y: 10, width: 16, height: 1 }), mark(state, 1)), word)));
