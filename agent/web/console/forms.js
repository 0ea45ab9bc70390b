// Builds the fields of a form from a list of options, and writes only the changed fields back.

import { field, input, select } from './components.js';
import { h } from './patch.js';
import { t } from './text.js';

/**
 * A member of an object of the API. The `key` of a nested member has a dot. A number is shown divided by its `scale`.
 * @typedef {{note?: string, scale?: number, choices?: string[][], attributes?: Record<string, unknown>}} Details
 * @typedef {{key: string, kind: 'text' | 'list' | 'number' | 'flag' | 'choice', label: string} & Details} Option
 * @typedef {Record<string, any>} Settings
 */

const ROWS_MAX = 4;

/** @param {Option['kind']} kind @returns {(key: string, label: string, details?: Details) => Option} */
const optionOf = (kind) => (key, label, details) => ({ key, kind, label, ...details });
export const [text, list, count, flag, choice] = /** @type {const} */ (['text', 'list', 'number', 'flag', 'choice']).map(optionOf);

/** @param {Settings} settings @param {Option} option @returns {any} */
const valueOf = (settings, { key }) => key.split('.').reduce((object, name) => object?.[name], settings);

/** Returns the text that the field of an option shows. @param {Settings} settings @param {Option} option */
function shownText(settings, option) {
  const value = valueOf(settings, option);
  if (option.kind === 'flag') return value ? 'on' : '';
  if (option.scale && typeof value === 'number') return String(Number((value / option.scale).toPrecision(6)));
  return [value ?? ''].flat().join('\n');
}

/** @param {Option} option @param {string} typed */
function parse({ kind, scale = 1 }, typed) {
  if (kind === 'flag') return Boolean(typed);
  if (kind === 'list') return typed.split('\n').filter((line) => line.trim());
  if (kind === 'number') return typed ? Math.round(Number(typed) * scale) : null;
  // A separator can be a space.
  return typed.trim() || (typed === ' ' ? typed : null);
}

/** Shows the field of an option. @param {Option} option @param {Settings} settings */
export function control(option, settings = {}) {
  const { key: name, kind, label, note, scale, choices = [], attributes } = option;
  const value = shownText(settings, option);
  if (kind === 'flag') {
    // A form leaves out a checkbox that is not checked, so the hidden field stands for it.
    return h('div.choice.flag', h('input', { type: 'hidden', name, value: '' }),
      h('label', input(name, 'on', { type: 'checkbox', checked: Boolean(value), ...attributes }), label));
  }
  const lines = () => h('textarea.mono', { name, rows: Math.min(ROWS_MAX, value.split('\n').length), spellcheck: 'false', ...attributes }, value);
  const controls = {
    // An input would drop the line breaks of a script.
    text: () => (value.includes('\n') ? lines() : input(name, value, attributes)),
    number: () => input(name, value, { type: 'number', min: 0, step: scale && 'any', oninvalid: unfold, ...attributes }),
    list: lines,
    choice: () => select({ name, value }, choices.some(([known]) => known === value) ? choices : [...choices, [value]]),
  };
  return field(label, controls[kind](), note);
}

/** Opens the group of a field, because the browser cannot point to a field that is hidden. @param {{target: HTMLElement}} event */
function unfold({ target }) {
  target.closest('details')?.setAttribute('open', '');
}

/** Shows fields side by side, and the checkboxes below them. @param {Option[]} options @param {Settings} [settings] */
export function controls(options, settings) {
  /** @param {boolean} isFlag */
  const shown = (isFlag) => options.filter(({ kind }) => (kind === 'flag') === isFlag).map((option) => control(option, settings));
  return [h('div.fields', shown(false)), shown(true)];
}

/**
 * Shows options behind a heading, which counts those with a value. The fields exist from the first time that it is opened.
 * @param {{title: string, options: Option[]}} group
 * @param {Settings} settings
 * @param {{opened: Set<string>, redraw: () => void}} form
 */
export function folded({ title, options }, settings, { opened, redraw }) {
  const n = options.filter((option) => shownText(settings, option)).length;
  function ontoggle() {
    opened.add(title);
    redraw();
  }
  return options.length > 0 && h('details.group', { key: title, ontoggle },
    h('summary', title, n > 0 && [' ', h('span.count', t('{n} option is set|{n} options are set', { n }))]),
    opened.has(title) && controls(options, settings));
}

/**
 * Returns a copy of `current` with the fields that differ from the `shown` settings. Everything else stays exactly as it is.
 * @param {Option[]} options
 * @param {FormData} fields
 * @param {Settings} [shown]
 * @param {Settings} [current]
 */
export function withChanges(options, fields, shown = {}, current = shown) {
  const settings = structuredClone(current);
  for (const option of options.filter(({ key }) => fields.has(key))) {
    const typed = String(fields.getAll(option.key).at(-1)).replaceAll('\r\n', '\n');
    if (typed === shownText(shown, option)) continue;
    const [name, member] = option.key.split('.');
    settings[name] = member ? { ...settings[name], [member]: parse(option, typed) } : parse(option, typed);
  }
  return settings;
}
