// The sentences for what a snapshot lacks.

import { parseOmission } from '../../snapshot/omissions.js';
import { say } from '../text.js';

/** @import { Omission } from '../../snapshot/omissions.js' */
/** @import { Source } from '../../snapshot/types.js' */

/**
 * Returns the warnings of the sources, and apart from them the decisions of the operator.
 * @param {Source[]} sources
 */
export function sourceRemarks(sources) {
  /** @type {{warnings: string[], withheld: string[]}} */
  const remarks = { warnings: [], withheld: [] };
  for (const { name, warnings = [] } of sources) {
    for (const text of warnings) {
      const omission = parseOmission(text);
      const isDecided = omission && omission.kind !== 'undecided' && omission.kind !== 'files';
      remarks[isDecided ? 'withheld' : 'warnings'].push(omission ? describe(omission) : `${name}: ${text}`);
    }
  }
  return remarks;
}

/** @param {Omission} omission */
function describe({ kind, name, items, count }) {
  const isCut = (kind === 'files' || kind === 'rows') && count > items.length;
  const list = (isCut ? [...items, '…'] : items).join(', ');
  return say(kind === 'undecided' && items.length > 0 ? 'omits-types' : `omits-${kind}`, { name, list, count });
}
