/** A limit of a format or of the browser. The message is a detail in English. */
export class SaveError extends Error {
  /**
   * @param {'sheet-too-wide' | 'old-browser'} code
   * @param {string} message
   */
  constructor(code, message) {
    super(message);
    this.name = 'SaveError';
    this.code = code;
  }
}
