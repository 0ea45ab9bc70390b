// Puts the states of the roster into words. The server decides them.

import { sentences, status } from '../components.js';
import { t } from '../text.js';

/**
 * Parts of the answers of the API.
 * @typedef {{error: string, hint: string?}} Failure
 * @typedef {'confirmed' | 'unconfirmed' | 'late' | 'missing'} PeriodState
 * @typedef {{id: string, plan: string, state: PeriodState, time: string, received: string?, snapshot: string?}} Period
 * @typedef {{name: string, id: string?, has_key: boolean, state: string, severity: string, cause: string?, plan: string?, failure: Failure?,
 *   delivered: string?, current: string?, received: string?, pending: number, running: boolean, periods: Period[]}} Entry
 * @typedef {{cause: string, plan: string?, severity: string, tenants: number, failure: Failure}} Cause
 * @typedef {{tenants: number, healthy: boolean, states: Record<string, number>, causes: Cause[], pending: number, plans: string[],
 *   running: boolean, notes: string[]}} Summary
 */

/** Returns the shape and the word of each state, worst first. @returns {Record<string, [string, string]>} */
export const tenantStates = () => ({
  stopped: ['bad', t('Stopped')], failed: ['bad', t('Failed')], overdue: ['bad', t('Overdue')], no_key: ['warn', t('No key yet')],
  not_fetched: ['none', t('Not fetched')], waiting: ['none', t('No delivery yet')], suspended: ['none', t('Is suspended')],
  delivered: ['ok', t('Delivery is ready')], holds: ['ok', t('Holds the newest')], left: ['none', t('Has left')],
});

/** @returns {Record<PeriodState, [string, string]>} */
export const periodStates = () => ({
  confirmed: ['ok', t('Confirmed')], unconfirmed: ['none', t('No receipt')], late: ['warn', t('Late')], missing: ['bad', t('Missing')],
});

/** @param {Entry} entry */
export const showState = ({ state }) => status(...tenantStates()[state]);

/** Returns the sentences about tenants that get no deliveries, or an empty text. @param {Summary} summary */
export function problems({ healthy, states: { stopped, failed, overdue, no_key: keyless } }) {
  const red = sentences(
    stopped && t('{n} tenant is stopped.|{n} tenants are stopped.', { n: stopped }),
    failed && t('The delivery to {n} tenant failed.|The deliveries to {n} tenants failed.', { n: failed }),
    overdue && t('The delivery to {n} tenant is overdue.|The deliveries to {n} tenants are overdue.', { n: overdue }));
  return sentences(
    red || (!healthy && t('Deliveries fail.')), keyless && t('{n} tenant has no key yet.|{n} tenants have no key yet.', { n: keyless }));
}
