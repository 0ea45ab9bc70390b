// The tables of a snapshot, and the rows of one.

import { element, fill } from '../../common/dom.js';
import { inEachLanguage, lasting, say, size } from '../text.js';
import { Chooser } from './chooser.js';
import { Pager } from './pager.js';
import { button, part, showDialog, watch } from './parts.js';

/** @import { Session } from '../session.js' */
/** @import { Cell, Item, RowPage } from '../types.js' */
/** @import { Saves } from './saves.js' */

const CELL_LENGTH_MAX = 120;

/**
 * @param {Session} session
 * @param {Saves} saves
 */
export function tablesView(session, saves) {
  const title = element('h3');
  const chooser = new Chooser('findTable', () => {
    drawTitle();
    pager.restart();
  });
  const index = () => chooser.chosen?.index ?? 0;
  /** @type {Pager<RowPage>} */
  const pager = new Pager(session, {
    label: 'searchRows',
    empty: 'noRows',
    read: (query, context) => session.worker.call('rows', { ...query, index: index() }, context),
    draw: rowsView,
  });
  const drawTitle = () => {
    const table = chooser.chosen;
    fill(title, table && [element('bdi', {}, table.name), ' ', element('span', { class: 'quiet' }, say('rowCount', { count: table.rows ?? 0 }))]);
  };
  const tools = element('div', { class: 'row' }, pager.search, ...(/** @type {const} */ ([['csv', 'saveCsv'], ['json', 'saveJson']])).map(
    ([format, label]) => button(lasting(label), () => saves.start({ what: 'table', index: index(), format })),
  ));
  const section = part('tables', chooser.node, element('div', { class: 'top' }, title, tools), pager.node);
  /** @type {unknown} */
  let shown = null;
  watch(session, () => {
    if (shown === session.erasures.result) return;
    shown = session.erasures.result;
    chooser.setItems(visibleTables(session));
    section.hidden = !chooser.chosen;
    drawTitle();
    if (chooser.chosen) pager.restart();
    else pager.clear();
  });
  inEachLanguage(() => [chooser.draw(), drawTitle(), pager.draw()]);
  return section;
}

/**
 * Returns the tables with their numbers of rows after the erasures.
 * @param {Session} session
 * @returns {Item[]}
 */
function visibleTables({ unlock: { result: summary }, erasures: { result: erased } }) {
  if (!summary || !erased || erased.refusal) return [];
  return summary.tables.map((table) => ({ ...table, rows: (table.rows ?? 0) - (erased.deleted.get(table.index) ?? 0) }));
}

/** @param {RowPage} page */
function rowsView({ columns, lines }) {
  const classes = columns.map(({ numeric }) => numeric && 'num');
  const head = element('tr', {}, columns.map(({ name }, at) => element(name.trim() ? 'th' : 'td', { class: classes[at] }, name)));
  const rows = lines.map((cells) => element('tr', {}, cells.map((cell, at) => element('td', { class: classes[at] }, cellView(cell, columns[at].name)))));
  const table = element('table', {}, element('thead', {}, head), element('tbody', {}, rows));
  return element('div', { class: 'rows', role: 'region', tabindex: 0, 'aria-label': say('rowsRegion') }, table);
}

/**
 * @param {Cell} cell
 * @param {string} column
 */
function cellView(cell, column) {
  if (cell === null) return element('i', { class: 'quiet' }, say('null'));
  if ('bytes' in cell) return element('i', { class: 'quiet' }, say('binary', { size: size(cell.bytes) }));
  if (cell.text.length <= CELL_LENGTH_MAX) return cell.text;
  const showAll = () => showDialog(column, element('p', { class: 'value', tabindex: 0 }, cell.text), cell.cut && element('p', { class: 'quiet' }, say('valueCut')));
  return [`${cell.text.slice(0, CELL_LENGTH_MAX)}… `, button(say('wholeValue'), showAll, { class: 'link' })];
}
