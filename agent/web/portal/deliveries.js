// Lists the deliveries, saves them, and hands them to the reader.

import { download, element, status } from '../common/dom.js';
import { DOWNLOAD_REASONS, Problem, attempt, button, feedback, item, openDialog, part, refresh, showProgress } from './components.js';
import { saveCopy } from './own-copy.js';
import { call, fetchFile, fetchReader } from './session.js';
import { duration, language, size, t, time } from './text.js';
import { deliveryToSave } from './verdict.js';

/** @import { Key } from './text.js' */
/** @import { Overview, Period } from './types.js' */

/** Number of rows before the user asks for all. */
const ROWS_SHOWN = 7;
const READER_POLL_MS = 500;
let showsAll = false;

/** @param {Overview} overview */
export function deliveries(overview) {
  const { periods, orders, promises, suspended, leaving, recipients } = overview;
  const shown = showsAll ? periods : periods.slice(0, ROWS_SHOWN);
  const mayOrder = recipients.length > 0 && promises.length > 0 && !suspended && !leaving && !orders.running;
  const order = () => attempt(feedback('deliveries'), () => call('POST', 'orders'), { 429: 'orderLater' });
  const showAll = () => {
    showsAll = true;
    refresh();
  };
  const head = element('tr', {}, element('th', { scope: 'col' }, t('date')), element('th', { scope: 'col' }, t('state')),
    element('th', { scope: 'col', class: 'num' }, t('contents')), element('th', { scope: 'col' }, element('span', { class: 'hide' }, t('actions'))));
  const buttons = [
    mayOrder && !orders.again && button('order', order, { style: periods.length && !overview.needs_delivery ? undefined : 'main' }),
    shown.length < periods.length && button('showAll', showAll, { style: 'plain' }),
  ];
  return part('deliveries', 'deliveriesNote',
    periods.length > 0 && element('table', { class: 'periods' }, element('thead', {}, head), element('tbody', {}, shown.map((one, at) => row(overview, one, at)))),
    !periods.length && !orders.running && element('p', { class: 'quiet' }, t('noDeliveries')),
    orders.running && element('p', {}, status('running', t('making'))),
    orders.failed && element('p', {}, status('bad', t('orderFailed'))),
    feedback('deliveries'),
    buttons.some(Boolean) && element('div', { class: 'row' }, buttons),
    mayOrder && orders.again && element('p', { class: 'quiet small' }, t('orderAgain', { time: time(orders.again) })));
}

/** Returns a text that changes if the section would look different for the same overview. */
export const deliveriesState = () => String(showsAll);

/**
 * @param {Overview} overview
 * @param {Period} period
 * @param {number} position
 */
function row(overview, period, position) {
  const { state, count, available, snapshot, rows, bytes, closed_to: closedTo } = period;
  const states = {
    confirmed: status('ok', t('received')), unconfirmed: status('ok', t('onTime')),
    late: status('warn', t('late')), missing: status('bad', t('missing', { count })),
  };
  const hasPlans = overview.periods.some((other) => other.plan !== period.plan);
  const notes = [hasPlans && period.plan, available && closedTo.length > 0 && t('closedTo', { count: closedTo.length, keys: closedTo.join(', ') })];
  const contents = [rows !== null && t('rows', { count: rows }), bytes !== null && size(bytes)].filter(Boolean).join(', ');
  const options = { id: snapshot ?? '', describedBy: `period-${position}` };
  const isMain = !overview.needs_delivery && !deliveryToSave(overview) && period === overview.periods.find((other) => other.available);
  const place = feedback('deliveries');
  return element('tr', {},
    element('th', { scope: 'row', id: options.describedBy }, element('time', { datetime: period.time }, time(period.time)),
      notes.map((note) => note && element('span', { class: 'note' }, note))),
    element('td', {}, states[state]),
    element('td', { class: 'num' }, snapshot && (available ? contents : element('span', { class: 'quiet' }, t('notKept')))),
    element('td', { class: 'act' }, available && [
      button('open', () => attempt(place, () => open(overview, period), DOWNLOAD_REASONS), { ...options, style: isMain ? 'main' : undefined }),
      button('save', () => saveCopy(place, period), options),
    ]));
}

/**
 * Downloads a delivery for the reader. The server does not count that as a copy.
 * @param {Overview} overview
 * @param {Period} period
 * @param {AbortController} cancel
 */
