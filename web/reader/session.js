// The state of the page, and the steps from the user's inputs to an open snapshot.

import { Problem, toProblem } from './calls.js';

/** @import { Context } from './calls.js' */
/** @import { SnapshotWorker } from './isolation.js' */
/** @import { Word } from './text.js' */
/** @import { Verification } from '../snapshot/types.js' */
/** @import { Erased, Inputs, Located, Proof, Summary } from './types.js' */

/** Larger snapshots, and those at a gateway, are checked as they are read, and in full only on request. */
const AUTOMATIC_CHECK_BYTES_MAX = 128 << 20;
const TRUNCATED = new Problem('truncated');

/**
 * Work whose result is kept until an input that it depends on changes.
 * @template Result
 */
export class Step {
  /** @type {Result | undefined} */
  result;
  /** @type {Problem | undefined} */
  problem;
  running = false;
  /** @type {[number, number] | undefined} */
  progress;
  #controller = new AbortController();

  /**
   * @param {Word} label
   * @param {EventTarget} events gets `change` and `progress`
   */
  constructor(label, events) {
    this.label = label;
    this.events = events;
  }

  get started() {
    return this.running || this.result !== undefined || this.problem !== undefined;
  }

  /** @param {(context: Context) => Promise<Result>} work */
  async start(work) {
    const { signal } = this.#controller;
    /** @type {Context['onProgress']} */
    const onProgress = (done, total) => {
      this.progress = [done, total];
      this.events.dispatchEvent(new Event('progress'));
    };
    this.running = true;
    const outcome = await work({ signal, onProgress }).then((result) => ({ result }), (error) => ({ problem: toProblem(error) }));
    if (signal.aborted) return;
    Object.assign(this, outcome, { running: false });
    this.events.dispatchEvent(new Event('change'));
  }

  reset() {
    this.#controller.abort();
    this.#controller = new AbortController();
    Object.assign(this, { result: undefined, problem: undefined, progress: undefined, running: false });
  }

  cancel() {
    this.reset();
    this.problem = new Problem('cancelled');
    this.events.dispatchEvent(new Event('change'));
  }
}

/** Sends `change` when its state has changed, and `progress` while a step runs. */
export class Session extends EventTarget {
  /** @type {Inputs} */
  inputs = {};
  /** @type {Step<Located>} */
  place = new Step('stepPlace', this);
  /** @type {Step<boolean>} */
  keys = new Step('stepKeys', this);
  /** @type {Step<Summary>} */
  unlock = new Step('stepUnlock', this);
  /** @type {Step<Erased>} */
  erasures = new Step('stepErasures', this);
  /** @type {Step<Verification>} */
  check = new Step('stepCheck', this);
  /** @type {Step<Proof>} */
  proof = new Step('checkingSignature', this);
  /** Damage that showing or saving has met. @type {Problem | undefined} */
  #metDamage;
  /** Problem of the last drop. @type {Problem | undefined} */
  refusal;

  /** @param {SnapshotWorker} worker */
  constructor(worker) {
    super();
    this.worker = worker;
    this.addEventListener('change', () => this.#advance());
  }

  get root() {
    return this.inputs.root ?? this.place.result?.snapshots[0].root;
  }

  /** The first sign of damage in the snapshot. */
  get damage() {
    return this.place.result?.truncated ? TRUNCATED : this.check.result?.damage[0] ?? this.#metDamage;
  }

  /** True once the erasures are applied, or if there are none. */
  get maySaveTables() {
    return this.erasures.result !== undefined && !this.erasures.result.refusal;
  }

  /** Whether the tables may still have erased persons. */
  get erasureState() {
    if (!this.inputs.erasures || this.inputs.ignoreErasures) return 'none';
    const list = this.proof.result?.list;
    return this.erasures.result?.warnings.length || list === 'older' || list === 'unknown' ? 'doubtful' : 'applied';
  }

  /** Steps that must end before data is shown. */
  get opening() {
    return [this.place, this.keys, this.unlock, this.erasures];
  }

  /**
   * Takes new inputs, and repeats the steps that depend on them.
   * @param {Inputs} inputs
   */
  give(inputs) {
    /** @param {(keyof Inputs)[]} names */
    const has = (...names) => names.some((name) => name in inputs);
    if (has('source')) this.inputs.root = undefined;
    if (has('source', 'root')) this.inputs.capsule = undefined;
    if (has('source', 'root', 'erasures')) this.inputs.ignoreErasures = false;
    Object.assign(this.inputs, inputs);
    this.refusal = undefined;
    const reopens = has('source', 'root', 'keyFile', 'passphrase', 'capsule');
    if (has('source')) this.place.reset();
    if (has('keyFile', 'passphrase') || this.keys.problem?.code === 'cancelled') this.keys.reset();
    if (reopens) {
      this.unlock.reset();
      this.check.reset();
      this.#metDamage = undefined;
    }
    if (reopens || has('erasures', 'ignoreErasures')) this.erasures.reset();
    if (reopens || has('erasures', 'bundle', 'logKey')) this.proof.reset();
    this.#announce();
  }

  checkAll() {
    this.check.reset();
    this.check.start((context) => this.worker.call('check', null, context));
    this.#announce();
  }

  /** @param {{code: string, message: string}} damage */
  noteDamage({ code, message }) {
    if (this.#metDamage || !isDamage(code)) return;
    this.#metDamage = new Problem(code, message);
    this.#announce();
  }

  /** @param {Problem} problem */
  refuse(problem) {
    this.refusal = problem;
    this.#announce();
  }

  #announce() {
    this.dispatchEvent(new Event('change'));
  }

  /** Starts each step that has all it needs. */
  #advance() {
    const { worker, root, inputs: { source, keyFile, passphrase, capsule, erasures, ignoreErasures, bundle, logKey } } = this;
    if (source && !this.place.started) this.place.start((context) => worker.call('locate', source, context));
    if (!this.keys.started) this.keys.start((context) => worker.call('useKeys', { keyFile, passphrase }, context));
    if (!root || !this.place.result || this.keys.result === undefined) return;
    if (!this.unlock.started) this.unlock.start((context) => worker.call('unlock', { root, capsule }, context));
    if (!this.unlock.result) return;
    if (!this.erasures.started) this.erasures.start((context) => worker.call('erase', ignoreErasures ? undefined : erasures, context));
    if (bundle && logKey && !this.proof.started) this.proof.start((context) => worker.call('prove', { root, bundle, logKey, erasures }, context));
    const small = this.unlock.result.bytes <= AUTOMATIC_CHECK_BYTES_MAX && this.place.result.kind !== 'gateway';
    if (small && this.erasures.result && !this.check.started) this.check.start((context) => worker.call('check', null, context));
  }
}

/** @param {string} code */
export const isDamage = (code) => ['truncated', 'changed', 'missing', 'malformed'].includes(code);
