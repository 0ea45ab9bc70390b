// The top directory of a snapshot (docs/format.md, section 3).

/** @import { Link } from './node.js' */
/** @import { Blocks } from './unixfs.js' */
import { ReadError, ensure } from './errors.js';
import { DIRECTORY, parseNode } from './node.js';
import { Builder, readFile } from './unixfs.js';

/** @type {Record<string, number>} */
export const FILE_SIZES_MAX = { 'RECOVER.md': 64 << 10, 'capsule.age': 4 << 20, 'manifest.age': 80 << 20, 'recover.sh': 64 << 10 };

/**
 * Returns the entries by their names. Only `capsule.age` can be absent.
 * @param {Blocks} blocks
 * @param {string} root
 * @returns {Promise<Record<string, Link>>}
 */
export async function readRoot(blocks, root) {
  const links = root.startsWith('bafybei') ? entriesOf(await blocks.block(root)) : [];
  const entries = Object.fromEntries(links.map((link) => [link.name, link]));
  if (!entries['manifest.age']) throw new ReadError('not-a-snapshot', 'the root is not the directory of a snapshot');
  ensure(links.every(({ name }) => name === 's' || Object.hasOwn(FILE_SIZES_MAX, name)), 'the root has an unknown entry');
  for (const name of ['RECOVER.md', 'recover.sh', 's']) ensure(entries[name], `the root has no entry ${name}`);
  return entries;
}

/**
 * @param {Blocks} blocks
 * @param {Link} link
 */
export async function readRootFile(blocks, link) {
  const content = await readFile(blocks, link.cid, FILE_SIZES_MAX[link.name]);
  ensure((await new Builder().file(link.name, content)).size === link.size, `the size of ${link.name} differs from that in its link`);
  return content;
}

/** @param {Uint8Array} block */
function entriesOf(block) {
  try {
    const { type, links } = parseNode(block);
    return type === DIRECTORY ? links : [];
  } catch (error) {
    if (error instanceof ReadError) return [];
    throw error;
  }
}
