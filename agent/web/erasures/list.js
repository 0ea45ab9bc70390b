// Decodes a list of erasures, and the content of an entry.

import { blake3 } from '@noble/hashes/blake3.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { base64 } from '@scure/base';
import { editorText } from '../snapshot/text.js';
import { ErasureError } from './errors.js';
import { Person } from './person.js';
import { isBoolean, isText, listOf, objectOf, optional, parseExactly, tableOf } from './shape.js';

/**
 * @import { Entry } from './types.js'
 * @typedef {{ key: { column: string, value: string } } | { schema: string }} TenantName
 * @typedef {object} Erasure
 * @property {string} map
 * @property {string[]} tables
 * @property {TenantName} [tenant]
 * @property {Person} person
 * @property {import('./files.js').ErasedFiles} files
 * @property {boolean} isNameShared
 * @property {Set<bigint>} sources hashes of the exported sources that their name would not identify
 */

export const LIST_SIZE_MAX = 256 << 20;
const HEADER = 'souverain erasures 1';

/** @type {(bits: bigint) => (value: unknown) => boolean} */
const isUnsigned = (bits) => (value) => typeof value === 'string' && /^\d{1,39}$/.test(value) && BigInt(value) >> bits === 0n;
const isDigest = isUnsigned(128n);
const isDigests = listOf(isDigest);

const isErasure = objectOf({
  map: isText,
  tables: listOf(isText),
  person: objectOf({
    identifiers: isDigests,
    rows: tableOf(tableOf(objectOf({ identifiers: isDigests, values: isDigests, evidence: isDigests }), isDigest)),
    traces: optional(objectOf({ keys: tableOf(isDigests), left: tableOf(isDigests) })),
    is_spared: optional(tableOf(isBoolean, isDigest)),
  }),
  files: optional(objectOf({ patterns: listOf(isText), protecting: listOf(isText), paths: isDigests, objects: optional(listOf(isUnsigned(32n))) })),
  exports: objectOf({ is_name_shared: isBoolean, sources: listOf(isUnsigned(64n)) }),
  tenant: optional((name) => objectOf({ key: objectOf({ column: isText, value: isText }) })(name) || objectOf({ schema: isText })(name)),
});

/**
 * Parses a list that can have passed through an editor or a mail program. Refuses a truncated or changed one.
 * @param {Uint8Array} bytes
 * @returns {Entry[]}
 */
export function parseErasures(bytes) {
  if (bytes.length > LIST_SIZE_MAX) throw new ErasureError('unsupported', 'the list of erasures is too large for this reader');
  const text = editorText(bytes);
  if (/^souverain erasures (?!1\n)[1-9]\d*\n/.test(text)) throw new ErasureError('later-version', 'the list of erasures has a later version');
  const [header, ...lines] = text.split('\n');
  const [end, rest] = lines.splice(-2);
  const hash = () => bytesToHex(blake3(utf8ToBytes(text.slice(0, -end.length - 1))));
  if (header !== HEADER || rest !== '' || end !== `end ${hash()}`) throw notAList();
  return lines.map(parseLine);
}

/**
 * Parses the decrypted content of an entry.
 * @param {Uint8Array} bytes
 * @returns {Erasure}
 */
export function parseErasure(bytes) {
  let json;
  try {
    json = parseExactly(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    // The message of the parser would quote the content.
  }
  if (!isErasure(json)) throw new ErasureError('later-version', 'an erasure is malformed, or needs a later reader');
  const { map, tables, tenant, person, exports } = json;
  const files = { patterns: [], protecting: [], ...json.files, paths: json.files?.paths.map(BigInt) ?? [] };
  return { map, tables, tenant, files, person: Person.from(person), isNameShared: exports.is_name_shared, sources: new Set(exports.sources.map(BigInt)) };
}

/** @param {string} line */
function parseLine(line) {
  const [, time, source, address, encoded] = /^erasure (0|-?[1-9]\d{0,18}) ([0-9a-f]{16}) ([0-9a-f]{16}) (.*)$/.exec(line) ?? [];
  if (time === undefined) throw notAList();
  try {
    return { timeMs: Number(time), source, address, encrypted: base64.decode(encoded) };
  } catch {
    throw notAList();
  }
}

const notAList = () => new ErasureError('bad-list', 'the list of erasures is damaged, or is no such list');
