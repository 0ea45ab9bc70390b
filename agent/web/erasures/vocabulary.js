// Decides by its name and type whether a required column can have personal data. The words are those of store/owners/src/detect/vocabulary.rs.

import { joined, wordSet, words } from './names.js';

/** @import { Column } from './schema.js' */

/** Last words in the names of columns that hold categories or technical values. */
const HARMLESS_ENDS = wordSet(`status state type kind role plan currency locale language country code category unit version level mode theme color
  zone timezone at on count statut typ kategorie sprache wahrung waehrung`);
/** First words of such names in French. */
const HARMLESS_STARTS = wordSet('statut type categorie langue devise');
/** Words that only connect others. */
const PARTICLES = wordSet('de du des d la le l der und et');
/** Things whose names are not personal. */
const THINGS = wordSet(`produit article marque modele categorie service projet formation cours offre campagne evenement pays region departement
  canton arrondissement circonscription epci quartier station gare ligne site magasin agence table colonne champ produkt produkts produktes artikel
  artikels marke marken modell kategorie projekt projekts kurs abteilung abteilungs land landes fichier document entreprise societe etablissement
  organisme association structure ecole banque groupe equipe domaine datei firma firmen unternehmens`);

/** For each category, its words or groups of words, and the stems that count inside German compounds too. The first match decides. */
const CATEGORIES = [
  ['text', 'nomutilisateur'],
  ['text', 'nomprenom nomprenoms prenomnom nomcomplet vornachname vornamenachname nachnamevorname namevorname vornamename'],
  ['other', 'nomnaissance gebname'],
  ['postcode', 'codepostal'],
  ['attribute', 'paysnaissance departementnaissance codecommune inseecommune'],
  ['other', 'lieunaissance villenaissance communenaissance nea neea nomcommune nomville namestadt namegemeinde gebort'],
  ['other', 'nomrue nomvoie'],
  ['secret', 'password passwd pwd token secret apikey salt otp cvv cvv2 cvc pin motpasse motdepasse mdp', 'passwort kennwort'],
  ['text', 'email mail courriel correo mel adresseelectronique adressemail', 'mailadresse'],
  ['other', 'phone telephone tel mobile fax telefono portable gsm telecopie natel handy mobil telnr numtel',
    'telefon rufnummer handynummer handynr mobilnummer mobilfunk faxnummer telefax festnetz'],
  ['other', 'iban'],
  ['other', 'cardnumber creditcard ccnumber pan cartebancaire numerocarte', 'kreditkarte kartennummer'],
  ['other', 'ip ipaddress ipadresse'],
  ['other', `ssn nir siren siret dni nie nif taxid steuerid passport nationalid vatnumber vatid securitesociale secu nss numss numeross numerofiscal
    passeport cni carteidentite pieceidentite cartevitale permisconduire rib immatriculation matricule avs ahv svnummer svnr idnr ustid ipp patnr
    kdnr persnr npatient nopatient numpatient numeropatient ndossier nodossier numdossier numerodossier nclient noclient numclient numeroclient
    nadherent numeroadherent patientennr patientnr kundennr personalnr mitarbeiternr mitgliedsnr patientnumber`,
    `versicherungsnummer versichertennummer steuernummer steueridentifikation ausweisnummer personalausweis reisepass passnummer kontonummer
    personalnummer patientennummer kundennummer mitarbeiternummer mitgliedsnummer`],
  ['birth', `birth birthday birthdate dob born naissance nacimiento nele neele ddn datenaiss datenaissance datedenaissance anniversaire geboren
    gebdatum gebdat gebam`,
    'geburtsdatum geburtstag geburtsjahr'],
  ['text', 'username login nickname handle assignee author pseudo auteur', 'nutzername anmeldename spitzname'],
  ['other', 'firstname givenname forename middlename prenom prenoms rufname', 'vorname'],
  ['other', 'lastname surname familyname maiden nom noms patronyme apellido apellidos zuname',
    'nachname familienname geburtsname madchenname maedchenname'],
  ['postcode', 'zip zipcode postcode postal postaux plz cp npa', 'postleitzahl'],
  ['other', 'city town ville stadt ort ciudad commune localite gemeinde ortsname stadtname gemeindename', 'wohnort geburtsort'],
  ['other', 'address street rue direccion voie domicile lieudit hausnr', 'adresse strasse anschrift hausnummer'],
  ['other', 'latitude longitude lat lon lng breitengrad langengrad laengengrad'],
  ['attribute', `gender sex sexe geschlecht age nationality civilite nationalite etatcivil situationfamiliale anrede nationalitat nationalitaet
    familienstand geburtsland`,
    'staatsangeh'],
  ['text', 'body note notes comment message bio description subject content commentaire commentaires remarque remarques',
    'bemerkung anmerkung kommentar notiz beschreibung freitext'],
  ['attribute', `religion diagnosis disease health ethnicity race salary income orientation disability salaire revenu revenus remuneration sante
    maladie pathologie handicap gehalt einkommen konfession diagnose krankheit behinderung`],
  ['text', 'name fullname nombre titulaire',
    `kundenname mitarbeitername patientenname kontaktname mitgliedsname empfangername empfaengername teilnehmername personenname ansprechpartner
    kontoinhaber`],
].map(([category, list, stems = '']) => ({ category, list: wordSet(list), stems: [...wordSet(stems)] }));

/** @param {Column} column */
export function mayBePersonal({ name, domain }) {
  const parts = words(name);
  const nouns = parts.filter((word) => !PARTICLES.has(word));
  const [first, last] = [parts[0] ?? '', parts.at(-1) ?? ''];
  const isFrench = HARMLESS_STARTS.has(first) && (first !== 'type' || nouns.length < parts.length);
  const isHarmless = isFrench || HARMLESS_ENDS.has(last) || /(status|typ|kategorie)$/.test(last);
  const category = categoryOf(parts, nouns, isHarmless || last === 'id');
  switch (domain.kind) {
    case 'boolean':
    case 'enum':
      return category === 'attribute';
    case 'uuid':
      return category === 'secret';
    case 'date':
      return category === 'birth';
    case 'integer':
    case 'decimal':
      return category !== undefined && category !== 'text';
    default:
      return !domain.isText || category !== undefined || !isHarmless;
  }
}

/**
 * @param {string[]} parts
 * @param {string[]} nouns
 * @param {boolean} isQualified
 */
function categoryOf(parts, nouns, isQualified) {
  if (THINGS.has(whoseName(nouns, nouns.length < parts.length))) return undefined;
  const groups = [...joined(parts, 2), ...joined(nouns, 2), ...joined(parts, 3)];
  return CATEGORIES.find(({ category, list, stems }) => {
    const singles = !isQualified || category === 'birth' || category === 'postcode' ? parts : [];
    return [...groups, ...singles].some((word) => list.has(word) || list.has(word.replace(/\d+$/, '')))
      || stems.some((stem) => singles.some((word) => word.includes(stem)));
  })?.category;
}

/**
 * Returns the word that says whose name a column holds, in French or German.
 * @param {string[]} nouns
 * @param {boolean} hasParticle
 */
function whoseName([first, second, ...others], hasParticle) {
  if (second === undefined) return first?.endsWith('name') ? first.slice(0, -4) : '';
  if (first === 'nom' || (first === 'name' && hasParticle)) return second;
  return second === 'nom' && others.length === 0 ? first : '';
}
