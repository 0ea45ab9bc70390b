// Asks questions with the names of tables and columns.

import { answer, catalogOf } from '../query/index.js';

/** Returns a table of the catalog, with functions that ask about it. */
export async function askAbout(snapshot, name) {
  const catalog = await catalogOf(snapshot);
  const table = catalog.tables.find((other) => other.name === name);
  const at = (column) => table.columns.findIndex((other) => other.name === column);
  const toFilter = ([column, op, text, upTo]) => {
    if (Array.isArray(text)) return { column: at(column), op, values: text };
    return text === undefined ? { column: at(column), op } : { column: at(column), op, text, upTo };
  };
  /** Takes filters as `[column, op, text, upTo]`, and a sort as `column` or `-column`. */
  const question = ({ where = [], sort, ...rest } = {}) => ({
    table: table.index,
    filters: where.map(toFilter),
    sort: sort && { column: at(sort.replace(/^-/, '')), descending: sort.startsWith('-') },
    ...rest,
  });
  const ask = (asked, page, options) => answer(catalog, { question: question(asked), withTotals: true, ...page }, options);
  return {
    catalog,
    table,
    at,
    question,
    ask,
    kinds: Object.fromEntries(table.columns.filter(({ isHidden }) => !isHidden).map((column) => [column.name, column.kind])),
    /** Returns the column `id` of all pages. */
    async ids(asked, limit) {
      const ids = [];
      for (let page = {}; page.next !== null; ) {
        page = await ask(asked, { start: page.next, limit });
        ids.push(...page.lines.map(({ cells }) => Number(cells[at('id')].text)));
      }
      return ids;
    },
    sums: async (asked) => Object.fromEntries((await ask(asked)).sums.map(({ column, value }) => [table.columns[column].name, value])),
  };
}
