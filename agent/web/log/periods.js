// Compares the deliveries of a log with its promises, by the section "Periods" of docs/delivery-protocol.md.

import { join, toHex } from '../common/verifier/bytes.js';
import { readHistory } from './history.js';

/**
 * @import { Delivery, History, Promised, Terms } from './history.js'
 * @import { Log, Period, Report } from './types.js'
 * @typedef {object} Running a promise between two entries
 * @property {Terms} terms
 * @property {number} base time of the last delivery, or of the first promise
 * @property {number} due end of the first period that has no line yet
 * @property {number} passes time at which the promise passes
 */

/** Maximum number of missing periods in a row that get a line each. */
const MISSING_LINES_MAX = 60;
/** Last second of the calendar of the program. */
const SECONDS_MAX = 253402207200;

/**
 * Returns the report of `souverain log deliveries`. Its times are whole seconds.
 * @param {Log} log
 * @param {{ until?: number }} [options] `until` takes the log as complete until this time, and not only until its last entry
 * @returns {Report}
 */
export function reportDeliveries(log, { until } = {}) {
  const history = readHistory(log);
  const complete = until ?? history.end;
  /** @type {Map<string, Timeline>} */
  const byPlan = new Map();
  for (const event of history.events) {
    const timeline = byPlan.get(event.plan) ?? new Timeline(event.plan, history.subscribers, log.witnessed);
    byPlan.set(event.plan, timeline);
    if (event.kind === 'promise') timeline.change(event);
    else timeline.deliver(event);
  }
  const timelines = [...byPlan.values()].sort((left, right) => (toHex(join(left.plan)) < toHex(join(right.plan)) ? -1 : 1));
  for (const timeline of timelines) timeline.missBefore(complete);
  const periods = timelines.flatMap((timeline) => timeline.periods);
  const count = (/** @type {Period['state']} */ state) => periods.reduce((sum, one) => sum + (one.state === state ? one.count : 0), 0);
  return {
    vkey: log.vkey,
    trusted: log.trusted,
    from: log.first,
    until: wholeSeconds(complete),
    subscribers: history.subscribers.map(({ fingerprint }) => fingerprint),
    confirmed: count('confirmed'),
    unconfirmed: count('unconfirmed'),
    late: count('late'),
    missing: count('missing'),
    left: history.left,
    promises: timelines.flatMap(({ plan, running }) => (running ? [{ plan, ...running.terms, due: wholeSeconds(running.passes) }] : [])),
    periods,
  };
}

/** Periods of one plan. */
class Timeline {
  /** @type {Running | null} */
  running = null;
  /** @type {Period[]} */
  periods = [];

  /**
   * @param {string} plan
   * @param {History['subscribers']} subscribers
   * @param {number} [witnessed]
   */
  constructor(plan, subscribers, witnessed) {
    this.plan = plan;
    this.subscribers = subscribers;
    this.witnessed = witnessed;
  }

  /** @param {Promised} promised */
  change({ terms, time }) {
    const old = this.running;
    if (old && terms?.maxAgeS === old.terms.maxAgeS && terms.intervalS === old.terms.intervalS) return;
    if (old && time > old.passes) {
      // No new promise excuses what was due before it.
      this.missBefore(time);
      this.running = terms && { ...start(terms, time), passes: old.passes };
    } else if (!old || !terms) {
      this.running = terms && start(terms, time);
    } else if (terms.maxAgeS >= old.terms.maxAgeS) {
      this.running = start(terms, old.base);
    } else {
      // A shorter promise counts from its own time.
      const shorter = start(terms, time);
      this.running = shorter.due < old.due ? shorter : { ...old, terms };
    }
  }

  /** @param {Delivery} delivery */
  deliver({ time, seq, root, receipt }) {
    this.missBefore(time - (this.running?.terms.intervalS ?? 0) * 500);
    const due = this.running?.due ?? Infinity;
    const isWitnessed = this.running !== null && this.witnessed !== undefined && this.witnessed <= due;
    const [inTime, byOthers] = /** @type {const} */ ([receipt ? 'confirmed' : 'unconfirmed', isWitnessed ? 'witness' : 'operator']);
    this.periods.push({
      plan: this.plan,
      state: time <= due ? inTime : 'late',
      due: this.running && wholeSeconds(due),
      count: 1,
      delivered: wholeSeconds(time),
      cid: root,
      entry: seq,
      received: receipt ? wholeSeconds(receipt.time) : null,
      receivedBy: this.subscribers.findLast(({ node }) => node === receipt?.node)?.fingerprint ?? null,
      timeBy: receipt && receipt.time <= due ? 'receipt' : byOthers,
    });
    this.running &&= start(this.running.terms, time);
  }

  /**
   * Adds the periods that were due before a time.
   * @param {number} time
   */
  missBefore(time) {
    const { running, plan } = this;
    if (!running) return;
    const interval = running.terms.intervalS * 1000;
    const missed = Math.ceil(Math.max(0, time - running.due) / interval);
    const count = missed > MISSING_LINES_MAX ? missed : 1;
    const nothing = { delivered: null, cid: null, entry: null, received: null, receivedBy: null };
    for (let line = 0; line < missed / count; line++) {
      this.periods.push({ plan, state: 'missing', due: wholeSeconds(running.due), count, ...nothing, timeBy: 'operator' });
      running.due += count * interval;
    }
  }
}

/**
 * @param {Terms} terms
 * @param {number} base
 * @returns {Running}
 */
function start(terms, base) {
  const due = base + terms.maxAgeS * 1000;
  return { terms, base, due, passes: due };
}

const wholeSeconds = (/** @type {number} */ time) => Math.min(Math.floor(time / 1000), SECONDS_MAX) * 1000;
