// The sizes up to which a comparison fits into the memory of a page.

/** Rows of one version of a table, changed rows of all tables, and files of one version of a folder. */
export const LIMITS = { rows: 2_000_000, changes: 5_000_000, files: 200_000 };

/** @param {import('./types.js').Counts} counts */
export const total = ({ changed, added, removed }) => changed + added + removed;

/** @param {import('./types.js').Finding} finding */
export const countListed = ({ counts, unnamed = 0 }) => total(counts) - unnamed;
