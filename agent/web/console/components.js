// Parts that several screens use.

import { secondsSince } from './api.js';
import { h } from './patch.js';
import { duration, durationParts, fullTime, number, shortTime, t } from './text.js';
import { address, announce, choose, navigate, refresh, view } from './view.js';

const ROWS_PER_STEP = 50;
const COPIED_MS = 2000;

export const icon = (kind) => h('svg', { 'aria-hidden': 'true' }, h('use', { href: `#icon-${kind}` }));
/** Shows a shape and a word. The kinds are `ok`, `bad`, `warn`, `busy` and `none`. */
export const status = (kind, word) => h(`span.status.${kind}`, icon(kind), h('span', word));
export const hidden = (text) => h('span.hide', text);
export const warning = (text) => text && h('p', h('b.warn', t('Warning:')), ' ', withCode(text));
export const empty = (text) => h('p.empty', withCode(text));
/** @param {string} label @param {Function} onclick @param {Record<string, unknown>} [options] */
export const button = (label, onclick, { look = '', ...attributes } = {}) =>
  h(`button.${look}`, { type: 'button', key: label, onclick, ...attributes }, label);
export const field = (label, control, note) => h('label', h('span', label), control, note && h('span.sub', withCode(note)));
export const input = (name, value, attributes) => h('input', { name, value, autocomplete: 'off', spellcheck: 'false', ...attributes });
export const select = (attributes, options) =>
  h('select', attributes, options.map(([value, label]) => h('option', { key: value, value }, label ?? value)));
