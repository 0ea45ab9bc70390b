// The sentences for what a snapshot lacks.

import { say } from '../text.js';

/** @import { Omission, Source } from '../../snapshot/types.js' */

/**
 * Returns the warnings of the sources, and apart from them the decisions of the operator.
 * @param {Source[]} sources
 */
export function sourceRemarks(sources) {
  /** @type {{warnings: string[], withheld: string[]}} */
  const remarks = { warnings: [], withheld: [] };
  for (const { name, warnings = [], omissions = [] } of sources) {
    remarks.warnings.push(...warnings.map(({ text }) => `${name}: ${text}`));
    for (const omission of omissions) {
      const isDecided = omission.kind !== 'undecided' && omission.kind !== 'files';
      remarks[isDecided ? 'withheld' : 'warnings'].push(describe(omission));
    }
  }
  return remarks;
}

/** @param {Omission} omission */
function describe({ kind, name, items, count }) {
  const isCut = (kind === 'files' || kind === 'rows') && count > items.length;
  const list = (isCut ? [...items, '…'] : items).join(', ');
  if (kind === 'undecided' && items.length > 0) return say('omits-types', { name, list, count });
  const general = /** @type {Exclude<Omission['kind'], `secret-${string}`>} */ (kind.startsWith('secret') ? 'secrets' : kind);
  return say(`omits-${general}`, { name, list, count });
}
