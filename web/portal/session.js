// Turns the link into a session of this tab, and calls the server with it.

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

/** @type {{secret?: string, language?: string}} */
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

export const rememberedLanguage = () => memory.language;

/**
 * Replaces the session of the tab. A link that fails must not show the tenant of an earlier one.
 * @param {string} link
 */
export async function logIn(link) {
  remember({ secret: undefined });
  if (!/^\w+$/.test(link)) throw new Refusal(401);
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
 * Downloads a file, and resumes if the connection breaks.
 * @param {string} path
 * @param {{signal?: AbortSignal, onProgress?: (done: number, total: number) => void}} options
 */
export async function fetchFile(path, { signal, onProgress } = {}) {
  /** @type {BlobPart[]} */
  let parts = [];
  let [stored, done, version] = [new Blob(), 0, ''];
  for (let attempt = 1; ; attempt++) {
    /** @type {Record<string, string>} */
    const headers = done && version ? { Range: `bytes=${done}-`, 'If-Range': version } : {};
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
      if (attempt >= ATTEMPTS_MAX) throw new Refusal(0);
    }
  }
  const file = new Blob([stored, ...parts], { type: 'application/octet-stream' });
  // A browser without room for the file says so only when it is read.
  await file.slice(-1).arrayBuffer();
  return file;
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
  if (!secret) return Promise.reject(new Refusal(401));
  return checked(fetch(BASE + path, { ...request, headers: { ...request.headers, Authorization: `Bearer ${secret}` } }));
}

/** @param {Promise<Response>} sent */
async function checked(sent) {
  const response = await sent.catch((error) => Promise.reject(error.name === 'AbortError' ? error : new Refusal(0)));
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  throw new Refusal(response.status, String(problem.detail ?? ''));
}
