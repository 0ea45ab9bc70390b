// The screen with the matches of a search in all tables, and among the names of the files.

import { element, fill } from '../../common/dom.js';
import { say } from '../text.js';
import { shorten, shownText } from '../views/cells.js';
import { button } from '../views/parts.js';
import { refill } from './controls.js';
import { referrersView, rowTitle } from './fields.js';
import { Loader } from './loader.js';

/** @import { Found, Hit, Line, TableInfo } from '../../query/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { SearchPlace } from './types.js' */

const EXCERPTS_MAX = 2;
/** Characters of a long value that are shown before its match. */
const EXCERPT_LEAD = 30;

export class SearchScreen {
  #explorer;
  #loader;
  #summary = element('p', { class: 'totals', role: 'status' });
  #hits = element('div');
  #files = element('div');
  #further = element('p');
  title = element('h3', { tabindex: -1 });

  /** @param {Explorer} explorer */
  constructor(explorer) {
    this.#explorer = explorer;
    this.#loader = new Loader(explorer.session);
    const top = element('div', { class: 'top' }, this.title);
    this.node = element('div', { class: 'stack screen' }, top, this.#summary, this.#loader.nodes, this.#hits, this.#files, this.#further);
  }

  clear() {
    this.#loader.stop();
    for (const node of [this.title, this.#summary, this.#hits, this.#files, this.#further]) fill(node);
  }

  /** @param {SearchPlace} place */
  show(place) {
    this.clear();
    fill(this.title, say('resultsFor', { text: shorten(place.text) }));
    this.#loader.run('searching', (context) => this.#search(place, context));
  }

  /**
   * @param {SearchPlace} place
   * @param {Context} context
   */
  async #search({ text, withHidden }, context) {
    const explorer = this.#explorer;
    const onPartial = (/** @type {Found} */ { hits }) => this.#drawHits(hits, 'showMatchesSoFar');
    const request = { text, withHidden, locale: explorer.locale };
    const { hits, damage } = await explorer.session.worker.call('search', request, { ...context, onPartial });
    const count = hits.reduce((sum, hit) => sum + hit.count, 0);
    this.#drawHits(hits, 'showMatches');
    const verdict = element('span', {}, say(count ? 'rowsFound' : 'noRowFound', { count }));
    fill(this.#summary, verdict, explorer.reportDamage(damage));
    if (!withHidden && explorer.tables.some(({ isHidden, rows }) => isHidden && rows)) {
      const widen = () => explorer.go({ kind: 'search', text, withHidden: true }, { replace: true });
      fill(this.#further, button(say('searchInternal'), widen, { class: 'link' }));
    }
    const files = await explorer.viewer.search(text, context);
    if (!files.count && !files.incomplete) return;
    if (files.count && !count) fill(verdict, say('onlyFilesFound'));
    fill(this.#files, element('div', { class: 'hit' }, element('h4', {}, say('files')), explorer.viewer.resultsView(files)));
  }

  /**
   * @param {Hit[]} hits
   * @param {'showMatches' | 'showMatchesSoFar'} word
   */
  #drawHits(hits, word) {
    refill(this.#hits, hits.map((hit, rank) => this.#hitView(hit, say(word, { count: hit.count }), rank)));
  }

  /**
   * @param {Hit} hit
   * @param {string} showAll the text of the link to all matches
   * @param {number} rank
   */
  #hitView({ question, count, lines, matched }, showAll, rank) {
    const explorer = this.#explorer;
    const table = explorer.tables[question.table];
    const label = explorer.labelOf(table.index);
    const all = button(showAll, () => explorer.go({ kind: 'rows', question }), { class: 'link', 'data-key': table.index });
    const leadsOn = rank === 0 || count === 1;
    const items = lines.map((line, at) => {
      const open = () => explorer.go({ kind: 'row', question, id: line.id });
      const link = button(element('bdi', {}, rowTitle(table, line)), open, { class: 'link', 'data-key': `${table.index} ${at}` });
      const referrers = leadsOn ? referrersView(explorer, table, { lines: [line], count: 1, damage: [] }) : [];
      return element('li', {},
        link,
        excerpts(table, line, { matched: matched[at], search: question.search ?? '' }),
        referrers.length > 0 && element('div', { class: 'choices' }, referrers));
    });
    const header = element('div', {}, element('h4', {}, label), all);
    return element('div', { class: 'hit', role: 'group', 'aria-label': label }, header, element('ul', {}, items));
  }
}

/**
 * Returns the values that match, or else some that tell rows of the same name apart.
 * @param {TableInfo} table
 * @param {Line} line
 * @param {{matched: number[], search: string}} match
 */
function excerpts({ columns, naming, key }, { cells }, { matched, search }) {
  const [word] = search.toLowerCase().split(' ');
  const unnamed = matched.filter((at) => !naming.includes(at));
  const telling = [...columns.keys()].filter((at) => key.includes(at) || /mail|company|city/i.test(columns[at].name));
  return (unnamed.length ? unnamed : telling.filter((at) => !naming.includes(at))).flatMap((at) => {
    const cell = cells[at];
    if (!cell || 'bytes' in cell || !cell.text) return [];
    const text = cell.label ?? shownText(cell.text, columns[at]);
    const start = text.toLowerCase().indexOf(word) - EXCERPT_LEAD;
    const excerpt = element('bdi', {}, shorten(start > 0 ? `…${text.slice(start)}` : text));
    return element('span', {}, element('bdi', { class: 'quiet small' }, shorten(columns[at].label)), ' ', excerpt);
  }).slice(0, EXCERPTS_MAX);
}
