// Work of a view, with its progress, its button to cancel, and its problem.

import { element, fill } from '../../common/dom.js';
import { toProblem } from '../calls.js';
import { say } from '../text.js';
import { button, problemView, Progress } from '../views/parts.js';

/** @import { Context } from '../calls.js' */
/** @import { Session } from '../session.js' */
/** @import { Word } from '../text.js' */

export class Loader {
  /** @type {AbortController | undefined} */
  #controller;
  #progress = new Progress();
  #failure = element('div', { role: 'status' });
  #session;
  nodes = [this.#progress.node, this.#failure];

  /** @param {Session} session */
  constructor(session) {
    this.#session = session;
  }

  stop() {
    this.#controller?.abort();
    this.#controller = undefined;
    this.#progress.hide();
    fill(this.#failure);
  }

  /**
   * Stops earlier work, and starts `work`.
   * @param {Word} label
   * @param {(context: Context) => Promise<void>} work
   * @param {() => void} [onFailure] is also called if the user cancels
   */
  async run(label, work, onFailure) {
    this.stop();
    const controller = new AbortController();
    this.#controller = controller;
    /** @param {number[]} amounts */
    const onProgress = (...amounts) => this.#progress.show(say(label), () => controller.abort(), amounts);
    onProgress(0, 0);
    const problem = await work({ signal: controller.signal, onProgress }).then(() => undefined, toProblem);
    if (controller !== this.#controller) return;
    this.#progress.hide();
    if (!problem) return;
    onFailure?.();
    const retry = button(say('retry'), () => this.run(label, work, onFailure));
    fill(this.#failure, problem.code === 'cancelled' ? element('p', { class: 'row' }, say('stopped'), retry) : problemView(problem, retry));
    this.#session.noteDamage(problem);
  }
}
