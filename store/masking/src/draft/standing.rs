//! Reasons to keep the values of a column, and the values that each reason covers.

use super::{leaks::Hit, values::Values};
use owners::detect::form::Form;

/// Number of rows from which a value of a category belongs to the application, not to a person.
const FREQUENT: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// The state of a framework, or values that the schema lists.
    Framework,
    /// Keys, types and tree paths.
    Structure,
    /// Slugs, paths and hosts that a convention names.
    Route,
    /// Words that programs look up.
    Lookup,
    /// Names of things. Users write them if the table refers to persons or tenants.
    Thing { is_owned: bool },
    /// Names of countries, languages and the like, which can sound like those of persons.
    Catalogue,
    /// Values of a column such as `status`.
    Category,
    /// Few different values in a column with an unknown name.
    Few,
    /// Numbers, dates and UUIDs.
    Plain,
    /// Values of a type other than text.
    Typed,
}

/// Share of a column that can stay in the copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kept {
    All,
    Most {
        /// Removing identifiers from the other values makes them harmless.
        can_redact: bool,
        /// The harmless values, unless there are too many.
        listed: Option<Vec<String>>,
    },
    /// `is_safe` is true if no value looks personal, so that the values can stay if the constraints need them.
    Nothing {
        is_safe: bool,
    },
}

impl Standing {
    /// Returns the values that can stay, and the identifiers of other columns that are harmless here.
    pub(super) fn keep(self, values: &Values) -> Option<(Kept, Vec<Hit>)> {
        let covers = |form, count| self.covers(form, count, values);
        let frequent = (values.different.values())
            .filter(|(form, count)| !covers(*form, 1) && covers(*form, *count))
            .map(|(_, count)| count);
        let others = values.with(|form| !covers(form, 1)) - frequent.sum::<u64>();
        let is_clean = |value: &String| {
            let mut hits = values.tainted.get(value).into_iter().flatten();
            hits.all(|hit| self.accepts(hit, value, values))
        };
        let clean = values.tainted.iter().filter(|(value, _)| is_clean(value));
        let accepted: Vec<Hit> = clean.flat_map(|(_, hits)| hits.iter().cloned()).collect();
        // With so many matches, only a column without identifiers can be their origin.
        let is_weak = || values.tainted.values().flatten().all(|hit| hit.is_weak);
        let is_tainted =
            !values.tainted.keys().all(is_clean) || (values.has_more_tainted && !is_weak());
        if others == 0 && !is_tainted {
            return Some((Kept::All, accepted));
        }
        let is_fixed = matches!(self, Self::Framework | Self::Structure | Self::Route);
        if others * 2 > values.count && !is_fixed {
            return None;
        }
        let listed = (values.different.iter())
            .filter(|(value, (form, count))| covers(*form, *count) && is_clean(value));
        let mut listed: Vec<String> = listed.map(|(value, _)| value.clone()).collect();
        listed.sort();
        let is_redactable =
            |form| matches!(form, Form::Email | Form::Identifier) && !covers(form, 1);
        let known = (values.different.iter()).filter(|(value, (form, count))| {
            *form == Form::Person && !covers(*form, *count) && !is_clean(value)
        });
        let known: u64 = known.map(|(_, (_, count))| count).sum();
        let kept = Kept::Most {
            can_redact: others == values.with(is_redactable) + known,
            listed: Some(listed).filter(|listed| {
                !values.has_more && !values.has_more_tainted && !listed.is_empty()
            }),
        };
        Some((kept, accepted))
    }

    /// Returns true if the standing covers a value that appears `count` times.
    fn covers(self, form: Form, count: u64, values: &Values) -> bool {
        match (self, form) {
            _ if form.is_plain() => true,
            (_, Form::Email | Form::Contact) | (Self::Plain, _) => false,
            (Self::Route, Form::Person) | (Self::Typed, Form::Person | Form::Address) => false,
            (Self::Typed, _) => true,
            (Self::Framework | Self::Structure | Self::Route, _) | (_, Form::Word) => true,
            (Self::Catalogue, Form::Label | Form::Title | Form::Person)
            | (Self::Thing { .. }, Form::Label) => true,
            (Self::Thing { is_owned }, Form::Title) => !is_owned || count >= FREQUENT,
            (Self::Category, Form::Label | Form::Title) => {
                count >= FREQUENT
                    || values.are_mostly(|form| matches!(form, Form::Label | Form::Title))
                        && (form == Form::Label || values.with(|form| form == Form::Title) > 1)
                    || (form == Form::Label && values.count < 20)
            }
            (Self::Few, Form::Label) => count > 1,
            _ => false,
        }
    }

    /// Returns true if a value only happens to contain an identifier of another column.
    fn accepts(self, hit: &Hit, value: &str, values: &Values) -> bool {
        let is_whole = hit.is_word() && hit.text.len() == value.trim().len();
        hit.is_harmless()
            || match self {
                Self::Framework => hit.is_technical(),
                Self::Structure | Self::Catalogue => hit.is_word(),
                Self::Thing { is_owned } => is_whole && !is_owned,
                Self::Category => is_whole && values.frequency(value) >= FREQUENT,
                Self::Route | Self::Lookup | Self::Few | Self::Plain | Self::Typed => false,
            }
    }
}
