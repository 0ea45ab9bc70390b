// The state of the page, and the steps from the user's inputs to one or two open deliveries.

import { Problem, toProblem } from './calls.js';
import { sortFiles } from './recognise.js';

/** @import { Context } from './calls.js' */
/** @import { SnapshotWorker } from './isolation.js' */
/** @import { Word } from './text.js' */
/** @import { Verification } from '../snapshot/types.js' */
/** @import { Erased, Inputs, Lent, ListCheck, Located, Other, Proof, Summary, Unlocked } from './types.js' */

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

  /** @param {(context: Context) => Promise<Result>} work */
  startOnce(work) {
    if (!this.started) this.start(work);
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
  /** @type {Step<Unlocked>} */
  unlock = new Step('stepUnlock', this);
  /** @type {Step<Erased>} */
  erasures = new Step('stepErasures', this);
  /** @type {Step<Verification>} */
  check = new Step('stepCheck', this);
  /** @type {Step<Proof>} */
  proof = new Step('checkingSignature', this);
  /** @type {Step<ListCheck>} */
  lists = new Step('checkingSignature', this);
  /** The delivery with which the shown one is compared. @type {Step<Other>} */
  other = new Step('stepOther', this);
  /** @type {Step<Verification>} */
  otherCheck = new Step('stepCheck', this);
  /** @type {Step<Proof>} */
  otherProof = new Step('checkingSignature', this);
  /** Sorts the files of one choice after the other. */
  #sorting = Promise.resolve();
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
    return this.inputs.root ?? this.unlock.result?.root;
  }

  get otherRoot() {
    const { otherRoot } = this.inputs;
    return otherRoot && otherRoot !== this.root ? otherRoot : this.unlock.result?.otherRoot;
  }

  /** The first sign of damage in the snapshot. */
  get damage() {
    const root = this.root ?? this.place.result?.deliveries.at(-1)?.root;
    return this.delivery(root)?.truncated ? TRUNCATED : this.check.result?.damage[0] ?? this.#metDamage;
  }

  get otherDamage() {
    return this.delivery(this.otherRoot)?.truncated ? TRUNCATED : this.otherCheck.result?.damage[0];
  }

  /** True once the erasures are applied, or if there are none. */
  get maySaveTables() {
    return this.erasures.result !== undefined && !this.erasures.result.refusal;
  }

  /** True once two deliveries are open, and the erasures are applied to both. */
  get mayCompare() {
    return this.other.result !== undefined && !this.other.result.erased.refusal;
  }

  get comparedSummaries() {
    const shown = this.unlock.result;
    const other = this.other.result;
    if (!shown || !other || !this.mayCompare) return undefined;
    return other.isOlder ? { older: other.summary, newer: shown } : { older: shown, newer: other.summary };
  }

  /** The paths of all lists of erasures. */
  get listNames() {
    return [...this.place.result?.lists ?? [], ...(this.inputs.erasures ?? []).map(({ path }) => path)];
  }

  /** The reason why the newest list of erasures may be absent. */
  get listDoubt() {
    const status = this.lists.problem ? 'unchecked' : this.lists.result;
    return status === 'none' || status === 'newest' ? undefined : status;
  }

  /** Tells whether the tables of either delivery may still have erased persons. */
  get erasureState() {
    if (!this.listNames.length || this.inputs.ignoreErasures) return 'none';
    // A file that cannot be read may have a newer list.
    const doubts = [this.erasures.result?.warnings, this.other.result?.erased.warnings, this.place.result?.faults];
    return this.listDoubt || doubts.some((list) => list?.length) ? 'doubtful' : 'applied';
  }

  /** Steps that must end before data is shown. */
  get opening() {
    return [this.place, this.keys, this.unlock, this.erasures];
  }

  /** @param {string | undefined} root */
  delivery(root) {
    return this.place.result?.deliveries.find((delivery) => delivery.root === root);
  }

  /**
   * Takes any files, and keeps the earlier ones.
   * @param {Lent[]} files
   */
  add(files) {
    return this.#sort(files, (found) => {
      if (!Object.keys(found).length) throw new Problem('unknown-file');
      if (found.sources && !this.place.problem) found.sources.unshift(...this.inputs.sources ?? []);
      for (const name of /** @type {const} */ (['keyFiles', 'capsules', 'erasures'])) found[name]?.unshift(...this.inputs[name] ?? []);
      return found;
    });
  }

  /**
   * Takes any files in place of the earlier ones of their kinds.
   * @param {Lent[]} files
   * @param {Inputs} fallback the inputs if no file is recognised, so that the problem names what the user meant
   */
  choose(files, fallback) {
    return this.#sort(files, (found) => (Object.keys(found).length ? found : fallback));
  }

  /**
   * Takes new inputs, and repeats the steps that depend on them.
   * @param {Inputs} inputs
   */
  give(inputs) {
    /** @param {(keyof Inputs)[]} names */
    const has = (...names) => names.some((name) => name in inputs);
    if (has('sources')) this.inputs.root = undefined;
    if (has('sources', 'root')) this.inputs.otherRoot = undefined;
    if (has('sources', 'root', 'erasures', 'keyFiles')) this.inputs.ignoreErasures = false;
    Object.assign(this.inputs, inputs);
    this.refusal = undefined;
    const reopens = has('sources', 'root', 'keyFiles', 'passphrase', 'capsules');
    const erases = reopens || has('erasures', 'ignoreErasures');
    const proves = reopens || has('bundle', 'logKey');
    if (has('sources')) this.place.reset();
    if (has('keyFiles', 'passphrase') || this.keys.problem?.code === 'cancelled') this.keys.reset();
    if (reopens) {
      this.unlock.reset();
      this.check.reset();
      this.#metDamage = undefined;
    }
    if (erases) this.erasures.reset();
    if (erases || has('bundle')) this.lists.reset();
    if (erases || has('otherRoot')) {
      this.other.reset();
      this.otherCheck.reset();
    }
    if (proves) this.proof.reset();
    if (proves || has('otherRoot')) this.otherProof.reset();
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

  /**
   * @param {Lent[]} files
   * @param {(found: Inputs) => Inputs} complete
   */
  #sort(files, complete) {
    const take = async () => this.give(complete(await sortFiles(files)));
    this.#sorting = this.#sorting.then(take).catch((error) => this.refuse(toProblem(error)));
    return this.#sorting;
  }

  /** Starts each step that has all it needs. */
  #advance() {
    const { worker, inputs: { sources, keyFiles, passphrase, root, capsules, erasures, ignoreErasures, bundle } } = this;
    if (sources) this.place.startOnce((context) => worker.call('locate', sources, context));
    this.keys.startOnce((context) => worker.call('useKeys', { keyFiles, passphrase }, context));
    if (!this.place.result || this.keys.result === undefined) return;
    this.unlock.startOnce((context) => worker.call('unlock', { root, capsules }, context));
    if (!this.unlock.result) return;
    // The page must know of a missing list before it shows or saves a row.
    this.lists.startOnce((context) => worker.call('checkLists', { bundle, erasures }, context));
    if (this.lists.running) return;
    this.#prove(this.proof, this.unlock.result);
    this.erasures.startOnce((context) => worker.call('erase', { erasures, ignoreErasures }, context));
    if (this.erasures.result && this.#isSmall(this.unlock.result)) this.check.startOnce((context) => worker.call('check', null, context));
    if (this.maySaveTables && this.otherRoot) this.#advanceOther();
  }

  #advanceOther() {
    const { worker, other, otherRoot: root, inputs: { capsules } } = this;
    other.startOnce((context) => worker.call('openOther', { root, capsules }, context));
    if (!other.result || !this.mayCompare) return;
    const { summary } = other.result;
    this.#prove(this.otherProof, summary);
    if (!this.check.running && this.#isSmall(summary)) this.otherCheck.startOnce((context) => worker.call('checkOther', null, context));
  }

  /**
   * @param {Step<Proof>} step
   * @param {Summary} summary
   */
  #prove(step, { root }) {
    const { bundle, logKey } = this.inputs;
    const hasBundle = bundle || this.place.result?.bundles.length;
    const hasKey = logKey || this.place.result?.hasLogKey;
    if (hasBundle && hasKey) step.startOnce((context) => this.worker.call('prove', { root, bundle, logKey }, context));
  }

  /** @param {Summary} summary */
  #isSmall({ root, bytes }) {
    return bytes <= AUTOMATIC_CHECK_BYTES_MAX && this.delivery(root)?.kind !== 'gateway';
  }
}

/** @param {string} code */
export const isDamage = (code) => ['truncated', 'changed', 'missing', 'malformed', 'zip-changed'].includes(code);
