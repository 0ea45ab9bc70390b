// Tells the user's files apart by their first bytes.

import { latin1 } from '../snapshot/bytes.js';
import { readRange } from '../snapshot/car.js';
import { Problem } from './calls.js';

/** @import { FolderFile, Ranges } from '../snapshot/types.js' */
/** @import { FileKind, Inputs, Lent } from './types.js' */

const HEAD_BYTES = 4096;
const CAR = /^.{1,3}\xa2(gversion.)?eroots|^\n\xa1gversion/s;
/** The start of a CAR file with one root whose codec is not dag-pb (`p`), the codec of a snapshot. */
const BUNDLE = /^.{1,4}eroots\x81.{6}[^p]/s;
const KEY = /AGE-SECRET-KEY-(PQ-)?1|^AGE-PLUGIN-|^age-encryption\.org\/|-----BEGIN |^age1|^PuTTY-/im;
const CAPSULE = /^age-encryption\.org\/v1\n-> (?!scrypt )/;
const LOG_KEY = /^[^\s+]+\+[0-9a-f]{8}\+\S+$/;
/** The names by which a damaged file is still known. @type {[RegExp, FileKind][]} */
const NAMES = [[/\.zip$/i, 'zip'], [/^log\b.*\.car$/i, 'bundle'], [/\.car$/i, 'car'], [/^erasures\b.*\.txt$/i, 'erasures']];

/** @param {string} path */
export const nameOf = (path) => path.slice(path.lastIndexOf('/') + 1);

/**
 * Returns true for the files in which macOS keeps the attributes of others.
 * @param {{path: string}} file
 */
export const isClutter = ({ path }) => /(^|\/)(__MACOSX\/|\._)/.test(path);

/** @param {string} path */
export const kindByName = (path) => NAMES.find(([pattern]) => pattern.test(nameOf(path)))?.[1] ?? 'other';

/**
 * @param {FolderFile} file
 * @returns {Promise<FileKind>}
 */
export async function recognise({ path, file }) {
  const head = await readHead(file);
  if (head.startsWith('PK\x03\x04')) return 'zip';
  if (CAR.test(head)) return BUNDLE.test(head) ? 'bundle' : 'car';
  const text = asText(head);
  if (text.startsWith('souverain erasures ')) return 'erasures';
  if (LOG_KEY.test(text)) return 'logKey';
  if (CAPSULE.test(text)) return 'capsule';
  const named = kindByName(path);
  return named === 'other' && KEY.test(text) && !/^<!doctype/i.test(text) ? 'key' : named;
}

/**
 * Returns the log key in a file, and never another content, which may be a secret key.
 * @param {Ranges} file
 */
export async function readLogKey(file) {
  const text = asText(await readHead(file));
  if (!LOG_KEY.test(text)) throw new Problem('log-no-key');
  return text;
}

/**
 * Sorts files that were chosen together. The result has only the inputs that these files give.
 * @param {Lent[]} chosen
 */
export async function sortFiles(chosen) {
  const loose = chosen.filter((file) => !file.path.includes('/') && !isClutter(file));
  const inFolders = chosen.filter(({ path }) => path.includes('/'));
  const kinds = await Promise.all(loose.map(recognise));
  const all = (/** @type {FileKind[]} */ ...wanted) => loose.filter((_, at) => wanted.includes(kinds[at]));
  const [bundle] = all('bundle').sort((left, right) => right.size - left.size);
  const [logKey] = all('logKey');
  const hasSource = inFolders.length > 0 || all('zip', 'car').length > 0;
  /** @type {Inputs} */
  const inputs = {};
  if (all('key').length) inputs.keyFiles = all('key');
  if (all('capsule').length) inputs.capsules = all('capsule');
  // A log key that comes with a delivery and its log is the sender's word. Any other is the user's own.
  if (logKey && !(hasSource && bundle)) inputs.logKey = await readLogKey(logKey.file);
  if (hasSource) {
    inputs.sources = [{ files: [...inFolders, ...all('zip', 'car', 'erasures', 'bundle', 'logKey')] }];
  } else {
    if (all('erasures').length) inputs.erasures = all('erasures');
    if (bundle) inputs.bundle = bundle;
  }
  return inputs;
}

/** @param {Ranges} file */
const readHead = async (file) => latin1(await readRange(file, 0, HEAD_BYTES));

/**
 * Removes what editors on Windows add: a byte order mark, and the zeros of UTF-16.
 * @param {string} head
 */
const asText = (head) => head.replace(/[^\n -~]/g, '').trim();
