// The places from which the reader takes blocks.

/** @import { Bytes, FolderFile, Place, Ranges } from './types.js' */
import { latin1 } from './bytes.js';
import { CarSearch } from './car-search.js';
import { readBlock, readHeader, readRange, truncated } from './car.js';
import { NODE_CID, RAW_CID, checked, missingBlock } from './cid.js';
import { openCopy } from './copy.js';
import { ReadError, ensure } from './errors.js';
import { FILE_SIZES_MAX, readRoot } from './root.js';
import { Builder, SHARD_ABOVE } from './unixfs.js';

const OBJECT_PATH = new RegExp(`^s/[a-z2-7]{2}/(${RAW_CID})$`);
/** A CID that no block has. It stands for a file that a folder lacks. */
const ABSENT = `bafkrei${'a'.repeat(52)}`;

/**
 * @param {Ranges} blob
 * @returns {Promise<Place>}
 */
export async function openCar(blob) {
  const header = await readHeader(blob);
  const search = new CarSearch(blob, header);
  await search.start();
  const roots = header.roots.length ? header.roots.filter(isNodeCid) : [await rootOfStream(search)];
  if (!roots.length) throw new ReadError('not-a-snapshot', 'the root of the CAR file is not a directory');
  return {
    kind: 'car',
    snapshots: roots.map((root) => ({ root })),
    truncated: search.truncated,
    block: (cid) => search.block(cid),
    useOrder: (order) => void (search.order = order),
  };
}

/**
 * Opens the copies on a disk, or else the folders that `souverain get` wrote. Other files are ignored.
 * @param {FolderFile[]} files
 * @returns {Promise<Place>}
 */
export async function openFolder(files) {
  const copy = await openCopy(files);
  if (copy) return copy;
  const paths = new Set(files.map(({ path }) => path));
  const prefixes = [...paths].flatMap((path) => /^(.*\/|)(?:manifest\.age|recover\.sh)$/s.exec(path)?.[1] ?? []);
  const complete = [...new Set(prefixes)].filter((prefix) => paths.has(`${prefix}manifest.age`));
  if (!complete.length && prefixes.some((prefix) => paths.has(`${prefix}RECOVER.md`))) throw new ReadError('missing', 'manifest.age is missing');
  if (!complete.length) throw new ReadError('not-a-snapshot', 'the folder has neither a snapshot nor copies of snapshots');
  /** @type {Map<string, Bytes>} */
  const built = new Map();
  /** @type {Map<string, Ranges>} */
  const objects = new Map();
  const snapshots = [];
  for (const prefix of complete.sort()) {
    const inside = files.filter(({ path }) => path.startsWith(prefix)).map(({ path, file }) => ({ path: path.slice(prefix.length), file }));
    snapshots.push({ root: await buildRoot(inside, new Builder(built), objects) });
  }
  /** @param {string} cid */
  const readObject = (cid, file = objects.get(cid)) => readBlock(file ?? new Blob(), cid, file && { offset: 0, length: file.size });
  return { kind: 'folder', snapshots, block: async (cid) => built.get(cid) ?? readObject(cid) };
}

/**
 * @param {string} root
 * @param {(cid: string) => Promise<Uint8Array | null>} fetchBlock returns null if the gateway lacks the block
 * @returns {Place}
 */
export function openGateway(root, fetchBlock) {
  if (!isNodeCid(root)) throw new ReadError('not-a-snapshot', 'the text is not the CID of a snapshot');
  return {
    kind: 'gateway',
    snapshots: [{ root }],
    async block(cid) {
      const block = await fetchBlock(cid);
      if (!block) throw missingBlock(cid);
      return checked(cid, /** @type {Bytes} */ (block));
    },
  };
}

/** @param {string} text */
const isNodeCid = (text) => new RegExp(`^${NODE_CID}$`).test(text);

/**
 * Returns the root of a CAR file whose header names none.
 * @param {CarSearch} search
 */
async function rootOfStream(search) {
  const root = await search.lastNode();
  try {
    if (!root) throw new ReadError('not-a-snapshot', 'the CAR file has no directory');
    await readRoot(search, root);
    return root;
  } catch (error) {
    throw search.truncated && error instanceof ReadError && error.code === 'not-a-snapshot' ? truncated() : error;
  }
}

/**
 * Computes the directory of a snapshot from the names and sizes of its objects, and adds these to `objects`.
 * @param {FolderFile[]} files
 * @param {Builder} builder
 * @param {Map<string, Ranges>} objects
 */
async function buildRoot(files, builder, objects) {
  const links = [];
  let shardAbove = SHARD_ABOVE[2];
  for (const [name, sizeMax] of Object.entries(FILE_SIZES_MAX)) {
    const file = files.find(({ path }) => path === name)?.file;
    ensure(!file || file.size <= sizeMax || !name.endsWith('.age'), `${name} is too large`);
    if (file && file.size <= sizeMax) {
      const content = await readRange(file, 0, file.size);
      links.push(await builder.file(name, content));
      if (name === 'recover.sh' && /manifest (\d+)/.exec(latin1(content))?.[1] === '1') shardAbove = SHARD_ABOVE[1];
    } else if (name !== 'capsule.age') links.push({ name, cid: ABSENT, size: 0 });
  }
  /** @type {Map<string, number>} */
  const sizes = new Map();
  for (const { path, file } of files) {
    const cid = OBJECT_PATH.exec(path)?.[1];
    if (!cid) continue;
    objects.set(cid, file);
    sizes.set(cid, file.size);
  }
  return (await builder.directory('', [...links, await builder.objects(sizes, shardAbove)])).cid;
}
