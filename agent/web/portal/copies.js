// Ways to get each delivery without this page: a bucket, and a node with a ticket.

import { copyable, download, element } from '../common/dom.js';
import { attempt, button, feedback, field, item, openDialog, part } from './components.js';
import { nodeLine, systemsFor, TICKET_FILE } from './node-line.js';
import { call } from './session.js';
import { t, time } from './text.js';

/** @import { System } from './node-line.js' */
/** @import { Overview } from './types.js' */

/** @param {Overview} overview */
export function copies(overview) {
  const { bucket, bucket_endpoints: endpoints, suspended, leaving } = overview;
  const maySet = endpoints.length > 0 && !suspended && !leaving;
  const ticket = () => attempt(feedback('copies'), async () => showTicket(overview, await call('POST', 'tickets')), { 409: 'noTicket' });
  const text = bucket ? t('bucketSet', { bucket: bucket.bucket, endpoint: bucket.endpoint ?? '' }) : t(endpoints.length ? 'bucketText' : 'noEndpoints');
  return part('copies', 'copiesNote', element('ul', { class: 'items' },
    (bucket || !leaving) && item(t('bucket'), text,
      maySet && button(bucket ? 'changeBucket' : 'nameBucket', () => nameBucket(overview)), bucket && button('removeBucket', () => removeBucket(overview))),
    item(t('node'), t('nodeText'), !suspended && button('getTicket', ticket))),
  feedback('copies'));
}

/**
 * @param {Overview} overview
 * @param {{ticket: string, expires: string}} issued
 */
function showTicket({ recipients }, { ticket, expires }) {
  const words = { copy: t('copy'), copied: t('copied') };
  const save = () => download(new Blob([`${ticket}\n`]), TICKET_FILE);
  const [own, ...others] = systemsFor(navigator.userAgent);
  const line = (/** @type {System} */ system) => (
    element('div', { class: 'stack' }, element('p', {}, t(system)), copyable(nodeLine(system, recipients.length > 0), words)));
  /** @type {(title: string, ...content: (HTMLElement | false)[]) => HTMLElement} */
  const step = (title, ...content) => element('li', { class: 'stack' }, element('h3', {}, title), content);
  const steps = element('ol', { class: 'steps' },
    step(t('ticketSave'), element('div', {}, button('saveTicket', save, { style: 'main' })),
      element('details', {}, element('summary', {}, t('showTicket')), copyable(ticket, words))),
    step(t('ticketSubscribe'), line(own), recipients.length > 0 && element('p', { class: 'quiet' }, t('ticketIdentity')),
      element('p', { class: 'quiet' }, t('ticketRun')), element('details', {}, element('summary', {}, t('otherSystems')), others.map(line))));
  openDialog({ title: 'ticket', content: [element('p', {}, t('ticketText', { time: time(expires) })), steps], cancel: 'close' });
}

/** @param {Overview} overview */
function nameBucket({ tenant, bucket, bucket_endpoints: endpoints }) {
  const input = (attributes = {}) => element('input', { required: true, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes });
  const endpoint = element('select', {}, endpoints.map((url) => element('option', { selected: url === bucket?.endpoint }, url)));
  const [name, region] = [input({ value: bucket?.bucket }), input({ required: false })];
  const [keyId, secret] = [input(), input({ type: 'password' })];
  async function submit() {
    const address = `s3://${name.value.trim().replace(/^s3:\/\//, '')}`;
    const key = { key_id: keyId.value.trim(), secret: secret.value.trim() };
    await call('PUT', `tenants/${tenant}/bucket`, { bucket: address, endpoint: endpoint.value, region: region.value.trim() || undefined, ...key });
  }
  const fields = [field('provider', endpoint), field('bucketName', name), field('region', region), field('keyId', keyId), field('secretKey', secret)];
  const content = [element('p', {}, t('bucketHelp')), ...fields];
  openDialog({ title: 'nameBucket', content, action: 'useBucket', submit, reasons: { 422: 'badBucket', 503: 'badBucket' } });
}

/** @param {Overview} overview */
function removeBucket({ tenant, bucket }) {
  const content = [element('p', {}, t('removeBucketText', { bucket: bucket?.bucket ?? '' }))];
  openDialog({ title: 'removeBucket', content, action: 'removeBucket', cancel: 'keepBucket', submit: () => call('DELETE', `tenants/${tenant}/bucket`) });
}
