//! Classifies a column by the words in its name, whatever their case and their accents.

use std::{collections::BTreeSet, sync::LazyLock};

use super::{
    column::{Category, Finding},
    vocabulary::{
        HARMLESS_ENDINGS, HARMLESS_ENDS, HARMLESS_STARTS, NAMESAKES, PARTICLES, PHRASES, THINGS,
        WORDS,
    },
};
use crate::spelling::letters::{composed, fold};

/// A category, with its words and its stems.
type List = (Category, BTreeSet<&'static str>, Vec<&'static str>);

/// The vocabulary in the order in which it counts. Splitting it for each of thousands of columns is slow.
static LISTS: LazyLock<Vec<List>> = LazyLock::new(|| {
    let phrases = PHRASES
        .into_iter()
        .map(|(category, list)| (category, list, ""));
    let split = |(category, list, stems): (Category, &'static str, &'static str)| {
        (
            category,
            list.split(' ').collect(),
            stems.split_whitespace().collect(),
        )
    };
    phrases.chain(WORDS).map(split).collect()
});

pub struct ColumnName {
    words: Vec<String>,
    /// The words without those such as `de`.
    nouns: Vec<String>,
}

impl ColumnName {
    pub fn new(name: &str) -> Self {
        let mut words = words_of(name);
        words.retain(|word| !word.is_empty());
        let nouns = words.iter().filter(|word| !has_word(PARTICLES, word));
        Self {
            nouns: nouns.cloned().collect(),
            words,
        }
    }

    /// Returns true for a name such as `email_status`, which does not hold what its other words say.
    pub fn is_harmless(&self) -> bool {
        let is_french = |first: &String| {
            has_word(HARMLESS_STARTS, first)
                && (first != "type" || self.nouns.len() < self.words.len())
        };
        self.words.first().is_some_and(is_french)
            || self.words.last().is_some_and(|last| {
                has_word(HARMLESS_ENDS, last)
                    || HARMLESS_ENDINGS.iter().any(|ending| last.ends_with(ending))
            })
    }

    /// Returns true for a name such as `Nom du produit`.
    pub fn names_thing(&self) -> bool {
        self.named().is_some_and(|named| has_word(THINGS, named))
    }

    /// Returns true for `Geb.` and `Né(e)`, which can also head a fee or a maiden name.
    pub(super) fn may_mean_born(&self) -> bool {
        has_word("geb ne nee", &self.words.concat())
    }

    /// Returns true for a name such as `Hausnr.` or `N° de rue`.
    pub(super) fn names_number(&self) -> bool {
        let numbers = "hausnr hausnummer nr n no num numero number";
        self.words.iter().any(|word| has_word(numbers, word))
    }

    pub fn category(&self) -> Option<Finding> {
        if self.names_thing() || self.named().is_some_and(|named| has_word(NAMESAKES, named)) {
            return None;
        }
        let joined = |words: &[String], len| words.windows(len).map(<[String]>::concat).collect();
        let groups: [Vec<String>; 3] = [
            joined(&self.words, 2),
            joined(&self.nouns, 2),
            joined(&self.words, 3),
        ];
        let groups = groups.concat();
        let is_qualified = self.is_harmless() || self.words.last().is_some_and(|last| last == "id");
        LISTS.iter().find_map(|(category, list, stems)| {
            let takes_singles =
                !is_qualified || matches!(category, Category::Postcode | Category::BirthDate);
            let singles = self.words.iter().filter(|_| takes_singles);
            // `adresse2`, but also `cvv2`.
            let is_listed = |word: &&String| {
                list.contains(word.as_str())
                    || list.contains(word.trim_end_matches(|c: char| c.is_ascii_digit()))
            };
            let word = groups
                .iter()
                .chain(singles.clone())
                .find(is_listed)
                .map(String::as_str)
                .or_else(|| {
                    stems
                        .iter()
                        .copied()
                        .find(|stem| singles.clone().any(|word| word.contains(stem)))
                })?;
            Some((*category, format!("the name contains {word:?}")))
        })
    }

    /// Returns the word that says whose name the column holds, in French or German.
    fn named(&self) -> Option<&str> {
        let has_particle = self.nouns.len() < self.words.len();
        match &self.nouns[..] {
            [name, named, ..] if name == "nom" || (name == "name" && has_particle) => Some(named),
            [named, name] if name == "nom" => Some(named),
            [compound] => compound.strip_suffix("name"),
            _ => None,
        }
    }
}

