//! Refuses tables whose columns are named by identifiers, as in a CSV file without a header. No rule can mask a name.

use tables::{database::Description, schema::Table};

use super::{Kind, column_name::ColumnName, find, personal_names::is_only_a_name};
use crate::{
    PrivacyError, Problem,
    spelling::{WrittenDate, letters::fold},
};

/// Fails with the first such column of each table. The error has its position, but not its name.
pub fn check_names<'a>(
    tables: impl Iterator<Item = &'a Table>,
    database: &Description,
    not_identifiers: &[String],
) -> Result<(), PrivacyError> {
    let remedy = database.renaming_hint.unwrap_or("rename the column");
    let problems = tables.filter_map(|table| {
        let columns = table.columns.iter().filter(|column| !column.is_rowid);
        let (position, kind) = (1..).zip(columns).find_map(|(position, column)| {
            let kind = kind_of(column.name.trim())?;
            let is_accepted = |text: &String| fold(text) == fold(&column.name);
            (!not_identifiers.iter().any(is_accepted)).then_some((position, kind))
        })?;
        Some(Problem::new(
            format!(
                "the name of column {position} of {} is an identifier ({kind}), and the copy would show it",
                table.name()
            ),
            format!("{remedy}; `not-identifiers` in the rules accepts a harmless name"),
        ))
    });
    PrivacyError::check(problems.collect())
}

/// Returns true if one of these names of columns is that of a person, and detection knows none as that of a column.
#[must_use]
pub fn names_a_person(names: &[&str]) -> bool {
    // `12 rue Haute` is a value.
    let is_heading = |name: &&str| {
        !name.starts_with(|c: char| c.is_ascii_digit())
            && ColumnName::new(name).category().is_some()
    };
    !names.iter().any(is_heading) && names.iter().any(|name| is_only_a_name(name.trim()))
}

fn kind_of(name: &str) -> Option<Kind> {
    find(name).into_iter().find_map(|(span, kind)| {
        let (text, is_whole) = (&name[span.clone()], span.len() == name.len());
        let is_certain = match kind {
            Kind::Email | Kind::Iban | Kind::Nir => true,
            // Questionnaires number their columns like `1.2.3.4`.
            Kind::IpAddress => is_whole && text.split('.').any(|part| part.len() > 2),
            Kind::Phone => text.starts_with('+') || (is_whole && !is_period(text)),
            // One in ten numbers has a valid check digit, also that in `field_123456782`.
            _ => is_whole,
        };
        is_certain.then_some(kind)
    })
}

/// Returns true for names such as `2024-2025-2026` and `01.01.26-31.12.26`.
fn is_period(text: &str) -> bool {
    let is_year = |part: &str| matches!(part.parse(), Ok(1900..=2100_u32));
    let mut parts = text.split(['-', '/', ' ']).filter(|part| !part.is_empty());
    parts.all(is_year)
        || text.match_indices('-').any(|(at, _)| {
            [&text[..at], &text[at + 1..]]
                .iter()
                .all(|half| WrittenDate::parse(half).is_some())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_persons_from_headings() {
        for name in ["Marie", "LÉA", "Hélène Xyz", "Max Müller"] {
            assert!(is_only_a_name(name), "{name}");
        }
        for name in ["Max", "Min", "April", "Mai", "August", "Max Speed", ""] {
            assert!(!is_only_a_name(name), "{name}");
        }
    }

    #[test]
    fn tells_identifiers_from_technical_names() {
        for (name, kind) in [
            ("c.durand@exemple.test", Some(Kind::Email)),
            ("Durand <c.durand@exemple.test>", Some(Kind::Email)),
            ("0639980001", Some(Kind::Phone)),
            ("06\u{a0}39\u{a0}98\u{a0}00\u{a0}01", Some(Kind::Phone)),
            ("tel +33 6 39 98 00 01", Some(Kind::Phone)),
            ("FR14 2004 1010 0505 0001 3M02 606", Some(Kind::Iban)),
            ("2 55 08 14 168 025 38", Some(Kind::Nir)),
            ("203.0.113.9", Some(Kind::IpAddress)),
            ("1.2.3.4", None),
            ("field_732829320", None),
            ("2024-2025-2026", None),
            ("01.01.26-31.12.26", None),
            ("31/12/2026", None),
            ("user@host", None),
        ] {
            assert_eq!(kind_of(name), kind, "{name}");
        }
    }
}
