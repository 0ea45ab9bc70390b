//! Classifies a column by the words in its name.

use super::{
    Kind,
    column::{Category, Finding},
};

/// Last words in the names of columns that hold categories or technical values.
pub(super) const HARMLESS_WORDS: &str = "status state type kind role plan currency locale language country code category unit version level mode theme color zone timezone at on count";

/// Words in the names of columns, in English, French, German and Spanish. The first match decides.
const NAMES: [(Category, &str); 19] = [
    (
        Category::Secret,
        "password passwd pwd token secret apikey salt otp cvv cvv2 cvc pin",
    ),
    (
        Category::Structured(Kind::Email),
        "email mail courriel correo",
    ),
    (
        Category::Structured(Kind::Phone),
        "phone telephone tel mobile fax telefon telefono portable",
    ),
    (Category::Structured(Kind::Iban), "iban"),
    (
        Category::Structured(Kind::Card),
        "cardnumber creditcard ccnumber pan",
    ),
    (Category::Structured(Kind::IpAddress), "ip ipaddress"),
    (
        Category::Code,
        "ssn nir siren siret dni nie nif taxid steuerid passport nationalid vatnumber vatid",
    ),
    (
        Category::BirthDate,
        "birth birthday birthdate dob born naissance geburtsdatum nacimiento",
    ),
    (
        Category::Account,
        "username login nickname handle assignee author",
    ),
    (
        Category::FirstName,
        "firstname givenname forename middlename prenom vorname",
    ),
    (
        Category::LastName,
        "lastname surname familyname maiden nom nachname apellido apellidos",
    ),
    (Category::Postcode, "zip zipcode postcode postal plz"),
    (Category::City, "city town ville stadt ort ciudad"),
    (
        Category::Address,
        "address street adresse rue strasse direccion",
    ),
    (Category::Location, "latitude longitude lat lon lng"),
    (
        Category::Attribute,
        "gender sex sexe geschlecht age nationality",
    ),
    (
        Category::FreeText,
        "body note notes comment message bio description subject content",
    ),
    (
        Category::Sensitive,
        "religion diagnosis disease health ethnicity race salary income orientation disability",
    ),
    (Category::Name, "name fullname nombre"),
];

pub(crate) fn has_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// Splits `billingAddress_2` into `billing`, `address` and `2`.
pub(crate) fn words_of(name: &str) -> Vec<String> {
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

/// `is_qualified` is true for a name such as `email_status`, which does not hold what its first word says.
pub(super) fn by_name(words: &[String], is_qualified: bool) -> Option<Finding> {
    let pairs: Vec<String> = words.windows(2).map(<[String]>::concat).collect();
    NAMES.iter().find_map(|(category, list)| {
        let singles =
            if is_qualified && !matches!(category, Category::Postcode | Category::BirthDate) {
                &[]
            } else {
                words
            };
        let word = pairs
            .iter()
            .chain(singles)
            .find(|word| has_word(list, word))?;
        Some((*category, format!("the name contains {word:?}")))
    })
}
