// For each code of a `Problem`: the sentence in English and in French, and the next step in both languages.

import { OPENING_PROBLEMS } from './words/opening.js';
import { TABLE_PROBLEMS } from './words/tables.js';
import { VIEWER_PROBLEMS } from './words/viewer.js';

const AGAIN = ['Download or copy it again. If that does not help, ask your provider for a new copy.', 'Téléchargez-le ou copiez-le de nouveau. Sinon, demandez une nouvelle copie à votre fournisseur.'];
const NEWER = ['Get a newer reader from your provider, or use the program souverain.', 'Demandez un lecteur plus récent à votre fournisseur, ou utilisez le programme souverain.'];
const YOUR_KEY = ['Choose the file that you saved when you made your key. It contains “AGE-SECRET-KEY”.', 'Choisissez le fichier enregistré à la création de votre clé. Il contient « AGE-SECRET-KEY ».'];
const PROGRAM = ['Open the snapshot with the program souverain.', 'Ouvrez l’instantané avec le programme souverain.'];
const NEW_LIST = ['Ask your provider for the list again.', 'Redemandez la liste à votre fournisseur.'];
const NEW_BUNDLE = ['Ask your provider for a current bundle and the key of its log.', 'Demandez à votre fournisseur un extrait récent et la clé de son journal.'];
const ASK_WHY = ['Keep the files, and ask your provider to explain this.', 'Conservez les fichiers, et demandez une explication à votre fournisseur.'];

