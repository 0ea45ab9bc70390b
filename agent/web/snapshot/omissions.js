// The records of what the snapshot of a tenant lacks, among the warnings of a source (docs/delivery-protocol.md).

const STARTS = /** @type {const} */ ([
  ['tables', 'the operator withholds tables: '],
  ['undecided', 'the operator has yet to decide on: '],
  ['columns', 'the operator withholds columns: '],
  ['columns-of-others', 'rows of others lack columns: '],
  ['rows', 'rows that concern others are withheld: '],
  ['ownerless-rows', 'rows without a tenant are withheld: '],
  ['links', 'links to withheld rows are empty: '],
  ['files', 'files of the tenant are missing: '],
]);
const BLANKS = /^rows that are not the tenant's alone lack the secrets in the (?:column|JSON of) (.*)$/s;

/** @typedef {{kind: (typeof STARTS)[number][0] | 'secrets', name: string, items: string[], count: number}} Omission */

/**
 * Returns `undefined` for another warning.
 * @param {string} warning
 * @returns {Omission | undefined}
 */
export function parseOmission(warning) {
  const blanks = BLANKS.exec(warning);
  if (blanks) return { kind: 'secrets', name: '', items: [blanks[1]], count: 0 };
  const found = STARTS.find(([, start]) => warning.startsWith(start));
  if (!found) return undefined;
  try {
    const [name, items, count] = JSON.parse(warning.slice(found[1].length));
    const isValid = Array.isArray(items) && [name, ...items].every((text) => typeof text === 'string') && Number.isInteger(count) && count >= 0;
    return isValid ? { kind: found[0], name, items, count } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns true if rules have replaced values of a source.
 * @param {import('./types.js').Source[]} sources
 */
export const isMasked = (sources) => sources.some(({ selection }) => selection?.only?.some((rule) => rule.startsWith('masked rows (')));
