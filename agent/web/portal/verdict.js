// Chooses the sentence at the top of the page.

import { age, t, time } from './text.js';

/** @import { Overview } from './types.js' */
/** @typedef {{title: string, text: string, kind?: 'bad' | 'warn'}} Verdict */

/** @param {(string | null)[]} times */
const earliest = (times) => times.filter((one) => one !== null).sort()[0];

/**
 * Returns the worst fact first.
 * @param {Overview} overview
 * @returns {Verdict}
 */
export function verdict(overview) {
  const { now, suspended, recipients, leaving, unconfirmed, promises, periods, orders } = overview;
  if (leaving?.keep_until) return { title: t('left'), text: t('leftText', { time: time(leaving.keep_until) }) };
  if (suspended) return { title: t('suspended'), text: t('suspendedText'), kind: 'warn' };
  if (leaving && unconfirmed.length) return { title: t('lastReady'), text: t('lastReadyText') };
  if (leaving) return { title: t('lastComing'), text: t('lastComingText') };
  if (!recipients.length) return { title: t('noKey'), text: t('noKeyText') };
  const due = earliest(promises.map((promise) => promise.due));
  if (due && due < now) return { title: t('overdue'), text: t('overdueText', { time: time(due) }), kind: 'bad' };
  const current = earliest(promises.map((promise) => promise.current));
  const stale = promises.find((promise) => promise.stale)?.current;
  if (stale) return { title: t('lagging'), text: t('laggingText', { time: time(stale) }), kind: 'bad' };
  if (orders.running) return { title: t('running'), text: t('runningText') };
  const planned = earliest(promises.map((promise) => promise.next_run));
  const newest = periods.find((period) => period.snapshot);
  if (!newest) {
    const promised = due ? t('firstDue', { time: time(due) }) : t(promises.length ? 'firstSoon' : 'noPlan');
    return { title: t('keyReady'), text: planned ? t('firstPlanned', { time: time(planned) }) : promised };
  }
  if (overview.needs_delivery) return { title: t('needsDelivery'), text: t('needsDeliveryText'), kind: 'warn' };
  const count = periods.reduce((sum, period) => sum + (['late', 'missing'].includes(period.state) ? period.count : 0), 0);
  const promised = due ? t('nextDue', { time: time(due) }) : t('noPlan');
  const text = [count ? t('someMissed', { count }) : t('noneMissed'), planned ? t('nextPlanned', { time: time(planned) }) : promised];
  if (current) text[1] = t('current', { time: time(current) });
  const warning = copyWarning(overview);
  if (overview.may_lack_data && warning) return { ...warning, text: [warning.text, t('incomplete'), t('incompleteText')].join(' ') };
  if (overview.may_lack_data) return { title: t('incomplete'), text: t('incompleteText'), kind: 'warn' };
  if (warning) return count ? { ...warning, text: `${warning.text} ${text[0]}` } : warning;
  return { title: t('delivered', { age: age(newest.time, now) }), text: text.join(' ') };
}

/**
 * Says that the tenant has no copy, or an old one.
 * @param {Overview} overview
 * @returns {Verdict | undefined}
 */
export function copyWarning({ copy, unsaved, periods, now }) {
  if (!unsaved.length) return undefined;
  const hasPlans = periods.some((period) => period.plan !== unsaved[0]);
  const parts = hasPlans ? ` ${t('unsavedPlans', { plans: unsaved.join(', ') })}` : '';
  if (!copy) return { title: t('noCopy'), text: t('noCopyText') + parts, kind: 'warn' };
  return { title: t('oldCopy', { age: age(copy, now) }), text: t('oldCopyText') + parts, kind: 'warn' };
}

/**
 * Returns the delivery that the main button saves: the newest one of a plan without a recent copy, or else a last one.
 * @param {Overview} overview
 */
export function deliveryToSave({ periods, unsaved, unconfirmed }) {
  const kept = periods.filter((period) => period.available);
  const last = unconfirmed.length === 1 ? kept.find((period) => period.snapshot === unconfirmed[0]) : undefined;
  return kept.find((period) => unsaved.includes(period.plan)) ?? last;
}
