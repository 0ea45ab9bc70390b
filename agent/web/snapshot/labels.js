// Labels: those of the map, which travel in the manifest, and the comments of the database (docs/labels.md).

/** @import { Label, Link, Naming, TableLegend } from './legend-types.js' */

const LINE = /^-- souverain legend 1 (.*)\nCREATE /m;
const LINE_LENGTH_MAX = 4 << 20;
const LABEL = /^\P{Cc}{1,80}$/u;
/** Up to 40 characters, without the punctuation of sentences, lists and the notes of frameworks. */
const NAME = /^\p{L}[^\p{C}:;,=@{}<>|_：，。]{0,39}(?<![.!])$/u;
const NAME_WORDS_MAX = 5;
const REMARK = /^(?:in|en|if|si|see|voir|fk|references|todo|deprecated|unused)(?: |$)/i;
const DESCRIPTION_LENGTH_MAX = 1000;

/**
 * Returns the text in a language or, without that, in English or a third one. A label that is only French translates an English name.
 * @param {Label | undefined} label
 * @param {string} language
 * @returns {string | undefined}
 */
export function labelText(label, language) {
  return label && (label[language] ?? label[''] ?? label.en ?? Object.entries(label).find(([other]) => other !== 'fr')?.[1]);
}

/**
 * Makes a label of each comment that reads like a name and that no neighbour shares, and a description of the others.
 * @template Key
 * @param {Map<Key, string>} comments
 * @returns {Map<Key, Naming>}
 */
export function fromComments(comments) {
  const counts = new Map();
  for (const text of comments.values()) counts.set(text, (counts.get(text) ?? 0) + 1);
  return new Map(Array.from(comments, ([key, text]) => [key, fromComment(text.trim(), counts.get(text) === 1)]));
}

/**
 * Returns the entries of the map by the names of streams. Leaves out all that is malformed.
 * @param {import('./types.js').Source} source
 * @param {string} before the SQL before the rows, in which version 2 has the entries as a comment
 * @returns {Map<string, Omit<TableLegend, 'lacking'>>}
 */
export function fromMap(source, before) {
  return convertMembers(source.legend ?? parseLine(before), (table) => {
    const { label, columns, links } = membersOf(table);
    return { label: toLabel(label), columns: convertMembers(columns, toColumn), links: Array.isArray(links) ? links.flatMap(toLinks) : [] };
  });
}

/** @type {(text: string, isUnique: boolean) => Naming} */
function fromComment(text, isUnique) {
  if (isUnique && NAME.test(text) && !REMARK.test(text) && text.split(' ').length <= NAME_WORDS_MAX) return { label: { '': text } };
  return { description: text.length > DESCRIPTION_LENGTH_MAX ? `${text.slice(0, DESCRIPTION_LENGTH_MAX)}…` : text };
}

/** @type {(before: string) => unknown} */
function parseLine(before) {
  const json = LINE.exec(before)?.[1] ?? '{}';
  try {
    return json.length <= LINE_LENGTH_MAX ? JSON.parse(json) : {};
  } catch {
    return {};
  }
}

/** @param {unknown} value */
const membersOf = (value) => /** @type {Record<string, unknown>} */ (typeof value === 'object' && value ? value : {});

/**
 * @template Result
 * @param {unknown} object
 * @param {(value: unknown) => Result | undefined} convert
 * @returns {Map<string, Result>}
 */
function convertMembers(object, convert) {
  const results = new Map();
  for (const [key, value] of Object.entries(membersOf(object))) {
    const result = convert(value);
    if (result !== undefined) results.set(key, result);
  }
  return results;
}

/** @param {unknown} value */
function toLabel(value) {
  const texts = convertMembers(value, (text) => (typeof text === 'string' && text.trim() && LABEL.test(text) ? text : undefined));
  return texts.size > 0 ? Object.fromEntries(texts) : undefined;
}

/** @param {unknown} value */
function toColumn(value) {
  const label = toLabel(membersOf(value).label);
  const values = convertMembers(membersOf(value).values, toLabel);
  return { ...(label && { label }), ...(values.size > 0 && { values }) };
}

/** @type {(value: unknown) => value is string[]} */
const isKey = (value) => Array.isArray(value) && value.length > 0 && value.every((name) => typeof name === 'string');

/** @type {(value: unknown) => Link[]} */
function toLinks(value) {
  const { columns, table, references } = membersOf(value);
  const isValid = typeof table === 'string' && isKey(columns) && isKey(references) && columns.length === references.length;
  return isValid ? [{ columns, table, references }] : [];
}
