// The screen with one row: the rows that refer to it, and all its fields with their files.

import { element, fill } from '../../common/dom.js';
import { say } from '../text.js';
import { button } from '../views/parts.js';
import { emptyColumns, textOf } from './choices.js';
import { countButton, refill } from './controls.js';
import { fieldView, fileNameOf, lackingView, rowTitle } from './fields.js';
import { Loader } from './loader.js';

/** @import { Line, Related, TableInfo } from '../../query/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { RowPlace } from './types.js' */

const FIELD_LENGTH_MAX = 600;

export class RowScreen {
  #explorer;
  #loader;
  #table = element('p');
  #related = element('div', { class: 'choices related' });
  #fields = element('div', { class: 'stack' });
  title = element('h3', { tabindex: -1 });

  /** @param {Explorer} explorer */
  constructor(explorer) {
    this.#explorer = explorer;
    this.#loader = new Loader(explorer.session);
    const top = element('div', { class: 'top' }, this.title, this.#table);
    this.node = element('div', { class: 'stack screen' }, top, this.#loader.nodes, this.#related, this.#fields);
  }

  clear() {
    this.#loader.stop();
    for (const node of [this.title, this.#table, this.#related, this.#fields]) fill(node);
  }

  /** @param {RowPlace} place */
  show(place) {
    const { session, locale, tables } = this.#explorer;
    const table = tables[place.question.table];
    this.clear();
    fill(this.title, table.label);
    const showTable = () => this.#explorer.go({ kind: 'rows', question: { table: table.index } });
    fill(this.#table, button(say('allRowsOf', { name: table.label }), showTable, { class: 'link' }));
    this.#loader.run('reading', async (context) => {
      const line = await this.#find(place, context);
      // A reference that no database enforces can lead to several rows, or to none.
      if (!line) return this.#explorer.go({ kind: 'rows', question: place.question }, { replace: true });
      this.#drawFields(table, line);
      if (!table.referrers.length) return;
      const related = await session.worker.call('related', { table: table.index, id: line.id, locale }, context);
      this.#drawRelated(line, related);
    });
  }

  /**
   * @param {RowPlace} place
   * @param {Context} context
   */
  async #find({ question, id }, context) {
    const { session: { worker }, locale } = this.#explorer;
    if (id) return worker.call('line', { table: question.table, id, locale }, context);
    const { lines } = await worker.call('answer', { question: { ...question, locale }, limit: 2 }, context);
    return lines.length === 1 ? lines[0] : undefined;
  }

  /**
   * @param {TableInfo} table
   * @param {Line} line
   */
  #drawFields(table, line) {
    const empty = emptyColumns(table, [line]);
    const name = fileNameOf(table, line);
    const fields = table.columns.flatMap((column, at) => {
      if (column.isHidden || empty.includes(at)) return [];
      const node = element('dd', {}, fieldView(this.#explorer, { table, line, at, length: FIELD_LENGTH_MAX }));
      return { column, node, name, text: textOf(line.cells[at]) ?? '' };
    });
    const list = element('dl', { class: 'fields' }, fields.map(({ column, node }) => {
      return element('div', {}, element('dt', { title: column.description ?? column.name }, column.label), node);
    }));
    const emptyNames = empty.map((at) => table.columns[at].label).join(', ');
    fill(this.title, element('bdi', {}, rowTitle(table, line)), line.name && [' ', element('bdi', { class: 'quiet' }, table.label)]);
    fill(this.#fields,
      lackingView(table),
      list,
      empty.length > 0 && element('p', { class: 'quiet about' }, say('emptyFields', { list: emptyNames })));
    this.#explorer.viewer.linkFiles(fields.filter(({ column, text }) => text && ['text', 'json'].includes(column.kind)));
  }

  /**
   * @param {Line} line
   * @param {Related[]} related
   */
  #drawRelated(line, related) {
    const explorer = this.#explorer;
    const links = related.filter(({ count }) => count > 0).map(({ reference, question, count }) => {
      const filters = question.filters?.map((filter, _, all) => {
        return 'values' in filter && all.length === 1 ? { ...filter, names: new Map([[filter.values[0], line.name]]) } : filter;
      });
      const follow = () => explorer.go({ kind: 'rows', question: { ...question, filters } });
      return countButton({ label: explorer.referrerLabel(reference), count }, follow);
    });
    const lead = element('span', { class: 'quiet' }, links.length ? say('linkedToShown', { count: 1 }) : say('nothingLinked'));
    refill(this.#related, lead, links, explorer.reportDamage(related.flatMap(({ damage }) => damage)));
  }
}
