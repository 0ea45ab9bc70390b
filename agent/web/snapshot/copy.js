// The copies that a node keeps in a directory (docs/holders.md).

/** @import { FolderFile, Place, Ranges } from './types.js' */
/** @import { Section } from './car.js' */
import { fromUtf8, viewOf } from './bytes.js';
import { readBlock, readHeader, readRange, sectionSize, sections } from './car.js';
import { CID_SIZE, NODE_CID, cidText, isCidAt, missingBlock } from './cid.js';
import { ReadError } from './errors.js';
import { readRoot } from './root.js';

const RECORD_PATH = new RegExp(`(?:^|/)snapshots/(${NODE_CID})\\.json$`);
const PACK_PATH = /(?:^|\/)packs\/([0-9a-f]{32})\.car$/;
const RECORD_SIZE_MAX = 16 << 20;
const PACK_BLOCKS_MAX = 1 << 16;
const PACK_HEADER_SIZE = 18;
const INDEX_ENTRY_SIZE = CID_SIZE + 4;
const PARALLEL_READS = 8;

/**
 * @typedef {{ root: string, since?: string, follows: unknown[], packs: [string, number][] }} CopyRecord
 * @typedef {{ file: Ranges, blocks?: number }} Pack
 */

/**
 * Returns nothing if the files have no copies.
 * @param {FolderFile[]} files
 * @returns {Promise<Place | undefined>}
 */
export async function openCopy(files) {
  /** @type {Map<string, Pack>} */
  const packs = new Map();
  /** @type {Map<string, CopyRecord>} */
  const records = new Map();
  for (const { path, file } of files) {
    const [root, name] = [RECORD_PATH.exec(path)?.[1], PACK_PATH.exec(path)?.[1]];
    if (name) packs.set(name, { file });
    if (root) records.set(root, parseRecord(root, file.size > RECORD_SIZE_MAX ? '' : (fromUtf8(await readRange(file, 0, file.size)) ?? '')));
  }
  if (!packs.size && !records.size) return undefined;
  for (const [name, blocks] of [...records.values()].flatMap((record) => record.packs)) {
    const pack = packs.get(name);
    if (pack) pack.blocks = blocks;
  }
  const index = new PackIndex([...packs.values()]);
  const snapshots = records.size ? newestFirst([...records.values()]) : await index.findRoots();
  if (!snapshots.length) throw new ReadError('missing', 'the copy has no complete snapshot');
  return { kind: 'copy', snapshots, block: (cid) => index.block(cid) };
}

/**
 * Returns a record without packs if the text is damaged: the packs can be searched without it.
 * @param {string} root
 * @param {string} text
 * @returns {CopyRecord}
 */
export function parseRecord(root, text) {
  try {
    const { v, since, follows, packs } = JSON.parse(text);
    const valid = (/** @type {unknown[]} */ [name, blocks]) => typeof name === 'string' && Number.isInteger(blocks);
    if (v === 1 && typeof since === 'string' && Date.parse(since) >= 0 && packs.every(valid)) {
      return { root, since, follows: Array.isArray(follows) ? follows : [], packs };
    }
  } catch {
    // The result is the same as for any other damage.
  }
  return { root, follows: [], packs: [] };
}

/** @param {CopyRecord[]} records */
function newestFirst(records) {
  const time = (/** @type {CopyRecord} */ { since }) => (since ? Date.parse(since) : -1);
  /** @type {CopyRecord[]} */
  const sorted = [];
  for (const record of records.sort((a, b) => time(b) - time(a))) {
    const followed = record.follows.length ? sorted.findIndex(({ root }) => record.follows.includes(root)) : -1;
    sorted.splice(followed < 0 ? sorted.length : followed, 0, record);
  }
  return sorted.map(({ root, since }) => ({ root, since }));
}

class PackIndex {
  /** @type {Map<string, { file: Ranges, offset: number, length: number }[]>} */
  #places = new Map();
  #packs;
  /** @type {Promise<void> | undefined} */
  #indexes;
  /** @type {Promise<void> | undefined} */
  #headers;

  /** @param {Pack[]} packs */
  constructor(packs) {
    this.#packs = packs;
  }

  /** @param {string} cid */
  async block(cid) {
    await (this.#indexes ??= this.#addAll(indexedSections));
    try {
      return await this.#read(cid);
    } catch (error) {
      if (!(error instanceof ReadError)) throw error;
      // The index of a pack may be damaged, or no record names the pack.
      await (this.#headers ??= this.#addAll(walkedSections));
      return this.#read(cid);
    }
  }

  /** Finds the snapshots of a copy that has lost its records. */
  async findRoots() {
    await (this.#headers ??= this.#addAll(walkedSections));
    const snapshots = [];
    for (const root of [...this.#places.keys()].filter((cid) => cid.startsWith('bafybei'))) {
      try {
        await readRoot(this, root);
        snapshots.push({ root });
      } catch (error) {
        if (!(error instanceof ReadError)) throw error;
      }
    }
    return snapshots;
  }

  /** @param {string} cid */
  async #read(cid) {
    let problem;
    for (const place of this.#places.get(cid) ?? []) {
      try {
        return await readBlock(place.file, cid, place);
      } catch (error) {
        problem = error;
      }
    }
    throw problem ?? missingBlock(cid);
  }

  /** @param {(pack: Pack) => AsyncGenerator<Section>} sectionsOf */
  async #addAll(sectionsOf) {
    const queue = [...this.#packs];
    const work = async () => {
      for (let pack; (pack = queue.pop()); ) {
        const { file } = pack;
        for await (const { cid, offset, length } of sectionsOf(pack)) {
          if (cid && !this.#places.get(cid)?.push({ file, offset, length })) this.#places.set(cid, [{ file, offset, length }]);
        }
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_READS }, work));
  }
}

/** @param {Pack} pack */
async function* indexedSections({ file, blocks = 0 }) {
  if (blocks <= 0 || blocks > PACK_BLOCKS_MAX || blocks * INDEX_ENTRY_SIZE > file.size) return;
  const index = await readRange(file, file.size - blocks * INDEX_ENTRY_SIZE, file.size);
  for (let at = 0, end = PACK_HEADER_SIZE; at < index.length && isCidAt(index, at); at += INDEX_ENTRY_SIZE) {
    const length = viewOf(index).getUint32(at + CID_SIZE, true);
    end += sectionSize(length);
    yield { cid: cidText(index.subarray(at, at + CID_SIZE)), offset: end - length, length };
  }
}

/**
 * Yields the sections before the first damage.
 * @param {Pack} pack
 */
async function* walkedSections({ file }) {
  try {
    const { start, end } = await readHeader(file);
    yield* sections(file, start, end);
  } catch (error) {
    if (!(error instanceof ReadError) || error.code === 'unreadable') throw error;
  }
}