/** @type {Record<string, [string, string, string[]]>} */
export const PROBLEMS = {
  ...OPENING_PROBLEMS,
  ...TABLE_PROBLEMS,
  ...VIEWER_PROBLEMS,
  'not-a-snapshot': ['This is not a snapshot.', 'Ce n’est pas un instantané.', [
    'Choose the file whose name ends in .car or .zip, or the folder that contains manifest.age.',
    'Choisissez le fichier dont le nom se termine par .car ou .zip, ou le dossier qui contient manifest.age.',
  ]],
  truncated: ['The file of the snapshot is incomplete: its end is missing.', 'Le fichier de l’instantané est incomplet : il en manque la fin.', AGAIN],
  changed: ['The snapshot is damaged: a part of it was changed after the export.', 'L’instantané est endommagé : une partie a été modifiée après l’export.', AGAIN],
  missing: ['The snapshot is incomplete: a part of it is missing.', 'L’instantané est incomplet : il en manque une partie.', AGAIN],
  malformed: ['The snapshot is damaged: it breaks a rule of its format.', 'L’instantané est endommagé : il enfreint une règle de son format.', AGAIN],
  'unknown-version': ['This snapshot has a version of the format that this reader does not know.', 'Cet instantané a une version du format que ce lecteur ne connaît pas.', NEWER],
  unsupported: ['This reader cannot read this kind or amount of data.', 'Ce lecteur ne sait pas lire des données de ce type ou de cette taille.', NEWER],
  unreadable: ['The browser cannot read the file any more.', 'Le navigateur ne peut plus lire le fichier.', [
    'If the file was moved or its disk was unplugged, put it back, and choose it again.',
    'Si le fichier a été déplacé ou son disque débranché, remettez-le, puis choisissez-le de nouveau.',
  ]],
  'dropped-folder': ['The page cannot take a folder that is dropped.', 'La page ne peut pas recevoir un dossier déposé.', [
    'Drop all its files instead, or choose it under “Open a folder or a gateway”.',
    'Déposez plutôt tous ses fichiers, ou choisissez-le sous « Ouvrir un dossier ou une passerelle ».',
  ]],

  'wrong-key': ['This is the wrong key: it does not open this snapshot.', 'Ce n’est pas la bonne clé : elle n’ouvre pas cet instantané.', [
    'Choose the key that you had when the export was made. A newer key does not open older snapshots.',
    'Choisissez la clé que vous aviez au moment de l’export. Une clé plus récente n’ouvre pas les anciens instantanés.',
  ]],
  'wrong-passphrase': ['The passphrase is wrong.', 'La phrase secrète est incorrecte.', [
    'Check capital letters and spaces, and enter it again.', 'Vérifiez les majuscules et les espaces, puis saisissez-la de nouveau.',
  ]],
  'wrong-capsule': ['This capsule does not fit the key or the snapshot.', 'Cette capsule ne correspond pas à la clé ou à l’instantané.', [
    'Choose the capsule that came with this snapshot, and the key that you had then.', 'Choisissez la capsule fournie avec cet instantané, et la clé que vous aviez alors.',
  ]],
  'not-a-key': ['This file contains no key.', 'Ce fichier ne contient pas de clé.', YOUR_KEY],
  'public-key': ['This is a public key, which can only encrypt.', 'C’est une clé publique, qui ne sert qu’à chiffrer.', YOUR_KEY],
  'mistyped-key': ['The key in this file has a typing mistake.', 'La clé de ce fichier contient une faute de frappe.', [
    'Compare it with your other copy of the key, letter by letter.', 'Comparez-la, lettre par lettre, à votre autre copie de la clé.',
  ]],
  'plugin-key': ['This key needs a device or a program that a browser cannot use.', 'Cette clé exige un appareil ou un programme qu’un navigateur ne peut pas utiliser.', PROGRAM],
  'unsupported-key': ['This reader cannot use this kind of key.', 'Ce lecteur ne sait pas utiliser ce type de clé.', PROGRAM],

  'bad-gateway': ['This is not the address of a gateway.', 'Ce n’est pas l’adresse d’une passerelle.', [
    'Enter an address such as https://gateway.example.org, without a password.', 'Saisissez une adresse telle que https://passerelle.example.org, sans mot de passe.',
  ]],
  'bad-cid': ['This is not the CID of a snapshot.', 'Ce n’est pas le CID d’un instantané.', [
    'Copy all its 59 characters. It begins with “bafybei”.', 'Copiez ses 59 caractères. Il commence par « bafybei ».',
  ]],
  gateway: ['The gateway does not answer, or does not let web pages read from it.', 'La passerelle ne répond pas, ou n’autorise pas les pages web à la lire.', [
    'Check the address and your connection. Or download the snapshot as a file, and open that.',
    'Vérifiez l’adresse et votre connexion. Ou téléchargez l’instantané sous forme de fichier, et ouvrez celui-ci.',
  ]],
  'not-at-gateway': ['The gateway does not have this snapshot.', 'La passerelle n’a pas cet instantané.', [
    'Check the CID, or try another gateway.', 'Vérifiez le CID, ou essayez une autre passerelle.',
  ]],

  'sheet-too-wide': ['A table needs more than the 16,384 columns of a sheet.', 'Une table dépasse les 16 384 colonnes d’une feuille.', [
    'CSV and JSON have no such limit.', 'Le CSV et le JSON n’ont pas cette limite.',
  ]],
  'disk-full': ['Your disk is full.', 'Votre disque est plein.', [
    'Free some space or choose another disk, and save again.', 'Libérez de la place ou choisissez un autre disque, puis recommencez.',
  ]],
  'browser-full': ['The browser has no room for this file: your disk or its memory is full.', 'Le navigateur n’a plus de place pour ce fichier : votre disque ou sa mémoire sont pleins.', [
    'Free some space, or save tables and files one by one. Chrome and Edge on a computer can save any size.',
    'Libérez de la place, ou enregistrez les tables et les fichiers un par un. Chrome et Edge sur ordinateur acceptent toutes les tailles.',
  ]],
  unwritable: ['The browser cannot write the file.', 'Le navigateur ne peut pas écrire le fichier.', [
    'Check that the disk is connected and has room, or choose another folder.', 'Vérifiez que le disque est branché et qu’il y reste de la place, ou choisissez un autre dossier.',
  ]],

  'erasures-bad-list': ['The list of erasures is damaged, or is another kind of file, so the tables stay hidden.', 'La liste des effacements est endommagée, ou n’en est pas une : les tables restent masquées.', NEW_LIST],
  'erasures-unread': [
    'A damaged download may have newer erasures, so the data stays hidden.',
    'Un téléchargement endommagé peut contenir des effacements plus récents : les données restent masquées.',
    ['Download it again, and add it here.', 'Téléchargez-le à nouveau, et ajoutez-le ici.'],
  ],
  'erasures-undecryptable': ['Your key does not open the erasures, so the tables stay hidden.', 'Votre clé n’ouvre pas les effacements : les tables restent masquées.', NEW_LIST],
  'erasures-later-version': ['This reader does not understand an erasure, so the tables stay hidden.', 'Ce lecteur ne comprend pas un effacement : les tables restent masquées.', NEWER],
  'erasures-unsupported': ['This reader cannot apply an erasure exactly, so the tables stay hidden.', 'Ce lecteur ne peut pas appliquer un effacement exactement : les tables restent masquées.', PROGRAM],
  'erasures-unreadable': ['The erasures need a part of the snapshot that cannot be read, so the tables stay hidden.', 'Les effacements ont besoin d’une partie illisible de l’instantané : les tables restent masquées.', AGAIN],

  'log-invalid': ['The bundle is incomplete or was changed.', 'L’extrait du journal est incomplet ou a été modifié.', NEW_BUNDLE],
  'log-forked': ['The bundle proves that this log has signed two different histories.', 'L’extrait prouve que ce journal a signé deux historiques différents.', ASK_WHY],
  'log-not-a-bundle': ['This file is not the bundle of a log.', 'Ce fichier n’est pas un extrait de journal.', NEW_BUNDLE],
  'log-all-tenants': ['This bundle is for the audit of all customers, and names no snapshot.', 'Cet extrait sert à l’audit de tous les clients, et ne mentionne aucun instantané.', [
    'Choose the bundle of your own log. An auditor reads this one with “souverain log deliveries FILE --vkey KEY”.',
    'Choisissez l’extrait de votre propre journal. Un auditeur lit celui-ci avec « souverain log deliveries FILE --vkey KEY ».',
  ]],
  'log-bad-key': ['This is not the key of a log.', 'Ce n’est pas la clé d’un journal.', [
    'Copy the whole line. It has three parts, with “+” between them.', 'Copiez la ligne entière. Elle a trois parties, séparées par « + ».',
  ]],
  'log-no-key': ['This file does not contain the key of a log.', 'Ce fichier ne contient pas la clé d’un journal.', [
    'Choose the file that the portal saves with “Save its key”.', 'Choisissez le fichier que le portail enregistre avec « Enregistrer sa clé ».',
  ]],
  'log-other-log': ['The key belongs to another log than the bundle.', 'La clé appartient à un autre journal que l’extrait.', NEW_BUNDLE],
  'log-other-key': ['This key did not sign the bundle.', 'Cette clé n’a pas signé l’extrait.', NEW_BUNDLE],
  'log-unsupported': ['This reader cannot verify this bundle.', 'Ce lecteur ne sait pas vérifier cet extrait.', NEWER],
  'log-absent': ['The log does not say that it made this snapshot.', 'Le journal n’indique pas avoir créé cet instantané.', [
    'The bundle may be older than the snapshot. If a current bundle does not name it either, do not trust the snapshot.',
    'L’extrait est peut-être plus ancien que l’instantané. Si un extrait récent ne le mentionne pas non plus, ne vous fiez pas à l’instantané.',
  ]],
  'log-revoked': ['The snapshot was signed with a key that your provider has since revoked.', 'L’instantané a été signé avec une clé que votre fournisseur a révoquée depuis.', ASK_WHY],

  cancelled: ['You stopped the opening.', 'Vous avez arrêté l’ouverture.', ['Choose the snapshot again to continue.', 'Choisissez de nouveau l’instantané pour continuer.']],
  'old-browser': ['This browser cannot run the reader.', 'Ce navigateur ne peut pas exécuter le lecteur.', [
    'Open this page in a current Firefox, Chrome, Edge or Safari.', 'Ouvrez cette page dans une version récente de Firefox, Chrome, Edge ou Safari.',
  ]],
  bug: ['The reader met an error that it did not expect. Your files are unchanged.', 'Le lecteur a rencontré une erreur imprévue. Vos fichiers sont inchangés.', [
    'Load the page again. If the error returns, send the technical detail to your provider.',
    'Rechargez la page. Si l’erreur revient, envoyez le détail technique à votre fournisseur.',
  ]],
};
