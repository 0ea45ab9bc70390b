// The parts of PDF.js that it would fetch from a server. The page contains them compressed.

import { inflateSync } from 'fflate';
import toUnicode from '../node_modules/pdfjs-dist/cmaps/Adobe-*-UCS2.bcmap?packed';
import fromUnicode from '../node_modules/pdfjs-dist/cmaps/Uni*-UCS2-H.bcmap?packed';
import worker from '../node_modules/pdfjs-dist/legacy/build/pdf.worker.min.mjs?packed';
import dingbats from '../node_modules/pdfjs-dist/standard_fonts/FoxitDingbats.pfb?packed';
import symbols from '../node_modules/pdfjs-dist/standard_fonts/FoxitSymbol.pfb?packed';
import jbig2AndFax from '../node_modules/pdfjs-dist/wasm/jbig2.wasm?packed';
import jpeg2000 from '../node_modules/pdfjs-dist/wasm/openjpeg.wasm?packed';
import warnings from './pdf-warnings.js?worker';

// The fonts of the system stand in for Helvetica, Times and Courier.
const ASSETS = new Map([toUnicode, fromUnicode, worker, dingbats, symbols, jbig2AndFax, jpeg2000].flat());

/** Returns the worker as a classic script, because Chromium starts no module in a page from file://. */
export function workerScript() {
  const module = new TextDecoder().decode(unpack('pdf.worker.min.mjs'));
  const script = module.replaceAll('import.meta.url', '"file:///"').replace(/export\{[^}]*\};?\s*$/, '');
  return `'use strict';${warnings};(() => {${script}\n})();`;
}

/** Answers the requests of PDF.js for fonts, encodings and decoders. */
export class BinaryDataFactory {
  /** @param {{filename: string}} request */
  async fetch({ filename }) {
    return unpack(filename);
  }
}

/** @param {string} name */
function unpack(name) {
  const packed = ASSETS.get(name);
  if (!packed) throw new Error(`the reader does not contain ${name}`);
  return inflateSync(Uint8Array.from(atob(packed), (byte) => byte.charCodeAt(0)));
}
