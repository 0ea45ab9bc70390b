// Finds files in all trees of a snapshot: by a search, or by the values that name them.

import { matcher } from '../snapshot/text.js';
import { baseName, compare, readingsOf } from './paths.js';

/** @import { Entry, Options, Tree } from '../snapshot/types.js' */
/** @import { Found, Match, Reading, TreeFile } from './types.js' */

const LISTED_FILES_MAX = 20;
/** The names of more files are read again for each question. */
const CACHED_FILES_MAX = 50_000;

/** @type {WeakMap<Tree[], TreeFile[]>} */
const cache = new WeakMap();

export const isFile = (/** @type {Entry} */ { kind }) => kind === 'file' || kind === 'hardlink';

/**
 * @param {Tree[]} trees
 * @param {string} search
 * @param {Options} [options]
 */
export async function searchNames(trees, search, options = {}) {
  const matches = matcher(search);
  /** @type {Found} */
  const found = { files: [], count: 0, incomplete: false };
  const { incomplete } = await visitFiles(trees, options, (file) => {
    if (matches(file.entry.path)) add(found, file);
  });
  return { ...found, incomplete };
}

/**
 * Returns for each text the files that it may name, or null.
 * @param {Tree[]} trees
 * @param {string[]} texts
 * @param {Options} [options]
 * @returns {Promise<(Match | null)[]>}
 */
export async function findNamed(trees, texts, options = {}) {
  const wanted = byBaseName(texts);
  if (!wanted.size) return texts.map(() => null);
  /** @type {Map<string, Match>} */
  const matches = new Map();
  const { incomplete } = await visitFiles(trees, options, (file) => {
    const { path } = file.entry;
    for (const [text, readings] of wanted.get(baseName(path).normalize()) ?? []) {
      const fits = readings.map((reading) => compare(reading, { tree: trees[file.index].name, path }));
      if (fits.every((fit) => fit === 'other')) continue;
      const match = matches.get(text) ?? { text, files: [], count: 0, incomplete: false, certain: false };
      add(match, file, fits.includes('same'));
      match.certain = match.count === 1 && fits.includes('same');
      matches.set(text, match);
    }
  });
  return texts.map((text) => {
    const match = matches.get(text);
    return match ? { ...match, incomplete, certain: match.certain && !incomplete } : null;
  });
}

/** @param {string[]} texts */
function byBaseName(texts) {
  /** @type {Map<string, Map<string, Reading[]>>} */
  const wanted = new Map();
  for (const text of new Set(texts)) {
    for (const reading of readingsOf(text)) {
      const name = baseName(reading.path);
      const byText = wanted.get(name) ?? new Map();
      byText.set(text, [...byText.get(text) ?? [], reading]);
      wanted.set(name, byText);
    }
  }
  return wanted;
}

/**
 * @param {Found} found
 * @param {TreeFile} file
 */
function add(found, file, atTop = false) {
  found.count++;
  if (atTop) found.files.unshift(file);
  else found.files.push(file);
  found.files.splice(LISTED_FILES_MAX);
}

/**
 * @param {Tree[]} trees
 * @param {Options} options
 * @param {(file: TreeFile) => void} visit
 */
async function visitFiles(trees, options, visit) {
  let incomplete = false;
  const cached = cache.get(trees);
  if (cached) {
    cached.forEach(visit);
    return { incomplete };
  }
  const files = [];
  for (const [index, tree] of trees.entries()) {
    for await (const entries of tree.entries({ ...options, onDamage: () => (incomplete = true) })) {
      for (const entry of entries.filter(isFile)) {
        visit({ index, entry });
        if (files.length <= CACHED_FILES_MAX) files.push({ index, entry });
      }
    }
  }
  if (!incomplete && files.length <= CACHED_FILES_MAX) cache.set(trees, files);
  return { incomplete };
}
