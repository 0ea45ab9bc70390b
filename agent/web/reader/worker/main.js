// The worker that has the key. It reads, decrypts and converts, so that the page stays responsive, and it has no network.

import zstd from '../../node_modules/@bokuweb/zstd-wasm/dist/web/zstd.wasm';
import { newKey } from '../../snapshot/new-key.js';
import { loadZstd } from '../../snapshot/zstd.js';
import { answerCalls } from '../calls.js';
import { findChanges, pageOfChanges } from './changes.js';
import { entries, namedFiles, readFile, searchFiles } from './files.js';
import { connectLender } from '../lending.js';
import { useKeys } from './keyring.js';
import { checkOther, current, erase, openOther, unlock } from './opening.js';
import { checkLists, prove } from './proofs.js';
import { giveWay, questions } from './questions.js';
import { endSave, nextChunk, startSave } from './saving.js';
import { connectGateway, locate } from './sources.js';

/** @import { Context } from '../calls.js' */

export const operations = {
  /** @param {MessagePort} port leads to the worker that fetches blocks */
  async start(port) {
    connectGateway(port);
    await loadZstd(zstd);
  },
  newKey: () => newKey(),
  check: (/** @type {null} */ _, /** @type {Context} */ context) => current().snapshot.verify({ ...context, giveWay }),
  connectLender,
  locate,
  useKeys,
  unlock,
  erase,
  openOther,
  checkOther: (/** @type {null} */ _, /** @type {Context} */ context) => checkOther(null, { ...context, giveWay }),
  prove,
  checkLists,
  ...questions,
  entries,
  namedFiles,
  searchFiles,
  readFile,
  findChanges,
  pageOfChanges,
  startSave,
  nextChunk,
  endSave,
};

answerCalls(/** @type {any} */ (self), operations);
