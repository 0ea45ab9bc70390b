// Calls between threads, with progress and cancellation.

/** @typedef {{signal: AbortSignal, onProgress: (done: number, total: number) => void, onPartial?: (value: any) => void}} Context */
/** @typedef {Record<string, (request: any, context: Context) => unknown>} Operations */
/** @typedef {Pick<MessagePort, 'postMessage' | 'onmessage'>} Port */

const PROGRESS_INTERVAL_MS = 300;

/** An error with a code of problems.js. Its message is a detail in English. */
export class Problem extends Error {
  /**
   * @param {string} code
   * @param {string} [detail]
   */
  constructor(code, detail = '') {
    super(detail);
    this.code = code;
  }
}

/**
 * Returns any error as a `Problem`.
 * @param {unknown} error
 */
export function toProblem(error) {
  const { code, name, message } = Object(error);
  if (typeof code === 'string') return new Problem(code, message);
  if (name === 'AbortError') return new Problem('cancelled');
  return new Problem(['NotReadableError', 'NotFoundError'].includes(name) ? 'unreadable' : 'bug', String(error));
}

/**
 * Answers the calls that arrive at a port. A result that is an `ArrayBuffer` moves to the caller.
 * @param {Port} port
 * @param {Operations} operations
 */
export function answerCalls(port, operations) {
  /** @type {Map<number, AbortController>} */
  const running = new Map();
  port.onmessage = async ({ data: { id, name, request } }) => {
    if (!name) return running.get(id)?.abort();
    const controller = new AbortController();
    running.set(id, controller);
    let reported = -Infinity;
    /** @type {Context['onProgress']} */
    const onProgress = (done, total) => {
      if (performance.now() - reported < PROGRESS_INTERVAL_MS) return;
      reported = performance.now();
      port.postMessage({ id, progress: [done, total] });
    };
    const onPartial = (/** @type {unknown} */ partial) => port.postMessage({ id, partial });
    try {
      const result = await operations[name](request, { signal: controller.signal, onProgress, onPartial });
      port.postMessage({ id, result }, result instanceof ArrayBuffer ? [result] : []);
    } catch (error) {
      const { code, message } = toProblem(error);
      port.postMessage({ id, problem: { code, message } });
    } finally {
      running.delete(id);
    }
  };
}

/**
 * The calling side of a port. A cancelled call fails at once with the code `cancelled`.
 * @template {Operations} Remote
 */
export class Caller {
  /** @type {Map<number, (message: any) => void>} */
  #waiting = new Map();
  #lastId = 0;
  #port;

  /** @param {Port} port */
  constructor(port) {
    this.#port = port;
    port.onmessage = ({ data }) => this.#waiting.get(data.id)?.(data);
  }

  /**
   * @template {keyof Remote} Name
   * @param {Name} name
   * @param {Parameters<Remote[Name]>[0]} request
   * @param {Partial<Context> & {transfer?: Transferable[]}} options
   * @returns {Promise<Awaited<ReturnType<Remote[Name]>>>}
   */
  call(name, request, { signal, onProgress, onPartial, transfer = [] } = {}) {
    if (signal?.aborted) return Promise.reject(new Problem('cancelled'));
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const cancel = () => {
        this.#port.postMessage({ id });
        this.#waiting.get(id)?.({ problem: { code: 'cancelled' } });
      };
      signal?.addEventListener('abort', cancel);
      this.#waiting.set(id, ({ progress, partial, problem, result }) => {
        if (partial !== undefined) return onPartial?.(partial);
        if (progress) return onProgress?.(progress[0], progress[1]);
        this.#waiting.delete(id);
        signal?.removeEventListener('abort', cancel);
        return problem ? reject(new Problem(problem.code, problem.message)) : resolve(result);
      });
      this.#port.postMessage({ id, name, request }, transfer);
    });
  }
}
