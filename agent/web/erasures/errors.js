/** @import { ErrorCode } from './types.js' */

/** Reason why erasures cannot be applied. Its message is a detail in English, without any value of a row. */
export class ErasureError extends Error {
  /**
   * @param {ErrorCode} code
   * @param {string} message
   */
  constructor(code, message) {
    super(message);
    this.name = 'ErasureError';
    this.code = code;
  }
}

/** Mismatch between a map and a schema, at which the program stops too. */
export class Mismatch extends ErasureError {
  /** @param {string} message */
  constructor(message) {
    super('unsupported', message);
  }
}

/**
 * Throws unless this reader can continue exactly as the program would.
 * @param {unknown} condition
 * @param {string} message
 * @returns {asserts condition}
 */
export function ensureSupported(condition, message) {
  if (!condition) throw new ErasureError('unsupported', message);
}

/**
 * Throws unless a map fits the schema.
 * @param {unknown} condition
 * @param {string} message
 * @returns {asserts condition}
 */
export function ensureFits(condition, message) {
  if (!condition) throw new Mismatch(message);
}
