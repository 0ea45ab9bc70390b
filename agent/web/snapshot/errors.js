/** @import { Damage, ErrorCode } from './types.js' */

/** A problem of the input. Every other error is a cancellation, comes from the caller's functions, or is a bug. */
export class ReadError extends Error {
  /**
   * @param {ErrorCode} code
   * @param {string} message
   * @param {string} [subject] the CID of the block, or the name of the part
   */
  constructor(code, message, subject) {
    super(message);
    this.name = 'ReadError';
    this.code = code;
    this.subject = subject;
  }
}

/**
 * Throws unless a rule of the format holds.
 * @param {unknown} condition
 * @param {string} message
 * @returns {asserts condition}
 */
export function ensure(condition, message) {
  if (!condition) throw new ReadError('malformed', message);
}

/**
 * Passes damage to `onDamage`. Throws the error if nobody listens, or if it would affect every other part too.
 * @param {unknown} error
 * @param {string} part
 * @param {(damage: Damage) => void} [onDamage]
 */
export function report(error, part, onDamage) {
  if (!onDamage || !(error instanceof ReadError) || error.code === 'unreadable') throw error;
  onDamage({ code: error.code, part, message: error.message });
}
