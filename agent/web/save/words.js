// The sentences in saved files, in English and in French.

/** @import { Language } from '../common/language.js' */
import { formatSentence } from '../common/language.js';

/** @typedef {keyof typeof WORDS} Word */
/** @typedef {(word: Word, values?: Record<string, string | number>) => string} Say */

/**
 * @param {{ language?: Language }} options
 * @returns {Say}
 */
export function wordsOf({ language = 'en' }) {
  return (word, values) => formatSentence(language, WORDS[word][language === 'fr' ? 1 : 0], values);
}

const DELIVERY = {
  created: ['This is the data of {time} (UTC).', 'Ce sont les données du {time} (UTC).'],
  'erasures-none': [
    'No list of erasures was applied, so the tables may have persons who were erased after the export.',
    'Aucune liste des effacements n’a été appliquée : les tables peuvent contenir des personnes effacées après l’export.',
  ],
  'erasures-doubtful': [
    'A list of erasures was applied to the tables, but some data of erased persons may remain. Files are unchanged.',
    'Une liste des effacements a été appliquée aux tables, mais des données de personnes effacées peuvent subsister. ' +
      'Les fichiers sont inchangés.',
  ],
  'erasures-applied': [
    'A list of erasures was applied to the tables. Files are unchanged.',
    'Une liste des effacements a été appliquée aux tables. Les fichiers sont inchangés.',
  ],
  hiddenFiles: [
    'Files that were changed or deleted since, or cannot be compared ({count}), are left out, as they may belong to erased persons.',
    'Les fichiers modifiés ou supprimés depuis, ou impossibles à comparer ({count}), sont omis, car ils peuvent appartenir à des personnes effacées.',
  ],
  masked: [
    'This data is masked: some values were replaced, and are not the real ones.',
    'Ces données sont masquées : certaines valeurs ont été remplacées, et ne sont pas les vraies.',
  ],
  noLegend: [
    'A description of the tables is unreadable, so calculated columns may be missing without a note.',
    'Une description des tables est illisible : des colonnes calculées peuvent manquer sans être signalées.',
  ],
  selection: [
    'The export has only a chosen part of “{source}”.',
    'L’export ne contient qu’une partie choisie de « {source} ».',
  ],
  lacking: [
    '“{table}” lacks the values of “{column}”, which the database calculates with this formula: {formula}',
    'Il manque à « {table} » les valeurs de « {column} », que la base calcule avec cette formule : {formula}',
  ],
};

const ZIP = {
  name: ['name', 'nom'],
  note: ['note', 'remarque'],
  detail: ['detail', 'détail'],
  renamed: [
    'It has another name here, because its name does not work on all computers.',
    'Cet élément a un autre nom ici, car son nom ne convient pas à tous les ordinateurs.',
  ],
  symlink: ['It is a symbolic link, and is left out.', 'Cet élément est un lien symbolique ; il est omis.'],
  fifo: ['It is a named pipe, and is left out.', 'Cet élément est un tube nommé ; il est omis.'],
  long: [
    'Its path is too long for a ZIP file, so it is left out.',
    'Le chemin de cet élément est trop long pour un fichier ZIP ; il est omis.',
  ],
  damaged: [
    'It is damaged in the snapshot, so it is incomplete or left out.',
    'Cet élément est endommagé dans l’instantané ; il est incomplet ou omis.',
  ],
  withheld: [
    'It is left out, because the erasures could not be applied to it.',
    'Cet élément est omis, car les effacements n’ont pas pu lui être appliqués.',
  ],
};

const HEADERS = {
  contents: ['Contents', 'Sommaire'],
  about: ['About this workbook', 'À propos de ce classeur'],
  table: ['Table', 'Table'],
  sheet: ['Sheet', 'Feuille'],
  rows: ['Rows', 'Lignes'],
  origin: ['Name in the database', 'Nom dans la base'],
  footnotes: ['Values that are written as text', 'Valeurs écrites en texte'],
  nameColumn: ['{column} (name)', '{column} (nom)'],
  meaningColumn: ['{column} (meaning)', '{column} (libellé)'],
  secondsColumn: ['{column} (to the second)', '{column} (à la seconde)'],
  roundedColumn: ['{column} (rounded)', '{column} (arrondi)'],
  convertedColumn: ['{column} (converted)', '{column} (converti)'],
  lackingColumn: ['{column} (not in the export; formula: {formula})', '{column} (hors de l’export ; formule : {formula})'],
  continuedColumn: ['column {column}, continued:', 'colonne {column}, suite :'],
  omittedValue: ['Left out: a file of {size} bytes', 'Omis : un fichier de {size} octets'],
};

