// Names of files that work on Windows, macOS and Linux.

import { utf8 } from '../snapshot/bytes.js';

/** Leaves room for a number and an extension below the usual limit of 255 bytes. */
const STEM_SIZE_MAX = 220;
const EXTENSION = /(?<=.)\.[A-Za-z0-9]{1,16}$/s;
/** The forbidden characters of Windows, those that it converts to them, and those that hide the real name. */
const UNSAFE = /[<>:"/\\|?*\p{Cc}\p{Surrogate}\p{Bidi_Control}\p{Noncharacter_Code_Point}\u2044\u2215\u2216\uff0f\uff3c\uff1a\ufeff]|^ |[. \uff0e]$/gu;
const DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)/i;

/**
 * Returns one name of a path. `%XX` replaces unsafe characters, as in `souverain import`.
 * @param {string} name
 */
export function safeName(name) {
  const escaped = name.replace(UNSAFE, escape) || '_';
  const [stem, extension] = splitExtension(DEVICE.test(escaped) ? escape(escaped[0]) + escaped.slice(1) : escaped);
  if (3 * stem.length <= STEM_SIZE_MAX || utf8(stem).length <= STEM_SIZE_MAX) return stem + extension;
  const { read } = new TextEncoder().encodeInto(stem, new Uint8Array(STEM_SIZE_MAX));
  return `${stem.slice(0, read)}_${extension}`;
}

/**
 * Returns a name for the screen. `%XX` replaces the characters that reorder it, which can make `.exe` look like `.jpg`.
 * @param {string} name
 */
export const shownName = (name) => name.replace(/\p{Bidi_Control}/gu, escape);

/** A folder of a ZIP file. It gives each entry a name that differs from the others in more than letter case and Unicode form. */
export class Folder {
  /** @type {Map<string, Folder>} */
  #folders = new Map();
  /**
   * The last number that each name got.
   * @type {Map<string, number>}
   */
  #used = new Map();

  /** @param {string} [path] empty, or with a final `/` */
  constructor(path = '') {
    this.path = path;
  }

  /**
   * Returns the path for a new file.
   * @param {string} name
   */
  file(name) {
    const safe = safeName(name);
    const [stem, extension] = splitExtension(safe);
    let [free, number] = [safe, this.#used.get(keyOf(safe)) ?? 1];
    while (this.#used.has(keyOf(free))) free = `${stem} (${++number})${extension}`;
    this.#used.set(keyOf(free), 1).set(keyOf(safe), number);
    return this.path + free;
  }

  /** @param {string} name */
  newFolder(name) {
    return new Folder(`${this.file(name)}/`);
  }

  /**
   * Returns the same folder for the same name.
   * @param {string} name
   */
  folder(name) {
    const folder = this.#folders.get(name) ?? this.newFolder(name);
    this.#folders.set(name, folder);
    return folder;
  }
}

/** @param {string} character */
const escape = (character) => [...utf8(character)].map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`).join('');

/** @param {string} name */
const keyOf = (name) => name.normalize('NFD').toLowerCase().toUpperCase().normalize('NFD').replace(/\p{Cf}/gu, '');

/** @param {string} name */
function splitExtension(name) {
  const extension = EXTENSION.exec(name)?.[0] ?? '';
  return [name.slice(0, name.length - extension.length), extension];
}
