import { fromUtf8 } from './bytes.js';

/** How people type the characters that Unicode does not decompose. @type {Record<string, string>} */
const SPELLINGS = { œ: 'oe', æ: 'ae', ß: 'ss', ø: 'o', ł: 'l', đ: 'd', ı: 'i', ς: 'σ', '’': "'" };
const SPELLED = new RegExp(`[${Object.keys(SPELLINGS).join('')}]`, 'g');

/**
 * Decodes a file as editors save it: UTF-8, UTF-16 or Windows-1252, with or without a byte order mark. All lines then end in LF.
 * @param {Uint8Array} bytes
 */
export function editorText(bytes) {
  const [first, second] = bytes;
  let text;
  if ((first === 0xff && second === 0xfe) || (first && second === 0)) text = new TextDecoder('utf-16le').decode(bytes);
  else if ((first === 0xfe && second === 0xff) || (first === 0 && second)) text = new TextDecoder('utf-16be').decode(bytes);
  else text = fromUtf8(bytes) ?? new TextDecoder('windows-1252').decode(bytes);
  return text.replace(/^\uFEFF+/, '').replace(/\r+\n?/g, (end) => (end.endsWith('\n') ? '\n' : '\n'.repeat(end.length)));
}

/**
 * Returns a test of whether a text contains `search`, or has for each of its words one that begins with it.
 * Letter case and accents do not matter.
 * @param {string} search
 * @returns {(text: string) => boolean}
 */
export function matcher(search) {
  const wanted = fold(search);
  const starts = wanted.split(' ').filter(Boolean).map((word) => ` ${word}`);
  return (text) => {
    const folded = ` ${fold(text)}`;
    return folded.includes(wanted) || starts.every((start) => folded.includes(start));
  };
}

/**
 * Returns a text in lower case and without accents.
 * @param {string} text
 */
export function fold(text) {
  const lower = text.toLowerCase();
  if (!/[^ -~]/.test(lower)) return lower;
  const bare = lower.normalize('NFKD').replace(/[\u0300-\u036f]/g, '').normalize();
  return bare.replace(SPELLED, (letter) => SPELLINGS[letter]).replace(/\s/g, ' ');
}
