// Starts the workers, and takes the network from everything that can see a key.

import { element } from '../common/dom.js';
import { Caller, Problem } from './calls.js';
import gatewayScript from './worker/gateway.js?worker';
import snapshotScript from './worker/main.js?worker';

/** @typedef {Caller<typeof import('./worker/main.js').operations>} SnapshotWorker */

/**
 * Returns the worker that reads snapshots. The caller must accept no input earlier.
 *
 * A worker keeps the policies that its page had when it started, and a page cannot drop a policy. So only the first worker can
 * connect. The page gives its port to the second worker, and keeps no handle of its own.
 */
export async function startIsolatedWorker() {
  const { trustedTypes } = /** @type {any} */ (window);
  const policy = trustedTypes?.createPolicy('workers', { createScriptURL: String });
  const { port1, port2 } = new MessageChannel();
  /** @type {(script: string, port: MessagePort) => Promise<Caller<any>>} */
  const start = (script, port) => new Promise((resolve, reject) => {
    const url = URL.createObjectURL(new Blob([script], { type: 'text/javascript' }));
    const worker = new Worker(policy?.createScriptURL(url) ?? url);
    worker.onerror = ({ message }) => reject(new Problem('old-browser', message));
    const caller = new Caller(/** @type {import('./calls.js').Port} */ (/** @type {unknown} */ (worker)));
    caller.call('start', port, { transfer: [port] }).then(() => resolve(caller), reject);
  });
  await start(gatewayScript, port1);
  document.head.append(element('meta', { 'http-equiv': 'Content-Security-Policy', content: "connect-src 'none'" }));
  return /** @type {SnapshotWorker} */ (await start(snapshotScript, port2));
}
