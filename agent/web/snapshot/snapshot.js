// Opens a snapshot. This folder implements docs/format.md, and shares no code with the program.

/** @import { Keys, Place, Snapshot } from './types.js' */
import { decrypt, hasPassphrase, isAge } from './age.js';
import { parseCapsule } from './capsule.js';
import { ReadError, ensure } from './errors.js';
import { unlock } from './keys.js';
import { MANIFEST_SIZE_MAX, parseManifest } from './manifest.js';
import { Objects } from './objects.js';
import { readRoot, readRootFile } from './root.js';
import { StreamReader } from './stream.js';
import { TableReader } from './table.js';
import { TreeReader } from './tree.js';
import { verify } from './verify.js';
import { unpack } from './zstd.js';

/**
 * Returns the secret that opens a snapshot. A capsule needs its key or passphrase too.
 * @param {Place} place
 * @param {string} root
 * @returns {Promise<{ needs: 'key' | 'passphrase' | 'capsule' }>}
 */
export async function inspect(place, root) {
  const link = (await readRoot(place, root))['capsule.age'];
  if (!link) return { needs: 'capsule' };
  return { needs: hasPassphrase(await readRootFile(place, link)) ? 'passphrase' : 'key' };
}

/**
 * Reads the root, the capsule and the manifest. `loadZstd` must have finished.
 * @param {Place} place
 * @param {string} root
 * @param {Keys} keys
 * @returns {Promise<Snapshot>}
 */
export async function openSnapshot(place, root, keys) {
  const { manifest, identities } = await readManifest(place, root, keys);
  const { sources, streams } = manifest;
  const objects = new Objects(place, identities, manifest);
  const befores = new Map(streams.filter(({ kind }) => kind === 'before').map((stream) => [stream.source, stream]));
  /** @type {Snapshot} */
  const snapshot = {
    root,
    manifest,
    tables: streams
      .filter(({ kind }) => kind === 'table')
      .map((stream) => new TableReader(stream, sources[stream.source], { objects, before: befores.get(stream.source), changes: () => snapshot.changes })),
    trees: streams.filter(({ kind }) => kind === 'tree').map((stream) => new TreeReader(stream, sources[stream.source], objects)),
    decrypt: (file, others) => decrypt(file, [...identities, ...others]),
    isRemote: place.kind === 'gateway',
    changes: new Map(),
    withheld: new Set(),
    async *read(stream, { signal, onProgress, start = 0, end = stream.bytes } = {}) {
      let done = 0;
      for await (const piece of new StreamReader(objects, stream.lists, { signal, readAhead: true }).range(start, end)) {
        onProgress?.((done += piece.length), end - start);
        yield piece;
      }
    },
    verify: (options = {}) => verify({ place, root, manifest, identities }, options),
  };
  return snapshot;
}

/**
 * @param {Place} place
 * @param {string} root
 * @param {Keys} keys
 */
async function readManifest(place, root, keys) {
  const entries = await readRoot(place, root);
  const portable = Boolean(entries['capsule.age']);
  const capsule = portable ? await readRootFile(place, entries['capsule.age']) : keys.capsule;
  if (!capsule) throw new ReadError('needs-capsule', 'the snapshot is erasable, and its capsule is not in it');
  // Whoever has the decrypted capsule of a portable snapshot needs no other key.
  const given = keys.capsule && !isAge(keys.capsule) && (!portable || !keys.identities.length) ? keys.capsule : undefined;
  const identities = parseCapsule(given ?? (await unlock(capsule, keys)));
  const plain = await decrypt(await readRootFile(place, entries['manifest.age']), identities).catch((error) => {
    if (!(error instanceof ReadError && error.code === 'wrong-key')) throw error;
    if (portable && !given) throw new ReadError('changed', 'the capsule does not open the manifest');
    throw new ReadError('wrong-key', 'the capsule belongs to another snapshot');
  });
  const manifest = parseManifest(unpack(plain, { atMost: MANIFEST_SIZE_MAX }));
  if (!portable && manifest.mode === 'portable') throw new ReadError('missing', 'capsule.age is missing');
  ensure(!portable || manifest.mode === 'portable', 'an erasable snapshot contains its capsule');
  return { manifest, identities };
}
