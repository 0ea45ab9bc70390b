//! Tells persons apart who have the same identifier, such as the members of a family with one e-mail address.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::search::Search;
use crate::refusal;
use owners::{
    PrivacyError, Reason,
    detect::column::Category,
    error::printable,
    model::names::{category, words},
};

impl Search<'_> {
    /// Fails if some rows of a table are clearly those of several persons. Rows of different tenants are not compared.
    pub(crate) fn refuse_several_persons(
        &mut self,
        table: usize,
        positions: &BTreeSet<u64>,
    ) -> Result<(), PrivacyError> {
        let table = &self.schema.tables[table];
        for column in 0..table.columns.len() {
            let differ = match category(table, column) {
                Category::FirstName => first_names_differ,
                Category::Name => full_names_differ,
                Category::BirthDate => dates_differ,
                _ => continue,
            };
            let mut seen = BTreeSet::<(String, BTreeSet<usize>)>::new();
            self.input.rows(table, &[column], |row| {
                if positions.contains(&row.number)
                    && let Some(value) = row.value(column)?
                {
                    let tenants = self.tenants.of((table.index, row.number))?;
                    seen.insert((value.text.into_owned(), tenants));
                }
                Ok(())
            })?;
            for (index, (a, own)) in seen.iter().enumerate() {
                let is_other = |(b, other): &(String, BTreeSet<usize>)| {
                    (own.is_empty() || other.is_empty() || !own.is_disjoint(other)) && differ(a, b)
                };
                if seen.iter().take(index).any(is_other) {
                    return Err(several_persons(table, column, positions.len()));
                }
            }
        }
        Ok(())
    }
}

fn several_persons(table: &Table, column: usize, count: usize) -> PrivacyError {
    let example = match table.primary[..] {
        [key] => format!(", such as {}=VALUE", table.label(key)),
        _ => String::new(),
    };
    refusal(
        Reason::SeveralPersons,
        printable(&format!(
            "{count} rows of {} have this identifier, but seem to be different persons: {} differs",
            table.name(),
            table.label(column)
        )),
        printable(&format!(
            "nothing was written or erased; name one person as TABLE.COLUMN=VALUE{example}"
        )),
    )
}

/// Returns true if a name has a word, or its initial or short form.
fn has_part(name: &[String], word: &str) -> bool {
    name.iter()
        .any(|own| own.starts_with(word) || word.starts_with(own.as_str()))
}

fn first_names_differ(a: &str, b: &str) -> bool {
    let (a, b) = (words(a), words(b));
    !a.is_empty() && !b.is_empty() && !a.iter().any(|word| has_part(&b, word))
}

/// Compares only the first words, because a last name can change. A single word can be a nickname.
fn full_names_differ(a: &str, b: &str) -> bool {
    let (a, b) = (words(a), words(b));
    a.len() > 1 && b.len() > 1 && !has_part(&b, &a[0]) && !has_part(&a, &b[0])
}

/// Compares the numbers of two dates in any order, and without centuries.
fn dates_differ(a: &str, b: &str) -> bool {
    let numbers = |text: &str| {
        let groups = text.split(|c: char| !c.is_ascii_digit());
        let numbers = groups.filter_map(|group| group.parse::<u64>().ok());
        let mut numbers: Vec<u64> = numbers.take(3).map(|number| number % 100).collect();
        numbers.sort_unstable();
        Some(numbers).filter(|numbers| numbers.len() == 3)
    };
    numbers(a).zip(numbers(b)).is_some_and(|(a, b)| a != b)
}
