// The choice among several deliveries, and the state of the one that is compared.

import { element, fill, status } from '../../common/dom.js';
import { explain, lasting, say, time } from '../text.js';
import { describeDoubt } from './erasures.js';
import { button, fileField, form, jump, notesView, problemView, Progress, textField, watch } from './parts.js';

/** @import { Session } from '../session.js' */
/** @import { Delivery, Fault, Lent } from '../types.js' */

const FAULTS_MAX = 3;

/**
 * Returns the names of the files or folders that the user has chosen, if any.
 * @param {Lent[]} files
 */
export const namesOf = (files = []) => [...new Set(files.map(({ path }) => path.split('/')[0]))].join(', ') || undefined;

/**
 * Returns the choice of the shown delivery.
 * @param {Session} session
 */
export function shownChoice(session) {
  const select = element('select', { id: 'whichSnapshot' });
  select.addEventListener('change', () => session.give({ root: select.value }));
  const label = element('label', { for: select.id });
  const field = element('div', { class: 'field' }, label, select);
  watch(session, () => {
    const located = session.place.result?.deliveries ?? [];
    const isCopy = located.every(({ kind }) => kind === 'copy');
    field.hidden = located.length < 2 || !(isCopy || session.root);
    label.textContent = say(isCopy ? 'whichSnapshot' : 'whichShown');
    fill(select, options(session.unlock.result?.deliveries ?? located, session.root));
  }, () => [session.place.result, session.unlock.result]);
  return field;
}

/**
 * Returns the problems of the files that the page cannot use while it has others.
 * @param {Session} session
 */
export function faultsView({ place, unlock }) {
  const unopened = unlock.result?.unopened ?? [];
  const faults = [...place.result?.faults ?? [], ...unopened];
  return [
    ...faults.slice(0, FAULTS_MAX).map(faultView),
    faults.length > FAULTS_MAX && element('p', {}, say('more', { count: faults.length - FAULTS_MAX })),
    unopened.length > 0 && element('p', {}, say('mayBeNewer'), ' ', jump('addFile', 'changes')),
  ];
}

/**
 * Returns the inputs for a second delivery, with all that the user must know about it.
 * @param {Session} session
 */
export function otherDeliveryView(session) {
  const { other } = session;
  const steps = [session.place, other, session.otherCheck, session.otherProof];
  let isAwaited = false;
  const file = fileField(session, {
    label: 'otherFile',
    hint: 'otherHint',
    multiple: true,
    chosen: () => session.delivery(session.otherRoot)?.name,
    take(files) {
      isAwaited = true;
      session.add(files);
    },
  });
  const notes = element('div', { class: 'stack', role: 'status' });
  const progress = new Progress();
  watch(session, () => {
    fill(notes, otherProblem(session), otherNotes(session));
    notes.hidden = !notes.hasChildNodes();
    if (other.running) progress.show(say(other.label), () => other.cancel());
    else progress.hide();
    // Opening moves the focus to the top of the page.
    if (isAwaited && (other.result || other.problem)) {
      isAwaited = false;
      file.querySelector('input')?.focus();
    }
  }, () => [session.refusal, ...steps.flatMap(({ result, problem, running }) => [result, problem, running])]);
  return element('div', { class: 'stack' }, file, otherChoice(session), notes, passphraseForm(session), progress.node);
}

/** @param {Session} session */
function otherChoice(session) {
  const select = element('select', { id: 'whichOther' });
  select.addEventListener('change', () => session.give({ otherRoot: select.value }));
  const field = element('div', { class: 'field' }, element('label', { for: select.id }, lasting('whichOther')), select);
  watch(session, () => {
    const others = session.unlock.result?.deliveries.filter(({ root }) => root !== session.root) ?? [];
    field.hidden = others.length < 2;
    fill(select, options(others, session.otherRoot));
  }, () => [session.unlock.result]);
  return field;
}

/** @param {Session} session */
function passphraseForm(session) {
  const { input, node } = textField('otherPassphrase', { type: 'password' });
  const submit = () => {
    session.give({ passphrase: input.value });
    input.value = '';
  };
  const view = form(submit, 'inline', node, element('button', {}, lasting('open')));
  watch(session, () => (view.hidden = !session.other.problem?.code.endsWith('-passphrase')));
  return view;
}

/** @param {Session} session */
function otherProblem(session) {
  const { other, otherRoot, refusal } = session;
  if (refusal && session.unlock.result) return problemView(refusal);
  if (other.problem?.code === 'cancelled') return element('p', {}, button(say('retry'), () => session.give({ otherRoot })));
  const problem = other.problem ?? other.result?.erased.refusal ?? session.otherDamage;
  return problem && faultView({ name: session.delivery(otherRoot)?.name ?? '', code: problem.code, message: problem.message });
}

/** @param {Session} session */
function otherNotes({ place, other, otherProof }) {
  if (place.result?.isRepeated) return [element('p', {}, say('sameExport'))];
  if (!other.result) return [];
  const { summary, erased: { changed, warnings } } = other.result;
  const values = { time: time(summary.created), count: changed };
  const isUnsigned = otherProof.problem || (otherProof.result && otherProof.result.signer.status !== 'signed');
  return [
    isUnsigned && element('p', {}, status('bad', say('otherNotSigned', values))),
    changed > 0 && element('p', {}, status('ok', say('otherErased', values))),
    warnings.length > 0 && element('div', {}, status('warn', say('otherDoubts', values)), notesView(warnings.map(describeDoubt))),
  ];
}

/** @param {Fault} fault */
function faultView({ name, code }) {
  const isNeed = code === 'needs-key' || code === 'needs-passphrase' || code === 'needs-capsule';
  const sentences = isNeed ? [say(code)] : explain(code);
  return element('div', { class: 'error' }, [name, ...sentences].map((line) => element('p', {}, line)));
}

/**
 * @param {Delivery[]} deliveries
 * @param {string | undefined} selected
 */
function options(deliveries, selected) {
  const hasDistinctNames = new Set(deliveries.map(({ name }) => name)).size === deliveries.length;
  return deliveries.map(({ root, name, since }) => {
    const title = hasDistinctNames ? name : root.slice('bafybei'.length).slice(0, 8);
    return element('option', { value: root, selected: root === selected }, since ? `${time(since)} · ${title}` : title);
  });
}
