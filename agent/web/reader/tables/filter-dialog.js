// The dialog that adds a filter.

import { element, fill } from '../../common/dom.js';
import { operatorsOf, readFilter } from '../../query/typed.js';
import { toProblem } from '../calls.js';
import { explain, say } from '../text.js';
import { shorten } from '../views/cells.js';
import { form, showDialog } from '../views/parts.js';
import { facetButtons, operatorText, readingsText } from './filters.js';
import { Loader } from './loader.js';

/** @import { ColumnInfo, Filter } from '../../query/types.js' */
/** @import { Word } from '../text.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { NamedQuestion } from './types.js' */

const FREQUENT_VALUES_MAX = 20;

/**
 * @param {Explorer} explorer
 * @param {NamedQuestion} question
 * @param {number} [column]
 */
export function showFilterDialog(explorer, question, column) {
  const editor = new FilterEditor(explorer.tables[question.table].columns, explorer.locale, column);
  const loader = new Loader(explorer.session);
  const frequent = element('div', { class: 'stack' });
  const showFrequent = () => loader.run('countingValues', async (context) => {
    fill(frequent);
    const request = { question: { ...question, locale: explorer.locale }, columns: [editor.position], limit: FREQUENT_VALUES_MAX };
    const { facets: [facet], damage } = await explorer.session.worker.call('facets', request, context);
    if (!facet?.values.length || (facet.hasMore && facet.values[0].count === 1)) return;
    const choices = element('div', { class: 'choices' }, facetButtons(explorer, question, facet));
    fill(frequent, element('p', { class: 'quiet' }, say('frequentValues')), choices, explorer.reportDamage(damage));
  });
  const apply = () => {
    const filter = editor.check();
    if (filter) explorer.refine({ kind: 'rows', question: { ...question, filters: [...question.filters ?? [], filter] } });
  };
  const submit = element('p', {}, element('button', { class: 'main' }, say('applyFilter')));
  const dialog = showDialog(say('addFilter'), form(apply, 'stack', ...editor.nodes, submit), ...loader.nodes, frequent);
  dialog.classList.add('filtering');
  dialog.addEventListener('close', () => loader.stop());
  explorer.addEventListener('place', () => dialog.close(), { once: true });
  editor.column.addEventListener('change', showFrequent);
  if (column !== undefined) editor.text.focus();
  showFrequent();
}

/** The inputs of a filter, with the meaning of what is typed. */
class FilterEditor {
  column = element('select', { onchange: () => this.#offerOperators() });
  #operator = element('select', { onchange: () => this.#update() });
  text = this.#input();
  #upTo = this.#input();
  #textField = field('filterValue', this.text);
  #upToField = field('filterUpTo', this.#upTo);
  #meaning = element('p', { id: 'filterMeaning', role: 'status' });
  #columns;
  #locale;
  nodes = [
    element('div', { class: 'inline' }, field('filterColumn', this.column), field('filterOperator', this.#operator)),
    element('div', {}, element('div', { class: 'inline' }, this.#textField, this.#upToField), this.#meaning),
  ];

  /**
   * @param {ColumnInfo[]} columns
   * @param {string} locale
   * @param {number} [chosen]
   */
  constructor(columns, locale, chosen) {
    this.#columns = columns;
    this.#locale = locale;
    fill(this.column, columns.map(({ label, isHidden }, at) => {
      return !isHidden && element('option', { value: at, selected: at === chosen }, shorten(label));
    }));
    this.#offerOperators();
  }

  get position() {
    return Number(this.column.value);
  }

  /** Returns the filter in a form that means the same in each language, or says what is wrong with it. */
  check() {
    const filter = this.#update();
    if (filter) return filter;
    this.#meaning.className = 'bad';
    this.#meaning.textContent ||= say('typeValue');
    (this.#emptyInput() ?? this.text).focus();
    return undefined;
  }

  /** @returns {HTMLInputElement} */
  #input() {
    const attributes = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', 'aria-describedby': 'filterMeaning' };
    return element('input', { ...attributes, oninput: () => this.#update() });
  }

  #emptyInput() {
    return [this.text, this.#upTo].find((input) => !input.parentElement?.hidden && !input.value.trim());
  }

  #offerOperators() {
    const column = this.#columns[this.position];
    fill(this.#operator, operatorsOf(column).map((op) => element('option', { value: op }, operatorText(op, column))));
    this.#update();
  }

  /** @returns {Filter | undefined} */
  #update() {
    const op = this.#operator.value;
    this.#textField.hidden = op === 'empty' || op === 'notEmpty';
    this.#upToField.hidden = op !== 'between';
    this.#meaning.className = 'quiet';
    fill(this.#meaning);
    if (this.#emptyInput()) return undefined;
    try {
      const typed = this.#filterOf([this.text.value, this.#upTo.value]);
      const readings = readFilter(typed, this.#columns[this.position], this.#locale);
      if (readings.some(({ as }) => as !== 'text')) fill(this.#meaning, say('readAs', { value: readingsText(readings) }));
      return this.#filterOf(readings.map(({ value }) => value));
    } catch (error) {
      fill(this.#meaning, explain(toProblem(error).code).join(' '));
      return undefined;
    }
  }

  /** @param {string[]} texts */
  #filterOf([text, upTo]) {
    const operands = { ...(!this.#textField.hidden && { text }), ...(!this.#upToField.hidden && { upTo }) };
    return /** @type {Filter} */ ({ column: this.position, op: this.#operator.value, ...operands });
  }
}

/**
 * @param {Word} label
 * @param {HTMLElement} control
 */
function field(label, control) {
  control.id = label;
  return element('div', { class: 'field' }, element('label', { for: label }, say(label)), control);
}
