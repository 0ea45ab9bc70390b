// Answers a request for access or portability with a link to a ZIP file.

import { openDialog } from '../actions.js';
import { call } from '../api.js';
import { button, command, part, sentences, warning } from '../components.js';
import { h } from '../patch.js';
import { choice, controls, text, withChanges } from '../forms.js';
import { finish, follow, jobWarnings } from '../jobs.js';
import { fullTime, t } from '../text.js';
import { choose } from '../view.js';
import { mismatch, personFields, personOf } from './person.js';

/**
 * @typedef {import('./person.js').Request} Request
 * @typedef {{request: Request, job: import('../jobs.js').Job, url: string, expires: string}} Exported
 */

/** @param {Request} request */
export function answerByExport(request) {
  const defaults = { format: 'csv', expires_in: '7d', portable: request.kind === 'portability' };
  const options = [
    choice('format', t('Tables as'), { choices: [['csv', 'CSV'], ['xlsx', 'Excel (xlsx)']] }),
    choice('language', t('Language'), { choices: [['', t('That of the person')], ['en', 'English'], ['fr', 'Français']] }),
    text('expires_in', t('Lifetime of the link'), { note: t('At most `30d`'), attributes: { required: true } }),
  ];
  openDialog({
    title: t('Answer request {id}', request),
    content: [
      h('p', defaults.portable ? t('The export has the data that the person provided.') : t('The export has all data about the person, without secrets.')),
      personFields(request), controls(options, defaults),
    ],
    accept: t('Export data'),
    async run(fields) {
      const { job, ...link } = await call('POST', '/requests/exports', { ...personOf(fields, request), ...withChanges(options, fields, defaults) });
      const ended = await follow(job);
      // An incomplete export has a download too, and its warnings say what is missing.
      choose({ answer: { request, ...link, job: ended.reason === 'incomplete' ? ended : await finish(ended) } });
    },
  });
}

/** @param {Exported} exported */
export function exportPart({ request, job, url, expires }) {
  const results = job.results ?? [];
  const rows = results.filter(({ type }) => type === 'subject_table').reduce((sum, table) => sum + table.rows, 0);
  const { files = 0, requests = [] } = results.find(({ type }) => type === 'subject_export') ?? {};
  return part({ title: t('Answer to request {id}', request) }, h('div.stack', { key: job.id },
    h('h3', { tabindex: -1, 'data-focus': true }, t('Copy this link now. It is not shown again.')),
    command([url], 'main'),
    warning(mismatch(request, { requests })), jobWarnings(job),
    h('p.quiet', sentences(
      t('The tables have {n} row.|The tables have {n} rows.', { n: rows }),
      files > 0 && t('There is {n} file.|There are {n} files.', { n: files }),
      t('Anyone with the link can download them until {time}. Read free text before you send it: it can be about others.', { time: fullTime(expires) }))),
    h('div.row', h('a.button', { href: url, download: true }, t('Download ZIP')), button(t('Hide link'), () => choose({ answer: null })))));
}
