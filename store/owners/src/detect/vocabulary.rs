//! Words in the names of columns, in English, French, German and Spanish. All are in lower case, and have no accents.

use super::{Kind, column::Category};

/// Last words in the names of columns that hold categories or technical values.
pub(super) const HARMLESS_ENDS: &str = "status state type kind role plan currency locale language country code category unit version level mode theme color zone timezone at on count \
    statut typ kategorie sprache wahrung waehrung";
/// First words of such names in French: `Type de téléphone`.
pub(super) const HARMLESS_STARTS: &str = "statut type categorie langue devise";
/// Endings of such compounds in German: `Adresstyp`.
pub(super) const HARMLESS_ENDINGS: [&str; 3] = ["status", "typ", "kategorie"];
/// Words that only connect others.
pub(super) const PARTICLES: &str = "de du des d la le l der und et";

/// Things whose names are not personal: `Nom du produit`, `Produktname`.
pub(super) const THINGS: &str = "produit article marque modele categorie service projet formation cours offre campagne evenement \
    pays region departement canton arrondissement circonscription epci quartier station gare ligne site magasin agence table \
    colonne champ produkt produkts produktes artikel artikels marke marken modell kategorie projekt projekts kurs abteilung \
    abteilungs land landes";
/// Things that can be named after a person. Their values decide.
pub(super) const NAMESAKES: &str = "fichier document entreprise societe etablissement organisme association structure ecole \
    banque groupe equipe domaine datei firma firmen unternehmens";

/// Words that belong together, and mean something else than each of them: `Nom de naissance` is no date. They come before [`WORDS`].
pub(super) const PHRASES: [(Category, &str); 7] = [
    (Category::Account, "nomutilisateur"),
    (
        Category::Name,
        "nomprenom nomprenoms prenomnom nomcomplet vornachname vornamenachname nachnamevorname namevorname vornamename",
    ),
    (Category::LastName, "nomnaissance gebname"),
    (Category::Postcode, "codepostal"),
    (
        Category::Attribute,
        "paysnaissance departementnaissance codecommune inseecommune",
    ),
    (
        Category::City,
        "lieunaissance villenaissance communenaissance nea neea nomcommune nomville namestadt namegemeinde gebort",
    ),
    (Category::Address, "nomrue nomvoie"),
];

/// For each category, its words or pairs of words, and the stems that count inside German compounds too. The first match decides.
pub(super) const WORDS: [(Category, &str, &str); 19] = [
    (
        Category::Secret,
        "password passwd pwd token secret apikey salt otp cvv cvv2 cvc pin motpasse motdepasse mdp",
        "passwort kennwort",
    ),
    (
        Category::Structured(Kind::Email),
        "email mail courriel correo mel adresseelectronique adressemail",
        "mailadresse",
    ),
    (
        Category::Structured(Kind::Phone),
        "phone telephone tel mobile fax telefono portable gsm telecopie natel handy mobil telnr numtel",
        "telefon rufnummer handynummer handynr mobilnummer mobilfunk faxnummer telefax festnetz",
    ),
    (Category::Structured(Kind::Iban), "iban", ""),
    (
        Category::Structured(Kind::Card),
        "cardnumber creditcard ccnumber pan cartebancaire numerocarte",
        "kreditkarte kartennummer",
    ),
    (
        Category::Structured(Kind::IpAddress),
        "ip ipaddress ipadresse",
        "",
    ),
    (
        Category::Code,
        "ssn nir siren siret dni nie nif taxid steuerid passport nationalid vatnumber vatid securitesociale secu nss numss \
         numeross numerofiscal passeport cni carteidentite pieceidentite cartevitale permisconduire rib immatriculation \
         matricule avs ahv svnummer svnr idnr ustid ipp patnr kdnr persnr npatient nopatient numpatient numeropatient \
         ndossier nodossier numdossier numerodossier nclient noclient numclient numeroclient nadherent numeroadherent \
         patientennr patientnr kundennr personalnr mitarbeiternr mitgliedsnr patientnumber",
        "versicherungsnummer versichertennummer steuernummer steueridentifikation ausweisnummer personalausweis reisepass \
         passnummer kontonummer personalnummer patientennummer kundennummer mitarbeiternummer mitgliedsnummer",
    ),
    (
        Category::BirthDate,
        "birth birthday birthdate dob born naissance nacimiento nele neele ddn datenaiss datenaissance datedenaissance \
         anniversaire geboren gebdatum gebdat gebam",
        "geburtsdatum geburtstag geburtsjahr",
    ),
    (
        Category::Account,
        "username login nickname handle assignee author pseudo auteur",
        "nutzername anmeldename spitzname",
    ),
    (
        Category::FirstName,
        "firstname givenname forename middlename prenom prenoms rufname",
        "vorname",
    ),
    (
        Category::LastName,
        "lastname surname familyname maiden nom noms patronyme apellido apellidos zuname",
        "nachname familienname geburtsname madchenname maedchenname",
    ),
    (
        Category::Postcode,
        "zip zipcode postcode postal postaux plz cp npa",
        "postleitzahl",
    ),
    (
        Category::City,
        "city town ville stadt ort ciudad commune localite gemeinde ortsname stadtname gemeindename",
        "wohnort geburtsort",
    ),
    (
        Category::Address,
        "address street rue direccion voie domicile lieudit hausnr",
        "adresse strasse anschrift hausnummer",
    ),
    (
        Category::Location,
        "latitude longitude lat lon lng breitengrad langengrad laengengrad",
        "",
    ),
    (
        Category::Attribute,
        "gender sex sexe geschlecht age nationality civilite nationalite etatcivil situationfamiliale anrede \
         nationalitat nationalitaet familienstand geburtsland",
        "staatsangeh",
    ),
    (
        Category::FreeText,
        "body note notes comment message bio description subject content commentaire commentaires remarque remarques",
        "bemerkung anmerkung kommentar notiz beschreibung freitext",
    ),
    (
        Category::Sensitive,
        "religion diagnosis disease health ethnicity race salary income orientation disability salaire revenu revenus \
         remuneration sante maladie pathologie handicap gehalt einkommen konfession diagnose krankheit behinderung",
        "",
    ),
    (
        Category::Name,
        "name fullname nombre titulaire",
        "kundenname mitarbeitername patientenname kontaktname mitgliedsname empfangername empfaengername teilnehmername \
         personenname ansprechpartner kontoinhaber",
    ),
];
