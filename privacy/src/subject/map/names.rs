//! Meanings of the names of tables and columns.

use crate::{
    detect::{
        column::{Category, classify},
        column_name::{has_word, words_of},
    },
    schema::Table,
};

/// Words, in the singular, for tables with one row for each person.
pub(super) const PERSONS: &str = "user customer person people member employee client contact patient student subscriber candidate \
                       utilisateur personne membre salarie kunde kunden benutzer usuario cliente";
/// Words for tables of groups, which have e-mail addresses too.
pub(super) const GROUPS: &str = "company companie organization organisation tenant team shop store workspace supplier vendor \
                      entreprise societe";
/// Words in the names of references to the person whose row it is.
pub(super) const OWNERS: &str = "author owner sender from buyer holder auteur";
pub(super) const RECIPIENTS: &str = "recipient receiver to destinataire";
/// Words in the names of references to a person who only worked on the row.
pub(super) const HELPERS: &str = "by assigned assignee reviewer approver manager last";
/// Words for an e-mail address, and for the kinds of address that one person has.
const OWN_ADDRESS: &str = "e address adresse primary secondary main login personal private work home backup alternate \
                           alternative normalized canonical user principal principale personnel personnelle privat";
/// Words for the person of a row in a table such as `orders`. In a table of persons, they would name somebody else.
const ROW_HOLDERS: &str = "contact guest billing";
pub(super) const MIGRATIONS: &str = "migrations schema_migrations ar_internal_metadata django_migrations alembic_version \
                          flyway_schema_history _prisma_migrations _sqlx_migrations knex_migrations";
/// Words for tables and columns that the operator derives or observes, and that the person did not provide.
pub(super) const DERIVED: &str = "score risk internal segment rank flag admin log audit session token invoice facture created updated \
                       deleted last status state role verified";

pub(super) fn short_name(table: &Table) -> &str {
    table.name().rsplit('.').next().unwrap_or_default()
}

pub(super) fn singular(word: &str) -> &str {
    word.strip_suffix('s').unwrap_or(word)
}

/// Returns true if the last word of a table's name is in a list.
pub(super) fn is_named(table: &Table, list: &str) -> bool {
    words_of(short_name(table))
        .last()
        .is_some_and(|word| has_word(list, singular(word)))
}

pub(super) fn category(table: &Table, column: usize) -> Category {
    classify(
        &table.columns[column].name,
        &table.columns[column].domain,
        &[],
    )
    .0
}

/// Returns true for a column such as a street. Products have names and descriptions too.
pub(super) fn describes_person(table: &Table, column: usize) -> bool {
    let category = category(table, column);
    category.is_identifier()
        && !matches!(
            category,
            Category::Name | Category::FreeText | Category::Secret
        )
}

pub(super) fn column_names(table: &Table, is_wanted: impl Fn(usize) -> bool) -> Vec<String> {
    let wanted = (0..table.columns.len()).filter(|&column| is_wanted(column));
    wanted
        .map(|column| table.columns[column].name.clone())
        .collect()
}

/// Returns the columns with an e-mail address of the row's own person. That in `manager_email` is somebody else's.
pub(super) fn emails(table: &Table) -> Vec<String> {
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
        let is_email = endings
            .iter()
            .any(|ending| words.concat().ends_with(ending));
        let mut qualifiers = words.iter().map(|word| {
            endings
                .iter()
                .find_map(|ending| word.strip_suffix(ending))
                .unwrap_or(word)
        });
        is_email && table.columns[column].domain.is_text() && qualifiers.all(is_own)
    })
}

pub(super) fn secrets(table: &Table) -> Vec<String> {
    column_names(table, |column| category(table, column) == Category::Secret)
}
