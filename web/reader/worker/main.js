// The worker that has the key. It reads, decrypts and converts, so that the page stays responsive, and it has no network.

import zstd from '../../node_modules/@bokuweb/zstd-wasm/dist/web/zstd.wasm';
import { newKey } from '../../snapshot/new-key.js';
import { loadZstd } from '../../snapshot/zstd.js';
import { answerCalls } from '../calls.js';
import { connectGateway, current, locate, unlock, useKeys } from './opening.js';
import { entries, rows } from './pages.js';
import { erase, prove } from './proofs.js';
import { endSave, nextChunk, startSave } from './saving.js';

/** @import { Context } from '../calls.js' */

export const operations = {
  /** @param {MessagePort} port leads to the worker that fetches blocks */
  async start(port) {
    connectGateway(port);
    await loadZstd(zstd);
  },
  newKey: () => newKey(),
  check: (/** @type {null} */ _, /** @type {Context} */ context) => current().snapshot.verify(context),
  locate,
  useKeys,
  unlock,
  erase,
  prove,
  rows,
  entries,
  startSave,
  nextChunk,
  endSave,
};

answerCalls(/** @type {any} */ (self), operations);
