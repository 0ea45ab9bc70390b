// The top of the page: what to do next, or what is proven.

import { element, fill, status } from '../../common/dom.js';
import { lasting, longTime, say } from '../text.js';
import { faultsView, shownChoice } from './deliveries.js';
import { erasureNotes } from './erasures.js';
import { sourceRemarks } from './omissions.js';
import { button, jump, notesView, problemView, Progress, watch } from './parts.js';

/** @import { Session } from '../session.js' */
/** @import { Word } from '../text.js' */
/** @import { Summary } from '../types.js' */
/** @import { Saves } from './saves.js' */

/**
 * @param {Session} session
 * @param {Saves} saves
 */
export function verdictView(session, saves) {
  const [title, sentence] = [element('h1', { tabindex: -1 }), element('p', { class: 'proven', role: 'status' })];
  const [alert, notes] = [element('div', { class: 'stack', role: 'alert' }), element('div', { class: 'stack remarks' })];
  const check = button(lasting('checkAll'), () => session.checkAll());
  const progress = new Progress();
  const showProgress = () => {
    const step = [...session.opening, session.lists, session.check].find(({ running }) => running);
    if (step) progress.show(say(step.label), () => step.cancel(), step.progress);
    else progress.hide();
  };
  session.addEventListener('progress', showProgress);
  watch(session, () => {
    const summary = session.unlock.result;
    const [heading, line] = summary ? openWords(session, summary) : [say(nextStep(session)), say('startNote')];
    title.textContent = heading;
    if (sentence.textContent !== line) sentence.textContent = line;
    check.hidden = !summary || session.check.running || session.check.result !== undefined;
    showProgress();
  });
  const { place, unlock, erasures, proof } = session;
  const alerted = () => [problemOf(session), session.check.result?.damaged || 0, erasures.result?.refusal, place.result, unlock.result];
  watch(session, () => fill(alert, alertView(session), faultsView(session)), alerted);
  const remarked = () => [unlock.result, erasures.result, proof.result, proof.problem, session.lists.result, session.listDoubt];
  watch(session, () => fill(notes, remarks(session)), remarked);
  watch(session, () => session.unlock.result && title.focus(), () => [session.unlock.result]);
  const top = element('div', { class: 'top' }, element('div', {}, title, sentence), element('div', { class: 'row' }, check, saves.allButtons()));
  return element('div', { class: 'verdict stack' }, top, shownChoice(session), alert, notes, progress.node);
}

/**
 * @param {Session} session
 * @returns {Word}
 */
function nextStep(session) {
  const { sources, keyFiles, passphrase } = session.inputs;
  if (problemOf(session)) return 'notOpen';
  const need = (session.keys.problem ?? session.unlock.problem)?.code;
  if (need === 'needs-key' || need === 'needs-passphrase' || need === 'needs-capsule') return need;
  if (sources) return 'opening';
  return keyFiles || passphrase ? 'needs-snapshot' : 'start';
}

/**
 * Returns the heading, and the one sentence that says what is proven.
 * @param {Session} session
 * @param {Summary} summary
 */
function openWords({ check, damage, proof }, { created }) {
  const values = { time: longTime(created), count: check.result?.blocks ?? 0 };
  const signed = proof.result?.signer.status === 'signed';
  if (damage) return [say('isDamaged', values), say('provenDamaged')];
  if (check.result) return [say('isIntact', values), say(signed ? 'provenAllSigned' : 'provenAll', values)];
  return [say('isOpen', values), say(signed ? 'provenShownSigned' : 'provenShown')];
}

/**
 * Returns the first problem that is more than a missing input.
 * @param {Session} session
 */
function problemOf({ refusal, opening, check, damage }) {
  const problems = [refusal, ...opening.map((step) => step.problem), check.problem?.code === 'cancelled' ? undefined : check.problem];
  return [...problems, damage].find((problem) => problem && !problem.code.startsWith('needs-'));
}

/** @param {Session} session */
function alertView(session) {
  const [problem, refusal, verification] = [problemOf(session), session.erasures.result?.refusal, session.check.result];
  const ignore = () => button(say('ignoreErasures'), () => session.give({ ignoreErasures: true }));
  const retry = () => button(say('retry'), () => session.give({ ignoreErasures: false }));
  const parts = verification?.damaged ? notesView(verification.damage.map(({ part }) => part), verification.damaged) : undefined;
  return [
    problem && (session.erasures.problem ? problemView(problem, retry(), ignore()) : problemView(problem)),
    parts && element('details', {}, element('summary', {}, say('damagedParts', { count: verification?.damaged ?? 0 })), parts),
    refusal && problemView(refusal, ignore()),
  ];
}

/** @param {Session} session */
function remarks(session) {
  const { unlock: { result: summary }, proof } = session;
  if (!summary) return [];
  const { warnings: { length: count }, withheld } = sourceRemarks(summary.sources);
  const unsigned = proof.problem || (proof.result && proof.result.signer.status !== 'signed');
  return [
    summary.sources.some(({ masked }) => masked) && element('p', {}, status('warn', say('isMasked')), ' ', say('maskedNote')),
    unsigned && element('p', {}, status('bad', say('notSigned')), ' ', jump('seeWhy', 'signature')),
    !unsigned && proof.result?.enclosedKey && element('p', {}, status('none', say('enclosedKey')), ' ', jump('useOwnKey', 'signature')),
    count > 0 && element('p', {}, status('warn', say('hasWarnings', { count })), ' ', jump('showWarnings', 'warnings')),
    withheld.length > 0 && element('p', {}, say('hasWithheld'), ' ', jump('showWithheld', 'withheld')),
    ...erasureNotes(session),
  ];
}
