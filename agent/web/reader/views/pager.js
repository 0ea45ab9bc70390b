// Pages of rows or files, with a search that can be cancelled.

import { element, fill, status } from '../../common/dom.js';
import { toProblem } from '../calls.js';
import { lasting, say } from '../text.js';
import { button, problemView, Progress, searchField } from './parts.js';

/** @import { Cursor } from '../../snapshot/types.js' */
/** @import { Context, Problem } from '../calls.js' */
/** @import { Session } from '../session.js' */
/** @import { Word } from '../text.js' */
/** @import { Page, Query } from '../types.js' */

const TYPING_PAUSE_MS = 250;

/** @template {Page<unknown>} Result */
export class Pager {
  /** Cursor and number of earlier lines, for the current page and those before it. @type {{cursor?: Cursor, before: number}[]} */
  #trail = [{ before: 0 }];
  /** @type {Result | undefined} */
  #page;
  /** @type {Problem | undefined} */
  #problem;
  #search = '';
  #controller = new AbortController();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #progress = new Progress();
  #content = element('div', { class: 'stack' });
  #range = element('span', { class: 'quiet', role: 'status' });
  #previous = button(lasting('previous'), () => this.#load(this.#trail.slice(0, -1)));
  #next = button(lasting('next'), () => this.#load([...this.#trail, { cursor: this.#page?.next ?? undefined, before: this.#last() }]));
  #footer = element('div', { class: 'row pages' }, this.#range, this.#previous, this.#next);
  #session;
  #source;
  node = element('div', { class: 'stack' }, this.#progress.node, this.#content, this.#footer);

  /**
   * @param {Session} session
   * @param {{label: Word, empty: Word, read: (query: Query, context: Context) => Promise<Result>, draw: (page: Result) => Node}} source
   */
  constructor(session, source) {
    this.#session = session;
    this.#source = source;
    this.search = searchField(source.label, () => {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#load([{ before: 0 }], this.search.value), TYPING_PAUSE_MS);
    });
  }

  /** Stops reading, and shows nothing. */
  clear() {
    clearTimeout(this.#timer);
    this.#controller.abort();
    this.#controller = new AbortController();
    this.#progress.hide();
    this.#page = this.#problem = undefined;
    this.search.value = '';
    this.draw();
  }

  /** Shows the first page, without a search. */
  restart() {
    this.clear();
    this.#load([{ before: 0 }], '');
  }

  draw() {
    const [page, problem, before] = [this.#page, this.#problem, this.#trail[this.#trail.length - 1].before];
    const retry = button(say('retry'), () => this.#load(this.#trail));
    const none = before ? say('noMore') : say(this.#search ? 'noMatch' : this.#source.empty, { text: this.#search });
    fill(
      this.#content,
      problem && (problem.code === 'cancelled' ? element('p', { class: 'row' }, say('stopped'), retry) : problemView(problem, retry)),
      page?.damage.length ? status('bad', say('skipped')) : undefined,
      page?.lines.length ? this.#source.draw(page) : page?.damage.length === 0 && element('p', { class: 'quiet', role: 'status' }, none),
    );
    fill(this.#range, page?.lines.length ? say('range', { first: before + 1, last: this.#last() }) : undefined);
    this.#previous.disabled = this.#trail.length === 1;
    this.#next.disabled = !page?.next;
    this.#footer.hidden = this.#previous.disabled && this.#next.disabled;
  }

  #last() {
    return this.#trail[this.#trail.length - 1].before + (this.#page?.lines.length ?? 0);
  }

  /**
   * Keeps the old page until the new one is there.
   * @param {{cursor?: Cursor, before: number}[]} trail
   * @param {string} search
   */
  async #load(trail, search = this.#search) {
    this.#controller.abort();
    const controller = (this.#controller = new AbortController());
    /** @param {number[]} progress */
    const onProgress = (...progress) => this.#progress.show(say(search ? 'searching' : 'reading'), () => controller.abort(), progress);
    onProgress(0, 0);
    const query = { cursor: trail[trail.length - 1].cursor, search: search || undefined };
    /** @type {[Result?, Problem?]} */
    const outcome = await this.#source.read(query, { signal: controller.signal, onProgress }).then((page) => [page], (error) => [undefined, toProblem(error)]);
    if (controller !== this.#controller) return;
    [this.#page, this.#problem] = outcome;
    [this.#trail, this.#search] = [trail, search];
    this.#progress.hide();
    this.draw();
    const damage = this.#problem ?? this.#page?.damage[0];
    if (damage) this.#session.noteDamage(damage);
  }
}
