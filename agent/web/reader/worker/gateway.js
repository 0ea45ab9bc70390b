// The only code that can use the network. It fetches a block by its CID, and never gets a key or decrypted data.

import { answerCalls, Problem } from '../calls.js';

const BLOCK_SIZE_MAX = 1 << 20;
const TIMEOUT_MS = 120_000;
/** Pauses before the further attempts at a busy gateway. */
const RETRY_DELAYS_MS = [1000, 3000, 10_000];

/**
 * Returns null if the gateway lacks the block. The caller checks the hash.
 * @param {{gateway: string, cid: string}} request
 */
async function block({ gateway, cid }) {
  if (!/^b[a-z2-7]{58}$/.test(cid)) throw new Problem('bad-cid');
  const url = `${gateway}/ipfs/${cid}?format=raw`;
  try {
    let response = await get(url);
    for (const delay of RETRY_DELAYS_MS) {
      if (response.status !== 429 && response.status !== 503) break;
      await new Promise((resolve) => setTimeout(resolve, delay));
      response = await get(url);
    }
    if (response.status === 404 || response.status === 410) return null;
    if (!response.ok || !response.body) throw new Error(`status ${response.status}`);
    return await readBlock(response.body);
  } catch (error) {
    throw error instanceof Problem ? error : new Problem('gateway', String(error));
  }
}

/** @param {string} url */
function get(url) {
  const headers = { Accept: 'application/vnd.ipld.raw' };
  return fetch(url, { headers, credentials: 'omit', referrerPolicy: 'no-referrer', cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) });
}

/** @param {ReadableStream<Uint8Array>} body */
async function readBlock(body) {
  const [reader, bytes] = [body.getReader(), new Uint8Array(BLOCK_SIZE_MAX)];
  for (let length = 0; ;) {
    const { value } = await reader.read();
    if (!value) return bytes.buffer.slice(0, length);
    if (length + value.length > BLOCK_SIZE_MAX) {
      await reader.cancel();
      throw new Problem('changed', 'the gateway sent more than a block');
    }
    bytes.set(value, length);
    length += value.length;
  }
}

export const operations = { block };

answerCalls(/** @type {any} */ (self), { start: (/** @type {MessagePort} */ port) => answerCalls(port, operations) });
