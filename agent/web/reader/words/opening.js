// The sentences about downloads, and about a second delivery.

const SAVE_AGAIN = [
  'Save it again from your provider’s portal, or use another copy.',
  'Enregistrez-le de nouveau depuis le portail de votre fournisseur, ou utilisez une autre copie.',
];
const CHOOSE = ['Choose your download (.zip) and your key file.', 'Choisissez votre téléchargement (.zip) et votre fichier de clé.'];

/** @satisfies {Record<string, [string, string]>} */
export const OPENING_WORDS = {
  whichShown: ['Export that is shown', 'Export affiché'],
  whichOther: ['Compare with', 'Comparer avec'],
  otherFile: ['Another download, or an older key', 'Un autre téléchargement, ou une ancienne clé'],
  otherHint: ['For example, that of last week', 'Par exemple, celui de la semaine dernière'],
  otherPassphrase: ['Its passphrase', 'Sa phrase secrète'],
  sameExport: [
    'These files contain the same export, so there is nothing to compare.',
    'Ces fichiers contiennent le même export : il n’y a rien à comparer.',
  ],
  stepOther: ['Opening the other export', 'Ouverture de l’autre export'],
  mayBeNewer: [
    'An export that is not open may be newer than the one you see.',
    'Un export qui n’est pas ouvert est peut-être plus récent que celui que vous voyez.',
  ],
  addFile: ['Add its key, or another copy', 'Ajouter sa clé, ou une autre copie'],
  otherNotSigned: ['The log does not confirm the export of {time}.', 'Le journal ne confirme pas l’export du {time}.'],
  otherErased: [
    'The erasures also apply to {count} row of the export of {time}.|The erasures also apply to {count} rows of the export of {time}.',
    'Les effacements s’appliquent aussi à {count} ligne de l’export du {time}.|'
      + 'Les effacements s’appliquent aussi à {count} lignes de l’export du {time}.',
  ],
  otherDoubts: [
    'The export of {time} may still have data of erased persons.',
    'L’export du {time} contient peut-être encore des données de personnes effacées.',
  ],
  enclosedKey: [
    'The log key came with the download, so it proves only as much as its sender.',
    'La clé du journal accompagne le téléchargement : elle n’est pas plus fiable que son expéditeur.',
  ],
  useOwnKey: ['Check with a key that you kept', 'Vérifier avec une clé conservée'],
  enclosedKeyNote: [
    'Whoever made the download could choose this key. For a proof, give below the log key that you saved earlier.',
    'L’auteur du téléchargement a pu choisir cette clé. Pour une preuve, donnez ci-dessous la clé du journal que vous aviez enregistrée.',
  ],
  'list-unchecked': [
    'The log could not be checked, so a list of erasures may be missing.',
    'Le journal n’a pas pu être vérifié : il manque peut-être une liste des effacements.',
  ],
};

/** @type {Record<string, [string, string, string[]]>} */
export const OPENING_PROBLEMS = {
  'zip-truncated': ['The download is incomplete: its end is missing.', 'Le téléchargement est incomplet : il en manque la fin.', SAVE_AGAIN],
  'zip-changed': [
    'The download is damaged: a part of it was changed.', 'Le téléchargement est endommagé : une partie a été modifiée.', SAVE_AGAIN,
  ],
  'zip-unsupported': ['The page cannot unpack this ZIP file.', 'La page ne peut pas décompresser ce fichier ZIP.', [
    'Unpack it on your device, and choose all the files that it contains.',
    'Décompressez-le sur votre appareil, puis choisissez tous les fichiers qu’il contient.',
  ]],
  'too-many-files': ['There are too many files to look through.', 'Il y a trop de fichiers à examiner.', CHOOSE],
  'unknown-file': ['This file is neither a download nor a key.', 'Ce fichier n’est ni un téléchargement ni une clé.', CHOOSE],
};
