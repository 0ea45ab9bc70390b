//! Meanings of the names of tables and columns.

use tables::{schema::Table, values::TypeKind};

pub use crate::detect::column_name::{singular, words};
use crate::detect::{
    column::{Category, classify},
    column_name::{has_word, words_of},
};

/// Words, in the singular, for tables with one row for each person.
pub const PERSONS: &str = "user customer person member employee client contact patient student subscriber candidate \
                       utilisateur personne membre salarie kunde kunden benutzer usuario cliente";
/// Words for the persons who run a service.
pub(super) const STAFF: &str =
    "admin administrator operator staff backoffice support agent moderator superuser";
/// Words for tables of groups, which have e-mail addresses too.
pub const GROUPS: &str = "company organization organisation org tenant team shop store workspace supplier vendor \
                      clinic school agency business merchant entreprise societe mandant";
/// Words in the names of references to the person whose row it is.
pub const OWNERS: &str = "author owner sender from buyer holder auteur";
pub const RECIPIENTS: &str = "recipient receiver to destinataire";
/// Words in the names of references to a person who only worked on the row.
pub const HELPERS: &str = "by assigned assignee reviewer approver manager last";
/// Last words in the names of columns that refer to a person, with or without `_id`.
const ROLES: &str = "author owner sender recipient receiver buyer seller creator actor assignee reviewer approver manager \
                     inviter invitee requester reporter moderator by auteur destinataire";
/// Words for an e-mail address, and for the kinds of address that one person has.
const OWN_ADDRESS: &str = "e address adresse primary secondary main login personal private work home backup alternate \
                           alternative normalized canonical user principal principale personnel personnelle privat";
/// Words for the person of a row in a table such as `orders`. In a table of persons, they would name somebody else.
const ROW_HOLDERS: &str = "contact guest billing";
/// Last words in the names of keys.
pub(super) const KEY_ENDINGS: &str = "id uuid guid fk";

/// Converts `userId` to `user_id`.
pub(super) fn snake(name: &str) -> String {
    words(name).join("_")
}

/// Returns the same text for `OrderLine`, `order_lines` and `orderline`.
pub(super) fn entity(words: &[String]) -> String {
    words.iter().map(|word| singular(word)).collect()
}

/// Returns true if a word can stand for a table whose name has these `stems`: `repo`, `msg`, `hook` or `pull`.
pub(crate) fn abbreviates(word: &str, stems: &[String]) -> bool {
    let (Some(first), Some(last)) = (stems.first(), stems.last()) else {
        return false;
    };
    if word.chars().count() < 3 {
        return last == word;
    }

    let mut letters = last.chars();
    let is_contraction = last.chars().next() == word.chars().next()
        && !word.chars().skip(1).any(|letter| "aeiou".contains(letter))
        && word.chars().all(|letter| letters.any(|own| own == letter));
    is_contraction || last.starts_with(word) || last.ends_with(word) || first == word
}

pub fn short_name(table: &Table) -> &str {
    table.name().rsplit('.').next().unwrap_or_default()
}

/// Returns the schema of a table, or an empty text for `public`.
pub fn namespace(table: &Table) -> &str {
    table.name().rsplit_once('.').map_or("", |(start, _)| start)
}

/// Returns true if the last word of a table's name is in a list.
pub fn is_named(table: &Table, list: &str) -> bool {
    words(short_name(table))
        .last()
        .is_some_and(|word| has_word(list, &singular(word)))
}

/// Returns true for a column such as `user_id`, `author` or `created_by`.
pub fn names_person(table: &Table, column: usize) -> bool {
    let column = &table.columns[column];
    let words = words(&column.name);
    let is_key = words.last().is_some_and(|last| has_word(KEY_ENDINGS, last));
    let Some(noun) = words.iter().rev().nth(usize::from(is_key)) else {
        return false;
    };
    let noun = noun.strip_suffix("id").unwrap_or(noun);
    (has_word(PERSONS, noun) || has_word(ROLES, noun)) && super::guess::can_be_key(&column.domain)
}

pub fn category(table: &Table, column: usize) -> Category {
    let column = &table.columns[column];
    classify(&column.name, &column.domain, &[]).0
}

/// Returns true for a column such as a street. Products have names and descriptions too.
pub fn describes_person(table: &Table, column: usize) -> bool {
    let category = category(table, column);
    category.is_identifier()
        && !matches!(
            category,
            Category::Name | Category::FreeText | Category::Secret
        )
}

pub fn column_names(table: &Table, is_wanted: impl Fn(usize) -> bool) -> Vec<String> {
    let wanted = (0..table.columns.len()).filter(|&column| is_wanted(column));
    wanted
        .map(|column| table.columns[column].name.clone())
        .collect()
}

/// Returns the columns with an e-mail address of the row's own person. That in `manager_email` is somebody else's.
pub fn emails(table: &Table) -> Vec<String> {
    // The sender of a campaign is an address of the service.
    if is_named(
        table,
        "campaign template mailing mailer broadcast setting config configuration",
    ) {
        return column_names(table, |column| table.columns[column].name == "email");
    }
    let is_own = |word: &str| {
        word.is_empty()
            || has_word("de du", word)
            || has_word(OWN_ADDRESS, word)
            || is_named(table, word)
            || (!is_named(table, PERSONS)
                && [ROW_HOLDERS, OWNERS, PERSONS]
                    .iter()
                    .any(|list| has_word(list, word)))
    };
    column_names(table, |column| {
        let words = words_of(&table.columns[column].name);
        let endings = [
            "emailaddress",
            "mailaddress",
            "emailadresse",
            "mailadresse",
            "email",
            "mail",
            "courriel",
            "correo",
        ];
        let joined = words.concat();
        let is_email = endings.iter().any(|ending| joined.ends_with(ending));
        let mut qualifiers = words.iter().map(|word| {
            endings
                .iter()
                .find_map(|ending| word.strip_suffix(ending))
                .unwrap_or(word)
        });
        // Where columns have character sets, applications store text as bytes to avoid them.
        let domain = &table.columns[column].domain;
        let is_text =
            domain.is_text() || domain.details.is_some() && domain.kind == TypeKind::Binary;
        is_email && is_text && qualifiers.all(is_own)
    })
}

#[cfg(test)]
mod tests {
    use super::abbreviates;
    use crate::model::purposes::stems;

    #[test]
    fn knows_the_usual_abbreviations() {
        for (word, table, expected) in [
            ("repo", "repositories", true),
            ("msg", "app_messages", true),
            ("hook", "webhook", true),
            ("pull", "pull_request", true),
            ("re", "repositories", false),
            ("rest", "repositories", false),
            ("msg", "settings", false),
        ] {
            assert_eq!(
                abbreviates(word, &stems(table)),
                expected,
                "{word}, {table}"
            );
        }
    }
}
