// Finds the deliveries, logs and lists of erasures among files, also within folders and ZIP files. It takes no secret key from there.

import { crc32 } from '../../save/crc32.js';
import { latin1 } from '../../snapshot/bytes.js';
import { readRange } from '../../snapshot/car.js';
import { ReadError } from '../../snapshot/errors.js';
import { openCar, openFolder } from '../../snapshot/places.js';
import { changedZip, INFLATED_BYTES_MAX, readZip } from '../../snapshot/unzip.js';
import { isClutter, kindByName, nameOf, readLogKey, recognise } from '../recognise.js';

/** @import { FolderFile, Place } from '../../snapshot/types.js' */
/** @import { Fault } from '../types.js' */

/** Files of a snapshot's folder, or of a copy on a disk. */
const OF_PLACE = /(^|\/)(s\/[a-z2-7]{2}\/\w+|packs\/[0-9a-f]{32}\.car|snapshots\/bafy\w+\.json|(manifest|capsule)\.age|recover\.sh)$/;
const OF_DOWNLOAD = /\.(zip|car|txt)$|(^|\/)reader\.html$/i;
const LIST_NAME = 'erasures.txt';
const LIST_MARK = 'souverain erasures ahead';
const NAMES_AS_LONG = ['LISEZMOI.txt', 'delivery.car'];
const FILES_MAX = 4096;
/** Somebody may have zipped several downloads together. */
const ZIP_DEPTH_MAX = 2;
/** A larger member is a delivery, a log or a list, and has its own hashes. */
const CHECKED_BYTES_MAX = 4 << 20;

export class Contents {
  /** `name` is that of the file or folder that the user knows. @type {{name: string, place: Place}[]} */
  places = [];
  /** @type {FolderFile[]} */
  lists = [];
  /** @type {FolderFile[]} */
  bundles = [];
  /** @type {{path: string, text: string}[]} */
  logKeys = [];
  /** @type {Fault[]} */
  faults = [];
  /** True if a ZIP file may have a list of erasures that is not in `lists`. */
  mayLackList = false;
  #budget = { bytes: INFLATED_BYTES_MAX };
  #filesLeft = FILES_MAX;
  #signal;

  /**
   * @param {number} choice a number that is larger for files that the user has chosen later
   * @param {AbortSignal} signal
   */
  constructor(choice, signal) {
    this.choice = choice;
    this.#signal = signal;
  }

  /** The bundles, each with the log keys that lie beside it. */
  get logs() {
    return this.bundles.map(({ path, file }) => {
      const beside = this.logKeys.filter((key) => folderOf(key.path) === folderOf(path));
      return { file, keys: [...new Set(beside.map(({ text }) => text))] };
    });
  }

  /**
   * @param {(FolderFile & {crc?: number})[]} all
   * @param {number} depth the number of ZIP files around them
   */
  async addAll(all, depth = 0) {
    const files = all.filter((file) => !isClutter(file));
    const name = files.find(({ path }) => OF_PLACE.test(path))?.path.split('/')[0];
    if (name) await this.#attempt(name, async () => this.places.push({ name, place: await openFolder(files) }));
    const candidates = files.filter(({ path }) => !OF_PLACE.test(path) && (!path.includes('/') || OF_DOWNLOAD.test(path)));
    this.#filesLeft -= candidates.length;
    if (this.#filesLeft < 0) throw new ReadError('too-many-files', `there are more than ${FILES_MAX} files`);
    for (const file of candidates) await this.#attempt(file.path, () => this.#add(file, depth));
  }

  /**
   * @param {FolderFile & {crc?: number}} member
   * @param {number} depth
   */
  async #add(member, depth) {
    const { path, file, crc } = member;
    const kind = await recognise(member).catch((error) => {
      // A list that cannot be read must hide the tables.
      if (kindByName(path) === 'erasures') this.lists.push(member);
      throw error;
    });
    if (kind === 'zip') return this.#addZip(member, depth);
    if (kind === 'car') return this.#addCar(member);
    if (kind === 'erasures') this.lists.push(member);
    if (kind === 'bundle') this.bundles.push(member);
    if (kind === 'logKey') this.logKeys.push({ path, text: await readLogKey(file) });
    if (crc === undefined || file.size > CHECKED_BYTES_MAX) return;
    if (crc32(await readRange(file, 0, file.size)) !== crc) throw changedZip('the checksum of a member is wrong');
  }

  /**
   * @param {FolderFile} archive
   * @param {number} depth
   */
  async #addZip({ path, file }, depth) {
    if (depth === ZIP_DEPTH_MAX) throw new ReadError('zip-unsupported', 'the ZIP files are nested too deeply');
    const members = await readZip(file, this.#budget).catch((error) => {
      this.mayLackList = true;
      throw error;
    });
    await this.#checkNames(members);
    const holdsSnapshot = members.some((member) => OF_PLACE.test(member.path) || kindByName(member.path) !== 'other');
    // A folder can have other archives beside the downloads.
    if (!holdsSnapshot && path.includes('/')) return;
    const found = () => this.places.length + this.faults.length;
    const before = found();
    if (holdsSnapshot) await this.addAll(members.map((member) => ({ ...member, path: `${path}/${member.path}` })), depth + 1);
    if (found() === before) throw new ReadError('not-a-snapshot', 'the ZIP file has no delivery');
  }

  /**
   * Opens each member that could be the list of erasures under a damaged name. No checksum covers the names, but each is there twice.
   * @param {FolderFile[]} members
   */
  async #checkNames(members) {
    const others = members.filter(({ path }) => path.length === LIST_NAME.length && ![LIST_NAME, ...NAMES_AS_LONG].includes(path));
    for (const { file } of others) await readRange(file, 0, 1).catch(() => (this.mayLackList = true));
  }

  /** @param {FolderFile & {crc?: number}} member */
  async #addCar({ path, file, crc }) {
    const place = await openCar(file).catch((error) => {
      throw crc !== undefined && error.code === 'not-a-snapshot' ? changedZip(error.message) : error;
    });
    const list = await enclosedList(file);
    if (list) this.lists.push({ path, file: list });
    // All downloads have the same name for their delivery.
    this.places.push({ name: nameOf(path.replace(/\/delivery\.car$/, '')), place });
  }

  /**
   * Records the fault of one file, so that the others still open.
   * @param {string} name
   * @param {() => Promise<unknown>} work
   */
  async #attempt(name, work) {
    this.#signal.throwIfAborted();
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ReadError)) throw error;
      this.faults.push({ name, code: error.code, message: error.message });
    }
  }
}

/**
 * Returns the list of erasures in the last block of a CAR file.
 * @param {FolderFile['file']} file
 */
async function enclosedList(file) {
  const end = file.size - 8 - LIST_MARK.length;
  const trailer = await readRange(file, Math.max(end, 0), file.size);
  if (latin1(trailer.subarray(8)) !== LIST_MARK) return undefined;
  const length = Math.min(Number(new DataView(trailer.buffer).getBigUint64(0)), end, CHECKED_BYTES_MAX);
  return new Blob([await readRange(file, end - length, end)]);
}

/** @param {string} path */
const folderOf = (path) => path.slice(0, path.lastIndexOf('/') + 1);
