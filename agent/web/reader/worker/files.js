// Lists, finds and reads the files of the snapshot.

import { readContent } from '../../viewer/content.js';
import { findNamed, searchNames } from '../../viewer/finder.js';
import { current } from './opening.js';

/** @import { Entry } from '../../snapshot/types.js' */
/** @import { TreeFile } from '../../viewer/types.js' */
/** @import { Context } from '../calls.js' */
/** @import { Page, Query } from '../types.js' */

const LINES_MAX = 50;

/**
 * Returns the entries of a folder, or those of the whole tree that match a search. A tree that fits on one page is shown whole.
 * @param {Query & {index: number, folder: string}} request
 * @param {Context} context
 * @returns {Promise<Page<Entry> & {folder: string}>}
 */
export async function entries({ index, folder, cursor, search }, context) {
  const tree = current().snapshot.trees[index];
  const options = { ...context, cursor, limit: LINES_MAX };
  if (!search && !folder && !cursor) {
    const { entries, next, damage } = await tree.page(options);
    const isParent = (/** @type {Entry} */ entry) => entries.some(({ path }) => path.startsWith(`${entry.path}/`));
    if (!next) return { lines: entries.filter((entry) => !isParent(entry)), next, damage, folder };
  }
  const { entries: lines, next, damage } = await tree.page(search ? { ...options, search } : { ...options, folder });
  return { lines, next, damage, folder: search ? '' : folder };
}

/**
 * @param {string[]} texts
 * @param {Context} context
 */
export const namedFiles = (texts, context) => findNamed(current().snapshot.trees, texts, context);

/**
 * @param {string} search
 * @param {Context} context
 */
export const searchFiles = (search, context) => searchNames(current().snapshot.trees, search, context);

/**
 * @param {TreeFile} file
 * @param {Context} context
 */
export async function readFile({ index, entry }, context) {
  return readContent(await current().snapshot.trees[index].open(entry, context));
}
