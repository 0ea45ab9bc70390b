/** @import { Row, Value } from '../../snapshot/types.js' */
import { valueText } from '../../snapshot/values.js';

const SAMPLE_ROWS_MAX = 1000;
const SAMPLE_SIZE_MAX = 4 << 20;
const VALUE_OVERHEAD = 16;

/** The rows of a table that wait for a sheet. */
export class RowQueue {
  /** @type {Row[]} */
  #rows = [];
  #taken = 0;
  #batches;

  /** @param {AsyncIterable<Row[]>} batches */
  constructor(batches) {
    this.#batches = batches[Symbol.asyncIterator]();
  }

  /** Returns the first rows, and leaves them in the queue. */
  async sample() {
    let count = 0;
    for (let size = 0; count < SAMPLE_ROWS_MAX && size < SAMPLE_SIZE_MAX; count++) {
      if (count === this.#rows.length && !(await this.#read())) break;
      for (const value of this.#rows[count]) size += sizeOf(value);
    }
    return this.#rows.slice(0, count);
  }

  get isEmpty() {
    return this.#taken === this.#rows.length;
  }

  /** Reads on if the queue is empty. Returns false at the end of the table. */
  async refill() {
    return !this.isEmpty || this.#read();
  }

  take() {
    return this.#rows[this.#taken++];
  }

  async #read() {
    let step = await this.#batches.next();
    while (!step.done && !step.value.length) step = await this.#batches.next();
    if (step.done) return false;
    this.#rows = this.#rows.slice(this.#taken).concat(step.value);
    this.#taken = 0;
    return true;
  }
}

/** @param {Value} value */
const sizeOf = (value) => VALUE_OVERHEAD + (value instanceof Uint8Array ? value : (valueText(value) ?? '')).length;
