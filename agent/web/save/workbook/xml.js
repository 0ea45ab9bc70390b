// Text in the XML of a workbook.

export const DECLARATION = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n';
export const MAIN = 'http://schemas.openxmlformats.org/spreadsheetml/2006/main';

/** The characters that XML 1.0 does not allow. Their escapes begin with an underscore, which can complete another escape. */
const FORBIDDEN = String.raw`[^\P{Cc}\t\n\r\x7f-\x9f]|[\ufffe\uffff\p{Surrogate}]`;
const ESCAPED = new RegExp(String.raw`[<>&"\r]|${FORBIDDEN}|_(?=x[0-9a-fA-F]{1,4}(?:_|${FORBIDDEN}))`, 'gu');
const WITHIN_SHORT_ESCAPE = new RegExp(`(?<=_)(?=x[0-9a-fA-F]{1,3}(?:_|${FORBIDDEN}))`, 'u');
const MAY_NEED_ESCAPE = /[^ -\ud7ff]|[<>&"]|_x/;
/** @type {Record<string, string>} */
const ENTITIES = { '<': '&lt;', '>': '&gt;', '&': '&amp;', '"': '&quot;', '\r': '&#13;' };

/**
 * Returns text for an element or an attribute. Characters that XML cannot have become `_xHHHH_`.
 * @param {string} text
 */
export function escapeXml(text) {
  return text.replace(ESCAPED, (found) => ENTITIES[found] ?? `_x${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}_`);
}

/**
 * Returns the elements with the text of a cell. LibreOffice takes the `_x2_` of `icon_x2_dark` for an escape, unless it is in two runs.
 * @param {string} text
 */
export function textXml(text) {
  if (!MAY_NEED_ESCAPE.test(text)) return `<t xml:space="preserve">${text}</t>`;
  const runs = text.split(WITHIN_SHORT_ESCAPE).map((run) => `<t xml:space="preserve">${escapeXml(run)}</t>`);
  return runs.length === 1 ? runs[0] : `<r>${runs.join('</r><r>')}</r>`;
}

/**
 * Returns the whole characters among the first units of UTF-16, in which spreadsheets count.
 * @param {string} text
 * @param {number} units
 */
export function startOf(text, units) {
  const splitsPair = (text.codePointAt(units - 1) ?? 0) > 0xffff;
  return text.slice(0, splitsPair ? units - 1 : units);
}

/**
 * Returns A for 0, and AA for 26.
 * @param {number} column
 * @returns {string}
 */
export const lettersOf = (column) => (column < 26 ? '' : lettersOf(Math.floor(column / 26) - 1)) + String.fromCharCode(65 + (column % 26));
