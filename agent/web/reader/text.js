// The language of the page.

import { chooseLanguage, formatNumber, formatSentence, formatSize, formatTime } from '../common/language.js';
import { PROBLEMS } from './problems.js';
import { WORDS } from './words.js';

/** @typedef {keyof typeof WORDS} Word */

let language = chooseLanguage(navigator.languages);
/** @type {(() => void)[]} */
const listeners = [];

export const currentLanguage = () => language;
export const number = (/** @type {number} */ value) => formatNumber(language, value);
export const size = (/** @type {number} */ bytes) => formatSize(language, bytes);
export const time = (/** @type {string | number} */ value) => formatTime(language, value);
export const longTime = (/** @type {string | number} */ value) => formatTime(language, value, 'long');

/** @param {import('../common/language.js').Language} code */
export function setLanguage(code) {
  language = code;
  for (const listener of listeners) listener();
}

/**
 * Calls `draw` now, and after each change of the language.
 * @param {() => void} draw
 */
export function inEachLanguage(draw) {
  listeners.push(draw);
  draw();
}

/**
 * @param {Word} word
 * @param {Record<string, string | number>} [values]
 */
export const say = (word, values) => formatSentence(language, pick(WORDS[word]), values);

/**
 * Returns a text that follows the language. It is for elements that last as long as the page.
 * @param {Word} word
 */
export function lasting(word) {
  const node = new Text();
  inEachLanguage(() => (node.data = say(word)));
  return node;
}

/**
 * Returns the sentence and the next step for the code of a problem.
 * @param {string} code
 */
export function explain(code) {
  const [english, french, steps] = PROBLEMS[code] ?? PROBLEMS.bug;
  return [pick([english, french]), pick(steps)].map((sentence) => formatSentence(language, sentence));
}

/** @param {string[]} translations */
const pick = (translations) => translations[language === 'fr' ? 1 : 0];
