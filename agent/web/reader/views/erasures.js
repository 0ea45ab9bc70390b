// The list of erasures, and its effect.

import { element, fill, status } from '../../common/dom.js';
import { say } from '../text.js';
import { fileField, jump, note, notesView, part, watch } from './parts.js';

/** @import { Warning } from '../../erasures/types.js' */
/** @import { Session } from '../session.js' */

/** @param {Session} session */
export function erasuresView(session) {
  const file = fileField(session, {
    label: 'erasuresFile',
    hint: 'erasuresHint',
    multiple: true,
    chosen: () => session.listNames.join(', ') || undefined,
    take: (erasures) => session.give({ erasures }),
  });
  const doubts = element('div');
  watch(session, () => {
    const warnings = session.erasures.result?.warnings ?? [];
    fill(doubts, warnings.length > 0 && notesView(warnings.map(describeDoubt)));
  }, () => [session.erasures.result]);
  return part('erasures', note('erasuresNote'), doubts, file);
}

/**
 * Returns the lines about erasures for the top of the page.
 * @param {Session} session
 */
export function erasureNotes({ inputs, unlock, erasures: { result }, listNames, listDoubt, lists, proof }) {
  const hidden = result?.hiddenFiles ? [element('p', {}, status('warn', say('hiddenFiles', { count: result.hiddenFiles })))] : [];
  if (!result || result.refusal) return hidden;
  if (inputs.ignoreErasures) return [element('p', {}, status('warn', say('erasuresIgnored')))];
  const needsNoList = !listNames.length && proof.result?.enclosedKey && lists.result === 'none';
  if (needsNoList) return [element('p', {}, status('none', say('noErasuresYet'))), ...hidden];
  const effect = listNames.length
    ? [status('ok', result.changed ? say('erasedRows', { count: result.changed }) : say('erasedNothing'))]
    : [status('none', say('noErasures')), ' ', jump('addErasures', 'erasures')];
  return [
    element('p', {}, effect),
    ...hidden,
    result.changed > 0 && Boolean(unlock.result?.trees.length) && element('p', {}, status('warn', say('filesNotErased'))),
    result.warnings.length > 0 && element('p', {}, status('warn', say('erasureDoubts')), ' ', jump('seeWhy', 'erasures')),
    ...(result.uncertain ?? []).map(({ table, rows }) => element('p', {}, status('warn', say('uncertainRows', { table, count: rows })))),
    listDoubt && element('p', {}, status('warn', say(`list-${listDoubt}`))),
  ];
}

/** @param {Warning} warning */
export function describeDoubt({ code, table, column, rows, leftOut }) {
  if (table && rows && leftOut) return say('doubtLeftOut', { table, count: rows, keys: leftOut });
  if (column) return say('doubtColumn', { column });
  if (table && rows) return say('doubtRows', { table, count: rows });
  if (table) return say('doubtTable', { table });
  return say(code === 'future' ? 'doubtFuture' : 'doubtOther');
}
