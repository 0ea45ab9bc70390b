// Finds the log of a tenant in a round, by section 9 of docs/round-format.md.

import { VerifyError, ensure, equal, toHex, toText } from '../common/verifier/bytes.js';
import { LOG, parseKey } from '../common/verifier/formats.js';
import { statesExcerpt } from './excerpt.js';
import { inlined, isOk } from './history.js';
import { labelOf, openLeaf, rootOfRound, statesLog } from './leaf.js';

/** @import { Entry, Inclusion, Log } from './types.js' */

/** Time by which a round may be later than an entry that it lacks. It allows for a clock that was set back. */
const PATIENCE_MS = 26 * 3_600_000;

/**
 * Returns the place of a log in the last round of a bundle. Throws a `VerifyError` if the proof or the round is false.
 * @param {Log} log
 * @param {{ rounds: Log, proof?: Uint8Array, behind?: boolean, earlier?: Entry[] }} evidence `behind` is the server's word that it was
 *   restored. A part of a log needs `earlier`: the verified entry of that log which names the log of rounds
 * @returns {Promise<Inclusion>}
 */
export async function findInRound(log, { rounds, proof, behind = false, earlier }) {
  const isWhole = log.entries.length === log.size;
  ensure(isWhole || earlier, 'the bundle has only a part of the log', 'too-large');
  const entries = [...(earlier ?? []).filter(({ seq }) => !log.entries[seq - log.first]), ...log.entries].sort((left, right) => left.seq - right.seq);
  const joins = await readJoins(entries);
  const joined = joins.at(-1);
  const round = rounds.entries.findLast((entry) => rootOfRound(entry) && !entry.revoked);
  // The origin is the hash of the genesis, which vouches for all keys of the bundle.
  if (joined?.origin !== rounds.origin || !round) return { state: 'waiting' };
  if (!rounds.keys.includes(joined.key)) return { state: 'restored' };

  const label = await labelOf(rounds.origin, log);
  const leaf = proof && await openLeaf(proof, label, rounds.keys);
  ensure(!leaf || equal(leaf.entry, round.bytes), 'the proof is of another round');
  const hasResumed = log.entries.some(({ action, time }) => action === 'deliver.resume' && time >= round.time);
  const isTrue = !leaf || await (isWhole ? statesLog : statesExcerpt)(leaf, log);
  const start = joins[joins.findLastIndex(({ origin }) => origin !== rounds.origin) + 1].seq;
  const uncovered = entries.filter(({ seq }) => seq >= Math.max(leaf?.size ?? 0, start));
  const isCurrent = uncovered.length === 0 || round.time - uncovered[0].time <= PATIENCE_MS;
  if (!(isTrue && isCurrent) && (behind || hasResumed || leaf?.outcome === 'stopped')) return { state: 'restored' };
  ensure(isTrue, `round ${round.seq} has other entries or promises for this log`);
  ensure(isCurrent, `round ${round.seq} lacks entries that are more than a day older`);
  ensure(leaf?.outcome !== 'removed', `round ${round.seq} says that the tenant was removed`);
  if (!leaf) return { state: behind ? 'restored' : 'waiting' };
  const later = uncovered.filter((entry) => entry.action === 'deliver' && isOk(entry)).length;
  return {
    state: 'included',
    round: round.seq,
    time: round.time,
    later,
    key: joined.key,
    label: toHex(label),
    ...(leaf.fresh.length > 0 && { fresh: leaf.fresh }),
    ...(!isWhole && { isPartial: true }),
  };
}

/**
 * Returns the valid entries that name a log of rounds.
 * @param {Entry[]} entries
 */
async function readJoins(entries) {
  const joins = [];
  for (const { seq, subjects } of entries.filter((entry) => entry.action === 'round.join' && isOk(entry) && !entry.revoked)) {
    try {
      const key = toText(inlined(subjects));
      if (key === key.trim()) joins.push({ seq, key, origin: (await parseKey(key, LOG)).name });
    } catch (error) {
      if (!(error instanceof VerifyError)) throw error;
    }
  }
  return joins;
}
