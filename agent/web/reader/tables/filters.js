// The filters of a question, and the frequent values that add one.

import { element } from '../../common/dom.js';
import { labelText } from '../../snapshot/labels.js';
import { readFilter } from '../../query/typed.js';
import { currentLanguage, say } from '../text.js';
import { shorten, shownText } from '../views/cells.js';
import { button } from '../views/parts.js';
import { choiceOf, toggleValue } from './choices.js';
import { countButton } from './controls.js';
import { formatReading, shortenTime } from './format.js';

/** @import { ColumnInfo, Facet, Reading } from '../../query/types.js' */
/** @import { Explorer } from './explorer.js' */
/** @import { NamedFilter, NamedQuestion } from './types.js' */

const NAMED_VALUES_MAX = 4;
const VALUE_LENGTH_MAX = 40;

/**
 * @param {NamedFilter['op']} op
 * @param {ColumnInfo} column
 */
export function operatorText(op, { kind }) {
  const isOrder = op === 'above' || op === 'atLeast' || op === 'below' || op === 'atMost';
  return isOrder && ['date', 'datetime', 'time'].includes(kind) ? say(`when-${op}`) : say(`if-${op}`);
}

/** @param {Reading[]} readings */
export function readingsText(readings) {
  const [first = '', last] = readings.map((reading) => {
    return reading.as === 'boolean' ? say(`value-${reading.value}`) : shorten(formatReading(currentLanguage(), reading));
  });
  return last === undefined ? first : say('bothEnds', { first, last });
}

/**
 * Returns a button for each filter, which says what it means, and removes it.
 * @param {Explorer} explorer
 * @param {NamedQuestion} question
 */
export function filterButtons(explorer, question) {
  const { filters = [] } = question;
  return filters.map((filter) => {
    const column = explorer.tables[question.table].columns[filter.column];
    const operand = 'values' in filter ? valuesText(filter, column) : readingsText(readFilter(filter, column, explorer.locale));
    const name = element('bdi', {}, shorten(column.label));
    const content = element('span', {}, name, ` ${operatorText(filter.op, column)} `, element('bdi', { class: 'chosen' }, operand));
    const remove = () => explorer.refine({ kind: 'rows', question: { ...question, filters: filters.filter((other) => other !== filter) } });
    return button(content, remove, { class: 'filter', 'aria-label': say('removeFilter', { filter: content.textContent ?? '' }) });
  });
}

/**
 * Returns a button for each frequent value of a column.
 * @param {Explorer} explorer
 * @param {NamedQuestion} question
 * @param {Facet} facet
 */
export function facetButtons(explorer, question, { column, values }) {
  const { filters = [] } = question;
  const chosen = choiceOf(filters, column)?.values ?? [];
  return values.map((choice) => {
    const { value, name, count } = choice;
    const label = valueText(value, name, explorer.tables[question.table].columns[column]);
    const hasTwin = name && values.some((other) => other !== choice && other.name === name);
    const toggle = () => explorer.refine({ kind: 'rows', question: { ...question, filters: toggleValue(filters, column, choice) } });
    const attributes = { 'aria-pressed': String(chosen.includes(value)), 'data-key': `${column} ${value}` };
    return countButton({ label: hasTwin ? `${label} (${shorten(value ?? '', VALUE_LENGTH_MAX)})` : label, count }, toggle, attributes);
  });
}

/**
 * @param {NamedFilter & {values: (string | null)[]}} filter
 * @param {ColumnInfo} column
 */
function valuesText({ values, names }, column) {
  const texts = values.slice(0, NAMED_VALUES_MAX).map((value) => valueText(value, names?.get(value), column));
  if (values.length > texts.length) texts.push(say('otherValues', { count: values.length - texts.length }));
  return new Intl.ListFormat(currentLanguage(), { type: 'disjunction' }).format(texts);
}

/**
 * @param {string | null} value
 * @param {string | undefined} name
 * @param {ColumnInfo} column
 */
function valueText(value, name, column) {
  if (value === null) return say('null');
  const text = shownText(column.kind === 'datetime' ? shortenTime(value) : value, column);
  return shorten(labelText(column.values?.get(value), currentLanguage()) || name || text, VALUE_LENGTH_MAX);
}
