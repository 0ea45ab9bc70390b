// Reads and builds files and directories (docs/format.md, section 3).

/** @import { Bytes, Place } from './types.js' */
/** @import { Link, Node } from './node.js' */
import { concat, fromLatin1 } from './bytes.js';
import { BLOCK_SIZE_MAX, DAG_PB, RAW, cidOf } from './cid.js';
import { ensure } from './errors.js';
import { murmur64 } from './murmur.js';
import { DIRECTORY, FILE, SHARD, encodeNode, parseNode, totalSize } from './node.js';

/** The size above which a directory is sharded, by the version of the format. */
export const SHARD_ABOVE = { 1: 256 << 10, 2: 16 << 10, 3: 16 << 10 };
const SHARD_DEPTH_MAX = 8;

/** @typedef {Pick<Place, 'block'>} Blocks */

/**
 * @param {Blocks} blocks
 * @param {string} cid
 */
export async function readNode(blocks, cid) {
  ensure(cid.startsWith('bafybei'), 'a directory is a raw block');
  return parseNode(await blocks.block(cid));
}

/**
 * Returns the entries of a directory, also of a sharded one.
 * @param {Blocks} blocks
 * @param {string} cid
 * @returns {Promise<Link[]>}
 */
export async function readDirectory(blocks, cid) {
  const node = await readNode(blocks, cid);
  return node.type === DIRECTORY ? node.links : readShard(blocks, node, []);
}

/**
 * @param {Blocks} blocks
 * @param {string} cid
 * @param {number} sizeMax
 * @returns {Promise<Bytes>}
 */
export async function readFile(blocks, cid, sizeMax) {
  if (cid.startsWith('bafkrei')) {
    const block = await blocks.block(cid);
    ensure(block.length <= sizeMax, 'a file is too large');
    return block;
  }
  const { type, links } = await readNode(blocks, cid);
  ensure(type === FILE, 'a file is a directory');
  ensure(totalSize(links) <= sizeMax, 'a file is too large');
  const parts = [];
  for (const link of links) {
    const part = await blocks.block(link.cid);
    ensure(part.length === link.size, 'the size of a block differs from that in its link');
    parts.push(part);
  }
  return concat(parts);
}

/** Computes links, and keeps the new blocks if it has a map for them. */
export class Builder {
  #blocks;

  /** @param {Map<string, Bytes>} [blocks] */
  constructor(blocks) {
    this.#blocks = blocks;
  }

  /**
   * @param {string} name
   * @param {Bytes} content
   * @returns {Promise<Link>}
   */
  async file(name, content) {
    if (content.length <= BLOCK_SIZE_MAX) return { name, cid: await this.#add(RAW, content), size: content.length };
    const links = [];
    for (let at = 0; at < content.length; at += BLOCK_SIZE_MAX) links.push(await this.file('', content.subarray(at, at + BLOCK_SIZE_MAX)));
    return this.#node(name, { type: FILE, links });
  }

  /**
   * @param {string} name
   * @param {Link[]} entries
   * @param {number} [shardAbove]
   */
  async directory(name, entries, shardAbove = SHARD_ABOVE[2]) {
    const node = { type: DIRECTORY, links: [...entries].sort(byName) };
    const block = encodeNode(node);
    return block.length > shardAbove ? this.#shard(name, entries, 0) : this.#node(name, node, block);
  }

  /**
   * Builds `s` from the sizes of the objects.
   * @param {Iterable<[string, number]>} sizes
   * @param {number} shardAbove
   */
  async objects(sizes, shardAbove) {
    const links = [...sizes].map(([cid, size]) => ({ name: cid, cid, size }));
    const folders = [];
    for (const [name, entries] of groupBy(links, ({ cid }) => cid.slice(-2))) folders.push(await this.directory(name, entries, shardAbove));
    return this.directory('s', folders);
  }

  /**
   * @param {string} name
   * @param {Link[]} entries
   * @param {number} depth
   * @returns {Promise<Link>}
   */
  async #shard(name, entries, depth) {
    ensure(depth < SHARD_DEPTH_MAX, 'two names have the same hash');
    const links = [];
    for (const [slot, group] of groupBy(entries, (entry) => slotName(murmur64(fromLatin1(entry.name))[depth]))) {
      links.push(group.length > 1 ? await this.#shard(slot, group, depth + 1) : { ...group[0], name: slot + group[0].name });
    }
    return this.#node(name, { type: SHARD, links: links.sort(byName) });
  }

  /**
   * @param {string} name
   * @param {Node} node
   */
  async #node(name, node, block = encodeNode(node)) {
    return { name, cid: await this.#add(DAG_PB, block), size: block.length + totalSize(node.links) };
  }

  /**
   * @param {number} codec
   * @param {Bytes} block
   */
  async #add(codec, block) {
    const cid = await cidOf(codec, block);
    this.#blocks?.set(cid, block);
    return cid;
  }
}

/** @type {(a: Link, b: Link) => number} */
const byName = (a, b) => (a.name < b.name ? -1 : 1);

/** @param {number} slot */
const slotName = (slot) => slot.toString(16).toUpperCase().padStart(2, '0');

/**
 * @param {Link[]} links
 * @param {(link: Link) => string} keyOf
 */
function groupBy(links, keyOf) {
  /** @type {Map<string, Link[]>} */
  const groups = new Map();
  for (const link of links) {
    const key = keyOf(link);
    if (!groups.get(key)?.push(link)) groups.set(key, [link]);
  }
  return groups;
}

/**
 * Checks the slot of each name, so that no shard can be linked twice.
 * @param {Blocks} blocks
 * @param {Node} node
 * @param {number[]} slots those of the parents
 * @returns {Promise<Link[]>}
 */
async function readShard(blocks, node, slots) {
  ensure(node.type === SHARD && slots.length < SHARD_DEPTH_MAX, 'a directory is a file, or has too many levels');
  const entries = [];
  for (const link of node.links) {
    const [path, name] = [[...slots, parseInt(link.name.slice(0, 2), 16)], link.name.slice(2)];
    const hash = murmur64(fromLatin1(name));
    ensure(!name || path.every((slot, depth) => hash[depth] === slot), 'a name is in a wrong slot of a shard');
    entries.push(name ? [{ ...link, name }] : await readShard(blocks, await readNode(blocks, link.cid), path));
  }
  return entries.flat();
}
