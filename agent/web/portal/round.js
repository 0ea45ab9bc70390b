// Checks that the log of the tenant is in the newest round, and shows the result.

import { fromBase64 } from '../common/verifier/bytes.js';
import { element, fill, status } from '../common/dom.js';
import { VerifyError, findInRound, verifyBundle } from '../log/index.js';
import { part } from './components.js';
import { call, fetchFile } from './session.js';
import { t, time } from './text.js';

/** @import { Inclusion, Log } from '../log/types.js' */
/** @import { Evidence, Overview } from './types.js' */
/** @typedef {Inclusion | { state: 'checking' | 'unchecked' } | { state: 'failed', reason: string }} Result */

/** Shape, title and text of each result but a success. */
const SENTENCES = /** @type {const} */ ({
  checking: ['running', 'roundChecking', 'roundText'],
  waiting: ['none', 'roundWaiting', 'roundText'],
  restored: ['warn', 'roundUnchecked', 'roundRestored'],
  unchecked: ['warn', 'roundUnchecked', 'roundRetry'],
  failed: ['bad', 'roundFailed', 'roundFailedText'],
});

/** The check of one session. It fills its own elements, so that a result disturbs nothing else on the page. */
export class RoundCheck {
  /** Repeats a failure at the top of the page. */
  alarm = element('div', { class: 'feedback', role: 'status' });
  #view = element('div', { class: 'stack' });
  /** @type {Result} */
  #result = { state: 'checking' };
  /** @type {Log | undefined} */
  #log;
  /** The last evidence with a final result. */
  #checked = '';
  /** @type {Overview | undefined} */
  #wanted;
  #isRunning = false;

  section() {
    this.#draw();
    return part('round', 'roundNote', this.#view);
  }

  /**
   * Checks again, after any check that still runs.
   * @param {Overview} overview
   */
  async update(overview) {
    this.#wanted = overview;
    if (this.#isRunning) return;
    this.#isRunning = true;
    while (this.#wanted) {
      const key = this.#wanted.log_key;
      this.#wanted = undefined;
      const before = JSON.stringify(this.#result);
      await this.#check(key);
      if (JSON.stringify(this.#result) !== before) this.#draw();
    }
    this.#isRunning = false;
  }

  /** @param {string} key */
  async #check(key) {
    try {
      const evidence = await call('GET', 'round');
      if (JSON.stringify(evidence) === this.#checked) return;
      this.#checked = JSON.stringify(evidence);
      this.#result = await this.#verify(evidence, key);
    } catch (error) {
      this.#checked = '';
      this.#log = undefined;
      const isFalse = error instanceof VerifyError && ['invalid', 'forked', 'other-log'].includes(error.code);
      if (isFalse) this.#result = { state: 'failed', reason: error.message };
      else if (this.#result.state !== 'failed') this.#result = { state: 'unchecked' };
    }
  }

  /**
   * @param {Evidence} evidence
   * @param {string} key
   * @returns {Promise<Result>}
   */
  async #verify({ proof, bundle, behind, log_size: size, excerpt }, key) {
    if (bundle === null) return { state: 'waiting' };
    const evidence = { rounds: await verifyBundle(fromBase64(bundle)), proof: proof === null ? undefined : fromBase64(proof), behind };
    if (excerpt) {
      const [end, join] = await Promise.all([excerpt.end, excerpt.join].map((text) => verifyBundle(fromBase64(text), { key })));
      return findInRound(end, { ...evidence, earlier: join.entries });
    }
    if (this.#log?.size !== size) this.#log = await verifyBundle(new Uint8Array(await (await fetchFile('log')).arrayBuffer()), { key });
    return findInRound(this.#log, evidence);
  }

  #draw() {
    fill(this.alarm, this.#result.state === 'failed' && status('bad', t('roundAlarm')));
    fill(this.#view, describe(this.#result));
  }
}

/** @param {Result} result */
function describe(result) {
  const quiet = (/** @type {string} */ text) => element('p', { class: 'quiet' }, text);
  if (result.state !== 'included') {
    const [shape, title, text] = SENTENCES[result.state];
    return [element('p', {}, status(shape, t(title))), quiet(t(text)), result.state === 'failed' && element('p', { class: 'mono', lang: 'en' }, result.reason)];
  }
  return [
    element('p', {}, status('ok', t('roundIncluded', { round: String(result.round), time: time(result.time) }))),
    result.later > 0 && element('p', {}, status('none', t('roundLater', { count: result.later }))),
    ...(result.fresh ?? []).map(({ plan, currentMs }) => element('p', {}, t('roundCurrent', { plan, time: time(currentMs) }))),
    result.isPartial && element('p', {}, status('none', t('roundLong'))),
    quiet(t('roundText')),
    element('details', {}, element('summary', {}, t('roundCompare')),
      quiet(t('roundKey')), element('code', {}, result.key), quiet(t('roundLabel')), element('code', {}, result.label)),
  ];
}
