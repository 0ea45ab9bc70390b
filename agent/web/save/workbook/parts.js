// The files of a workbook that tie its sheets together (ECMA-376).

/** @import { Tab } from '../types.js' */
import { stylesXml } from './styles.js';
import { DECLARATION, MAIN, escapeXml, lettersOf } from './xml.js';

export const MEDIA_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml';
const PACKAGE = 'http://schemas.openxmlformats.org/package/2006';
const RELATIONS = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';

/** @typedef {{ kind: string, path: string }} Part */

/** @param {number} position 0 for the contents */
export const sheetPath = (position) => `worksheets/sheet${position + 1}.xml`;

/**
 * @param {string} contents the name of the first sheet
 * @param {Tab[]} tabs the other sheets
 */
export function packageFiles(contents, tabs) {
  const names = [contents, ...tabs.map(({ name }) => name)];
  const parts = [...names.map((_, i) => ({ kind: 'worksheet', path: sheetPath(i) })), { kind: 'styles', path: 'styles.xml' }];
  return Object.entries({
    '[Content_Types].xml': typesXml([...parts, { kind: 'sheet.main', path: 'workbook.xml' }]),
    '_rels/.rels': relationsXml([{ kind: 'officeDocument', path: 'xl/workbook.xml' }]),
    'xl/workbook.xml': workbookXml(names, tabs.map((tab, i) => filterXml(tab, i + 1)).join('')),
    'xl/_rels/workbook.xml.rels': relationsXml(parts),
    'xl/styles.xml': stylesXml(),
  }).map(([path, xml]) => ({ path, xml: DECLARATION + xml }));
}

/** @type {(names: string[], filters: string) => string} */
function workbookXml(names, filters) {
  return [
    `<workbook xmlns="${MAIN}" xmlns:r="${RELATIONS}"><bookViews><workbookView/></bookViews><sheets>`,
    ...names.map((name, i) => `<sheet name="${escapeXml(name)}" sheetId="${i + 1}" r:id="rId${i + 1}"/>`),
    `</sheets>${filters && `<definedNames>${filters}</definedNames>`}</workbook>`,
  ].join('');
}

/**
 * Returns the hidden name by which spreadsheets know the range of a filter.
 * @type {(tab: Tab, position: number) => string}
 */
function filterXml({ name, rows, columns }, position) {
  if (!columns) return '';
  const range = `'${name.replaceAll("'", "''")}'!$A$1:$${lettersOf(columns - 1)}$${rows + 1}`;
  return `<definedName name="_xlnm._FilterDatabase" localSheetId="${position}" hidden="1">${escapeXml(range)}</definedName>`;
}

/** @param {Part[]} parts */
function relationsXml(parts) {
  const relations = parts.map(({ kind, path }, i) => `<Relationship Id="rId${i + 1}" Type="${RELATIONS}/${kind}" Target="${path}"/>`);
  return `<Relationships xmlns="${PACKAGE}/relationships">${relations.join('')}</Relationships>`;
}

/** @param {Part[]} parts */
function typesXml(parts) {
  return [
    `<Types xmlns="${PACKAGE}/content-types">`,
    '<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>',
    '<Default Extension="xml" ContentType="application/xml"/>',
    ...parts.map(({ kind, path }) => `<Override PartName="/xl/${path}" ContentType="${MEDIA_TYPE}.${kind}+xml"/>`),
    '</Types>',
  ].join('');
}