export const facts = (pairs) => h('dl.facts', pairs.filter(([, value]) => value).map(([term, value]) => [h('dt', term), h('dd', value)]));
/** Joins the sentences that apply. */
export const sentences = (...texts) => texts.filter(Boolean).join(' ');
/** Shows the parts of a text between backticks as code. */
export const withCode = (text) => text.split(/`([^`]+)`/).map((piece, index) => (index % 2 ? h('code', piece) : piece));

/** Returns a handler that passes the fields of a form to `receive`. */
export const submitted = (receive) => (event) => {
  event.preventDefault();
  receive(new FormData(event.target));
};

export function age(time) {
  // A log entry can have a time that no date represents.
  if (!time || Number.isNaN(secondsSince(time))) return h('span.quiet', time ? '?' : t('never'));
  const [count, unit] = durationParts(secondsSince(time));
  return timeElement(time, [count, h('span.unit', ` ${unit}`)]);
}

export const timeUntil = (time) => timeElement(time, t('in {time}', { time: duration(-secondsSince(time)) }));

function timeElement(time, relative) {
  const attributes = { datetime: new Date(time).toISOString(), title: fullTime(time) };
  return h('time', attributes, h('span.age', relative), h('span.exact', shortTime(time)));
}

/**
 * Shows a section with its heading in the margin.
 * @param {{title: string, count?: number, note?: string, tools?: unknown}} header
 * @param {...unknown} content
 */
export function part({ title, count, note, tools }, ...content) {
  const heading = h('h2', title, count !== undefined && [' ', h('span.count', number(count))]);
  return h('section.part', { key: title, 'aria-label': title },
    h('header', heading, note && h('p', withCode(note)), tools && h('div.tools', tools)), h('div', content));
}

/**
 * Shows a table. A column is `[heading, classes, cell]`, and the class `name` marks the heading of a row.
 * `below` returns the content under a row, which begins after `indent` columns.
 * @template Item
 * @param {Item[]} items
 * @param {[unknown, string, (item: Item) => unknown][]} columns
 * @param {{label: string, key: (item: Item) => string, below?: (item: Item) => unknown, indent?: number, look?: string,
 *   isCurrent?: (item: Item) => boolean}} options
 */
export function table(items, columns, { label, key, below, indent = 0, look = 'fixed', isCurrent }) {
  const heading = ([text, classes]) => h(`th.${classes}`, { scope: 'col' }, text);
  const cell = (item, [, classes, content]) =>
    (classes.startsWith('name') ? h(`th.${classes}`, { scope: 'row' }, content(item)) : h(`td.${classes}`, content(item)));
  const rows = items.map((item) => {
    const more = below?.(item);
    return [
      h('tr', { key: key(item), 'aria-current': isCurrent?.(item) && 'true' }, columns.map((column) => cell(item, column))),
      more && h('tr.more', { key: `below ${key(item)}` },
        columns.slice(0, indent).map(([, classes]) => h(`td.medium.${classes}`)), h('td', { colspan: columns.length - indent }, more)),
    ];
  });
  return h(`table.${look}`, { 'aria-label': label }, h('thead', h('tr', columns.map(heading))), h('tbody', rows));
}

/** Returns the number of rows that the reader wants to see in the table with this label. */
export const rowsWanted = (label) => view.local[label] ?? ROWS_PER_STEP;

/**
 * Shows the first rows of a table, and a button for more.
 * @template Item
 * @param {Item[]} items
 * @param {[unknown, string, (item: Item) => unknown][]} columns
 * @param {{label: string, key: (item: Item) => string, [option: string]: unknown}} options
 */
export function longTable(items, columns, options) {
  const count = rowsWanted(options.label);
  function showMore() {
    choose({ [options.label]: count * 2 });
    refresh();
  }
  return [table(items.slice(0, count), columns, options), items.length > count && h('p.pad', button(t('Show more'), showMore))];
}

/** Lets the reader choose the tenant of a screen. */
export function tenantChoice(screen) {
  const links = view.tenants.map(({ name }) => h('li', h('a.button', { href: address(screen, { tenant: name }) }, name)));
  // A token without the scope `read` cannot list the tenants.
  const form = h('form.inline', { onsubmit: submitted((fields) => navigate({ tenant: fields.get('tenant').trim() })) },
    input('tenant', '', { 'aria-label': t('Name'), required: true }), h('button', t('Find')));
  return part({ title: t('Tenant') }, links.length > 0 && !view.hasMoreTenants ? h('ul.row.pad', links) : form);
}

/**
 * Shows a failure from the API or an exception, in the words of the command line.
 * @param {{error?: string, message?: string, hint?: string?}} failure
 * @param {{note?: unknown, actions?: unknown, isWarning?: boolean, label?: string}} [options]
 */
export function errorWithHint({ error, message, hint }, { note, actions, isWarning, label } = {}) {
  return h('div.problem',
    h('div.error',
      h('p', isWarning ? h('b.warn', label ?? t('Reason:')) : h('b.bad', t('Error:')), ' ', withCode(error ?? message)),
      hint && h('p', h('b', t('Hint:')), ' ', withCode(hint)),
      note && h('p.quiet', note)),
    actions && h('div.row', actions));
}

/** Lists what a deletion removes, and what stays. */
export function consequences(deleted, kept) {
  const group = (title, items) => items.length > 0 && [h('h3', title), h('ul.items', items.filter(Boolean).map((item) => h('li', item)))];
  return [group(t('Deleted'), deleted), group(t('Stays'), kept)];
}

/** Quotes a word for a POSIX shell. */
export const quote = (word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Shows a command with a button that copies it. Lines break between the pieces.
 * @param {unknown[]} pieces
 * @param {string} [look]
 */
export function command(pieces, look) {
  const words = pieces.filter(Boolean);
  const text = words.join(' ');
  async function copy({ target }) {
    // Pages without TLS have no `navigator.clipboard`.
    getSelection().selectAllChildren(target.previousSibling);
    const isCopied = await navigator.clipboard?.writeText(text).then(() => true, () => false);
    if (!isCopied && !document.execCommand('copy')) return;
    announce(t('Copied'));
    choose({ copied: text });
    setTimeout(() => choose({ copied: null }), COPIED_MS);
  }
  return h('div.command', h('code', words.map((word, index) => [index > 0 && ' ', h('span', word)])),
    button(view.local.copied === text ? t('Copied') : t('Copy'), copy, { look, key: 'copy' }));
}

/** Shows 30 bars from zero. Each day has a `value`, and optionally `failed` for a red stub. */
export function chart(days, label) {
  const peak = Math.max(1, ...days.map((day) => day.value));
  const bar = (index, height, look) => h(`rect.${look}`, { x: index * 4, y: 32 - height, width: 3, height });
  return h('svg.bars', { viewBox: '0 0 119 32', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
    days.map(({ value, failed }, index) => [
      bar(index, Math.max(1, Math.round(32 * value / peak)), index === days.length - 1 ? 'now' : ''),
      failed > 0 && bar(index, 3, 'failed'),
    ]));
}
