import { fromUtf8 } from './bytes.js';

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
 * Returns text without differences of letter case and of composed accents, for searching.
 * @param {string} text
 */
export const fold = (text) => text.toLowerCase().normalize();
