// The sentences of the viewer of files.

/** @satisfies {Record<string, [string, string]>} */
export const VIEWER_WORDS = {
  viewNamed: ['Open {name}', 'Ouvrir {name}'],
  viewOpening: ['Opening…', 'Ouverture…'],
  viewWhich: ['Choose the file', 'Choisissez le fichier'],
  viewCandidates: [
    'This file has the same name, but it may be another one. Check its folder.|{count} files match. Check their folders.',
    'Ce fichier porte le même nom, mais ce n’est peut-être pas le bon. Vérifiez son dossier.'
      + '|{count} fichiers correspondent. Vérifiez leurs dossiers.',
  ],
  viewMore: [
    'And {count} more. Search under “Files” to see all.',
    'Et {count} de plus. Cherchez dans « Fichiers » pour tout voir.',
  ],
  viewNamesDamaged: [
    'The list of files is damaged, so some may be missing here.',
    'La liste des fichiers est endommagée : il peut en manquer ici.',
  ],
  viewPage: ['Page', 'Page'],
  viewOf: ['of {count}', 'sur {count}'],
  viewPageOf: ['Page {number} of {count}', 'Page {number} sur {count}'],
  viewPrevious: ['Previous page', 'Page précédente'],
  viewNext: ['Next page', 'Page suivante'],
  viewSmaller: ['Zoom out', 'Réduire'],
  viewLarger: ['Zoom in', 'Agrandir'],
  viewText: ['Text only', 'Texte seul'],
  viewNoText: ['This page has no text to copy. It may be a scan.', 'Cette page n’a pas de texte à copier. Elle est peut-être numérisée.'],
  viewEmpty: ['This file is empty.', 'Ce fichier est vide.'],
  viewOther: [
    'This kind of file cannot be shown here. Save it, and open it with another application.',
    'Ce type de fichier ne peut pas être affiché ici. Enregistrez-le, puis ouvrez-le avec une autre application.',
  ],
  viewCut: [
    'Only the first {size} are shown. Save the file to read all of it.',
    'Seuls les premiers {size} sont affichés. Enregistrez le fichier pour le lire en entier.',
  ],
  viewBlank: [
    'This page looks blank. To be sure, save the file and open it with another application.',
    'Cette page semble vide. Pour le vérifier, enregistrez le fichier et ouvrez-le avec une autre application.',
  ],
  viewLoss: [
    'Parts of this document may be missing here. Save it, and open it with another application.',
    'Des parties de ce document peuvent manquer ici. Enregistrez-le, puis ouvrez-le avec une autre application.',
  ],
  viewLocked: [
    'This PDF has its own password. Ask its author if you do not have it.',
    'Ce PDF a son propre mot de passe. Demandez-le à son auteur si vous ne l’avez pas.',
  ],
  viewPassword: ['Password of the PDF', 'Mot de passe du PDF'],
  viewWrongPassword: ['This password does not open the PDF.', 'Ce mot de passe n’ouvre pas le PDF.'],
};

const SAVE_IT = [
  'Save the file, and open it with another application.',
  'Enregistrez le fichier, puis ouvrez-le avec une autre application.',
];

/** @type {Record<string, [string, string, string[]]>} */
export const VIEWER_PROBLEMS = {
  'view-too-large': ['This file is too large to be shown here.', 'Ce fichier est trop volumineux pour être affiché ici.', SAVE_IT],
  'view-page': ['This page cannot be shown.', 'Cette page ne peut pas être affichée.', SAVE_IT],
  'view-failed': [
    'This browser cannot show the file, or it was already damaged at your provider.',
    'Ce navigateur ne peut pas afficher le fichier, ou celui-ci était déjà endommagé chez votre fournisseur.',
    SAVE_IT,
  ],
};
