// Draws the pages of a PDF with PDF.js. The page has no engine for a document's scripts, and makes no elements of its links or forms.

import { getDocument, PasswordResponses, PDFWorker, TextLayer } from 'pdfjs-dist/legacy/build/pdf.mjs';
import { element } from '../common/dom.js';
import { startWorker } from '../reader/isolation.js';
import { IMAGE_PIXELS_MAX } from './image.js';
import { BinaryDataFactory, workerScript } from './pdf-assets.js';

/** @import { PDFPageProxy } from 'pdfjs-dist' */
/** @import { Content, PdfOptions, Sheet, Sheets } from './types.js' */

const PIXELS_PER_POINT = 96 / 72;
/** Time for an orderly end, which removes the document's fonts from the page. A busy worker never answers. */
const CLOSING_MS = 2000;

/**
 * Starts a worker for one document. It has neither the key nor a network.
 * @param {Content} content
 * @param {PdfOptions} options
 * @returns {Promise<Sheets>}
 */
export async function openPdf({ bytes }, { signal, askPassword, onLoss, onCrash }) {
  signal.throwIfAborted();
  const port = startWorker(workerScript());
  port.addEventListener('error', ({ message }) => onCrash(new Error(message)));
  port.addEventListener('message', ({ data }) => {
    // If the stream of a page's drawing commands fails, PDF.js draws those that it has, and reports success.
    if (data.loss || (data.stream && data.reason && data.reason.name !== 'AbortException')) onLoss();
  });
  const task = getDocument({
    // The worker takes the buffer away, and Save still needs the bytes.
    data: bytes.slice(),
    worker: PDFWorker.create({ port }),
    BinaryDataFactory,
    useWorkerFetch: false,
    maxImageSize: IMAGE_PIXELS_MAX,
    // PDF.js decodes all images itself. Otherwise its worker would read blobs, which WebKit forbids in a page from file://.
    isOffscreenCanvasSupported: false,
    isImageDecoderSupported: false,
  });
  task.onPassword = (/** @type {(password: string) => void} */ answer, /** @type {number} */ reason) => {
    askPassword(reason === PasswordResponses.INCORRECT_PASSWORD).then(answer);
  };
  signal.addEventListener('abort', () => {
    const terminate = () => port.terminate();
    task.destroy().then(terminate, terminate);
    setTimeout(terminate, CLOSING_MS);
  });
  const pdf = await task.promise;
  /** @type {PDFPageProxy | undefined} */
  let previous;
  return {
    count: pdf.numPages,
    async sheet(number) {
      const page = await pdf.getPage(number);
      if (page !== previous) previous?.cleanup();
      previous = page;
      return toSheet(page);
    },
  };
}

/**
 * @param {PDFPageProxy} page
 * @returns {Sheet}
 */
function toSheet(page) {
  const { width, height } = page.getViewport({ scale: PIXELS_PER_POINT });
  const viewportOf = (/** @type {number} */ pixels) => page.getViewport({ scale: PIXELS_PER_POINT * pixels / width });
  return {
    width,
    height,
    draw(canvas, signal) {
      const task = page.render({ canvas, viewport: viewportOf(canvas.width) });
      const cancel = () => task.cancel();
      signal.addEventListener('abort', cancel);
      return task.promise.finally(() => signal.removeEventListener('abort', cancel));
    },
    async text(pixels) {
      const viewport = viewportOf(pixels);
      const container = element('div', { class: 'sheet-text' });
      container.style.setProperty('--total-scale-factor', String(viewport.scale * page.userUnit));
      await new TextLayer({ textContentSource: await page.getTextContent(), container, viewport }).render();
      return container;
    },
  };
}
