// The sources of manifests 1 and 2, whose facts are sentences (docs/format.md, section 14). No other code reads a sentence.

/** @import { Omission, Source } from './types.js' */

const STARTS = /** @type {const} */ ([
  ['tables', 'the operator withholds tables: '],
  ['undecided', 'the operator has yet to decide on: '],
  ['columns', 'the operator withholds columns: '],
  ['columns-of-others', 'rows of others lack columns: '],
  ['rows', 'rows that concern others are withheld: '],
  ['ownerless-rows', 'rows without a tenant are withheld: '],
  ['links', 'links to withheld rows are empty: '],
  ['files', 'files of the tenant are missing: '],
  ['code', 'the operator withholds code: '],
]);
const BLANKS = /^rows that are not the tenant's alone lack the secrets in the (?:column|JSON of) (.*?)(?:, for settings with .*)?$/s;
const TENANT = /^tenant (?:schema (?<alone>.*)|(?<column>[^=]*)=(?<value>.*?)(?:, schema (?<schema>.*))?)$/s;

/**
 * Returns a source as manifest 3 has it. Its warnings have no kinds, because the reader needs none.
 * @param {Omit<Source, 'warnings'> & { warnings?: string[] }} stored
 * @returns {Source}
 */
export function fromSentences({ warnings = [], ...source }) {
  const rules = source.selection?.only ?? [];
  const found = rules.map((rule) => TENANT.exec(rule)?.groups).find(Boolean);
  return {
    ...source,
    tenant: found && { key: found.column ? { column: found.column, value: found.value } : undefined, schema: found.alone ?? found.schema },
    masked: rules.some((rule) => rule.startsWith('masked rows')),
    warnings: warnings.filter((text) => !parseOmission(text)).map((text) => ({ kind: 'other', text })),
    omissions: warnings.flatMap((text) => parseOmission(text) ?? []),
  };
}

/** @type {(warning: string) => Omission | undefined} */
function parseOmission(warning) {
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
