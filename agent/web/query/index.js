// Answers questions about the tables of a snapshot. It builds no index: each question scans the rows, in bounded memory.

export { answer } from './answer.js';
export { catalogOf, tableInfo } from './catalog.js';
export { facets } from './facets.js';
export { lineAt, namesOf, related } from './links.js';
export { allRows, cellValue, countRows } from './rows.js';
export { rowAt } from './scan.js';
export { search } from './search.js';
