// The manifest (docs/format.md, section 6).

/** @import { Manifest, Stream } from './types.js' */
import { RAW_CID } from './cid.js';
import { ensure } from './errors.js';
import { NUMBER, readVersion, splitLines, toNumber } from './lines.js';
import { EXTENTS_MAX, LIST_SIZE_MAX } from './list.js';
import { parseMembers } from './members.js';
import { fromSentences } from './sentences.js';

export const MANIFEST_SIZE_MAX = 64 << 20;
const JSON_ITEMS_MAX = 1 << 21;
const STREAM_LINE = new RegExp(`^stream ${NUMBER} ([A-Za-z0-9][A-Za-z0-9._-]{0,127}) (.*)$`, 's');
const LIST_LINE = new RegExp(`^(list|index) (${RAW_CID}) ${NUMBER} ${NUMBER} ${NUMBER}$`);

/**
 * @param {Uint8Array} bytes
 * @returns {Manifest}
 */
export function parseManifest(bytes) {
  const version = /** @type {1 | 2 | 3} */ (readVersion(bytes, 'souverain manifest', [1, 2, 3]));
  let items = 0;
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === 0x2c || bytes[at] === 0x5b || bytes[at] === 0x7b) items++;
  ensure(items <= JSON_ITEMS_MAX, 'the manifest has too many members');
  const [, first, ...lines] = splitLines(bytes, 'manifest');
  ensure(first?.startsWith('snapshot '), 'the manifest has no snapshot line');
  /** @type {Manifest} */
  const manifest = { version, ...parseMembers(first.slice('snapshot '.length), version, 'snapshot'), sources: [], streams: [] };
  const { sources, streams } = manifest;
  for (const line of lines) {
    const stream = STREAM_LINE.exec(line);
    if (stream) {
      ensure(Number(stream[1]) === streams.length, 'the streams of the manifest have wrong numbers');
      streams.push({ number: streams.length, file: stream[2], ...parseMembers(stream[3], version, 'stream'), lists: [], index: [] });
    } else if (streams.length) {
      addList(streams[streams.length - 1], line, version);
    } else {
      ensure(line.startsWith('source '), 'the manifest has an invalid line');
      const source = parseMembers(line.slice('source '.length), version, 'source');
      sources.push(version < 3 ? fromSentences(source) : source);
    }
  }
  streams.forEach(checkStream);
  checkSources(manifest);
  return manifest;
}

/**
 * @param {Stream} stream
 * @param {string} line
 * @param {number} version
 */
function addList(stream, line, version) {
  const match = LIST_LINE.exec(line);
  ensure(match, 'the manifest has an invalid line');
  const [length, extents, bytes] = match.slice(3).map(toNumber);
  ensure(length > 0 && length <= LIST_SIZE_MAX && extents > 0 && extents <= EXTENTS_MAX && bytes >= extents, 'a list has an impossible size');
  const isIndex = match[1] === 'index';
  ensure(isIndex ? version > 1 && stream.kind === 'tree' : !stream.index.length, 'a path index is out of place');
  (isIndex ? stream.index : stream.lists).push({ cid: match[2], length, extents, bytes });
}

/** @param {Stream} stream */
function checkStream({ kind, rows, columns, keys, head, tail, bytes, lists }) {
  ensure((kind === 'table') === (rows !== undefined), 'tables must have a number of rows, and other streams none');
  ensure(kind === 'table' || !(columns || keys), 'only tables have columns and keys');
  ensure(head + tail <= bytes, 'head and tail are longer than their stream');
  ensure(lists.reduce((sum, list) => sum + list.bytes, 0) === bytes, 'the lists and their stream have different lengths');
}

/** @param {Manifest} manifest */
function checkSources({ sources, streams }) {
  const [files, names] = [new Set(), new Set()];
  for (const { number, source, file, kind, name } of streams) {
    const previous = streams[number - 1];
    ensure(source < sources.length, 'the source of a stream does not exist');
    ensure(!previous || previous.source <= source, 'the streams are not sorted by source');
    ensure(previous?.source === source ? previous.file === file : !files.has(file), 'each source must have one file of its own');
    ensure(file !== 'load.sh' && !file.endsWith('.part'), 'a stream has a reserved file name');
    ensure(!names.has(`${source} ${kind} ${name}`), 'two streams have the same name');
    files.add(file);
    names.add(`${source} ${kind} ${name}`);
  }
}
