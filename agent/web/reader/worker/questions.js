// Answers the questions of the page about the tables of the shown snapshot.

import { answer, catalogOf, cellValue, facets, lineAt, related, search, tableInfo } from '../../query/index.js';
import { current } from './opening.js';

/** @import { Catalog } from '../../query/types.js' */
/** @import { Context } from '../calls.js' */

/** @type {Set<Promise<unknown>>} */
const unanswered = new Set();

/** Waits for the answers that the user is waiting for. */
export const giveWay = () => Promise.allSettled(unanswered);

export const questions = {
  /**
   * @param {string | null} language
   * @param {Context} context
   */
  async catalog(language, { signal }) {
    const { tables } = await catalogOf(current().snapshot, { signal, language: language ?? undefined });
    return tables.map(tableInfo);
  },
  answer: withCatalog(answer),
  facets: withCatalog(facets),
  line: withCatalog(lineAt),
  related: withCatalog(related),
  search: withCatalog(search),
  cell: withCatalog(cellValue),
};

/**
 * @template Request, Result
 * @param {(catalog: Catalog, request: Request, context: Context) => Promise<Result>} ask
 * @returns {(request: Request, context: Context) => Promise<Result>}
 */
function withCatalog(ask) {
  return async (request, context) => {
    const result = ask(await catalogOf(current().snapshot, context), request, context);
    unanswered.add(result);
    return result.finally(() => unanswered.delete(result));
  };
}
