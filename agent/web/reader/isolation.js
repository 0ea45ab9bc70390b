// Starts the workers, and takes the network from everything that can see a key.

import { element } from '../common/dom.js';
import { answerCalls, Caller, Problem } from './calls.js';
import { lender } from './lending.js';
import gatewayScript from './worker/gateway.js?worker';
import snapshotScript from './worker/main.js?worker';

/** @typedef {Caller<typeof import('./worker/main.js').operations>} SnapshotWorker */

const policy = /** @type {any} */ (window).trustedTypes?.createPolicy('workers', { createScriptURL: String });

/**
 * Returns the worker that reads snapshots. The caller must accept no input earlier.
 *
 * A worker keeps the policies that its page had when it started, and a page cannot drop a policy. So only the first worker can
 * connect. The page gives its port to the second worker, and keeps no handle of its own.
 */
export async function startIsolatedWorker() {
  const blocks = new MessageChannel();
  await startWithPort(gatewayScript, blocks.port1);
  document.head.append(element('meta', { 'http-equiv': 'Content-Security-Policy', content: "connect-src 'none'" }));
  const worker = /** @type {SnapshotWorker} */ (await startWithPort(snapshotScript, blocks.port2));
  const files = new MessageChannel();
  answerCalls(files.port1, lender);
  await worker.call('connectLender', files.port2, { transfer: [files.port2] });
  return worker;
}

/**
 * Starts a worker, which has no network if `startIsolatedWorker` has finished.
 * @param {string} script
 */
export function startWorker(script) {
  const url = URL.createObjectURL(new Blob([script], { type: 'text/javascript' }));
  return new Worker(policy?.createScriptURL(url) ?? url);
}

/**
 * @param {string} script
 * @param {MessagePort} port
 * @returns {Promise<Caller<any>>}
 */
function startWithPort(script, port) {
  return new Promise((resolve, reject) => {
    const worker = startWorker(script);
    worker.onerror = ({ message }) => reject(new Problem('old-browser', message));
    const caller = new Caller(/** @type {import('./calls.js').Port} */ (/** @type {unknown} */ (worker)));
    caller.call('start', port, { transfer: [port] }).then(() => resolve(caller), reject);
  });
}
