// The screen with the rows of a table that answer a question.

import { element, fill, status } from '../../common/dom.js';
import { lasting, say } from '../text.js';
import { shorten } from '../views/cells.js';
import { button } from '../views/parts.js';
import { choiceOf, emptyColumns } from './choices.js';
import { refill, SearchBox } from './controls.js';
import { lackingView, referrersView } from './fields.js';
import { showFilterDialog } from './filter-dialog.js';
import { facetButtons, filterButtons } from './filters.js';
import { gridView, sumText } from './grid.js';
import { Loader } from './loader.js';

/** @import { Answer, Facet, PageStart, TableInfo } from '../../query/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Saves } from '../views/saves.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { NamedQuestion, RowsPlace } from './types.js' */

const FACETS_MAX = 3;
const FACET_VALUES_MAX = 5;
/** So few rows get the frequent values of one column only. */
const FEW_ROWS_MAX = 5;
/** Further sums stand only below their columns. */
const TOP_SUMS_MAX = 3;
/** A larger table is read to its end only on request. A gateway would have to send all of it. */
const AUTOMATIC_BYTES_MAX = { local: 32 << 20, gateway: 1 << 20 };

export class RowsScreen {
  /** @type {RowsPlace} */
  #place = { kind: 'rows', question: { table: -1 } };
  /** @type {Answer | undefined} */
  #answer;
  /** The question and the table of the shown frequent values. @type {[NamedQuestion?, TableInfo?]} */
  #faceted = [];
  #showsEmpty = false;
  #wantsTotals = false;
  #explorer;
  #loader;
  #search = new SearchBox('searchRows', (search) => this.#searchFor(search));
  #about = element('div', { class: 'quiet about' });
  #filters = element('div', { class: 'filters' });
  #facets = element('div', { class: 'facets' });
  #totals = element('div', { class: 'totals', role: 'status' });
  #grid = element('div', { class: 'rows grid', role: 'region', tabindex: 0 });
  #footer = element('div', { class: 'row pages' });
  #onward = element('div', { class: 'choices' });
  title = element('h3', { tabindex: -1 });

