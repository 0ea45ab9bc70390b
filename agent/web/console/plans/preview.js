// Shows what a plan would export, before it is saved.

import { call, path } from '../api.js';
import { button, errorWithHint, sentences, status, table } from '../components.js';
import { h } from '../patch.js';
import { finish, jobProgress, jobWarnings } from '../jobs.js';
import { number, size, t } from '../text.js';

/**
 * Result of the job `preview`.
 * @typedef {{name: string, rows: number?, bytes: number?, share: string?}} Table
 * @typedef {{tenant: string, outcome: string, rows: number?, error: string?}} Recipient
 * @typedef {{bytes: number?, rows: number, tables: Table[], files: {name: string, bytes: number}[], file_count: number, left_out: number,
 *   excluded: string[], tenants: Recipient[]?, omitted: number}} Result
 * @typedef {import('../jobs.js').Job} Job
 */

export class Preview {
  /** The preview of the fields as they are now. @type {{job?: Job, error?: Error}?} */
  #attempt = null;
  #planOf;
  #redraw;

  /** @param {(fields: FormData) => Promise<{tenant: string, name: string, settings: object}>} planOf @param {() => void} redraw */
  constructor(planOf, redraw) {
    this.#planOf = planOf;
    this.#redraw = redraw;
  }

  button() {
    return button(t('Preview'), (/** @type {{target: {form: HTMLFormElement}}} */ { target }) => target.form.reportValidity() && this.#run(target.form));
  }

  /** Removes a preview that no longer matches the fields. */
  discard() {
    if (!this.#attempt) return;
    this.#attempt = null;
    this.#redraw();
  }

  /** @param {HTMLFormElement} form */
  async #run(form) {
    /** @type {{job?: Job, error?: Error}} */
    const attempt = (this.#attempt = {});
    const show = () => {
      if (attempt !== this.#attempt) return;
      this.#redraw();
      /** @type {HTMLElement?} */ (form.querySelector('.preview h3'))?.focus({ preventScroll: true });
      form.querySelector('.preview')?.scrollIntoView();
    };
    /** @param {Job} job */
    const observe = (job) => {
      // A job that nobody waits for would delay the runs of the tenant.
      if (attempt !== this.#attempt) call('POST', path`/jobs/${job.id}/cancel`).catch(() => {});
      attempt.job = job;
      this.#redraw();
    };
    show();
    try {
      const { tenant, name, settings } = await this.#planOf(new FormData(form));
      attempt.job = await finish(await call('POST', path`/tenants/${tenant}/jobs`, { command: 'preview', plan: name, settings }), observe);
    } catch (error) {
      attempt.error = /** @type {Error} */ (error);
    }
    show();
  }

  draw() {
    return this.#attempt && h('section.preview', { key: 'preview' }, h('h3', { tabindex: -1 }, t('What the plan exports')), outcome(this.#attempt));
  }
}

/** @param {{job?: Job, error?: Error}} attempt */
function outcome({ job, error }) {
  if (error) return h('div', { key: 'error', role: 'alert' }, errorWithHint(error));
  const result = /** @type {Result | undefined} */ (job?.finished ? job.results?.find(({ type }) => type === 'preview') : undefined);
  if (!job || !result) return h('div.progress', job ? jobProgress(job, t('Reading')) : h('p.quiet', t('Waiting for the server…')));
  return [h('p', { role: 'status' }, summary(result)), jobWarnings(job), contents(result)];
}

/** @param {Result} result */
function summary({ bytes, rows, file_count: files, left_out: leftOut, excluded, tenants }) {
  const n = tenants?.filter(({ outcome }) => outcome === 'would_deliver').length;
  return sentences(
    tenants ? t('A run would deliver to {n} tenant.|A run would deliver to {n} tenants.', { n }) : t('A run would export {size}.', { size: size(bytes) }),
    rows > 0 && t('The tables have {n} row.|The tables have {n} rows.', { n: rows }),
    files > 0 && t('There is {n} file or folder.|There are {n} files and folders.', { n: files }),
    excluded.length > 0 && t('These patterns are left out: {patterns}.', { patterns: excluded.join(', ') }),
    leftOut > 0 && t('{n} item is skipped.|{n} items are skipped.', { n: leftOut }),
    t('Nothing is saved yet.'));
}

/** @param {Result} result */
function contents({ tables, files, tenants, omitted }) {
  /** @type {Record<string, unknown>} */
  const shares = { own: t('Rows of the tenant'), shared: t('All rows'), needed: t('Rows that the tenant’s rows refer to'), withheld: t('No rows') };
  /** @type {Record<string, unknown>} */
  const outcomes = {
    would_deliver: status('ok', t('Gets a delivery')), no_key: status('warn', t('No key yet')), suspended: status('none', t('Is suspended')),
    left: status('none', t('Has left')), failed: status('bad', t('Failed')),
  };
  /** @param {{rows: number?}} item */
  const rows = (item) => item.rows !== null && number(item.rows);
  /** Columns that a plan for each tenant leaves empty. @type {[unknown, string, (one: Table) => unknown][]} */
  const sizes = [[t('Rows'), 'num.c-size', rows], [t('Size'), 'num.c-size', ({ bytes }) => size(bytes)]];
  return [
    tenants?.length ? table(tenants, [
      [t('Tenant'), 'name', (one) => one.tenant],
      [t('Result'), '', (one) => outcomes[one.outcome] ?? one.outcome],
      [t('Rows'), 'num', rows],
    ], { label: t('Tenants'), look: '', key: (one) => one.tenant, below: ({ error }) => error && errorWithHint({ error }) }) : null,
    tables.length > 0 && table(tables, [
      [t('Table'), 'name', ({ name, share }) => [name, share && h('span.sub', shares[share] ?? share)]],
      ...(tenants ? [] : sizes),
    ], { label: t('Tables'), look: '', key: (one) => String(tables.indexOf(one)) }),
    files.length > 0 && table(files, [
      [t('Files'), 'name', ({ name }) => name],
      [t('Size'), 'num.c-size', ({ bytes }) => size(bytes)],
    ], { label: t('Files'), look: '', key: (one) => String(files.indexOf(one)) }),
    omitted > 0 && h('p.quiet', t('{n} more line is not shown.|{n} more lines are not shown.', { n: omitted })),
  ];
}