const LIMITS = {
  withheldSource: [
    '“{source}” is left out, because the erasures could not be applied to it.',
    'La source « {source} » est omise, car les effacements n’ont pas pu lui être appliqués.',
  ],
  noFiles: [
    'A workbook holds no files. To get those of “{source}”, save everything as ZIP.',
    'Un classeur ne contient pas de fichiers. Pour obtenir ceux de « {source} », enregistrez tout en ZIP.',
  ],
  noInternal: [
    'Internal tables are left out: {list}. To get them, save everything as ZIP.',
    'Les tables internes sont omises : {list}. Pour les obtenir, enregistrez tout en ZIP.',
  ],
  damagedTable: [
    '“{table}” is incomplete, because a part of the snapshot is damaged.',
    'La table « {table} » est incomplète, car une partie de l’instantané est endommagée.',
  ],
  tooWide: [
    '“{table}” is left out, because a sheet has at most {limit} columns. Save this table as CSV.',
    'La table « {table} » est omise, car une feuille a au plus {limit} colonnes. Enregistrez-la en CSV.',
  ],
  manyRows: [
    'A sheet holds {limit} rows. Further rows of “{table}” go to another sheet. To keep them together, filter them, or save as CSV.',
    'Une feuille contient {limit} lignes. Au-delà, « {table} » continue sur une autre feuille. ' +
      'Pour garder les lignes ensemble, filtrez-les, ou enregistrez en CSV.',
  ],
  manyLines: [
    'Excel opens only the first {limit} rows of a CSV file. To see all of “{table}” there, save it as Excel.',
    'Excel n’ouvre que les {limit} premières lignes d’un CSV. Pour y voir toute la table « {table} », enregistrez-la pour Excel.',
  ],
  manyCells: [
    'Excel may lack the memory for a workbook of this size. If so, save one table at a time, filter it, or save as CSV.',
    'Excel peut manquer de mémoire pour un tel classeur. Dans ce cas, enregistrez une table à la fois, filtrez-la, ou choisissez le CSV.',
  ],
  continuedTable: ['“{table}” continues in the sheet “{sheet}”.', '« {table} » continue sur la feuille « {sheet} ».'],
  binaryColumn: [
    '“{table}”, column “{column}”: a sheet cannot show files or images. Open their cells in the reader to save them.',
    '« {table} », colonne « {column} » : une feuille n’affiche ni fichiers ni images. Ouvrez leurs cellules dans le lecteur.',
  ],
  omittedValues: [
    '“{table}”, column “{column}”: files that are too large for a cell ({count}) are left out, and marked in yellow. ' +
      'Open their cells in the reader, or save as CSV or JSON.',
    '« {table} », colonne « {column} » : les fichiers trop gros pour une cellule ({count}) sont omis, et signalés en jaune. ' +
      'Ouvrez leurs cellules dans le lecteur, ou enregistrez en CSV ou en JSON.',
  ],
  longTexts: [
    '“{table}”, column “{column}”: texts of more than 32,767 characters ({count}) are yellow, and continue after the last column. ' +
      'CSV and JSON have them in one piece.',
    '« {table} », colonne « {column} » : les textes de plus de 32 767 caractères ({count}) sont en jaune, ' +
      'et continuent après la dernière colonne. En CSV et en JSON, ils restent d’un seul tenant.',
  ],
  textNumbers: [
    '“{table}”, column “{column}”: numbers that Excel would change ({count}) are text, so its sums leave them out.',
    '« {table} », colonne « {column} » : les nombres qu’Excel modifierait ({count}) sont en texte ; ses sommes les ignorent.',
  ],
  textTimes: [
    '“{table}”, column “{column}”: dates and times that Excel would change ({count}).',
    '« {table} », colonne « {column} » : dates et heures qu’Excel modifierait ({count}).',
  ],
  hexValues: [
    '“{table}”, column “{column}”: binary values ({count}), in hexadecimal digits.',
    '« {table} », colonne « {column} » : valeurs binaires ({count}), en chiffres hexadécimaux.',
  ],
};

const QUESTIONS = {
  filteredFile: ['{table}-filtered', '{table}-extrait'],
  filtered: [
    'This is a selection from “{table}”, which has {count} row.|This is a selection from the {count} rows of “{table}”.',
    'Ceci est un extrait de « {table} », qui a {count} ligne.|Ceci est un extrait des {count} lignes de « {table} ».',
  ],
  search: ['Search: {text}', 'Recherche : {text}'],
  ascending: ['Sorted by “{column}”, in ascending order', 'Tri par « {column} », dans l’ordre croissant'],
  descending: ['Sorted by “{column}”, in descending order', 'Tri par « {column} », dans l’ordre décroissant'],
  emptyValue: ['(empty)', '(vide)'],
  is: ['Filter: “{column}” is {text}', 'Filtre : « {column} » vaut {text}'],
  isNot: ['Filter: “{column}” is not {text}', 'Filtre : « {column} » ne vaut pas {text}'],
  contains: ['Filter: “{column}” contains {text}', 'Filtre : « {column} » contient {text}'],
  above: ['Filter: “{column}” > {text}', 'Filtre : « {column} » > {text}'],
  atLeast: ['Filter: “{column}” ≥ {text}', 'Filtre : « {column} » ≥ {text}'],
  below: ['Filter: “{column}” < {text}', 'Filtre : « {column} » < {text}'],
  atMost: ['Filter: “{column}” ≤ {text}', 'Filtre : « {column} » ≤ {text}'],
  between: ['Filter: “{column}” is from {text} to {upTo}', 'Filtre : « {column} » va de {text} à {upTo}'],
  empty: ['Filter: “{column}” is empty', 'Filtre : « {column} » est vide'],
  notEmpty: ['Filter: “{column}” is not empty', 'Filtre : « {column} » n’est pas vide'],
  oneOf: [
    'Filter: “{column}” is {text}|Filter: “{column}” is one of {text}',
    'Filtre : « {column} » vaut {text}|Filtre : « {column} » est parmi {text}',
  ],
  noneOf: [
    'Filter: “{column}” is not {text}|Filter: “{column}” is none of {text}',
    'Filtre : « {column} » ne vaut pas {text}|Filtre : « {column} » n’est pas parmi {text}',
  ],
};

const WORDS = { ...DELIVERY, ...ZIP, ...HEADERS, ...LIMITS, ...QUESTIONS };
