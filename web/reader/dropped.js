// Recognises the files that the user drops, and those that the console or the portal hands over.

import { chooseLanguage } from '../common/language.js';
import { Problem, toProblem } from './calls.js';
import { setLanguage } from './text.js';

/** @import { Session } from './session.js' */
/** @import { Inputs } from './types.js' */

const HEAD_BYTES = 4096;
const FILES_MAX = 16;
/** The start of a CAR file with one root whose codec is not dag-pb (`p`), the codec of a snapshot. */
const BUNDLE = /^.{1,4}eroots\x81.{6}[^p]/s;
const KEY = /AGE-SECRET-KEY-|AGE-PLUGIN-|^age-encryption\.org\/|-----BEGIN |^age1/m;
const LOG_KEY = /^[^\s+]+\+[0-9a-f]{8}\+\S+$/;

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
    const files = [...event.dataTransfer.files].slice(0, FILES_MAX);
    try {
      if ([...event.dataTransfer.items].some((item) => item.webkitGetAsEntry()?.isDirectory)) throw new Problem('dropped-folder');
      const wantsCapsule = session.unlock.problem?.code === 'needs-capsule' && session.inputs.keyFile !== undefined;
      session.give(Object.assign({}, ...await Promise.all(files.map((file) => recognise(file, wantsCapsule)))));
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
    const [erasures, bundle] = [data.erasures, data.bundle].map((file) => (file instanceof File ? file : undefined));
    session.give({ source: { file: data.snapshot }, erasures, bundle, logKey: typeof data.logKey === 'string' ? data.logKey : undefined });
  });
  window.opener.postMessage({ type: 'souverain-reader-ready' }, location.origin);
}

/**
 * Returns the log key in a file, and never another content, which may be a secret key.
 * @param {File} file
 */
export async function readLogKey(file) {
  const text = asText(await readHead(file));
  if (!LOG_KEY.test(text)) throw new Problem('log-no-key');
  return text;
}

/** @param {File} file */
const readHead = async (file) => String.fromCharCode(...new Uint8Array(await file.slice(0, HEAD_BYTES).arrayBuffer()));

/**
 * Removes what editors on Windows add: a byte order mark, and the zeros of UTF-16.
 * @param {string} head
 */
const asText = (head) => head.replace(/[^\n -~]/g, '').trim();

/**
 * @param {File} file
 * @param {boolean} wantsCapsule
 * @returns {Promise<Inputs>}
 */
async function recognise(file, wantsCapsule) {
  const head = await readHead(file);
  if (head.slice(0, 32).includes('roots')) return BUNDLE.test(head) ? { bundle: file } : { source: { file } };
  const text = asText(head);
  if (text.startsWith('souverain erasures ')) return { erasures: file };
  if (LOG_KEY.test(text)) return { logKey: text };
  if (text.startsWith('age-encryption.org/') && (wantsCapsule || /capsule/i.test(file.name))) return { capsule: file };
  return KEY.test(text) ? { keyFile: file } : { source: { file } };
}
