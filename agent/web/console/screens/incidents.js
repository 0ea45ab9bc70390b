// Shows the open incidents on the overview.

import { age, errorWithHint, longTable, part, status } from '../components.js';
import { t } from '../text.js';

/**
 * @typedef {{id: string, kind: string, severity: string, began: string, tenant: string?, subject: string?,
 *   failure: {error: string, hint: string?}}} Incident
 */

/**
 * Lists the incidents. `isExplained` is true for those whose error the screen already shows.
 * @param {Incident[]} incidents
 * @param {(incident: Incident) => boolean} isExplained
 */
export function incidentPart(incidents, isExplained) {
  /** @type {Record<string, string>} */
  const kinds = {
    run_failed: t('Run failed'), run_missed: t('Run missed'), damage: t('Damaged'), low_disk_space: t('Low disk space'),
    log_conflict: t('Log conflict'), token_expires: t('Token expires'), invalid_settings: t('Unreadable settings'),
    agent_failed: t('Agent failed'), copy_failed: t('Copy failed'), delivery_missed: t('Delivery missed'),
    ticket_reused: t('Ticket used again'), delivery_stopped: t('Deliveries stopped'), delivery_smaller: t('Delivery has lost data'),
  };
  /** @param {Incident} incident */
  const below = (incident) => !isExplained(incident) && errorWithHint(incident.failure, { isWarning: incident.severity === 'warning' });
  return incidents.length > 0 && part({ title: t('Open incidents'), count: incidents.length }, longTable(incidents, [
    [t('Started'), 'num.c-age', (incident) => age(incident.began)],
    [t('Kind'), 'c-long', ({ kind, severity }) => status(severity === 'warning' ? 'warn' : 'bad', kinds[kind] ?? kind)],
    [t('Subject'), 'name', ({ tenant, subject }) => [tenant, subject].filter(Boolean).join('/') || t('this server')],
  ], { label: t('Open incidents'), key: (incident) => incident.id, below, indent: 1 }));
}
