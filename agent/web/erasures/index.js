// Leaves erased persons out of a snapshot, as `souverain import --erasures` does. docs/format.md specifies the list and its entries.

export { applyErasures, mayApply } from './apply.js';
export { ErasureError } from './errors.js';
export { parseErasures } from './list.js';
