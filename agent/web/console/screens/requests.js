// Lists the requests of persons by their due dates. Here they are registered, answered, extended and closed.

import { openDialog } from '../actions.js';
import { call, list, path, secondsSince, session } from '../api.js';
import { age, button, empty, hidden, longTable, part, rowsWanted, sentences, status } from '../components.js';
import { h } from '../patch.js';
import { choice, control, controls, text, withChanges } from '../forms.js';
import { answerByErasure, erasurePart } from '../requests/erasure.js';
import { answerByExport, exportPart } from '../requests/export.js';
import { personFields, personOf } from '../requests/person.js';
import { day, duration, t } from '../text.js';
import { announce, chosenTenant, view } from '../view.js';

/** @typedef {import('../requests/person.js').Request} Request */

const SOON_SECONDS = 7 * 86400;

export const scope = 'subject';
export const title = () => t('Requests');

export async function load() {
  // Requests without a tenant belong to the server's own home.
  const filter = { tenant: chosenTenant() === 'default' ? null : chosenTenant() };
  /** @type {Request[]} */
  const open = await list('/requests', { ...filter, open: true });
  /** @type {Request[]} */
  const recent = await list('/requests', filter, open.length + rowsWanted(t('Closed')) + 1);
  const closed = recent.filter((request) => request.closed);
  const isOpen = (/** @type {Request} */ request) => !closed.some(({ id }) => id === request.id);
  return { open: open.filter(isOpen).sort((a, b) => a.due.localeCompare(b.due)), closed };
}

/** @param {{open: Request[], closed: Request[]}} loaded */
export function draw({ open, closed }) {
  const [overdue, onTime] = [open.filter((request) => request.overdue), open.filter((request) => !request.overdue)];
  const { answer } = view.local;
  return {
    verdict: sentences(
      overdue.length && t('{n} request is overdue.|{n} requests are overdue.', { n: overdue.length }),
      onTime.length && t('{n} request is due by {day}.|{n} requests are on time; the next is due by {day}.', { n: onTime.length, day: day(onTime[0].due) }),
    ) || t('No request is open.'),
    summary: t('A person can ask for a copy of their data, or for its erasure. The answer is due within one month.'),
    content: [
      answer && (answer.url ? exportPart(answer) : erasurePart(answer)),
      overdue.length > 0 && part({ title: t('Overdue'), count: overdue.length, note: t('An overdue request fails the audit.') },
        requestTable(t('Overdue'), overdue)),
      part({ title: t('Open'), count: onTime.length, note: t('Soonest due first.') },
        onTime.length > 0 ? requestTable(t('Open'), onTime) : empty(t('Register a request on the day that it arrives.')),
        h('p.pad', button(t('Register request'), register, { look: open.length === 0 && !answer ? 'main' : '' }))),
      closed.length > 0 && part({ title: t('Closed'), note: t('Newest first.') }, requestTable(t('Closed'), closed)),
    ],
  };
}

const kinds = () => ({ access: t('Copy of the data'), portability: t('Portable data'), erasure: t('Erasure') });

/** @param {string} label @param {Request[]} requests */
function requestTable(label, requests) {
  /** @param {Request} request */
  const tenant = (request) => request.tenant ?? request.tenant_id;
  return longTable(requests, [
    [t('Received'), 'num.medium.c-age', ({ received }) => age(received)],
    [t('State'), 'c-long', condition],
    [t('Number and kind'), 'name', (request) => [
      t('No. {id}', request), ' · ', kinds()[request.kind], h('span.sub.compact', tenant(request)), h('div.row.narrow.steps', actions(request)),
    ]],
    [session.hosted ? t('Tenant') : hidden(t('Tenant')), 'wide.c-tenant', tenant],
    [t('Due'), 'medium.c-status', ({ due }) => day(due)],
    [hidden(t('Actions')), 'medium.actions.c-actions', actions],
  ], { label, key: ({ id }) => id });
}

/** @param {Request} request */
function condition({ closed, due, overdue }) {
  if (closed) return [status('ok', t('Settled')), h('span.sub', day(closed))];
  if (overdue) return [status('bad', t('Late')), h('span.sub.narrow', day(due))];
  if (secondsSince(due) >= 0) return status('warn', t('Due today'));
  const text = t('Due in {time}', { time: duration(-secondsSince(due)) });
  return -secondsSince(due) < SOON_SECONDS ? status('warn', text) : text;
}

/** @param {Request} request */
function actions(request) {
  const answer = request.kind === 'erasure' ? answerByErasure : answerByExport;
  return !request.closed && [
    button(t('Answer…'), () => answer(request), { look: request.overdue ? 'main' : '', 'aria-label': t('Answer request {id}', request) }),
    !request.overdue && button(t('Extend…'), () => extend(request), { look: 'plain', 'aria-label': t('Extend request {id}', request) }),
    button(t('Close…'), () => close(request), { look: 'plain', 'aria-label': t('Close request {id}', request) }),
  ];
}

function register() {
  const options = [
    choice('kind', t('The person asks for'), { choices: Object.entries(kinds()) }),
    text('received', t('Received on'), { note: t('Today, if empty.'), attributes: { type: 'date' } }),
  ];
  const defaults = { kind: 'access' };
  openDialog({
    title: t('Register request'),
    content: [
      personFields(), controls(options, defaults),
      h('p.quiet', t('The server keeps the name encrypted, and shows it to nobody. Note the number of the request with the person’s message.')),
    ],
    accept: t('Register request'),
    async run(fields) {
      const { id, due } = await call('POST', '/requests', { ...personOf(fields), ...withChanges(options, fields, defaults) });
      announce(t('Request {id} is due by {day}.', { id, day: day(due) }));
    },
  });
}

/** @param {Request} request */
function extend({ id }) {
  openDialog({
    title: t('Extend request {id}', { id }),
    content: h('p', t('This adds two months, once. You must tell the person, with the reason, during the first month.')),
    accept: t('Add two months'),
    run: () => call('POST', path`/requests/${id}/extend`),
  });
}

/** @param {Request} request */
function close({ id }) {
  const reason = text('reason', t('Reason'), { note: t('The server keeps this text encrypted, and for ever. Do not name the person.') });
  openDialog({
    title: t('Close request {id}', { id }),
    content: [h('p', t('Close a request that was refused, withdrawn or answered in another way. Nothing is exported or erased.')), control(reason)],
    accept: t('Close request'),
    dismiss: t('Keep open'),
    look: 'danger',
    run: (fields) => call('POST', path`/requests/${id}/close`, withChanges([reason], fields)),
  });
}
