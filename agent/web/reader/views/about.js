// The facts of the manifest: warnings, sources, and what they leave out.

import { element, fill } from '../../common/dom.js';
import { SQL_ENGINES } from '../../snapshot/engines.js';
import { lasting, say, size } from '../text.js';
import { sourceRemarks } from './omissions.js';
import { button, note, notesView, part, watch } from './parts.js';

/** @import { Child } from '../../common/dom.js' */
/** @import { Source } from '../../snapshot/types.js' */
/** @import { Session } from '../session.js' */
/** @import { Word } from '../text.js' */
/** @import { Saves } from './saves.js' */

const SOURCES_MAX = 100;

/**
 * @param {Session} session
 * @param {Saves} saves
 */
export function aboutView(session, saves) {
  const [lines, facts] = [element('div'), element('dl', { class: 'facts' })];
  const warnings = part('warnings', note('warningsNote'), lines);
  const decisions = element('div');
  const withheld = part('withheld', note('withheldNote'), decisions);
  watch(session, () => {
    if (!session.unlock.result) return;
    const { root, bytes, tags, program, sources } = session.unlock.result;
    const remarks = sourceRemarks(sources);
    warnings.hidden = !remarks.warnings.length;
    withheld.hidden = !remarks.withheld.length;
    fill(lines, notesView(remarks.warnings));
    fill(decisions, notesView(remarks.withheld));
    fill(
      facts,
      fact('cidShort', element('code', {}, root)),
      fact('size', size(bytes)),
      tags && fact('tags', tags.join(', ')),
      fact('program', program),
      sources.slice(0, SOURCES_MAX).flatMap(sourceFact),
      sources.length > SOURCES_MAX && element('dd', {}, say('more', { count: sources.length - SOURCES_MAX })),
    );
  }, () => [session.unlock.result]);
  const save = button(lasting('saveExact'), () => saves.start({ what: 'everything', exact: true }));
  const advice = element('div');
  const scripts = element('div', {}, element('p', { class: 'row' }, save, element('span', { class: 'quiet' }, lasting('saveExactNote'))), advice);
  watch(session, () => {
    const commands = new Set(session.unlock.result?.sources.flatMap(({ engine }) => SQL_ENGINES.get(engine)?.loadCommand ?? []));
    scripts.hidden = !session.maySaveTables || !commands.size;
    fill(advice, Array.from(commands, (command) => element('p', { class: 'quiet' }, element('code', {}, command))));
  }, () => [session.unlock.result, session.maySaveTables]);
  return element('div', {}, warnings, withheld, part('about', null, facts, scripts));
}

/**
 * @param {Word} term
 * @param {Child[]} value
 */
const fact = (term, ...value) => [element('dt', {}, say(term)), element('dd', {}, value)];

/** @param {Source} source */
function sourceFact({ name, engine, version, selection }) {
  const parts = /** @type {const} */ (['only', 'without']).map((word) => selection?.[word] && element('p', {}, say(word, { list: selection[word].join(', ') })));
  return fact('source', element('bdi', {}, name), ' ', element('span', { class: 'quiet' }, [engine, version].join(' ')), ...parts);
}
