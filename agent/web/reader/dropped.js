// Takes the files that the user drops, and those that the console or the portal hands over.

import { chooseLanguage } from '../common/language.js';
import { Problem, toProblem } from './calls.js';
import { lend, lendFile } from './lending.js';
import { setLanguage } from './text.js';

/** @import { Session } from './session.js' */
/** @import { Lent } from './types.js' */

const DROPPED_FILES_MAX = 100_000;

/** @param {Session} session */
export function acceptDrops(session) {
  const { classList } = document.documentElement;
  addEventListener('dragover', (event) => {
    if (!event.dataTransfer?.types.includes('Files')) return;
    event.preventDefault();
    classList.add('dropping');
  });
  addEventListener('dragleave', () => classList.remove('dropping'));
  addEventListener('drop', async (event) => {
    classList.remove('dropping');
    if (!event.dataTransfer?.files.length) return;
    event.preventDefault();
    try {
      await session.add(await droppedFiles(event.dataTransfer));
    } catch (error) {
      session.refuse(toProblem(error));
    }
  });
}

/**
 * Takes files from the page that opened this one, if both come from the same server.
 * @param {Session} session
 */
export function acceptHandOver(session) {
  if (!window.opener || !/^https?:$/.test(location.protocol)) return;
  addEventListener('message', ({ source, origin, data }) => {
    if (source !== window.opener || origin !== location.origin || data?.type !== 'souverain-open' || !(data.snapshot instanceof File)) return;
    if (data.language) setLanguage(chooseLanguage([data.language]));
    const logKey = typeof data.logKey === 'string' && new Blob([data.logKey]);
    const companions = Object.entries({ 'erasures.txt': data.erasures, 'log.car': data.bundle, 'log-key.txt': logKey });
    const files = companions.filter(([, file]) => file instanceof Blob).map(([name, file]) => lend(file, name));
    session.give({ sources: [{ files: [lendFile(data.snapshot), ...files] }] });
  });
  window.opener.postMessage({ type: 'souverain-reader-ready' }, location.origin);
}

/** @param {DataTransfer} transfer */
async function droppedFiles({ items, files }) {
  const dropped = [...items].filter(({ kind }) => kind === 'file');
  const entries = dropped.map((item) => item.webkitGetAsEntry());
  const found = [...files].filter((_, at) => !entries[at]?.isDirectory).map(lendFile);
  try {
    for (const entry of entries) if (entry?.isDirectory) await collect(entry, found);
  } catch (error) {
    // Some browsers list no dropped folder for a page from the disk.
    throw new Problem('dropped-folder', String(error));
  }
  return found;
}

/**
 * @param {FileSystemEntry} entry
 * @param {Lent[]} found gets all files below the entry
 */
async function collect(entry, found) {
  if (found.length > DROPPED_FILES_MAX) throw new RangeError('the folder has too many files');
  if (entry.isFile) {
    const file = await new Promise((resolve, reject) => /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject));
    found.push(lend(file, entry.fullPath.slice(1)));
    return;
  }
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  /** @type {() => Promise<FileSystemEntry[]>} */
  const nextBatch = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch()) {
    for (const child of batch) await collect(child, found);
  }
}
