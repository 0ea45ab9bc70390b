// The section that says what changed between two deliveries.

import { countListed } from '../../changes/limits.js';
import { Wording } from '../../changes/wording.js';
import { element, fill, status } from '../../common/dom.js';
import { Step } from '../session.js';
import { currentLanguage, say, time } from '../text.js';
import { PAGE_LINES, findingView } from './finding.js';
import { otherDeliveryView } from './inputs.js';
import { button, notesView, part, problemView, Progress, watch } from './parts.js';

/** @import { Overview } from '../../changes/types.js' */
/** @import { Session } from '../session.js' */
/** @import { Saves } from './saves.js' */

/** Lines that are shown without a click. */
const OPEN_LINES_MAX = 40;

/**
 * @param {Session} session
 * @param {Saves} saves
 */
export function changesView(session, saves) {
  const events = new EventTarget();
  /** @type {Step<Overview>} */
  const step = new Step('diff-running', events);
  const progress = new Progress();
  const content = element('div', { class: 'stack' });
  let pages = new AbortController();
  /** @type {unknown} */
  let comparedWith;

  function start() {
    step.reset();
    if (session.mayCompare) step.start((context) => session.worker.call('findChanges', null, context));
    draw();
  }

  function drawProgress() {
    if (step.running) progress.show(say(step.label), () => step.cancel(), step.progress);
    else progress.hide();
  }

  function draw() {
    pages.abort();
    pages = new AbortController();
    drawProgress();
    const retry = button(say('retry'), start);
    if (step.result) fill(content, overviewView(step.result, { session, saves, signal: pages.signal }));
    else if (step.problem?.code === 'cancelled') fill(content, element('p', { class: 'row' }, say('diff-stopped'), retry));
    else if (step.problem) fill(content, problemView(step.problem, retry));
    else fill(content, !session.otherRoot && element('p', { class: 'quiet' }, say('diff-hint')));
  }

  events.addEventListener('change', draw);
  events.addEventListener('progress', drawProgress);
  watch(session, () => {
    const isNew = comparedWith !== session.other.result;
    comparedWith = session.other.result;
    if (isNew) start();
    else draw();
  }, () => [session.other.result, session.otherRoot]);
  return part('changes', undefined, otherDeliveryView(session), progress.node, content);
}

/**
 * @param {Overview} overview
 * @param {{session: Session, saves: Saves, signal: AbortSignal}} context
 */
function overviewView(overview, { session, saves, signal }) {
  const words = new Wording(currentLanguage());
  const { older, newer } = session.comparedSummaries ?? {};
  const period = older && newer && say('diff-period', { older: time(older.created), newer: time(newer.created) });
  const verdict = element('div', { role: 'status' }, element('h3', {}, words.verdict(overview)), element('p', { class: 'quiet' }, period));
  const save = overview.findings.length > 0 && button(say('diff-save'), () => saves.start({ what: 'changes' }));
  let lines = 0;
  const findings = overview.findings.map((finding, index) => {
    const isOpen = lines < OPEN_LINES_MAX;
    lines += Math.min(countListed(finding), PAGE_LINES);
    return findingView(finding, isOpen, (page) => {
      return session.worker.call('pageOfChanges', { ...page, index, locale: words.language }, { signal });
    });
  });
  return [
    element('div', { class: 'top' }, verdict, element('div', { class: 'row' }, save)),
    ...words.warnings(overview).map((warning) => element('p', {}, status('warn', warning))),
    element('div', {}, findings),
    overview.sameTables > 0 && element('p', { class: 'quiet' }, say('diff-same', { count: overview.sameTables })),
    element('details', { class: 'quiet' }, element('summary', {}, say('diff-ignored')), notesView(words.ignored(overview))),
  ];
}
