// Shows the tables of a plan by their owners. Those that need a decision or a look come first.

import { openDialog } from '../actions.js';
import { path, read } from '../api.js';
import { button, errorWithHint, field, input, select, status, withCode } from '../components.js';
import { h } from '../patch.js';
import { number, t } from '../text.js';

/**
 * @typedef {{name: string, owner: string, reason: string, parents: string[], columns: string[]?, withheld: string[], needs_look: boolean}} Table
 * @typedef {{tables: Table[], undecided: import('./states.js').Failure[], notes: string[]}} Owners
 */

const PROBLEMS_MAX = 3;
/** Number of found tables up to which each shows the reason for its owner. */
const EXPLAINED_MAX = 20;
/** Depth of the tree below which tables are not indented further. */
const INDENTS_MAX = 4;

/** @param {string[]} plans */
export const ownersButton = (plans) => plans.length > 0 && button(t('Tables by owner'), () => showOwners(plans));

/** @param {string[]} plans */
function showOwners(plans) {
  /** @type {{owners?: Owners, error?: Error}} */
  let shown = {};
  let search = '';
  /** @param {string} plan */
  async function load(plan) {
    /** @type {typeof shown} */
    const attempt = (shown = {});
    dialog.redraw();
    await read(path`/plans/${plan}/owners`).then((owners) => (attempt.owners = owners), (error) => (attempt.error = error));
    dialog.redraw();
  }
  /** @param {{target: HTMLSelectElement}} event */
  const onchange = ({ target }) => load(target.value);
  /** @param {{target: HTMLInputElement}} event */
  function oninput({ target }) {
    search = target.value.trim().toLowerCase();
    dialog.redraw();
  }
  /** The form of this dialog has nothing to submit. @param {KeyboardEvent} event */
  function onkeydown(event) {
    if (event.key === 'Enter') event.preventDefault();
  }
  const dialog = openDialog({
    title: t('Tables by owner'),
    isWide: true,
    content() {
      const { owners, error } = shown;
      const found = owners?.tables.filter(({ name }) => name.toLowerCase().includes(search)) ?? [];
      return h('div.owners',
        h('div.fields',
          field(t('Plan'), select({ name: 'plan', onchange }, plans.map((plan) => [plan]))),
          field(t('Find a table, and the reason for its owner'), input('table', '', { type: 'search', oninput, onkeydown }))),
        h('div', { role: 'status' },
          error ? errorWithHint(error) : h('p.quiet', owners ? t('{n} table|{n} tables', { n: found.length }) : t('Reading the database…'))),
        owners && picture({ ...owners, tables: found }, search !== '' && found.length <= EXPLAINED_MAX));
    },
  });
  load(plans[0]);
}

/** @param {Owners} owners @param {boolean} explains */
function picture({ tables, undecided, notes }, explains) {
  /** @param {Table} table */
  const label = (table) => [h('bdi.mono', table.name), details(table, explains).map((text) => text && h('span.sub', text))];
  /** @param {Table[]} members */
  const list = (members) => h('ul.tables', members.map((table) => h('li', label(table))));
  const groups = Object.entries({
    undecided: status('bad', t('Undecided: withheld, and runs fail')),
    look: status('warn', t('Leaves without being the tenant’s own')),
    tenant: t('Of the tenant: each gets its own rows'),
    everybody: t('Of everybody'),
    person: t('Of persons'),
    operator: t('Of the operator'),
  }).map(([key, title]) => ({ key, title, members: tables.filter((table) => groupOf(table) === key) }));
  const filled = groups.filter(({ members }) => members.length > 0);
  return [
    h('ul.shares', filled.map(({ key, title, members }) => h('li', h('span', title), h('b', number(members.length)),
      h(`svg.${key}`, { 'aria-hidden': 'true' }, h('rect', { width: `${Math.max(1, 100 * members.length / tables.length)}%`, height: '100%' }))))),
    undecided.slice(0, PROBLEMS_MAX).map((problem) => errorWithHint(problem)),
    undecided.length > PROBLEMS_MAX && h('p', withCode(t('`souverain plan check` lists all {n} open decisions.', { n: undecided.length }))),
    filled.map(({ key, title, members }) => h('section', { key }, h('h3', title), key === 'tenant' ? tree(members, label) : list(members))),
    notes.map((note) => h('p.quiet', note)),
  ];
}

/** @param {Table} table */
const groupOf = ({ owner, needs_look: needsLook }) => (needsLook && owner !== 'undecided' ? 'look' : owner);

/** @param {Table} table @param {boolean} explains */
function details(table, explains) {
  const { owner, reason, columns, withheld } = table;
  /** @type {Record<string, string>} */
  const owners = { everybody: t('Of everybody'), person: t('Of persons'), operator: t('Of the operator') };
  const leaves = groupOf(table) === 'look';
  const limit = columns && (columns.length > 0 ? t('Keys, and {columns}', { columns: columns.join(', ') }) : t('Keys only'));
  return [
    leaves && [owners[owner], limit ?? (withheld.length === 0 && t('All columns'))].filter(Boolean).join(' · '),
    (leaves || explains) && reason,
    withheld.length > 0 && t('Withheld: {columns}', { columns: withheld.join(', ') }),
  ];
}

/**
 * Shows each table once, below a table through which it has its owner.
 * @param {Table[]} tables @param {(table: Table) => unknown} label
 */
function tree(tables, label) {
  const names = new Set(tables.map(({ name }) => name));
  const waiting = new Set(tables);
  /** @param {Table} table @param {number} depth @returns {unknown} */
  function branch(table, depth) {
    const children = [...waiting].filter(({ parents }) => parents.includes(table.name));
    for (const child of children) waiting.delete(child);
    return h('li', label(table), children.length > 0 && h(depth < INDENTS_MAX ? 'ul.children' : 'ul', children.map((child) => branch(child, depth + 1))));
  }
  const roots = tables.filter(({ name, parents }) => !parents.some((parent) => parent !== name && names.has(parent)));
  // A cycle of tables has no root.
  return h('ul.tables', [...roots, ...tables].map((table) => waiting.delete(table) && branch(table, 0)));
}
