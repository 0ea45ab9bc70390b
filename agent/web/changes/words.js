// The sentences on changes, for the page and for the workbook. `singular|plural` depends on `count`.

/** @satisfies {Record<string, [string, string]>} */
export const CHANGE_WORDS = {
  changes: ['Changes', 'Changements'],
  'diff-hint': [
    'To see what changed, add the download of another day.',
    'Pour voir ce qui a changé, ajoutez le téléchargement d’un autre jour.',
  ],
  'diff-running': ['Comparing the two deliveries', 'Comparaison des deux livraisons'],
  'diff-stopped': ['The comparison was stopped.', 'La comparaison a été arrêtée.'],
  'diff-period': ['From {older} to {newer}', 'Du {older} au {newer}'],
  'diff-none': ['Nothing changed.', 'Rien n’a changé.'],
  'diff-none-found': ['Nothing changed in the parts that were compared.', 'Rien n’a changé dans les parties comparées.'],
  'diff-tables': ['{count} table changed.|{count} tables changed.', '{count} table a changé.|{count} tables ont changé.'],
  'diff-files': ['{count} file differs.|{count} files differ.', '{count} fichier diffère.|{count} fichiers diffèrent.'],
  'diff-incomplete': [
    '{count} table or folder could not be compared.|{count} tables or folders could not be compared.',
    '{count} table ou dossier n’a pas pu être comparé.|{count} tables ou dossiers n’ont pas pu être comparés.',
  ],
  'diff-same': [
    '{count} table is unchanged.|{count} tables are unchanged.',
    '{count} table est inchangée.|{count} tables sont inchangées.',
  ],
  'diff-save': ['Save changes (Excel)', 'Enregistrer les changements (Excel)'],
  'diff-file-name': ['changes', 'changements'],
  'diff-folder': ['Files of {name}', 'Fichiers de {name}'],
  'diff-about': ['{name}: {text}', '{name} : {text}'],

  'diff-table-changed': ['{count} row changed|{count} rows changed', '{count} ligne modifiée|{count} lignes modifiées'],
  'diff-table-added': ['{count} row added|{count} rows added', '{count} ligne ajoutée|{count} lignes ajoutées'],
  'diff-table-removed': ['{count} row removed|{count} rows removed', '{count} ligne supprimée|{count} lignes supprimées'],
  'diff-files-changed': ['{count} changed', '{count} modifié|{count} modifiés'],
  'diff-files-added': ['{count} added', '{count} ajouté|{count} ajoutés'],
  'diff-files-removed': ['{count} removed', '{count} supprimé|{count} supprimés'],
  'diff-changed': ['Changed', 'Modification'],
  'diff-added': ['Added', 'Ajout'],
  'diff-removed': ['Removed', 'Suppression'],
  'diff-older': ['Before', 'Avant'],
  'diff-newer': ['After', 'Après'],
  'diff-kind': ['Change', 'Changement'],
  'diff-row': ['Row', 'Ligne'],
  'diff-column': ['Column', 'Colonne'],
  'diff-columns': ['Changed columns', 'Colonnes modifiées'],
  'diff-path': ['File', 'Fichier'],
  'diff-bytes-older': ['Bytes before', 'Octets avant'],
  'diff-bytes-newer': ['Bytes after', 'Octets après'],
  'diff-range': ['{first} to {last} of {count}', '{first} à {last} sur {count}'],
  'diff-previous': ['Previous changes', 'Changements précédents'],
  'diff-next': ['Next changes', 'Changements suivants'],

  'diff-new-table': ['This table is new.', 'Cette table est nouvelle.'],
  'diff-gone-table': ['This table is gone.', 'Cette table a disparu.'],
  'diff-new-columns': ['New column: {names}.|New columns: {names}.', 'Nouvelle colonne : {names}.|Nouvelles colonnes : {names}.'],
  'diff-gone-columns': [
    'Removed column: {names}.|Removed columns: {names}.',
    'Colonne supprimée : {names}.|Colonnes supprimées : {names}.',
  ],
  'diff-other-types': ['The kind of values has changed in: {names}.', 'Le type des valeurs a changé dans : {names}.'],
  'diff-other-formulas': [
    'A formula was added, changed or removed for: {names}.',
    'Une formule a été ajoutée, modifiée ou supprimée pour : {names}.',
  ],
  'diff-other-key': ['The columns that identify a row have changed.', 'Les colonnes qui identifient une ligne ont changé.'],
  'diff-no-key': [
    'These rows have no identifier, so a changed row appears as one removed and one added.',
    'Ces lignes n’ont pas d’identifiant : une ligne modifiée apparaît comme une suppression et un ajout.',
  ],
  'diff-erased-files': [
    'Removed files are not named, because they may belong to erased persons.',
    'Les fichiers supprimés ne sont pas nommés, car ils peuvent appartenir à des personnes effacées.',
  ],
  'diff-other-omissions': [
    'The two deliveries do not leave out the same data here. That can explain some of these changes.',
    'Les deux livraisons n’omettent pas les mêmes données ici. Cela peut expliquer certains changements.',
  ],

  'diff-damaged': [
    'Not compared: one of the two downloads is damaged here. Download or copy them again.',
    'Comparaison impossible : l’un des deux téléchargements est endommagé ici. Téléchargez-les ou copiez-les à nouveau.',
  ],
  'diff-unsupported': [
    'Not compared: this page cannot read these data. Give both downloads to the program “souverain diff”.',
    'Comparaison impossible : cette page ne sait pas lire ces données. Donnez les deux téléchargements au programme « souverain diff ».',
  ],
  'diff-too-many-rows': [
    'Not compared: this page compares up to {rows} rows in a table, and finds up to {changes} changes in all. '
      + 'The program “souverain diff” counts the changes in downloads of any size.',
    'Comparaison impossible : cette page compare jusqu’à {rows} lignes par table, pour {changes} changements en tout. '
      + 'Le programme « souverain diff » compte les changements quelle que soit la taille.',
  ],
  'diff-too-many-files': [
    'Not compared: this page compares up to {files} files. The program “souverain diff” compares any number.',
    'Comparaison impossible : cette page compare jusqu’à {files} fichiers. Le programme « souverain diff » n’a pas cette limite.',
  ],
  'diff-older-lacks': [
    'Not compared: the older delivery leaves this out.',
    'Comparaison impossible : l’ancienne livraison omet ces données.',
  ],
  'diff-newer-lacks': [
    'Not compared: the newer delivery leaves this out.',
    'Comparaison impossible : la nouvelle livraison omet ces données.',
  ],

  'diff-other-tenant': [
    'These deliveries are not for the same account. Check that you chose the right files.',
    'Ces livraisons ne concernent pas le même compte. Vérifiez les fichiers choisis.',
  ],
  'diff-other-sender': [
    'These deliveries do not have the same sender. Check that you chose the right files.',
    'Ces livraisons n’ont pas le même expéditeur. Vérifiez les fichiers choisis.',
  ],
  'diff-other-selection': [
    'The rules for what is delivered are not the same in both deliveries. That can explain some differences.',
    'Les règles qui fixent le contenu diffèrent entre les deux livraisons. Cela peut expliquer certaines différences.',
  ],
  'diff-masked': [
    'At least one delivery has made-up values, which can differ although the real ones have not changed.',
    'Au moins une livraison contient des valeurs fictives, qui peuvent différer sans que les vraies aient changé.',
  ],
  'diff-ignored': ['What is not compared', 'Ce qui n’est pas comparé'],
  'diff-never': [
    'The comparison ignores internal tables, the values of new and removed columns, and the dates of files.',
    'La comparaison ignore les tables internes, les valeurs des colonnes ajoutées ou supprimées, et la date des fichiers.',
  ],
  'diff-withheld': [
    '{name}: values that stand in for withheld ones are ignored in {names}.',
    '{name} : les valeurs qui remplacent des données retenues sont ignorées dans {names}.',
  ],
};
