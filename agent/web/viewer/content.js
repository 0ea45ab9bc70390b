// Recognises a file by its content, and reads as much of it as the viewer shows.

import { latin1 } from '../snapshot/bytes.js';
import { editorText } from '../snapshot/text.js';

/** @import { Content, Format } from './types.js' */

const HEAD_BYTES = 4096;
export const SHOWN_BYTES_MAX = { pdf: 128 << 20, image: 32 << 20, text: 256 << 10, other: 0 };

/** @type {(extension: string, subtype?: string) => Format} */
const image = (extension, subtype = extension) => ({ kind: 'image', extension, type: `image/${subtype}` });

/** @type {[RegExp, Format][]} */
const SIGNATURES = [
  // Some applications print a byte order mark or a message before the document.
  [/^(\xef\xbb\xbf)?([^\0]{0,1000}\n)?[ \t]*%PDF-\d/, { kind: 'pdf', extension: 'pdf' }],
  [/^\x89PNG\r\n/, image('png')],
  [/^\xff\xd8\xff/, image('jpg', 'jpeg')],
  [/^GIF8[79]a/, image('gif')],
  [/^RIFF.{4}WEBP/s, image('webp')],
  [/^\0.{3}ftypavi[fs]/s, image('avif')],
  [/^\0.{3}ftyphei[cx]/s, image('heic')],
  [/^BM.{13}\0{3}/s, image('bmp')],
  // Only Safari draws TIFF, and it would silently leave out all pages but the first.
  [/^(II\*\0|MM\0\*)/, { kind: 'other', extension: 'tif' }],
];
const XML_PROLOG = /\s+|<\?.*?\?>|<!-{2}.*?-->|<!DOCTYPE svg[^>[]*(\[.*?\]\s*)?>/gsy;
const CONTROL_CHARACTER = /(?![\t\n\f\r])(?=\p{ASCII})\p{Cc}/u;

/**
 * HTML counts as text.
 * @param {Uint8Array} bytes a file or its start
 * @returns {Format}
 */
export function formatOf(bytes) {
  const head = latin1(bytes.subarray(0, HEAD_BYTES));
  const known = SIGNATURES.find(([signature]) => signature.test(head));
  if (known) return known[1];
  const text = /^(\xff\xfe|\xfe\xff|\xef\xbb\xbf)/.test(head) ? textOf(bytes, HEAD_BYTES) : head;
  if (CONTROL_CHARACTER.test(text)) return { kind: 'other', extension: 'bin' };
  return /^<svg[\s>]/.test(text.replace(XML_PROLOG, '')) ? image('svg', 'svg+xml') : { kind: 'text', extension: 'txt' };
}

/**
 * Decodes the start of a text.
 * @param {Uint8Array} bytes
 */
export function textOf(bytes, bytesMax = SHOWN_BYTES_MAX.text) {
  // Half a character of UTF-8 would make the whole text look like Windows-1252.
  const end = [0, 1, 2, 3].map((back) => bytesMax - back).find((at) => (bytes[at] & 0xc0) !== 0x80);
  return editorText(bytes.subarray(0, end ?? bytesMax));
}

/**
 * @param {{size: number, chunks: AsyncIterable<Uint8Array>}} file
 * @returns {Promise<Content>}
 */
export async function readContent({ size, chunks }) {
  let bytes = new Uint8Array(Math.min(size, SHOWN_BYTES_MAX.text + 1));
  let length = 0;
  for await (const chunk of chunks) {
    bytes.set(chunk.subarray(0, bytes.length - length), length);
    if (length + chunk.length > bytes.length) {
      if (size > SHOWN_BYTES_MAX[formatOf(bytes).kind]) break;
      const whole = new Uint8Array(size);
      whole.set(bytes);
      whole.set(chunk, length);
      bytes = whole;
    }
    length += chunk.length;
  }
  return { format: formatOf(bytes), size, bytes };
}