  /**
   * @param {Explorer} explorer
   * @param {Saves} saves
   */
  constructor(explorer, saves) {
    this.#explorer = explorer;
    this.#loader = new Loader(explorer.session);
    const add = button(lasting('addFilter'), () => showFilterDialog(explorer, this.#place.question));
    const saving = element('div', { class: 'row saving' }, saves.rowButtons(() => this.#question));
    this.node = element('div', { class: 'stack screen' },
      element('div', { class: 'top' }, this.title, saving),
      this.#about,
      element('div', { class: 'row asking' }, this.#search.node, add, this.#filters),
      this.#facets, this.#totals, this.#loader.nodes, this.#grid, this.#footer, this.#onward);
  }

  clear() {
    this.#loader.stop();
    this.#search.set();
    this.#place = { kind: 'rows', question: { table: -1 } };
    this.#answer = undefined;
    this.#showsEmpty = false;
    this.#wantsTotals = false;
    for (const node of [this.title, this.#about, this.#filters]) fill(node);
    this.#clearResults();
  }

  /** @param {RowsPlace} place */
  show(place) {
    if (place.question.table !== this.#place.question.table) this.clear();
    this.#place = place;
    this.#answer = undefined;
    const { label, name, description } = this.#table;
    fill(this.title, element('bdi', {}, label.trim() || '–'), label !== name && [' ', element('bdi', { class: 'quiet' }, name)]);
    fill(this.#about, description && element('p', {}, description), lackingView(this.#table));
    this.#search.set(place.question.search);
    refill(this.#filters, filterButtons(this.#explorer, place.question));
    // The old rows stay until the new ones are there, but no old figure stands beside a new filter.
    refill(this.#totals, element('span', { class: 'quiet' }, say('counting')));
    this.#grid.querySelector('tfoot')?.remove();
    fill(this.#onward);
    this.#grid.ariaLabel = say('rowsRegion');
    this.#grid.setAttribute('aria-busy', 'true');
    this.#facets.setAttribute('aria-busy', String(!this.#hasFacets));
    this.#loader.run('reading', (context) => this.#read(context), () => this.#fail());
  }

  get #table() {
    return this.#explorer.tables[this.#place.question.table];
  }

  get #question() {
    return { ...this.#place.question, locale: this.#explorer.locale };
  }

  get #isNarrowed() {
    return Boolean(this.#question.filters?.length || this.#question.search);
  }

  get #readsAll() {
    const { session } = this.#explorer;
    const limit = AUTOMATIC_BYTES_MAX[session.delivery(session.root)?.kind === 'gateway' ? 'gateway' : 'local'];
    return this.#isNarrowed || this.#wantsTotals || this.#table.bytes <= limit;
  }

  get #hasFacets() {
    return this.#faceted[0] === this.#place.question && this.#faceted[1] === this.#table;
  }

  /** @param {string} search */
  #searchFor(search) {
    const { question } = this.#place;
    this.#explorer.refine({ kind: 'rows', question: { ...question, search: search || undefined } }, { replace: Boolean(question.search) });
  }

  /** @param {Context} context */
  async #read(context) {
    const { worker } = this.#explorer.session;
    const question = this.#question;
    const request = { question, start: this.#place.starts?.at(-1), withTotals: this.#readsAll };
    this.#draw(await worker.call('answer', request, { ...context, onPartial: (answer) => this.#draw(answer) }));
    if (!this.#readsAll) return this.#clearFacets();
    if (this.#hasFacets) return;
    const { facets, damage } = await worker.call('facets', { question, limit: FACET_VALUES_MAX }, context);
    this.#drawFacets(damage.length ? [] : facets);
  }

  #fail() {
    if (!this.#answer) return this.#clearResults();
    this.#clearFacets();
    if (this.#answer.count === undefined) refill(this.#totals, status('warn', say('notCounted')));
  }

  #clearFacets() {
    this.#faceted = [];
    refill(this.#facets);
  }

  #clearResults() {
    this.#clearFacets();
    for (const node of [this.#totals, this.#grid, this.#footer, this.#onward]) refill(node);
  }

  /** @param {Answer} answer */
  #draw(answer) {
    const { question } = this.#place;
    const empty = answer.lines.length ? emptyColumns(this.#table, answer.lines).filter((at) => at !== question.sort?.column) : [];
    const without = this.#showsEmpty ? [] : empty;
    refill(this.#grid, answer.lines.length > 0 && gridView(this.#explorer, { question, answer, without }));
    if (!this.#answer) this.#grid.scrollTop = 0;
    this.#answer = answer;
    this.#grid.removeAttribute('aria-busy');
    const damage = this.#explorer.reportDamage(answer.damage);
    refill(this.#totals, element('span', { class: 'count' }, this.#countText(answer)), this.#sums(answer), damage);
    const toggle = () => {
      this.#showsEmpty = !this.#showsEmpty;
      this.#draw(answer);
    };
    const label = say(this.#showsEmpty ? 'hideEmptyColumns' : 'showEmptyColumns', { count: empty.length });
    refill(this.#footer, empty.length > 0 && button(label, toggle, { class: 'link', 'data-key': 'empty' }), this.#pages(answer));
    refill(this.#onward, this.#isNarrowed && referrersView(this.#explorer, this.#table, answer));
  }

  /** @param {Answer} answer */
  #countText({ count, damage }) {
    const { rows } = this.#table;
    const { filters, search = '' } = this.#question;
    if (!rows) return say('noRows');
    if (!this.#isNarrowed && !damage.length) return say('rowCount', { count: rows });
    if (count === undefined) return this.#readsAll && say('counting');
    if (count || damage.length) return say('someRows', { count, rows });
    return say(filters?.length ? 'noRowPasses' : 'noMatch', { text: search });
  }

  /** @param {Answer} answer */
  #sums({ sums = [], lines }) {
    const table = this.#table;
    const readAll = () => {
      this.#wantsTotals = true;
      this.show(this.#place);
    };
    if (!this.#readsAll) return [button(say('readForSums'), readAll, { class: 'link' })];
    if (!lines.length) return [];
    const amounts = sums.filter(({ column, value }) => sums.length === 1 || (table.columns[column].kind === 'decimal' && Number(value)));
    const nameOf = (/** @type {number} */ column) => shorten(table.columns[column].label);
    return [
      ...amounts.slice(0, TOP_SUMS_MAX).map((sum) => {
        return element('span', {}, say('sumOf', { name: nameOf(sum.column) }), ' ', element('b', {}, sumText(table, sum)));
      }),
      ...sums.map(({ column, skipped }) => skipped > 0 && status('warn', say('sumSkips', { name: nameOf(column), count: skipped }))),
    ];
  }

  /** @param {Answer} answer */
  #pages({ lines, skipped, next }) {
    const place = this.#place;
    const { starts = [] } = place;
    if (!starts.length && !next) return [];
    /** @param {PageStart[]} starts */
    const turn = (starts) => place === this.#place && this.#explorer.refine({ ...place, starts }, { replace: true });
    const range = lines.length ? say('range', { first: skipped + 1, last: skipped + lines.length }) : say('noMore');
    return [
      element('span', { class: 'quiet' }, range),
      button(say('previous'), () => turn(starts.slice(0, -1)), { disabled: !starts.length, 'data-key': starts.length > 0 && 'previous' }),
      button(say('next'), () => next && turn([...starts, next]), { disabled: !next, 'data-key': Boolean(next) && 'next' }),
    ];
  }

  /** @param {Facet[]} facets */
  #drawFacets(facets) {
    const { question } = this.#place;
    const { filters = [] } = question;
    const { columns } = this.#table;
    // The rows of one customer need no list of the other customers.
    const isSettled = (/** @type {Facet} */ { column }) => columns[column].reference !== undefined && choiceOf(filters, column);
    const limit = (this.#answer?.count ?? 0) > FEW_ROWS_MAX ? FACETS_MAX : 1;
    const useful = facets.filter((facet) => !isSettled(facet)).slice(0, limit);
    refill(this.#facets, useful.map((facet) => {
      const name = shorten(columns[facet.column].label);
      const showOthers = () => showFilterDialog(this.#explorer, question, facet.column);
      return element('div', { class: 'choices', role: 'group', 'aria-label': name },
        element('bdi', { class: 'quiet' }, name),
        facetButtons(this.#explorer, question, facet),
        facet.hasMore && button(say('moreValues'), showOthers, { class: 'link' }));
    }));
    this.#facets.removeAttribute('aria-busy');
    this.#faceted = [question, this.#table];
  }
}
