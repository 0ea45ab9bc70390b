// Saves the tenant's own copy, in the portal or by the link of a reminder.

import { download, element, status } from '../common/dom.js';
import { DOWNLOAD_REASONS, attempt, button, feedback, showProgress, top } from './components.js';
import { fetchCopy, remembered } from './session.js';
import { t, time } from './text.js';
import { copyWarning, deliveryToSave, verdict } from './verdict.js';

/** @import { Offer, Overview, Period } from './types.js' */

/**
 * @param {HTMLElement} place
 * @param {Period} period
 */
export const saveCopy = (place, { snapshot }) => attempt(place, async () => {
  const file = await fetchCopy(snapshot ?? undefined, showProgress(place));
  download(file, file.name);
  return element('p', {}, t('savedCopy', { name: file.name }));
}, DOWNLOAD_REASONS);

/**
 * Returns the lines about the copy that follow the verdict.
 * @param {Overview} overview
 */
export function copyLines(overview) {
  const warning = copyWarning(overview);
  const { copy, last_download: last } = overview;
  const facts = [copy && t('copyOf', { time: time(copy) }), last && t('lastDownload', { time: time(last) })].filter(Boolean);
  return [
    warning && warning.title !== verdict(overview).title && element('p', {}, status('warn', warning.title)),
    facts.length > 0 && element('p', {}, facts.join(' ')),
    remembered().isOperator && element('p', {}, t('asOperator')),
  ];
}

/**
 * Returns the main button, if the tenant should save a delivery.
 * @param {Overview} overview
 */
export function saveButton(overview) {
  const period = deliveryToSave(overview);
  return period && button('saveCopy', () => saveCopy(feedback('copy'), period), { style: 'main' });
}

/**
 * Returns the page of a download link. It downloads only after a click, because mail scanners open links.
 * @param {Offer} offer
 * @param {File | undefined} saved the file, once the link is used up
 * @param {(file: File) => void} onSaved
 */
export function offerPage(offer, saved, onSaved) {
  const part = offer.plan && element('p', {}, t('offerPart', { plan: offer.plan }));
  if (saved) {
    return top(t('offerDone'), element('p', {}, t('savedCopy', { name: saved.name })), part, element('p', {}, t('offerUsed')),
      element('div', { class: 'row' }, button('saveAgain', () => download(saved, saved.name))));
  }
  const place = feedback('copy');
  const save = () => attempt(place, async () => {
    const file = await fetchCopy(undefined, showProgress(place));
    onSaved(file);
    download(file, file.name);
  }, { 409: 'failed', 410: 'interrupted' });
  return top(t('offer'), element('p', {}, t('offerText', { time: time(offer.time), expires: time(offer.expires) })), part,
    element('p', {}, t('offerRetry')), element('div', { class: 'row' }, button('saveCopy', save, { style: 'main' })), place);
}
