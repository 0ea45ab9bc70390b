// Compares snapshots with agent/web/changes and with the program.

import { compare } from '../changes/compare.js';
import { changedRows } from '../changes/rows.js';
import { valueText } from '../snapshot/values.js';
import { collect } from './support.js';

/** Returns for each finding its obstacle, or its notes and the numbers of changed, added and removed rows. */
export async function findings(older, newer, options) {
  const { overview } = await compare({ older, newer }, options);
  return Object.fromEntries(overview.findings.map(({ name, counts, notes, obstacle }) => {
    const texts = notes.map(({ code, columns = [] }) => [code, ...columns.map((column) => column.name)].join(' '));
    return [name, obstacle ?? [counts.changed, counts.added, counts.removed, ...texts]];
  }));
}

/** Returns each change of a table as JSON: the old row, the new one, and the columns that differ. */
export async function changesOf({ results }, table) {
  const { rows } = results.find(({ finding }) => finding.name === table) ?? {};
  const texts = (change, age) => change[age] && rows.columns.map((column) => valueText(change[age][column[age]]));
  const all = rows ? (await collect(changedRows(rows))).flat() : [];
  return all.map((one) => JSON.stringify([texts(one, 'older'), texts(one, 'newer'), one.differing.map(({ info }) => info.name)])).sort();
}

/** Runs the program with the key of a scratch folder, but without its home. */
export const withoutHome = (scratch, ...args) => scratch.run(process.env.SOUVERAIN, ['--home', 'none', ...args, '-i', 'home/identity.txt']);

/** Returns the numbers of added and removed rows in the JSON output of `souverain diff`. */
export function rowCounts(output) {
  const objects = output.trim().split('\n').map((line) => JSON.parse(line));
  return Object.fromEntries(objects.filter(({ type }) => type === 'rows').map(({ stream, added, removed }) => [stream, [added, removed]]));
}

export const programCounts = (scratch, ...args) => rowCounts(withoutHome(scratch, 'diff', '--json', ...args));
