// The sentences that tell whoever gets a saved file what it holds, and what it lacks.

/** @import { ColumnInfo, Filter, Question, TableInfo } from '../query/types.js' */
/** @import { Snapshot, ZipOptions } from '../snapshot/types.js' */
import { formatter } from '../common/language.js';
import { labelText } from '../snapshot/labels.js';
import { readLegend } from '../snapshot/legend.js';
import { wordsOf } from './words.js';

/** The entries that each tenant's selection has. They leave out only the data of others. */
const TENANT_ENTRY = /^(?:other rows |paths that are not in list )/;

/**
 * Returns the sentences on the date, erasures, masking and omissions.
 * @param {Snapshot} snapshot
 * @param {ZipOptions} options
 */
export async function deliveryNotes(snapshot, options) {
  const { created } = snapshot.manifest;
  const format = formatter(options.language ?? 'en', 'DateTimeFormat', { dateStyle: 'long', timeStyle: 'short', timeZone: 'UTC' });
  const time = Number.isNaN(Date.parse(created)) ? created : format.format(new Date(created));
  return [wordsOf(options)('created', { time }), ...(await cautions(snapshot, options))];
}

/**
 * Returns the ways in which a snapshot can differ from its sources.
 * @param {Snapshot} snapshot
 * @param {ZipOptions} options
 */
export async function cautions(snapshot, options) {
  const say = wordsOf(options);
  const { masked, incomplete } = await readLegend(snapshot);
  const notes = [];
  if (masked) notes.push(say('masked'));
  if (options.erasures && snapshot.tables.length) notes.push(say(`erasures-${options.erasures}`));
  if (incomplete) notes.push(say('noLegend'));
  for (const source of snapshot.manifest.sources) {
    if (isPart(source)) notes.push(say('selection', { source: source.name }));
  }
  return [...notes, ...(options.remarks ?? [])];
}

/**
 * @param {{ label: string, lacking: { name: string, label?: string, formula: string }[] }} table
 * @param {ZipOptions} options
 */
export function lackingNotes(table, options) {
  return table.lacking.map(({ name, label = name, formula }) => {
    const column = label === name ? name : `${label} (${name})`;
    return wordsOf(options)('lacking', { table: table.label, column, formula });
  });
}

/** @param {Question} question */
export const isFiltered = ({ filters, search }) => Boolean(filters?.length || search?.trim());

/**
 * @param {TableInfo} table
 * @param {Question} question
 * @param {ZipOptions} options
 */
export function questionNotes({ label, rows, columns }, question, options) {
  const say = wordsOf(options);
  const { filters = [], search, sort } = question;
  const notes = filters.map((filter) => filterNote(filter, columns[filter.column], options));
  if (isFiltered(question)) notes.unshift(say('filtered', { table: label, count: rows }));
  if (search?.trim()) notes.push(say('search', { text: search }));
  if (sort) notes.push(say(sort.descending ? 'descending' : 'ascending', { column: columns[sort.column].label }));
  return notes;
}

/**
 * @param {Filter} filter
 * @param {ColumnInfo} column
 * @param {ZipOptions} options
 */
function filterNote(filter, { label, values }, options) {
  const say = wordsOf(options);
  if ('upTo' in filter) return say(filter.op, { column: label, text: filter.text, upTo: filter.upTo });
  if ('text' in filter) return say(filter.op, { column: label, text: filter.text });
  if (!('values' in filter)) return say(filter.op, { column: label });
  const texts = filter.values.map((value) => {
    return value === null ? say('emptyValue') : (labelText(values?.get(value), options.language ?? 'en') ?? value);
  });
  return say(filter.op, { column: label, text: texts.join(', '), count: texts.length });
}

/** @param {import('../snapshot/types.js').Source} source */
function isPart({ selection, tenant }) {
  if (!tenant) return Boolean(selection);
  return Boolean(selection?.without?.some((entry) => !TENANT_ENTRY.test(entry)));
}
