// The styles of cells. All workbooks have the same.

import { MAIN, escapeXml } from './xml.js';

export const DECIMALS_MAX = 30;
/** Positions in the list of styles. The style after a time shows milliseconds, and each one after `fixed` another decimal. */
export const STYLE = { general: 0, text: 1, header: 2, marked: 3, note: 4, date: 5, time: 6, timestamp: 8, utc: 10, fixed: 12 };

const DAY = String.raw`yyyy\-mm\-dd`;
const TIMES = ['hh:mm:ss', 'hh:mm:ss.000'];
const FORMATS = [
  DAY,
  ...TIMES,
  ...TIMES.map((time) => `${DAY}\\ ${time}`),
  ...TIMES.map((time) => `${DAY}\\ ${time}" UTC"`),
  ...Array.from({ length: DECIMALS_MAX + 1 }, (_, decimals) => (0).toFixed(decimals)),
];
/** Lower numbers belong to the formats that spreadsheets have built in. */
const FIRST_FORMAT = 164;
/** The format that keeps a cell text even when somebody edits it. */
const TEXT_FORMAT = 49;

export function stylesXml() {
  const styles = [
    { format: 0 },
    { format: TEXT_FORMAT },
    { format: TEXT_FORMAT, font: 1 },
    { format: TEXT_FORMAT, fill: 2 },
    { format: TEXT_FORMAT, wraps: true },
    ...FORMATS.map((_, i) => ({ format: FIRST_FORMAT + i })),
  ];
  // Excel ignores the first two fills.
  const fills = ['none', 'gray125'].map((pattern) => `<fill><patternFill patternType="${pattern}"/></fill>`);
  return [
    `<styleSheet xmlns="${MAIN}">`,
    list('numFmts', FORMATS.map((code, i) => `<numFmt numFmtId="${FIRST_FORMAT + i}" formatCode="${escapeXml(code)}"/>`)),
    list('fonts', ['', '<b/>'].map((weight) => `<font>${weight}<sz val="11"/><name val="Calibri"/></font>`)),
    list('fills', [...fills, '<fill><patternFill patternType="solid"><fgColor rgb="FFFFF2CC"/></patternFill></fill>']),
    list('borders', ['<border><left/><right/><top/><bottom/><diagonal/></border>']),
    list('cellStyleXfs', ['<xf numFmtId="0" fontId="0" fillId="0" borderId="0"/>']),
    list('cellXfs', styles.map(styleXml)),
    list('cellStyles', ['<cellStyle name="Normal" xfId="0" builtinId="0"/>']),
    '</styleSheet>',
  ].join('');
}

/** @param {{ format: number, font?: number, fill?: number, wraps?: boolean }} style */
function styleXml({ format, font = 0, fill = 0, wraps }) {
  const parts = `numFmtId="${format}" fontId="${font}" fillId="${fill}" borderId="0" xfId="0"`;
  const end = wraps ? ' applyAlignment="1"><alignment vertical="top" wrapText="1"/></xf>' : '/>';
  return `<xf ${parts} applyNumberFormat="1" applyFont="1" applyFill="1"${end}`;
}

/** @type {(name: string, items: string[]) => string} */
const list = (name, items) => `<${name} count="${items.length}">${items.join('')}</${name}>`;
