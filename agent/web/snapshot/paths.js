// The path index (docs/format.md, section 9.1).

/** @import { Bytes, Entry } from './types.js' */
import { fromLatin1, fromUtf8, latin1 } from './bytes.js';
import { ensure } from './errors.js';
import { NUMBER, toNumber } from './lines.js';

/** @type {Record<string, Entry['kind']>} */
const KINDS = { d: 'directory', f: 'file', h: 'hardlink', l: 'symlink', p: 'fifo' };
const TIME = '(0|-?[1-9][0-9]{0,18})(\\.[0-9]{0,8}[1-9])?';
const LINE = new RegExp(`^([dfhlp]) (0|[1-7][0-7]{0,3}) ${NUMBER} ${TIME} ${NUMBER} (-|[0-9a-f]{64}) (.+)$`, 's');

/**
 * Parses whole lines.
 * @param {Uint8Array} bytes
 * @param {number} offset the position of the first entry in the archive
 * @returns {Entry[]}
 */
export function parsePaths(bytes, offset) {
  const lines = latin1(bytes).split('\n');
  ensure(lines.pop() === '', 'the path index is cut off');
  return lines.map((line) => {
    const match = LINE.exec(line);
    ensure(match, 'the path index has an invalid line');
    const [, letter, mode, size, seconds, fraction = '', digits, hash, escaped] = match;
    const length = toNumber(digits);
    ensure(letter === 'f' ? hash !== '-' : hash === '-' && size === '0', 'only files have a size and a hash in the path index');
    ensure(length > 0 && length % 512 === 0, 'an entry of the path index has an impossible length');
    const path = escaped.replace(/\\(.?)/gs, (_, next) => {
      ensure(next === 'n' || next === '\\', 'the path index has an unknown escape');
      return next === 'n' ? '\n' : next;
    });
    offset += length;
    return {
      kind: KINDS[letter],
      ...pathOf(path),
      mode: parseInt(mode, 8),
      size: toNumber(size),
      mtime: Number(seconds) + Number(fraction),
      offset: offset - length,
      length,
      hash: letter === 'f' ? hash : undefined,
    };
  });
}

/**
 * @param {string} raw a path of the archive, with one character for each byte
 * @returns {{ path: string, pathBytes: Bytes }}
 */
export function pathOf(raw) {
  const relative = raw.replace(/^\.\//, '').replace(/\/$/, '');
  return { path: displayName(relative), pathBytes: fromLatin1(relative) };
}

/**
 * Decodes UTF-8, and writes other bytes as `%XX`.
 * @param {string} raw one character for each byte
 */
export function displayName(raw) {
  const escape = (/** @type {string} */ byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`;
  const sequence = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;
  return raw.replace(sequence, (bytes) => fromUtf8(fromLatin1(bytes)) ?? [...bytes].map(escape).join(''));
}
