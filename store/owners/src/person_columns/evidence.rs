//! Chooses the columns whose values tell a row from another one with the same key.
//!
//! Lists of erasures hold hashes of these values, and a row with a value that its entry lacks counts as somebody else's. So this
//! choice must never change, and does not follow the detection of `anonymize`.

use tables::{
    schema::{Column, Table},
    values::TypeKind,
};

use crate::detect::column_name::{has_word, split_name};

/// Last words of names such as `email_status`, which do not hold what their first word says.
const QUALIFIERS: &str = "id status state type kind role plan currency locale language country code category unit version level \
                          mode theme color zone timezone at on count";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Meaning {
    Telling,
    /// Telling unless the column holds numbers.
    Text,
    Birth,
    Postcode,
    /// Many people have the same value.
    Common,
}

/// Words in the names of columns. The first match decides.
const NAMES: [(Meaning, &str); 13] = [
    (
        Meaning::Telling,
        "password passwd pwd token secret apikey salt otp cvv cvv2 cvc pin",
    ),
    (Meaning::Text, "email mail courriel correo"),
    (
        Meaning::Telling,
        "phone telephone tel mobile fax telefon telefono portable iban cardnumber creditcard ccnumber pan ip ipaddress ssn nir \
         siren siret dni nie nif taxid steuerid passport nationalid vatnumber vatid",
    ),
    (
        Meaning::Birth,
        "birth birthday birthdate dob born naissance geburtsdatum nacimiento",
    ),
    (
        Meaning::Text,
        "username login nickname handle assignee author",
    ),
    (
        Meaning::Telling,
        "firstname givenname forename middlename prenom vorname lastname surname familyname maiden nom nachname apellido apellidos",
    ),
    (Meaning::Postcode, "zip zipcode postcode postal plz"),
    (Meaning::Common, "city town ville stadt ort ciudad"),
    (
        Meaning::Telling,
        "address street adresse rue strasse direccion latitude longitude lat lon lng",
    ),
    (
        Meaning::Common,
        "gender sex sexe geschlecht age nationality",
    ),
    (
        Meaning::Text,
        "body note notes comment message bio description subject content",
    ),
    (
        Meaning::Common,
        "religion diagnosis disease health ethnicity race salary income orientation disability",
    ),
    (Meaning::Text, "name fullname nombre"),
];

/// Returns the identity columns, and those with names, addresses, secrets, and times of creation. A city or a role proves nothing,
/// even if only one row has it.
pub fn columns(table: &Table, identifiers: &[usize]) -> Vec<usize> {
    (0..table.columns.len())
        .filter(|position| identifiers.contains(position) || is_telling(&table.columns[*position]))
        .collect()
}

fn is_telling(Column { name, domain, .. }: &Column) -> bool {
    let is_time = domain.sql.starts_with("timestamp")
        || (domain.is_strict && domain.sql.starts_with("datetime"));
    if name.to_lowercase().starts_with("created") && is_time {
        return true;
    }
    match (&domain.kind, meaning(name)) {
        _ if domain.kind == TypeKind::Uuid || domain.is_ip_address() => true,
        (TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz, meaning) => {
            meaning == Some(Meaning::Birth)
        }
        (_, Some(Meaning::Text)) => domain.is_text(),
        (_, Some(Meaning::Telling | Meaning::Birth)) => domain.is_text() || domain.is_number(),
        _ => false,
    }
}

fn meaning(name: &str) -> Option<Meaning> {
    let words = split_name(name);
    let is_qualified = words.last().is_some_and(|last| has_word(QUALIFIERS, last));
    let pairs: Vec<String> = words.windows(2).map(<[String]>::concat).collect();
    NAMES.into_iter().find_map(|(meaning, list)| {
        let takes_singles = !is_qualified || matches!(meaning, Meaning::Birth | Meaning::Postcode);
        let singles = words.iter().filter(|_| takes_singles);
        let mut candidates = pairs.iter().chain(singles);
        candidates
            .any(|word| has_word(list, word))
            .then_some(meaning)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tables::values::Type;

    #[test]
    fn choice_is_that_of_the_first_lists_of_erasures() {
        for (name, expected) in [
            ("prenom", true),
            ("nom_du_produit", true),
            ("lieu_de_naissance", true),
            ("billingAddress", true),
            ("Prénom", false),
            ("Telefonnummer", false),
            ("email_status", false),
            ("city_name", false),
        ] {
            let column = Column {
                name: name.to_owned(),
                domain: Type::default(),
                is_rowid: false,
            };
            assert_eq!(is_telling(&column), expected, "{name}");
        }
    }
}
