// Follows a job to its end, and shows its progress.

import { path, read } from './api.js';
import { warning } from './components.js';
import { h } from './patch.js';
import { duration, size, t } from './text.js';

/**
 * Parts of a job of the API.
 * @typedef {{step: string, bytes: number, total: number?, seconds: number}} Progress
 * @typedef {{id: string, state: string, reason: string?, finished: string?, progress: Progress?, failure: {error: string, hint: string?}?,
 *   results?: Record<string, any>[]}} Job
 */

const POLL_MS = 300;

/**
 * Returns the job when it has ended.
 * @param {Job} job
 * @param {(job: Job) => void} [observe]
 * @returns {Promise<Job>}
 */
export async function follow(job, observe) {
  while (!job.finished) {
    observe?.(job);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    job = await read(path`/jobs/${job.id}`);
  }
  return job;
}

/** Returns the job when it is done, and throws its failure otherwise. @type {typeof follow} */
export async function finish(job, observe) {
  const ended = await follow(job, observe);
  if (ended.state !== 'done') throw Object.assign(new Error(t('Cancelled')), ended.failure);
  return ended;
}

/** Shows the step of a job. `waiting` names the step until the job reports one. @param {Job} job @param {string} [waiting] */
export function jobProgress({ progress }, waiting = t('No progress reported yet')) {
  /** @type {Record<string, string>} */
  const steps = {
    exporting: t('Exporting'), verifying: t('Verifying'), copying: t('Copying'), pulling: t('Pulling'), pruning: t('Pruning'),
    masking: t('Masking'), archiving: t('Archiving'), reading: t('Reading'), writing: t('Writing'), checking: t('Checking'),
  };
  return progressBar(progress ? steps[progress.step] ?? progress.step : waiting, progress ?? {});
}

/** Shows an amount of bytes, with a bar if the total is known. @param {string} name @param {Partial<Progress>} progress */
export function progressBar(name, { bytes, total, seconds }) {
  const [done, all] = [bytes ?? 0, total ?? 0];
  const rate = seconds ? done / seconds : 0;
  return [
    h('div.row.amounts',
      h('span', { role: 'status' }, name),
      h('span.apart', all ? t('{done} of {total}', { done: size(done), total: size(all) }) : size(bytes)),
      rate > 0 && all > done && h('span.quiet',
        t('{n} %, {time} left at {rate}/s', { n: 100 * done / all, time: duration((all - done) / rate), rate: size(rate) }))),
    all > 0 && h('progress', { max: all, value: done, 'aria-label': name }),
  ];
}

/** Shows the warnings that a job printed. @param {Job} job */
export const jobWarnings = ({ results }) => results?.map((result) => warning(result.warning));
