// The tables of the open snapshot, and the user's place among them.

import { status } from '../../common/dom.js';
import { currentLanguage, say } from '../text.js';
import { watch } from '../views/parts.js';
import { firstTable, withShortLabels } from './choices.js';
import { Loader } from './loader.js';
import { Trail } from './trail.js';

/** @import { Reference, TableInfo } from '../../query/types.js' */
/** @import { Damage } from '../../snapshot/types.js' */
/** @import { Viewer } from '../../viewer/viewer.js' */
/** @import { Session } from '../session.js' */
/** @import { Place } from './types.js' */

/** Sends `tables` and `place` when these have changed, and then `arrival` if the focus is to follow. */
export class Explorer extends EventTarget {
  /** @type {TableInfo[]} */
  tables = [];
  /** The erasures that the tables and places belong to. @type {unknown} */
  #erased;
  trail = new Trail(() => {
    closeDialogs();
    this.#send('place', 'arrival');
  });

  /**
   * @param {Session} session
   * @param {Viewer} viewer
   */
  constructor(session, viewer) {
    super();
    this.session = session;
    this.viewer = viewer;
    this.loader = new Loader(session);
    watch(session, () => this.#load(), () => [session.erasures.result]);
  }

  /** The convention for typed numbers and dates. */
  get locale() {
    return currentLanguage() === 'en' && navigator.language === 'en-US' ? 'en-US' : currentLanguage();
  }

  get hasTables() {
    return this.session.maySaveTables && Boolean(this.session.unlock.result?.tables.length);
  }

  /**
   * Shows a place, and moves the focus to its title.
   * @param {Place} place
   * @param {{replace?: boolean}} [options]
   */
  go(place, options) {
    this.refine(place, options);
    this.#send('arrival');
  }

  /**
   * Shows a place, and leaves the focus where it is.
   * @param {Place} place
   * @param {{replace?: boolean}} options with `replace`, Back skips the current place
   */
  refine(place, { replace } = {}) {
    if (replace) this.trail.replace(place);
    else this.trail.push(place);
    this.#send('place');
  }

  /**
   * Returns the label of a table, with its source if another table has the same.
   * @param {number} index
   */
  labelOf(index) {
    const { label, source } = this.tables[index];
    return this.tables.some((other) => other.label === label && other.source !== source) ? `${label} (${source})` : label;
  }

  /**
   * Returns the label of a referring table, with the columns if the table alone does not tell the reference.
   * @param {Reference} reference
   */
  referrerLabel({ child, parent, columns }) {
    const table = this.tables[child];
    const isPlain = child !== parent && table.references.filter((other) => other.parent === parent).length === 1;
    return isPlain ? table.label : `${table.label} (${columns.map((at) => table.columns[at].label).join(', ')})`;
  }

  /**
   * Reports damage to the session, and returns the warning for a result that lacks rows.
   * @param {Damage[]} damage
   */
  reportDamage([first]) {
    if (first) this.session.noteDamage(first);
    return first && status('bad', say('rowsDamaged'));
  }

  #load() {
    if (this.#erased !== this.session.erasures.result) this.#forget();
    if (!this.hasTables) return;
    this.loader.run('reading', async (context) => {
      this.tables = withShortLabels(await this.session.worker.call('catalog', currentLanguage(), context));
      if (!this.trail.place && this.tables.length) this.trail.replace({ kind: 'rows', question: { table: firstTable(this.tables).index } });
      this.#send('tables', 'place');
    });
  }

  /** Drops all that may show a person who is now erased. */
  #forget() {
    if (this.tables.length) closeDialogs();
    this.#erased = this.session.erasures.result;
    this.loader.stop();
    this.trail.clear();
    this.tables = [];
    this.#send('tables', 'place');
  }

  /** @param {string[]} types */
  #send(...types) {
    for (const type of types) this.dispatchEvent(new Event(type));
  }
}

function closeDialogs() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}
