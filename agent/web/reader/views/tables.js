// The section of the tables: their list, and one screen with rows, one row, or the matches of a search.

import { RowScreen } from '../tables/row.js';
import { RowsScreen } from '../tables/rows.js';
import { SearchScreen } from '../tables/search.js';
import { currentLanguage, lasting } from '../text.js';
import { Chooser } from './chooser.js';
import { button, part, watch } from './parts.js';

/** @import { TableInfo } from '../../query/types.js' */
/** @import { Explorer } from '../tables/explorer.js' */
/** @import { Choice } from './chooser.js' */
/** @import { Saves } from './saves.js' */

/** A longer list folds its empty tables away. */
const SHORT_LIST_MAX = 12;

/**
 * @param {Explorer} explorer
 * @param {Saves} saves
 */
export function tablesView(explorer, saves) {
  const { session, trail } = explorer;
  const screens = { rows: new RowsScreen(explorer, saves), row: new RowScreen(explorer), search: new SearchScreen(explorer) };
  /** @type {Chooser} */
  const chooser = new Chooser('findTable', () => explorer.go({ kind: 'rows', question: { table: chooser.chosen?.index ?? 0 } }));
  const back = button(lasting('goBack'), () => history.back(), { class: 'back' });
  const section = part('tables', chooser.node, ...explorer.loader.nodes, back, ...Object.values(screens).map(({ node }) => node));
  const showPlace = () => {
    const { place } = trail;
    for (const [kind, screen] of Object.entries(screens)) {
      screen.node.hidden = kind !== place?.kind;
      if (screen.node.hidden) screen.clear();
    }
    back.hidden = !trail.canGoBack;
    chooser.node.hidden = !place;
    if (!place) return;
    section.dataset.screen = place.kind;
    screens[place.kind].title.before(back);
    chooser.mark(place.kind === 'search' ? undefined : place.question.table);
    if (place.kind === 'rows') screens.rows.show(place);
    if (place.kind === 'row') screens.row.show(place);
    if (place.kind === 'search') screens.search.show(place);
  };
  explorer.addEventListener('tables', () => chooser.setItems(choices(explorer.tables)));
  explorer.addEventListener('place', showPlace);
  explorer.addEventListener('arrival', () => trail.place && arrive(screens[trail.place.kind]));
  watch(session, () => (section.hidden = !explorer.hasTables));
  showPlace();
  return section;
}

/**
 * Moves the focus to a screen, and scrolls unless its title is well in sight.
 * @param {{title: HTMLElement, node: HTMLElement}} screen
 */
function arrive({ title, node }) {
  const { top } = node.getBoundingClientRect();
  const covered = document.querySelector('.sections')?.clientHeight ?? 0;
  if (top < covered || top > innerHeight * 0.4) node.scrollIntoView();
  title.focus({ preventScroll: true });
}

/**
 * Returns the tables by source and label.
 * @param {TableInfo[]} tables
 */
function choices(tables) {
  const { compare } = new Intl.Collator(currentLanguage(), { numeric: true });
  return tables.map(({ index, label, name, source, rows, bytes, isHidden }) => {
    /** @type {Choice} */
    const choice = { index, name: label, alias: name, source, rows, bytes };
    if (isHidden) choice.fold = 'internalTables';
    else if (!rows && tables.length > SHORT_LIST_MAX) choice.fold = 'emptyTables';
    return choice;
  }).sort((a, b) => compare(a.source, b.source) || compare(a.name, b.name));
}