pub fn has_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// Splits a name like [`split_name`], and removes the accents.
pub(crate) fn words_of(name: &str) -> Vec<String> {
    if name.is_ascii() {
        return split_name(name);
    }
    let words = split_name(&composed(name)).into_iter();
    words.map(|word| fold(&word)).collect()
}

/// Splits `billingAddress_2` into `billing`, `address` and `2`. Lists of erasures depend on its results.
pub(crate) fn split_name(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for c in name.chars() {
        if c.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(c);
    }
    spaced
        .split(|c: char| !c.is_alphanumeric())
        .map(str::to_lowercase)
        .collect()
}

/// Returns the words of a name, in lower case and without accents.
pub fn words(name: &str) -> Vec<String> {
    let mut words = words_of(name);
    words.retain(|word| !word.is_empty());
    words
}

pub fn singular(word: &str) -> String {
    let irregular = [
        ("people", "person"),
        ("children", "child"),
        ("sses", "ss"),
        ("statuses", "status"),
        ("ches", "ch"),
        ("shes", "sh"),
        ("xes", "x"),
        ("ss", "ss"),
        ("status", "status"),
        ("salaries", "salarie"),
        ("movies", "movie"),
        ("cookies", "cookie"),
        ("ies", "y"),
        ("s", ""),
    ];
    let replaced = irregular
        .iter()
        .find_map(|(plural, ending)| Some([word.strip_suffix(plural)?, ending].concat()));
    replaced.unwrap_or_else(|| word.to_owned())
}

#[cfg(test)]
mod tests {
    use unicode_normalization::UnicodeNormalization;

    use super::*;

    #[test]
    fn knows_french_and_german_names_in_any_case_and_with_any_accents() {
        for (category, names) in [
            (
                "first name",
                "Prénom|Prénom(s)|Prénom du client|Vorname|Kundenvorname",
            ),
            (
                "last name",
                "Nom|Nom de naissance|Nom d’usage|Nom de jeune fille|Nachname|Geburtsname",
            ),
            (
                "name",
                "Nom et prénom|Kundenname|Name des Kunden|Ansprechpartner",
            ),
            (
                "date of birth",
                "Né(e) le|Née le|Date de naissance|date_naiss|Geburtsdatum|Geb.-Datum",
            ),
            (
                "postcode",
                "CP|Code postal|Code postal de la commune|codes_postaux|PLZ|Postleitzahl",
            ),
            (
                "city",
                "Ville|Nom de la commune|Lieu de naissance|Né(e) à|Wohnort|Geburtsort",
            ),
            (
                "address",
                "Adresse 2|adresse2|Nom de la rue|Straße|Strasse|Rechnungsanschrift",
            ),
            (
                "phone number",
                "Tél.|Téléphone fixe|N° de portable|Telefonnummer|Mobiltelefon|Tel.-Nr.",
            ),
            (
                "e-mail address",
                "Courriel|Adresse e-mail|Mél|E-Mail-Adresse|Emailadresse",
            ),
            (
                "identity number",
                "N° de sécurité sociale|N° SS|Sozialversicherungsnummer|Steuer-ID",
            ),
            (
                "identity number",
                "Patientennummer|Pat.-Nr.|IPP|Numéro de patient|N° dossier|Kundennummer|Kundennr.|Kd.-Nr.|N° client|Pers.-Nr.",
            ),
            ("account name", "Nom d'utilisateur|Benutzername"),
            ("secret", "Mot de passe|Passwort"),
            (
                "quasi-identifier",
                "Âge|Civilité|Pays de naissance|Code commune|Staatsangehörigkeit",
            ),
            (
                "",
                "Nom du produit|Nom de la région|Nom du fichier|Produktname|Name der Firma|Type de téléphone|Adresstyp|Montant|Quantité|Dateiname",
            ),
        ] {
            for name in names.split('|') {
                for name in [
                    name.to_owned(),
                    name.to_uppercase(),
                    name.nfd().collect(),
                    fold(name).replace(' ', "_"),
                ] {
                    let found = ColumnName::new(&name).category();
                    assert_eq!(
                        found
                            .map(|(found, _)| found.to_string())
                            .unwrap_or_default(),
                        category,
                        "{name}"
                    );
                }
            }
        }
    }
}
