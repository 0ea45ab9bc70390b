// The sentences of the page about saving. Those inside saved files are in save/words.js.

/** @satisfies {Record<string, [string, string]>} */
export const SAVE_WORDS = {
  saveExcel: ['Save as Excel', 'Enregistrer pour Excel'],
  saveAllExcel: ['Save everything (Excel)', 'Tout enregistrer (Excel)'],
  saveCsvInstead: ['Save as CSV instead', 'Enregistrer plutôt en CSV'],
  preparingSave: ['Preparing the file', 'Préparation du fichier'],
  saveNotes: ['Notes on this file', 'Remarques sur ce fichier'],
  moreSaveNotes: ['{count} more note|{count} more notes', '{count} autre remarque|{count} autres remarques'],
  saveNeedsMemory: [
    'This browser collects the whole file first, and may lack the memory. If so, save less at a time, or use Chrome or Edge on a computer.',
    'Ce navigateur assemble d’abord tout le fichier, et peut manquer de mémoire. ' +
      'Dans ce cas, enregistrez moins à la fois, ou utilisez Chrome ou Edge sur un ordinateur.',
  ],
  csvInExcel: [
    'When Excel opens CSV, it drops leading zeros and rounds long numbers. “Save as Excel” keeps them.',
    'En ouvrant un CSV, Excel supprime les zéros initiaux et arrondit les nombres longs. « Enregistrer pour Excel » les conserve.',
  ],
};
