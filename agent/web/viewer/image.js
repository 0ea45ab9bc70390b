// Draws images on a canvas.

import { Problem } from '../reader/calls.js';

/** @import { Content, Sheet, Sheets } from './types.js' */

export const IMAGE_PIXELS_MAX = 150_000_000;
/** Width and height of an SVG that states none. */
const DEFAULT_SIDE = 600;

/**
 * As an image, an SVG runs no script and loads nothing. In a tab of its own it would do both, so only its pixels enter the page.
 * @param {Content} content
 * @returns {Promise<Sheets>}
 */
export async function openImage({ bytes, format }) {
  const image = new Image();
  await new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => (image.src = String(reader.result));
    reader.onerror = image.onerror = () => reject(new Problem('view-failed'));
    image.onload = resolve;
    reader.readAsDataURL(new Blob([bytes], { type: format.type }));
  });
  // Browsers decode the pixels only when they draw them.
  if (image.naturalWidth * image.naturalHeight > IMAGE_PIXELS_MAX) throw new Problem('view-too-large');
  /** @type {Sheet} */
  const sheet = {
    width: image.naturalWidth || DEFAULT_SIDE,
    height: image.naturalHeight || DEFAULT_SIDE,
    async draw(canvas) {
      const context = canvas.getContext('2d');
      if (!context) throw new Problem('view-too-large');
      context.imageSmoothingQuality = 'high';
      context.drawImage(image, 0, 0, canvas.width, canvas.height);
    },
  };
  return { count: 1, sheet: async () => sheet };
}
