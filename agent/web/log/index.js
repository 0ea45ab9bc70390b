// Verifies a bundle of a log, and answers questions about it. docs/log.md specifies bundles.

export { VerifyError } from '../common/verifier.js';
export { verifyBundle } from './bundle.js';
export { erasureListStatus, findSigner } from './history.js';
export { reportDeliveries } from './periods.js';
export { findInRound } from './rounds.js';
