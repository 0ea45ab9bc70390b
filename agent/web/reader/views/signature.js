// The signer of the snapshot, and the report of deliveries.

import { element, fill, status } from '../../common/dom.js';
import { toProblem } from '../calls.js';
import { readLogKey } from '../recognise.js';
import { lasting, say, time } from '../text.js';
import { button, fileField, form, note, part, problemView, textField, watch } from './parts.js';

/** @import { Period, Report } from '../../log/types.js' */
/** @import { Session } from '../session.js' */

const PERIODS_AT_FIRST = 10;
const PERIODS_AT_ONCE = 500;
const SHAPES = /** @type {const} */ ({ confirmed: 'ok', unconfirmed: 'none', late: 'warn', missing: 'bad' });

/** @param {Session} session */
export function signatureView(session) {
  const { inputs, proof } = session;
  const key = textField('logKey', { class: 'mono' });
  const logKey = () => key.input.value.trim();
  const submit = () => logKey() !== inputs.logKey && session.give({ logKey: logKey() });
  key.input.addEventListener('change', submit);
  const bundle = fileField(session, {
    label: 'bundle',
    hint: 'bundleHint',
    chosen: () => inputs.bundle?.path ?? (session.place.result?.bundles.join(', ') || undefined),
    take: ([bundle]) => session.give({ bundle, logKey: logKey() }),
  });
  const [result, until, report] = [element('div', { role: 'status' }), element('p'), element('div', { class: 'stack' })];
  const deliveries = part('deliveries', until, report);
  watch(session, () => (key.input.value = inputs.logKey ?? ''), () => [inputs.logKey]);
  watch(session, () => {
    fill(result, signerView(session));
    const found = proof.result?.report;
    deliveries.hidden = !found?.periods.length && !found?.promises.length;
    fill(until, found && say('deliveriesNote', { time: time(found.until) }));
    fill(report, found && reportView(found));
  }, () => [proof.result, proof.problem, proof.running]);
  const keyForm = form(submit, 'inline', key.node, element('button', {}, lasting('checkSignature')));
  return element('div', {}, part('signature', note('signatureNote'), result, bundle, savedKeyField(session), keyForm), deliveries);
}

/**
 * Returns the input for the file in which the portal saves the log key.
 * @param {Session} session
 */
function savedKeyField(session) {
  /** @type {{name?: string, logKey?: string, problem?: import('../calls.js').Problem}} */
  let last = {};
  const alert = element('div');
  const field = fileField(session, {
    label: 'savedLogKey',
    hint: 'savedLogKeyHint',
    chosen: () => (last.logKey === session.inputs.logKey ? last.name : undefined),
    async take([{ path, file }]) {
      last = await readLogKey(file).then((logKey) => ({ name: path, logKey }), (error) => ({ problem: toProblem(error) }));
      session.give({ logKey: last.logKey });
    },
  });
  // A key that is typed or dropped later ends the problem with the file.
  session.addEventListener('change', () => {
    if (last.problem && last.logKey !== session.inputs.logKey) last = {};
  });
  watch(session, () => fill(alert, last.problem && element('div', { role: 'alert' }, problemView(last.problem))), () => [last]);
  return element('div', { class: 'stack' }, field, alert);
}

/** @param {Session} session */
function signerView({ proof: { result, problem, running } }) {
  if (problem) return problemView(problem);
  if (!result) return running ? status('running', say('checkingSignature')) : status('none', say('noSignature'));
  const { signer, origin, enclosedKey } = result;
  if (signer.status !== 'signed') return problemView({ code: `log-${signer.status}` });
  const sentence = say('signed', { time: time(signer.time), entry: signer.entry });
  const caveat = say(enclosedKey ? 'enclosedKeyNote' : 'signedNote');
  return [status('ok', sentence), element('p', { class: 'mono' }, enclosedKey ?? origin), element('p', { class: 'quiet' }, caveat)];
}

/** @param {Report} report */
function reportView({ confirmed, unconfirmed, late, missing, promises, periods, subscribers, from }) {
  const lines = [
    ...promises.map(({ plan, maxAgeS }) => say('promise', { plan, count: Math.round(maxAgeS / 36) / 100 })),
    subscribers.length > 0 && say('subscribers', { list: subscribers.join(', ') }),
    from > 0 && say('partialLog'),
  ];
  const waiting = [...periods].sort((a, b) => timeOf(b) - timeOf(a));
  const body = element('tbody');
  const more = button(say('showMore'), () => add(PERIODS_AT_ONCE));
  const add = (/** @type {number} */ count) => {
    body.append(...waiting.splice(0, count).map(periodRow));
    more.hidden = !waiting.length;
  };
  add(PERIODS_AT_FIRST);
  const head = element('tr', {}, /** @type {const} */ (['time', 'state', 'plan']).map((word) => element('th', {}, say(word))), element('th', { class: 'wide' }, say('timeBy')));
  const counts = element('p', {}, element('b', {}, say('deliveryCounts', { confirmed, unconfirmed, late, missing })));
  return [
    element('div', {}, counts, lines.map((line) => line && element('p', { class: 'quiet' }, line))),
    periods.length > 0 && element('table', {}, element('thead', {}, head), body),
    element('p', {}, more),
  ];
}

/** @param {Period} period */
const timeOf = ({ delivered, due }) => delivered ?? due ?? 0;

/** @param {Period} period */
function periodRow(period) {
  const { state, count, plan, timeBy } = period;
  const cells = [time(timeOf(period)), status(SHAPES[state], say(state, { count })), plan].map((cell) => element('td', {}, cell));
  return element('tr', {}, cells, element('td', { class: 'wide quiet' }, period.delivered !== null && say(timeBy)));
}
