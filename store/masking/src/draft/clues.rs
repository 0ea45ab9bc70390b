//! Tests that read the name of a column together with its values.

use super::{
    values::Values,
    verdict::{Facts, Rows},
    words::{self, ends_with},
};
use owners::{
    detect::{
        Kind,
        column::{Category, Finding, classify},
        column_name::{ColumnName, has_word},
        find,
        form::Form,
        is_first_name,
    },
    model::names,
};

/// Returns the finding of detection, without the guesses that the model or a name refutes.
pub(super) fn detected(facts: &Facts<'_>, values: &Values) -> Finding {
    let named = ColumnName::new(facts.name).category();
    let by_name = named.as_ref().map(|(category, _)| *category);
    // `name` is that of a person even if it has few different values.
    if let Some(finding) = named
        && finding.0 == Category::Name
        && facts.domain.is_text()
        && !values.are_mostly(Form::is_plain)
        && !values.are_mostly(|form| matches!(form, Form::Email | Form::Identifier))
    {
        return finding;
    }
    // Only the model knows secrets.
    let name = match by_name {
        Some(Category::Secret) => "",
        _ => facts.name,
    };
    let finding = classify(name, facts.domain, &values.sample);
    let own = names::words(name);
    let is_event = own.iter().any(|word| has_word(words::EVENTS, word))
        || (own.len() > 1 && ends_with(&own, "date"));
    let has_identifiers = || {
        values.with(|form| form == Form::Contact) > 0
            || values.sample.iter().any(|text| !find(text).is_empty())
    };
    match finding.0 {
        Category::Address
            if values.count == 0 && own.len() == 2 && has_word("from to reply sender", &own[0]) =>
        {
            (Category::Structured(Kind::Email), finding.1)
        }
        category if by_name == Some(category) => finding,
        Category::Harmless | Category::Unknown if names_role(&own, values) => {
            (Category::Name, "the name suggests persons".to_owned())
        }
        Category::Harmless if ends_with(&own, "number no nr num") && are_long_numbers(values) => (
            Category::Code,
            "the name and the length of the values suggest it".to_owned(),
        ),
        Category::BirthDate if is_event => (Category::Harmless, "the dates of events".to_owned()),
        // A few ordinary words are in the word lists by chance.
        Category::FirstName | Category::LastName
            if facts.rows != Rows::Persons && values.different.len() < 10 =>
        {
            (Category::Namesake, finding.1)
        }
        Category::FreeText if !has_identifiers() => (Category::Unknown, finding.1),
        Category::Unknown
            if words::names_person(&own) && values.are_mostly(|form| form == Form::Title) =>
        {
            (
                Category::Name,
                "the name and the values suggest persons".to_owned(),
            )
        }
        _ => finding,
    }
}

/// Returns the kind of things that a column names, or `None` if it holds no names.
pub(super) fn named_rows(facts: &Facts<'_>, own: &[String]) -> Option<Rows> {
    let things =
        Some(facts.rows).filter(|rows| matches!(rows, Rows::Things { .. } | Rows::Catalogue));
    match own {
        [start @ .., last] if has_word("name nom", last) && !start.is_empty() => Some(match () {
            () if ends_with(start, names::GROUPS) => Rows::Organisations,
            () if things.is_some() && ends_with(start, "display full") => facts.rows,
            () if ends_with(start, "display full legal") && facts.rows == Rows::Organisations => {
                facts.rows
            }
            () if words::names_person(start) => Rows::Persons,
            () if ends_with(start, words::CATALOGUES) => Rows::Catalogue,
            () if ends_with(start, words::THINGS) => {
                things.unwrap_or(Rows::Things { is_owned: true })
            }
            () if facts.rows == Rows::Persons => Rows::Persons,
            () => Rows::Unknown,
        }),
        [name] if name == "name" => Some(facts.rows),
        // Users can write anything into a title.
        [name] if name == "title" => things.filter(|rows| *rows != Rows::Things { is_owned: true }),
        _ if facts.names_row || (own.len() == 1 && ends_with(own, words::THING_COLUMNS)) => things,
        _ => None,
    }
}

/// Returns true for a column such as `driver` that has names, not the words of a program.
pub(super) fn names_role(own: &[String], values: &Values) -> bool {
    ends_with(own, words::ROLES)
        && values.are_mostly(|form| matches!(form, Form::Label | Form::Title))
}

/// Returns true for keys such as `free` and `earlyAdopter`, which a programmer has chosen.
pub(super) fn are_plain_words(facts: &Facts<'_>, values: &Values) -> bool {
    let is_plain =
        |text: &String| !text.contains(|c: char| c.is_ascii_digit()) && !is_first_name(text);
    facts.rows != Rows::Organisations
        && !values.has_more
        && values.are_mostly(|form| form == Form::Word)
        && values.sample.iter().all(is_plain)
}

fn are_long_numbers(values: &Values) -> bool {
    let is_long =
        |text: &&String| text.len() >= 7 && text.bytes().all(|byte| byte.is_ascii_digit());
    values.sample.iter().filter(is_long).count() * 2 > values.sample.len()
}
