// Parses the formats of docs/log.md. No function here checks a signature.

import { Cid, VerifyError, decodeCbor, ensure, equal, fromBase64, isStrongPoint, join, sha256, toHex } from './bytes.js';

/** Types of verifier keys. */
export const [LOG, WITNESS, ML_DSA_WITNESS] = [1, 4, 6];
const ENTRY_SIZE_MAX = 4094;
const TEXT_SIZE_MAX = 131072;
const SIGNATURES_MAX = 100;
const POLICY_ITEMS_MAX = 256;

const isNumber = (value) => typeof value === 'number';
const isCid = (value) => value instanceof Cid;
const isMap = (value) => value !== undefined && Object.getPrototypeOf(value) === null;
const bytesOf = (length) => (value) => value instanceof Uint8Array && value.length === length;
const textOf = (pattern) => (value) => typeof value === 'string' && pattern.test(value);
const listOf = (isItem) => (value) => Array.isArray(value) && value.length >= 1 && value.length <= 16 && value.every(isItem);
const optional = (isValid) => (value) => value === undefined || isValid(value);
const isWord = textOf(/^[a-z][a-z0-9.-]{0,63}$/);
const isHash = bytesOf(32);
const mapOf = (members) => (map) => isMap(map)
  && Object.keys(map).every((name) => Object.hasOwn(members, name))
  && Object.entries(members).every(([name, isValid]) => isValid(map[name], map));

const CONTROLS = new Map([
  ['genesis', mapOf({ key: isHash, recovery: isHash })],
  ['key.rotate', mapOf({ key: isHash, proof: bytesOf(64) })],
  ['key.recover', mapOf({ from: isNumber, key: isHash, proof: bytesOf(64), recovery: isHash, reveal: isHash })],
]);

const isEntry = mapOf({
  v: (version) => version === 1,
  tenant: bytesOf(16),
  epoch: (epoch, { seq }) => isNumber(epoch) && (seq === 0 ? epoch === 1 : epoch > 0),
  seq: (seq, { action }) => Number.isSafeInteger(seq) && (seq === 0) === (action === 'genesis'),
  prev: (prev, { seq }) => (seq === 0 ? prev === undefined : isCid(prev) && toHex(prev.bytes).startsWith('01711220')),
  time: isNumber,
  session: (id) => bytesOf(16)(id) && id[6] >> 4 === 7 && id[8] >> 6 === 2,
  actor: textOf(/^[A-Za-z0-9]{1,128}$/),
  action: isWord,
  outcome: textOf(/^(ok|failed|refused)$/),
  subject: optional(listOf(isCid)),
  commit: optional((map) => isMap(map) && listOf(isWord)(Object.keys(map)) && Object.values(map).every(isHash)),
  sealed: optional(isCid),
  control: (control, { action }) => CONTROLS.get(action)?.(control) ?? control === undefined,
  sig: bytesOf(64),
});

/** Returns the members of an entry, its `bytes`, and the `message` that its signature covers. */
export function parseEntry(bytes) {
  ensure(bytes.length <= ENTRY_SIZE_MAX, 'the entry is too long');
  // A later version may use types that the decoder does not know.
  ensure(!/^[ab].6176(0[2-9a-f]|1[0-7])/.test(toHex(bytes.slice(0, 4))), 'the entry has a later version', 'later-version');
  const members = decodeCbor(bytes);
  ensure(isEntry(members), 'a member of the entry is missing, unknown or invalid');
  // The 70 bytes of `sig` follow the value of `seq`, which begins at byte 8.
  const start = 9 + (bytes[8] < 24 ? 0 : 2 ** (bytes[8] - 24));
  return { ...members, bytes, message: join('souverain/log-entry/v1\n', [bytes[0] - 1], bytes.slice(1, start), bytes.slice(start + 70)) };
}

export function parseDisclosure(bytes) {
  const disclosure = decodeCbor(bytes);
  const detail = mapOf({ salt: isHash, value: (value) => value instanceof Uint8Array && value.length <= 16384 });
  ensure(mapOf({ v: (version) => version === 1, seq: isNumber, name: isWord, detail })(disclosure), 'the disclosure is malformed');
  return disclosure;
}

export function parseTile(bytes) {
  const entries = [];
  for (let start = 0, end; start < bytes.length; start = end) {
    end = start + 2 + bytes[start] * 256 + bytes[start + 1];
    ensure(end <= bytes.length, 'the tile ends too early');
    entries.push(parseEntry(bytes.slice(start + 2, end)));
  }
  return entries;
}

export async function makeKey(name, type, bytes) {
  return { name, type, bytes, id: toHex(await sha256(name, '\n', [type], bytes)).slice(0, 8) };
}

/** Parses a verifier key of one of the given types. */
export async function parseKey(text, ...types) {
  const [, name, id, encoded] = /^([^\s+]+)\+([0-9a-f]{8})\+([A-Za-z0-9+/]{44}|[A-Za-z0-9+/]{1751}=)$/.exec(text.trim()) ?? [];
  ensure(name, 'the key is malformed', 'bad-key');
  const bytes = fromBase64(encoded);
  const key = await makeKey(name, bytes[0], bytes.slice(1));
  const isUsable = key.type === ML_DSA_WITNESS ? key.bytes.length === 1312 : key.bytes.length === 32 && isStrongPoint(key.bytes);
  ensure(key.id === id && types.includes(key.type) && isUsable, 'the key is invalid', 'bad-key');
  return key;
}

