// Downloads a snapshot, and saves it or hands it to the reader.

import { download as saveAs } from '../common/dom.js';
import { openDialog } from './actions.js';
import { may, noAnswer, path, read, refusal, send } from './api.js';
import { errorWithHint } from './components.js';
import { h } from './patch.js';
import { progressBar } from './jobs.js';
import { language, shortCid, t } from './text.js';
import { announce } from './view.js';

/**
 * @typedef {{tenant: string, cid: string}} Snapshot
 * @typedef {{signal: AbortSignal, report: (bytes: number, total: number) => void}} Transfer
 */

/** Bytes that the page holds before it passes them to the browser, which keeps large files on the disk. */
const PIECE_BYTES = 16 << 20;
/** Number of attempts in a row that may bring no new data, and the pause after each. */
const [ATTEMPTS_MAX, RETRY_MS] = [4, 1000];
const REDRAW_MS = 200;

/** @param {Snapshot} snapshot */
export const fileName = ({ cid }) => `${shortCid(cid)}.car`;

/** @param {Snapshot} snapshot */
export function download(snapshot) {
  withProgress(t('Download snapshot {cid}', { cid: shortCid(snapshot.cid) }), async (transfer) => {
    save(await fetchSnapshot(snapshot, transfer));
    announce(t('The snapshot is downloaded.'));
  });
}

/** Saves a small file of the API. @param {string} target @param {string} name */
export const saveFile = async (target, name) => save(await fetchFile(target, name));

/** @param {File} file */
const save = (file) => saveAs(file, file.name);

/** Opens the reader in a new tab. Browsers allow that only during a click. @param {Snapshot} snapshot */
export function openInReader(snapshot) {
  const reader = open('/reader');
  withProgress(t('Open snapshot {cid}', { cid: shortCid(snapshot.cid) }), async (transfer) => {
    if (!reader) throw Object.assign(new Error(t('the browser blocked the new tab')), { hint: t('allow pop-ups for this site, and try again') });
    try {
      const [file, companions] = await Promise.all([
        fetchSnapshot(snapshot, transfer), fetchCompanions(snapshot, transfer), whenReady(reader, transfer.signal),
      ]);
      reader.postMessage({ type: 'souverain-open', snapshot: file, ...companions, language: language() }, location.origin);
    } catch (error) {
      // The error is in this tab.
      reader.close();
      throw error;
    }
  });
}

/** @param {Window} reader @param {AbortSignal} signal */
function whenReady(reader, signal) {
  return new Promise((resolve, reject) => {
    addEventListener('message', ({ source, origin, data }) => {
      if (source === reader && origin === location.origin && data?.type === 'souverain-reader-ready') resolve(undefined);
    }, { signal });
    const timer = setInterval(() => reader.closed && reject(new Error(t('the tab of the reader was closed'))), RETRY_MS);
    signal.addEventListener('abort', () => clearInterval(timer));
  });
}

/** Shows a dialog until `work` ends. Closing the dialog stops the work. @param {string} title @param {(transfer: Transfer) => Promise<void>} work */
async function withProgress(title, work) {
  const [controller, began] = [new AbortController(), performance.now()];
  /** @type {unknown} */
  let content = progressBar(t('Downloading'), {});
  let drawn = 0;
  const dialog = openDialog({ title, content: () => h('div.progress.pad', content), onclose: () => controller.abort() });
  /** @type {Transfer['report']} */
  function report(bytes, total) {
    if (controller.signal.aborted || performance.now() - drawn < REDRAW_MS) return;
    drawn = performance.now();
    content = progressBar(t('Downloading'), { bytes, total, seconds: (drawn - began) / 1000 });
    dialog.redraw();
  }
  try {
    await work({ signal: controller.signal, report });
    dialog.close();
  } catch (error) {
    controller.abort();
    content = h('div', { role: 'alert' }, errorWithHint(/** @type {Error} */ (error)));
    dialog.redraw();
  }
}

/** @param {Snapshot} snapshot @param {Transfer} transfer */
const fetchSnapshot = (snapshot, transfer) => fetchFile(path`/tenants/${snapshot.tenant}/snapshots/${snapshot.cid}/car`, fileName(snapshot), transfer);

/** Returns the erasures and the log of the tenant, as far as they exist and the token may read them. @param {Snapshot} snapshot @param {Transfer} transfer */
async function fetchCompanions({ tenant }, { signal }) {
  const erasures = await fetchFile(path`/tenants/${tenant}/erasures`, 'erasures', { signal })
    .catch((error) => (error.status === 404 ? undefined : Promise.reject(error)));
  const readLog = async () => ({
    logKey: (await read(path`/tenants/${tenant}/log/key`)).vkey,
    bundle: await fetchFile(path`/tenants/${tenant}/log/bundle`, 'log.car', { signal }),
  });
  // A damaged log must not keep anybody from the data. The reader then says that it does not know who signed.
  return { erasures, ...(may('log') && await readLog().catch(() => ({}))) };
}

/**
 * Downloads a file, and continues where a broken connection left off.
 * @param {string} target
 * @param {string} name
 * @param {Partial<Transfer>} [transfer]
 */
async function fetchFile(target, name, { signal, report } = {}) {
  let [received, version, total] = [new Pieces(), '', 0];
  for (let attempts = 1; attempts <= ATTEMPTS_MAX; attempts++) {
    const before = received.size;
    const headers = before > 0 && version ? { Range: `bytes=${before}-`, 'If-Range': version } : {};
    const response = await send(target, { headers, signal }).catch(() => null);
    // The server may still count the broken download.
    if (response && !response.ok && !(response.status === 429 && before > 0)) throw await refusal(response);
    if (response?.status === 200) {
      [received, version, total] = [new Pieces(), response.headers.get('ETag') ?? '', Number(response.headers.get('Content-Length'))];
    }
    if (response?.ok && await received.readFrom(response, () => report?.(received.size, total))) return received.file(name);
    signal?.throwIfAborted();
    if (version && response?.status === 206 && received.size > before) attempts = 0;
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
  throw noAnswer();
}

/** Bytes of a download. */
class Pieces {
  size = 0;
  #stored = new Blob();
  /** @type {BlobPart[]} */
  #held = [];

  /** Adds the body of a response. Returns false if the connection broke. @param {Response} response @param {() => void} onprogress */
  async readFrom({ body }, onprogress) {
    for (const stream = body?.getReader(); stream;) {
      const chunk = await stream.read().catch(() => null);
      if (!chunk) return false;
      if (chunk.done) break;
      this.#held.push(chunk.value);
      this.size += chunk.value.length;
      if (this.size - this.#stored.size >= PIECE_BYTES) await this.#store();
      onprogress();
    }
    return true;
  }

  /** @param {string} name */
  async file(name) {
    await this.#store();
    return new File([this.#stored], name, { type: 'application/octet-stream' });
  }

  async #store() {
    this.#stored = new Blob([this.#stored, ...this.#held.splice(0)]);
    // Only reading shows that the browser had no room for a blob.
    await this.#stored.slice(-1).arrayBuffer().catch(() => {
      const hint = t('free some disk space, or download the snapshot with the command');
      throw Object.assign(new Error(t('the browser has no room for this snapshot')), { hint });
    });
  }
}
