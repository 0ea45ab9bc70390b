// Turns the link into a session of this tab, and calls the server with it.

/** @import { Memory } from './types.js' */

/** Relative, so that a proxy can serve the portal below a path. */
const BASE = 'portal/api/';
const STORAGE_KEY = 'souverain-portal';
/** Number of times in a row that a download may break without progress. */
const ATTEMPTS_MAX = 3;
/** Number of bytes after which a download goes to the storage of the browser, which can be its disk. */
const PART_SIZE = 8 << 20;

/** Refusal of the server. The status 0 means that no answer came. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} detail
   */
  constructor(status, detail = '') {
    super(detail);
    this.status = status;
  }
}

/** @type {Memory} */
const memory = {};
try {
  Object.assign(memory, JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? '{}'));
} catch {
  // Without storage, the session ends with the page.
}

/** @param {typeof memory} values */
export function remember(values) {
  Object.assign(memory, values);
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(memory));
  } catch {
    // As above.
  }
}

/** @returns {Readonly<Memory>} */
export const remembered = () => memory;

/**
 * Replaces a link by a session of this tab.
 * @param {string} link
 */
export async function logIn(link) {
  const response = await send('login', { method: 'POST' }, link);
  remember({ secret: (await response.json()).secret });
}

/**
 * Returns the JSON of an answer, if it has any.
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function call(method, path, body) {
  const response = await send(path, { method, body: JSON.stringify(body), headers: { 'Content-Type': 'application/json' } });
  return response.status === 204 ? undefined : response.json();
}

/**
 * Downloads a file, or its first `length` bytes, and resumes if the connection breaks.
 * @param {string} path
 * @param {{length?: number, signal?: AbortSignal, onProgress?: (done: number, total: number) => void}} options
 */
export async function fetchFile(path, { length, signal, onProgress } = {}) {
  const last = length ? length - 1 : '';
  /** @type {BlobPart[]} */
  let parts = [];
  let [stored, done, version] = [new Blob(), 0, ''];
  for (let attempt = 1; ; attempt++) {
    /** @type {Record<string, string>} */
    const headers = done && version ? { 'If-Range': version } : {};
    if (length || headers['If-Range']) headers.Range = `bytes=${done}-${last}`;
    const response = await send(path, { signal, headers });
    if (response.status !== 206) [parts, stored, done] = [[], new Blob(), 0];
    version = response.headers.get('ETag') ?? '';
    const total = done + Number(response.headers.get('Content-Length'));
    const reader = /** @type {ReadableStream<Uint8Array<ArrayBuffer>>} */ (response.body).getReader();
    try {
      for (let part; (part = (await reader.read()).value);) {
        parts.push(part);
        done += part.length;
        if (done - stored.size >= PART_SIZE) [stored, parts, attempt] = [new Blob([stored, ...parts]), [], version ? 0 : attempt];
        onProgress?.(done, total);
      }
      break;
    } catch (error) {
      if (signal?.aborted) throw error;
      if (done === length) break;
      if (attempt >= ATTEMPTS_MAX) throw new Refusal(0);
    }
  }
  const file = new Blob([stored, ...parts], { type: 'application/octet-stream' });
  // A browser without room for the file says so only when it is read.
  await file.slice(-1).arrayBuffer();
  return file;
}

/**
 * Downloads the ZIP file with a copy. The server counts it with the last byte. So that byte comes alone, once
 * the browser has stored all others.
 * @param {string | undefined} snapshot CID of a delivery; for a download link, the server chooses
 * @param {Parameters<typeof fetchFile>[1]} options
 */
export async function fetchCopy(snapshot, options) {
  const route = memory.onlyDownloads ? 'link/downloads' : 'downloads';
  const { id, name, size, secret } = await call('POST', route, { snapshot, by_operator: memory.isOperator });
  // From here on, the link works only in this tab.
  if (secret) remember({ secret });
  const path = `${route}/${id}/zip`;
  const most = await fetchFile(path, { ...options, length: size - 1 });
  // A proxy can ignore the range, and send the whole file.
  if (most.size !== size) {
    if (most.size !== size - 1) throw new Refusal(0);
    await finishCopy(path);
  }
  // A ZIP file without a comment ends with 0.
  return new File([most.slice(0, size - 1), new Uint8Array(1)], name, { type: 'application/zip' });
}

/**
 * Asks for the last byte. Fails only if the server refuses a link: a lost answer or an ended session must not cost the file.
 * @param {string} path
 */
async function finishCopy(path) {
  try {
    await (await send(path, { headers: { Range: 'bytes=-1' } })).arrayBuffer();
  } catch (error) {
    if (memory.onlyDownloads && error instanceof Refusal && error.status >= 400 && error.status < 500) throw error;
  }
}

/** Returns the reader as a file. */
export async function fetchReader() {
  return (await checked(fetch('reader'))).blob();
}

/**
 * @param {string} path
 * @param {RequestInit & {headers?: Record<string, string>}} request
 */
function send(path, request, secret = memory.secret) {
  if (!secret || !/^\w+$/.test(secret)) return Promise.reject(new Refusal(401));
  return checked(fetch(BASE + path, { ...request, headers: { ...request.headers, Authorization: `Bearer ${secret}` } }));
}

/** @param {Promise<Response>} sent */
async function checked(sent) {
  const response = await sent.catch((error) => Promise.reject(error.name === 'AbortError' ? error : new Refusal(0)));
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  throw new Refusal(response.status, String(problem.detail ?? ''));
}