async function fetchDelivery({ tenant }, period, cancel) {
  const file = await fetchFile(`tenants/${tenant}/snapshots/${period.snapshot}/car`, showProgress(feedback('deliveries'), cancel));
  return new File([file], `${tenant}-${period.time.slice(0, 10)}-${period.snapshot?.slice(7, 15)}.car`);
}

/**
 * Opens the reader in another tab, and hands it the files. The user gives the key there.
 * @param {Overview} overview
 * @param {Period} period
 */
async function open(overview, period) {
  // A browser opens a window only during the click.
  const reader = window.open('reader');
  if (!reader) throw new Problem(t('blocked'));
  const cancel = new AbortController();
  const watch = setInterval(() => reader.closed && cancel.abort(), READER_POLL_MS);
  const isReady = new Promise((resolve, reject) => {
    /** @param {MessageEvent} event */
    const listen = ({ source, origin, data }) => source === reader && origin === location.origin && data?.type === 'souverain-reader-ready' && resolve(true);
    addEventListener('message', listen, { signal: cancel.signal });
    cancel.signal.addEventListener('abort', () => reject(cancel.signal.reason));
  });
  /** @param {string} path @param {string} name */
  const small = async (path, name) => new File([await fetchFile(path, { signal: cancel.signal })], name);
  try {
    const [snapshot, bundle, erasures] = await Promise.all([
      fetchDelivery(overview, period, cancel), small('log', 'log.car'), overview.has_erasures ? small('erasures', 'erasures.txt') : undefined, isReady,
    ]);
    reader.postMessage({ type: 'souverain-open', snapshot, bundle, erasures, logKey: overview.log_key, language }, location.origin);
    return element('p', {}, t('opened'));
  } catch (error) {
    reader.close();
    throw error;
  } finally {
    clearInterval(watch);
    cancel.abort();
  }
}

/** @param {Overview} overview */
export function promise({ promises, now }) {
  /** @param {Overview['promises'][0]} one */
  const describe = ({ plan, max_age_seconds: seconds, due, current, stale }) => element('p', {},
    promises.length > 1 ? t('promiseOfPlan', { plan, duration: duration(seconds) }) : t('promiseText', { duration: duration(seconds) }), ' ',
    current && status(stale ? 'bad' : 'ok', t('current', { time: time(current) })),
    !current && due && (due < now ? status('bad', t('promiseBroken', { time: time(due) })) : element('span', { class: 'quiet' }, t('nextDue', { time: time(due) }))));
  return promises.length > 0 && part('promise', 'promiseNote', ...promises.map(describe));
}

/**
 * Returns the section with the newest version of each file that a copy has beside its delivery.
 * @param {Overview} overview
 */
export function files({ tenant, log_key: logKey, has_erasures: hasErasures, leaving }) {
  /** @type {(label: Key, name: string, get: () => Blob | Promise<Blob>) => HTMLElement} */
  const saver = (label, name, get) => button(label, () => attempt(feedback('files'), async () => {
    download(await get(), name);
    return element('p', {}, t('savedFile', { name }));
  }));
  const statement = leaving?.statement;
  return part('files', 'filesNote', element('ul', { class: 'items' },
    item(t('reader'), t('readerText'), saver('saveReader', 'souverain-reader.html', fetchReader)),
    hasErasures && item(t('erasures'), t('erasuresText'), saver('saveErasures', `${tenant}-erasures.txt`, () => fetchFile('erasures'))),
    item(t('log'), t('logText'), saver('saveLog', `${tenant}-log.car`, () => fetchFile('log')),
      saver('saveLogKey', `${tenant}-log-key.txt`, () => new Blob([`${logKey}\n`]))),
    statement && item(t('statement'), t('statementText'), saver('saveStatement', `${tenant}-departure.txt`, () => new Blob([statement])))),
  feedback('files'));
}

/**
 * Asks a tenant that leaves whether it has its last deliveries.
 * @param {Overview} overview
 */
export function confirmLast({ unconfirmed }) {
  const submit = () => call('POST', 'saved', { snapshots: unconfirmed });
  openDialog({ title: 'lastTitle', content: [element('p', {}, t('lastText'))], action: 'lastConfirm', submit });
}
