// The bar that stays at the top: the search in all tables, and the ways to the sections.

import { element } from '../../common/dom.js';
import { SearchBox } from '../tables/controls.js';
import { lasting, say } from '../text.js';
import { button, showSection, watch } from './parts.js';

/** @import { Explorer } from '../tables/explorer.js' */

const SECTIONS = /** @type {const} */ (['tables', 'changes', 'files', 'about']);

/**
 * @param {Explorer} explorer
 * @param {HTMLElement} contents has the sections
 */
export function navigationView(explorer, contents) {
  const { session, trail } = explorer;
  const search = new SearchBox('searchAll', (text) => {
    const replace = trail.place?.kind === 'search';
    if (!text) return replace && trail.canGoBack && history.back();
    explorer.refine({ kind: 'search', text }, { replace });
    contents.querySelector('#tables')?.scrollIntoView();
  });
  const links = SECTIONS.map((id) => button(lasting(`to-${id}`), () => showSection(id), { class: 'plain' }));
  const bar = element('nav', { class: 'sections' }, search.node, element('div', {}, links));
  const update = () => {
    bar.ariaLabel = say('sections');
    search.node.hidden = !explorer.hasTables;
    search.node.disabled = !explorer.tables.length;
    for (const [at, id] of SECTIONS.entries()) links[at].hidden = !contents.querySelector(`#${id}:not([hidden])`);
  };
  watch(session, update);
  explorer.addEventListener('tables', update);
  explorer.addEventListener('place', () => search.set(trail.place?.kind === 'search' ? trail.place.text : ''));
  return bar;
}
