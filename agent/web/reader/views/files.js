// The file trees of a snapshot, and the entries of one folder.

import { element, fill } from '../../common/dom.js';
import { shownName } from '../../save/names.js';
import { isFile } from '../../viewer/finder.js';
import { inEachLanguage, say, size, time } from '../text.js';
import { Chooser } from './chooser.js';
import { Pager } from './pager.js';
import { button, part, watch } from './parts.js';

/** @import { Entry } from '../../snapshot/types.js' */
/** @import { Viewer } from '../../viewer/viewer.js' */
/** @import { Session } from '../session.js' */
/** @import { Page } from '../types.js' */
/** @import { Saves } from './saves.js' */

/**
 * @param {Session} session
 * @param {Saves} saves
 * @param {Viewer} viewer
 */
export function filesView(session, saves, viewer) {
  let folder = '';
  const title = element('h3', { tabindex: -1 });
  const chooser = new Chooser('findTree', () => enter(''));
  const index = () => chooser.chosen?.index ?? 0;
  const actions = {
    enter(/** @type {string} */ path) {
      enter(path);
      title.focus();
    },
    open: (/** @type {Entry} */ entry) => viewer.showFile({ index: index(), entry }),
    save: (/** @type {Entry} */ entry) => saves.start({ what: 'file', index: index(), entry }),
  };
  /** @type {Pager<Page<Entry> & {folder: string}>} */
  const pager = new Pager(session, {
    label: 'searchFiles',
    empty: 'noFiles',
    read: (query, context) => session.worker.call('entries', { ...query, index: index(), folder }, context),
    draw: (page) => entriesView(page, actions),
  });
  /** @param {string} path */
  function enter(path) {
    folder = path;
    const names = [chooser.chosen?.name ?? '', ...(path ? path.split('/') : [])];
    const parents = names.slice(0, -1).map((name, depth) => button(shownName(name), () => actions.enter(names.slice(1, depth + 1).join('/')), { class: 'link' }));
    fill(title, parents.flatMap((parent) => [parent, ' / ']), element('bdi', {}, shownName(names.at(-1) ?? '')));
    pager.restart();
  }
  const section = part('files', chooser.node, element('div', { class: 'top' }, title, element('div', { class: 'row' }, pager.search)), pager.node);
  /** @type {unknown} */
  let shown = null;
  watch(session, () => {
    // Erasures can hide files.
    const erased = session.erasures.result ?? session.erasures.problem;
    if (shown === erased) return;
    shown = erased;
    const trees = (erased && session.unlock.result?.trees) ?? [];
    chooser.setItems(trees);
    chooser.node.hidden = trees.length < 2;
    section.hidden = !trees.length;
    if (trees.length) enter('');
    else pager.clear();
  });
  inEachLanguage(() => [chooser.draw(), pager.draw()]);
  return section;
}

/**
 * @param {Page<Entry> & {folder: string}} page
 * @param {{enter: (path: string) => void, open: (entry: Entry) => void, save: (entry: Entry) => void}} actions
 */
function entriesView({ lines, folder }, { enter, open, save }) {
  const head = element('tr', {},
    element('th', {}, say('name')),
    element('th', { class: 'num' }, say('size')),
    element('th', { class: 'num wide' }, say('modified')),
    element('th', {}, element('span', { class: 'hide' }, say('action'))));
  const rows = lines.map((entry) => {
    const { kind, path } = entry;
    const name = shownName(folder ? path.slice(folder.length + 1) : path);
    const special = kind === 'symlink' || kind === 'fifo';
    const saveable = isFile(entry);
    const label = saveable ? button(name, () => open(entry), { class: 'link' }) : name;
    return element('tr', {},
      element('td', {}, kind === 'directory' ? button(`${name}/`, () => enter(path), { class: 'link' }) : label),
      element('td', { class: 'num' }, kind === 'file' && size(entry.size), special && element('i', { class: 'quiet' }, say(kind))),
      element('td', { class: 'num wide quiet' }, time(entry.mtime * 1000)),
      element('td', { class: 'act' }, saveable && button(say('save'), () => save(entry), { 'aria-label': say('saveNamed', { name }) })));
  });
  return element('table', { class: 'entries' }, element('thead', {}, head), element('tbody', {}, rows));
}
