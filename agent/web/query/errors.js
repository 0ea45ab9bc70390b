/** A question that has no answer. The message has no value and no typed text. */
export class QueryError extends Error {
  /** @param {import('./types.js').QueryErrorCode} code */
  constructor(code) {
    super(code.replaceAll('-', ' '));
    this.name = 'QueryError';
    this.code = code;
  }
}
