// Saves files, tables and archives, and shows the state of each save at the bottom of the window.

import { element, fill, status } from '../../common/dom.js';
import { toProblem } from '../calls.js';
import { isDamage } from '../session.js';
import { downloadSink, pickedSink } from '../sinks.js';
import { inEachLanguage, say, size } from '../text.js';
import { button, problemView, Progress } from './parts.js';

/** @import { Child } from '../../common/dom.js' */
/** @import { Context, Problem } from '../calls.js' */
/** @import { Session } from '../session.js' */
/** @import { Sink } from '../sinks.js' */
/** @import { SaveRequest } from '../types.js' */

/** A larger result goes straight to the disk, in browsers that can ask for a place. */
const DOWNLOAD_BYTES_MAX = 256 << 20;

export class Saves {
  node = element('section', { class: 'saves' });
  /** @type {Set<AbortController>} */
  #running = new Set();
  #result = element('div', { class: 'top', role: 'status' });
  /** @type {(() => Child | Child[]) | undefined} */
  #outcome;
  #session;

  /** @param {Session} session */
  constructor(session) {
    this.#session = session;
    this.node.append(this.#result);
    // A save must not continue with another snapshot, or with other erasures.
    session.addEventListener('change', () => {
      if (session.erasures.result) return;
      for (const controller of this.#running) controller.abort();
      this.#show(undefined);
    });
    addEventListener('beforeunload', (event) => this.#running.size > 0 && event.preventDefault());
    inEachLanguage(() => {
      this.node.ariaLabel = say('saves');
      this.#show(this.#outcome);
    });
  }

  /**
   * @param {SaveRequest} request
   * @param {boolean} mayAsk false to use an ordinary download for any size
   */
  async start(request, mayAsk = true) {
    const { worker } = this.#session;
    const [controller, progress] = [new AbortController(), new Progress()];
    this.#running.add(controller);
    this.node.append(progress.node);
    this.#show(undefined);
    let id, sink;
    try {
      const file = await worker.call('startSave', request);
      id = file.id;
      const picked = mayAsk && file.bytes > DOWNLOAD_BYTES_MAX ? await pickedSink(file) : undefined;
      const { name } = (sink = picked ?? downloadSink(file));
      /** @param {number[]} amounts */
      const onProgress = (...amounts) => progress.show(say('saving', { name }), () => controller.abort(), amounts);
      onProgress(0, 0);
      const bytes = await this.#copy(id, sink, { signal: controller.signal, onProgress });
      const damaged = await worker.call('endSave', id);
      await sink.close();
      this.#show(() => [
        status('ok', say(picked ? 'saved' : 'downloaded', { name, size: size(bytes) })),
        damaged > 0 && element('p', {}, status('warn', say('savedPart'))),
        !picked && element('p', { class: 'quiet small' }, say('downloadNote')),
      ]);
    } catch (error) {
      if (id !== undefined) worker.call('endSave', id);
      await sink?.discard();
      this.#fail(request, toProblem(error));
    } finally {
      this.#running.delete(controller);
      progress.node.remove();
    }
  }

  /**
   * Writes each chunk while the worker makes the next one, and returns the number of bytes.
   * @param {number} id
   * @param {Sink} sink
   * @param {Context} context
   */
  async #copy(id, sink, context) {
    const next = () => this.#session.worker.call('nextChunk', id, context);
    let bytes = 0;
    for (let chunk = await next(); chunk;) {
      context.signal.throwIfAborted();
      bytes += chunk.byteLength;
      [chunk] = await Promise.all([next(), sink.write(chunk)]);
    }
    return bytes;
  }

  /**
   * @param {SaveRequest} request
   * @param {Problem} problem
   */
  #fail(request, problem) {
    const { code } = problem;
    const salvage = isDamage(code) && request.what !== 'file' && !request.partial;
    this.#session.noteDamage(problem);
    this.#show(() => [
      code !== 'cancelled' && code !== 'no-place' && problemView(problem),
      element('p', { class: 'row' }, say('notSaved'),
        salvage && button(say('saveIntact'), () => this.start({ ...request, partial: true })),
        code === 'no-place' && button(say('saveDownload'), () => this.start(request, false))),
    ]);
  }

  /** @param {(() => Child | Child[]) | undefined} outcome */
  #show(outcome) {
    this.#outcome = outcome;
    fill(this.#result, outcome && [element('div', {}, outcome()), button(say('close'), () => this.#show(undefined), { class: 'plain' })]);
  }
}