export function parseCheckpoint(text) {
  ensure(join(text).length <= TEXT_SIZE_MAX && !/[\0-\t\v-\x1f]/.test(text), 'the checkpoint is too long, or has control characters');
  const [, body, origin, size, root, rest] = /^((.+)\n(.+)\n(.+)\n(?:.+\n)*)\n((?:— [^\s+]+ \S{8,}\n)+)$/.exec(text) ?? [];
  ensure(body && lines(rest).length <= SIGNATURES_MAX, 'the checkpoint is malformed');
  const signatures = lines(rest).map((line) => {
    const [, name, encoded] = line.split(' ');
    const bytes = fromBase64(encoded);
    return { name, id: toHex(bytes.slice(0, 4)), bytes: bytes.slice(4) };
  });
  return { body, origin, size: parseNumber(size), root: parseHash(root), signatures };
}

export function parseProof(text) {
  const [, extra, index, hashes, rest] = /^c2sp\.org\/tlog-proof@v1\nextra (.+)\nindex (.+)\n((?:.+\n){0,64})\n([^]+)$/.exec(text) ?? [];
  ensure(extra && extra.length <= 65536, 'the proof is malformed');
  return { bytes: fromBase64(extra), index: parseNumber(index), hashes: lines(hashes).map(parseHash), checkpoint: parseCheckpoint(rest) };
}

export function parseFork(text) {
  const form = /^souverain log fork 1\n((?:signer .+\n){1,2})kind (entries|roots|growth)\n(first .+\nsecond .+\n)((?:hash .+\n){0,64})$/;
  const [, signers, kind, statements, hashes] = form.exec(text) ?? [];
  ensure(kind && text.length <= 3 * TEXT_SIZE_MAX && (kind === 'growth' || !hashes), 'the fork proof is malformed');
  const values = (part) => lines(part).map((line) => line.slice(line.indexOf(' ') + 1));
  return { kind, signers: values(signers), statements: values(statements).map(fromBase64), hashes: values(hashes).map(parseHash) };
}

/** Returns the keys of the `witnesses`, and the `quorum`: a key, or a group with `needed` and `members`. */
export async function parsePolicy(text) {
  const policy = { logs: [], witnesses: [], groups: [], names: new Map() };
  try {
    ensure(join(text).length <= TEXT_SIZE_MAX, 'the policy is too long');
    for (const line of text.split('\n')) await readPolicyLine(policy, line.trim().split(/[ \t]+/));
    ensure(policy.quorum, 'the policy has no quorum');
    return policy;
  } catch (error) {
    throw error.code === 'unsupported' ? error : new VerifyError(error.message, 'bad-policy');
  }
}

async function readPolicyLine(policy, [keyword, ...words]) {
  const { logs, witnesses, groups, names } = policy;
  function add(list, item, name) {
    ensure(!list.some(({ bytes }) => bytes && equal(bytes, item.bytes)), 'the policy repeats a key');
    ensure(name !== 'none' && !names.has(name), 'the policy repeats a name');
    ensure(list.push(item) <= POLICY_ITEMS_MAX, 'the policy has too many items');
    if (name) names.set(name, item);
  }
  function find(name) {
    ensure(names.has(name), 'the policy uses an unknown name');
    return names.get(name);
  }
  if (keyword === '' || keyword.startsWith('#')) return;
  if (keyword === 'log' && [1, 2].includes(words.length)) {
    add(logs, await parseKey(words[0], LOG));
  } else if (keyword === 'witness' && [2, 3].includes(words.length)) {
    add(witnesses, await parseKey(words[1], WITNESS, ML_DSA_WITNESS), words[0]);
  } else if (keyword === 'group') {
    const members = words.slice(2).map(find);
    const needed = new Map([['all', members.length], ['any', 1]]).get(words[1]) ?? parseNumber(words[1]);
    add(groups, { needed, members }, words[0]);
    const grouped = groups.flatMap((group) => group.members);
    ensure(needed >= 1 && needed <= members.length && new Set(grouped).size === grouped.length, 'the policy has an invalid group');
  } else {
    ensure(keyword === 'quorum' && words.length === 1 && !policy.quorum, 'the policy has an invalid line');
    policy.quorum = words[0] === 'none' ? { needed: 0, members: [] } : find(words[0]);
  }
}

const lines = (text) => text.split('\n').slice(0, -1);

function parseNumber(text) {
  ensure(/^(0|[1-9][0-9]*)$/.test(text) && Number.isSafeInteger(Number(text)), 'a number is malformed or too large');
  return Number(text);
}

function parseHash(text) {
  const hash = fromBase64(text);
  ensure(isHash(hash), 'a hash does not have 32 bytes');
  return hash;
}
