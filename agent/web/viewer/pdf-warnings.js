// Runs in the worker before PDF.js, which skips what it cannot draw and says so only on the console.

/** Warnings about repairs and features that do not change what a page says. Any other warning counts as a loss. */
const HARMLESS = [
  'TT: ', 'CFF stem hints', 'Not enough space in', 'Unknown/unsupported post table', 'Invalid "Length1"', 'Cannot substitute the font',
  'No ICC color space', 'No CMYK ICC', 'CMYK fallback', 'ICCBased color space',
  'getTransferableImage', 'BMP image decoding', 'GlobalImageCache', 'Cannot compile Type3', 'Failed to compile PostScript',
  'parseDestDictionary', 'Push buttons', 'Popup annotation', 'Unknown field name', 'AnnotationBorderStyle', 'Name token is longer',
];

console.warn = (message) => {
  if (!HARMLESS.some((start) => String(message).startsWith(`Warning: ${start}`))) postMessage({ loss: String(message) });
};
