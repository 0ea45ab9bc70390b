// The texts of warnings. Those that the program gives too have its words.

/**
 * @import { WarningCode } from './types.js'
 * @typedef {{ table?: string, column?: string, rows?: number, leftOut?: string, detail?: string }} Facts
 */

/** @type {(reason: string) => (facts: Facts) => string} */
const doubt = (reason) => ({ table, rows, leftOut }) => (leftOut
  ? `rows of ${table} that are left out with all that belongs to them, because they ${reason}: ${rows} (${leftOut}); `
    + 'if they are those of others, get them with `--ignore-erasures`'
  : `rows of ${table} that are restored, although they ${reason}: ${rows}; `
    + "check them, and run `souverain subject erase` on the restored database if they are the person's");

/** @type {Record<WarningCode, (facts: Facts) => string>} */
export const WARNINGS = {
  'doubt-similar': doubt('have the key or an identifier of an erased person, but too little else agrees'),
  'doubt-tenant': doubt('may be those of a person who was erased from one tenant, but the snapshot does not show their tenant'),
  'doubt-orphans': doubt('refer to rows that the snapshot leaves out, which may be those of an erased person'),
  'doubt-database': doubt('may be those of a person who was erased from a database with the same tables, but perhaps not from this one'),
  'doubt-table': doubt('have an identifier of an erased person, in a table that the erasure does not describe'),
  'kept-key': ({ column }) => `${column} keeps its value, because it is a key`,
  'kept-value': ({ column }) => `${column} keeps its value: give it one in \`replacements\``,
  'kept-undated': ({ table, rows }) => `rows of ${table} that are kept because \`since\` is not a date such as 2026-01-31, or does not show `
    + `which number is the month: ${rows}; correct the dates, and erase the person again`,
  'other-undecryptable': () => 'cannot decrypt later erasures, which seem to be from other databases; to check them, pass `--identity FILE`',
  'other-unsearched': ({ detail }) => `cannot search for persons who were erased from other databases: ${detail}`,
  future: ({ detail }) => `an erasure is dated in the future, ${detail}: it applies to all snapshots until then, even if the person registers `
    + 'again; check the clocks',
  'check-ignored': ({ column }) => `${column} is overwritten whatever its CHECK constraint says, so \`souverain import\` can give it another value`,
  unclassified: ({ table }) => `the table ${table} seems to refer to erased rows, but was not searched, because the map does not classify it`,
};
