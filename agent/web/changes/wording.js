// Puts the result of a comparison into sentences.

import { formatSentence } from '../common/language.js';
import { labelText } from '../snapshot/labels.js';
import { LIMITS, total } from './limits.js';
import { CHANGE_WORDS } from './words.js';

/** @import { Finding, Named, Overview } from './types.js' */

const KINDS = /** @type {const} */ (['changed', 'added', 'removed']);

export class Wording {
  /** @param {import('../common/language.js').Language} language */
  constructor(language) {
    this.language = language;
  }

  /**
   * @param {keyof typeof CHANGE_WORDS} word
   * @param {Record<string, string | number>} [values]
   */
  say(word, values) {
    return formatSentence(this.language, CHANGE_WORDS[word][this.language === 'fr' ? 1 : 0], values);
  }

  /** @param {Named[]} items */
  label(...items) {
    return items.map(({ name, labels }) => labelText(labels, this.language) ?? name).join(', ');
  }

  /** @param {Overview} overview */
  verdict({ findings }) {
    const compared = findings.filter(({ obstacle }) => !obstacle);
    if (compared.length === 0) return this.say(findings.length > 0 ? 'diff-none-found' : 'diff-none');
    const tables = compared.filter(({ kind }) => kind === 'table').length;
    const files = compared.filter(({ kind }) => kind === 'files').reduce((sum, { counts }) => sum + total(counts), 0);
    const sentences = [tables && this.say('diff-tables', { count: tables }), files && this.say('diff-files', { count: files })];
    return sentences.filter(Boolean).join(' ');
  }

  /** @param {Overview} overview */
  warnings({ findings, mismatches }) {
    const count = findings.filter(({ obstacle }) => obstacle).length;
    const warnings = mismatches.map((mismatch) => this.say(`diff-${mismatch}`));
    return count > 0 ? [...warnings, this.say('diff-incomplete', { count })] : warnings;
  }

  /** @param {Overview} overview */
  ignored({ withheld }) {
    const lines = withheld.map(({ table, columns }) => {
      return this.say('diff-withheld', { name: this.label(table), names: this.label(...columns) });
    });
    return [this.say('diff-never'), ...lines];
  }

  /** @param {Finding} finding */
  title(finding) {
    if (finding.kind === 'files') return this.say('diff-folder', { name: finding.name });
    return finding.source ? `${this.label(finding)} (${finding.source})` : this.label(finding);
  }

  /** @param {Finding} finding */
  counts({ kind, counts }) {
    const found = KINDS.filter((change) => counts[change]);
    return found.map((change) => this.say(`diff-${kind}-${change}`, { count: counts[change] })).join(', ');
  }

  /** @param {Finding} finding */
  obstacle({ obstacle }) {
    return obstacle && this.say(`diff-${obstacle}`, LIMITS);
  }

  /** @param {Finding} finding */
  notes({ notes }) {
    return notes.map(({ code, columns = [] }) => this.say(`diff-${code}`, { count: columns.length, names: this.label(...columns) }));
  }
}
