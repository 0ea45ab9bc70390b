// Keeps the contents of all that the user has chosen.

import { openGateway } from '../../snapshot/places.js';
import { Caller, Problem } from '../calls.js';
import { borrow } from '../lending.js';
import { Contents } from './contents.js';

/** @import { Context } from '../calls.js' */
/** @import { Held, Located, Location } from '../types.js' */

/** @type {Caller<typeof import('./gateway.js').operations>} */
let gatewayWorker;
/** The contents of each choice, in the order of the choices. @type {Map<number | object, Contents>} */
let chosen = new Map();

/** @param {MessagePort} port */
export function connectGateway(port) {
  gatewayWorker = new Caller(port);
}

export const allContents = () => [...chosen.values()];

/** Returns each delivery once, from the last choice that has it whole. */
export function allDeliveries() {
  /** @type {Map<string, Held>} */
  const deliveries = new Map();
  for (const { choice, places } of allContents()) {
    for (const { name, place } of places) {
      const wanted = place.snapshots.filter(({ root }) => !place.truncated || !deliveries.has(root));
      for (const { root, since } of wanted) deliveries.set(root, { root, since, name, place, choice });
    }
  }
  return [...deliveries.values()];
}

/**
 * Reports the faults of the last choice only, because the user may have repaired the earlier ones with it.
 * @param {Location[]} sources
 * @param {Context} context
 * @returns {Promise<Located>}
 */
export async function locate(sources, { signal }) {
  /** @type {typeof chosen} */
  const found = new Map();
  for (const source of sources) {
    const id = 'files' in source ? source.files[0].id : source;
    found.set(id, chosen.get(id) ?? await explore(source, signal));
  }
  signal.throwIfAborted();
  chosen = found;
  const contents = allContents();
  const { faults } = contents[contents.length - 1];
  const deliveries = allDeliveries().map(({ root, since, name, place: { kind, truncated } }) => ({ root, since, name, kind, truncated }));
  if (!deliveries.length) throw new Problem(faults[0]?.code ?? 'not-a-snapshot', faults[0]?.message);
  return {
    deliveries,
    faults,
    lists: contents.flatMap(({ lists }) => lists.map(({ path }) => path)),
    bundles: contents.flatMap(({ bundles }) => bundles.map(({ path }) => path)),
    isRepeated: deliveries.length === 1 && contents.flatMap(({ places }) => places).length > 1,
    hasLogKey: contents.some(({ logKeys }) => logKeys.length > 0),
  };
}

/**
 * @param {Location} source
 * @param {AbortSignal} signal
 */
async function explore(source, signal) {
  const contents = new Contents('files' in source ? source.files[0].id : -1, signal);
  if ('gateway' in source) {
    contents.places.push({ name: source.gateway, place: await atGateway(source) });
    return contents;
  }
  await contents.addAll(source.files.map((lent) => ({ path: lent.path, file: borrow(lent) })));
  if (!contents.places.length && !contents.faults.length) {
    contents.faults.push({ name: source.files[0].path.split('/')[0], code: 'not-a-snapshot', message: 'no file is a snapshot' });
  }
  return contents;
}

/**
 * Takes the address of the gateway, or a whole link to the snapshot.
 * @param {{gateway: string, cid: string}} source
 */
async function atGateway(source) {
  const text = source.gateway.includes('://') ? source.gateway : `https://${source.gateway}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password) throw new Problem('bad-gateway');
  const [path, linked = ''] = url.pathname.replace(/\/+$/, '').split(/\/ipfs(?:\/|$)/);
  const root = source.cid || linked;
  if (!/^bafybei[a-z2-7]{52}$/.test(root)) throw new Problem('bad-cid');
  return openGateway(root, async (cid) => {
    const block = await gatewayWorker.call('block', { gateway: url.origin + path, cid });
    if (!block && cid === root) throw new Problem('not-at-gateway');
    return block && new Uint8Array(block);
  });
}
