// Answers a request for erasure: a dry run, a dialog with its result, and only then the erasure.

import { openDialog } from '../actions.js';
import { call } from '../api.js';
import { button, consequences, part, sentences, warning } from '../components.js';
import { h } from '../patch.js';
import { finish, follow, jobWarnings } from '../jobs.js';
import { t } from '../text.js';
import { choose } from '../view.js';
import { mismatch, personFields, personOf } from './person.js';

/**
 * @typedef {import('./person.js').Request} Request
 * @typedef {import('./person.js').Person} Person
 * @typedef {import('../jobs.js').Job} Job
 * @typedef {{found: boolean, erased: number, kept: number, files: number, requests: unknown[], tenants: string[]}} Totals
 */

const ERASING_ACTIONS = ['erase', 'delete', 'overwrite', 'overwrite_needed', 'unlink'];

/** @param {Person} person @param {boolean} isDryRun */
async function erase(person, isDryRun) {
  const job = await follow(await call('POST', '/requests/erasures', { ...person, dry_run: isDryRun }));
  // The result of an incomplete erasure says what is gone, and its warnings what remains.
  return totalsOf(job) ? job : finish(job);
}

/** @param {Job} job */
const totalsOf = ({ results }) => /** @type {Totals} */ (results?.find(({ type }) => ['subject_erased', 'subject_would_erase'].includes(type)));

/** @param {Request} request */
export function answerByErasure(request) {
  let isClosed = false;
  const dialog = openDialog({
    title: t('Answer request {id}', request),
    content: [h('p', t('A dry run first shows what would be erased. It changes nothing.')), personFields(request)],
    accept: t('Start dry run'),
    onclose: () => (isClosed = true),
    async run(fields) {
      const person = personOf(fields, request);
      const job = await erase(person, true);
      if (!totalsOf(job).found) {
        throw Object.assign(new Error(t('the databases have no data of this person')), { hint: t('check what you entered, or close the request') });
      }
      if (isClosed) return;
      dialog.close();
      confirm(request, person, job);
    },
  });
}

/** @param {Request} request @param {Person} person @param {Job} dryRun */
function confirm(request, person, dryRun) {
  const totals = totalsOf(dryRun);
  const steps = dryRun.results?.filter(({ type }) => type === 'erasure_step') ?? [];
  /** @param {boolean} isErased */
  const described = (isErased) => steps.filter(({ action }) => ERASING_ACTIONS.includes(action) === isErased).map(describe);
  const files = totals.files > 0 ? [t('{n} file of the person|{n} files of the person', { n: totals.files })] : [];
  openDialog({
    title: t('Erase {who}?', { who: typeof person.who === 'string' ? person.who : person.who.identifier }),
    content: [
      consequences([...described(true), ...files], [...described(false), t('Older snapshots. Their restores leave the person out.')]),
      jobWarnings(dryRun),
      h('p', t('Nobody can undo an erasure.')),
    ],
    accept: t('Erase person'),
    dismiss: t('Keep data'),
    look: 'danger',
    run: async () => choose({ answer: { request, job: await erase(person, false) } }),
  });
}

/** @param {Record<string, any>} step */
function describe({ table, rows: n, action, ground, until }) {
  /** @type {Record<string, string | false>} */
  const remarks = {
    overwrite: t('Overwritten.'),
    overwrite_needed: t('Overwritten, because remaining rows refer to the data.'),
    unlink: t('Data of others, which loses only the link to the person.'),
    keep: Boolean(ground) && t('Kept until {until}: {ground}', { until: until ?? '?', ground }),
    keep_overwritten: t('Already overwritten.'),
    keep_for_tenants: t('Other tenants still need the data.'),
    leave: t('Linked to the person, but may belong to others.'),
    leave_own: t('Only the person uses the data, but the map does not erase it.'),
    leave_outside: t('Outside this tenant.'),
  };
  return [t('{n} row of {table}|{n} rows of {table}', { n, table }), remarks[action] && h('span.sub', remarks[action])];
}

/** @param {{request: Request, job: Job}} erased */
export function erasurePart({ request, job }) {
  const totals = totalsOf(job);
  return part({ title: t('Answer to request {id}', request) }, h('div.stack', { key: job.id },
    h('h3', { tabindex: -1, 'data-focus': true }, t('{n} row is erased.|{n} rows are erased.', { n: totals.erased })),
    warning(mismatch(request, totals)), jobWarnings(job),
    h('p.quiet', sentences(
      totals.kept > 0 && t('{n} row is kept.|{n} rows are kept.', { n: totals.kept }),
      totals.files > 0 && t('{n} file is deleted.|{n} files are deleted.', { n: totals.files }),
      totals.tenants.length > 0 && t('These tenants are told: {tenants}.', { tenants: totals.tenants.join(', ') }),
      t('Tell the person what was erased, and what is kept.'))),
    button(t('Hide result'), () => choose({ answer: null }))));
}
