//! Classifies a column by its name, its type and a sample of its values.

use std::{
    collections::{BTreeMap, HashSet},
    fmt,
};

use tables::values::{Type, TypeKind, is_uuid};

use super::{
    Kind,
    column_name::{ColumnName, has_word},
    find, has_phone_form,
    personal_names::{is_first_name, is_full_name, is_last_name},
    written_year,
};
use crate::spelling::{
    Number, WrittenDate,
    letters::{fold, typed},
};

/// Number of values that are compared with the numbering plans of countries, which is slow.
const PHONE_TRIALS: usize = 8;
/// Words in addresses, and endings of such words.
const STREET_WORDS: &str = "street st road rd avenue ave lane drive way box rue place chemin boulevard via piazza calle rua avenida ul \
    allee impasse quai bd av faubourg";
const STREET_ENDINGS: [&str; 10] = [
    "strasse", "str", "weg", "platz", "gasse", "allee", "straat", "laan", "gatan", "vej",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Category {
    Structured(Kind),
    /// A number of a person in a format without known check digits.
    Code,
    Secret,
    Password,
    Account,
    FirstName,
    LastName,
    Name,
    Address,
    HouseNumber,
    Location,
    BirthDate,
    FreeText,
    City,
    Postcode,
    /// A property that many people share, such as the age.
    Attribute,
    /// A fact that harms a person if it becomes known.
    Sensitive,
    /// The name of a company or another group.
    Organisation,
    /// Words that can be names, but also ordinary ones.
    Namesake,
    /// Values that the application needs unchanged.
    Structure,
    Unknown,
    Harmless,
}

impl Category {
    pub fn is_identifier(self) -> bool {
        !matches!(
            self,
            Self::City
                | Self::Postcode
                | Self::Attribute
                | Self::Sensitive
                | Self::Organisation
                | Self::Namesake
                | Self::Structure
                | Self::Unknown
                | Self::Harmless
        )
    }

    pub fn is_quasi_identifier(self) -> bool {
        matches!(
            self,
            Self::BirthDate | Self::City | Self::Postcode | Self::Attribute
        )
    }
}

impl fmt::Display for Category {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Structured(kind) => return kind.fmt(f),
            Self::Code => "identity number",
            Self::Secret => "secret",
            Self::Password => "password",
            Self::Organisation => "name of an organisation",
            Self::Namesake => "perhaps names",
            Self::Structure => "structure",
            Self::Account => "account name",
            Self::FirstName => "first name",
            Self::LastName => "last name",
            Self::Name => "name",
            Self::Address => "address",
            Self::HouseNumber => "house number",
            Self::Location => "location",
            Self::BirthDate => "date of birth",
            Self::FreeText => "free text",
            Self::City => "city",
            Self::Postcode => "postcode",
            Self::Attribute => "quasi-identifier",
            Self::Sensitive => "sensitive",
            Self::Unknown => "unknown content",
            Self::Harmless => "no identifier found",
        })
    }
}

/// Category of a column, and the reason for it. The reason contains no value.
pub type Finding = (Category, String);

/// Values of a column other than NULL and blank text.
struct Sample<'a>(Vec<&'a str>);

pub fn classify(name: &str, domain: &Type, values: &[String]) -> Finding {
    let values: Vec<String> = values
        .iter()
        .map(|value| value.trim().chars().map(typed).collect())
        .collect();
    let sample = Sample(
        values
            .iter()
            .map(String::as_str)
            .filter(|value| !value.is_empty())
            .collect(),
    );
    let by_type = |category| (category, format!("type {}", domain.sql));
    let name = ColumnName::new(name);
    let is_numeric = domain.is_number()
        || (!sample.0.is_empty() && sample.0.iter().all(|value| is_number_or_truth(value)));
    let by_name = name.category().filter(|(category, _)| match category {
        Category::BirthDate => true,
        // Programs have names too, such as `avatar`.
        Category::Name
            if sample.share(|value| !value.contains(|c: char| c == ' ' || c.is_uppercase()))
                == 1.0
                && sample.different() * 10 <= sample.0.len() =>
        {
            false
        }
        _ if domain.is_date() => false,
        Category::Structured(Kind::Email)
        | Category::FreeText
        | Category::Name
        | Category::Account => !is_numeric,
        _ => true,
    });
    let by_name = sample.by_name_and_form(&name, by_name);
    match &domain.kind {
        _ if domain.is_ip_address() => by_type(Category::Structured(Kind::IpAddress)),
        TypeKind::Boolean | TypeKind::Enum { .. } => by_name
            .filter(|(category, _)| matches!(category, Category::Attribute | Category::Sensitive))
            .unwrap_or(by_type(Category::Harmless)),
        TypeKind::Uuid => by_name
            .filter(|(category, _)| *category == Category::Secret)
            .unwrap_or(by_type(Category::Harmless)),
        TypeKind::Binary
        | TypeKind::Array(_)
        | TypeKind::Other
        | TypeKind::Time
        | TypeKind::Json => by_type(Category::Unknown),
        _ => sample
            .by_checksum()
            .or(by_name)
            .or_else(|| sample.by_form(domain))
            .unwrap_or_else(|| match domain.is_text() {
                true => sample.by_words(&name),
                false => by_type(Category::Harmless),
            }),
    }
}

fn is_number_or_truth(value: &str) -> bool {
    value.parse::<f64>().is_ok() || Number::is_amount(value) || ["true", "false"].contains(&value)
}

/// Returns true for a UUID with or without hyphens. The version tells it from the hash of an identifier.
pub(super) fn is_random_id(value: &str) -> bool {
    is_uuid(value)
        || (value.len() == 32
            && value.bytes().all(|byte| byte.is_ascii_hexdigit())
            && value.as_bytes()[12] == b'4')
}

fn words(value: &str) -> impl Iterator<Item = &str> {
    value.split([' ', ',', '.']).filter(|word| !word.is_empty())
}

pub(super) fn is_address(value: &str) -> bool {
    let is_street = |word: String| {
        has_word(STREET_WORDS, &word) || STREET_ENDINGS.iter().any(|ending| word.ends_with(ending))
    };
    value.len() < 100
        && value.contains(|c: char| c.is_ascii_digit())
        && words(value).map(fold).any(is_street)
}

impl Sample<'_> {
    fn share(&self, test: impl Fn(&str) -> bool) -> f64 {
        self.0.iter().filter(|value| test(value)).count() as f64 / self.0.len().max(1) as f64
    }

    /// Returns a finding if at least the share `least` of the values pass a test.
    fn finding(
        &self,
        category: Category,
        least: f64,
        what: &str,
        test: impl Fn(&str) -> bool,
    ) -> Option<Finding> {
        // The test ends as soon as too many values have failed.
        let (mut failed, allowed) = (0, (1.0 - least) * self.0.len() as f64 + 1.0);
        for value in &self.0 {
            failed += usize::from(!test(value));
            if failed as f64 > allowed {
                return None;
            }
        }
        let share = (self.0.len() - failed) as f64 / self.0.len().max(1) as f64;
        (share > 0.0 && share >= least).then(|| {
            (
                category,
                format!(
                    "{:.0} of {} values {what}",
                    share * self.0.len() as f64,
                    self.0.len()
                ),
            )
        })
    }

    fn different(&self) -> usize {
        self.0.iter().collect::<HashSet<_>>().len()
    }

    /// Corrects the finding for a name whose meaning depends on the values.
    fn by_name_and_form(&self, name: &ColumnName, by_name: Option<Finding>) -> Option<Finding> {
        let is_date = |value: &str| {
            written_year(value, 2000).is_some()
                || (matches!(value.len(), 4..=8) && value.bytes().all(|byte| byte.is_ascii_digit()))
        };
        let is_short =
            |value: &str| value.len() <= 7 && value.starts_with(|c: char| c.is_ascii_digit());
        match by_name {
            None if name.may_mean_born() => {
                self.finding(Category::BirthDate, 0.5, "are dates", is_date)
            }
            Some((Category::Address, _)) if name.names_number() => self
                .finding(Category::HouseNumber, 0.8, "are short numbers", is_short)
                .or(by_name),
            _ => by_name,
        }
    }

    fn by_checksum(&self) -> Option<Finding> {
        // No identifier is shorter.
        let kind_of = |value: &str| {
            find(if value.len() < 6 { "" } else { value })
                .into_iter()
                .find(|(span, kind)| span.len() == value.len() && *kind != Kind::Phone)
                .map(|(_, kind)| kind)
        };
        let mut counts = BTreeMap::<Kind, usize>::new();
        self.0
            .iter()
            .filter_map(|value| kind_of(value))
            .for_each(|kind| *counts.entry(kind).or_default() += 1);
        let (kind, _) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        self.finding(Category::Structured(kind), 0.6, "are valid", |value| {
            kind_of(value) == Some(kind)
        })
    }

    fn by_form(&self, domain: &Type) -> Option<Finding> {
        let digits = |value: &str| value.bytes().filter(u8::is_ascii_digit).count();
        let this_year = 1970 + snapshot::clock::today() / 365;
        let year_of = |value: &str| written_year(value, this_year);
        // Reading dates is slow, so the test ends once a tenth of the values are none.
        let mut others = self.0.iter().filter(|value| year_of(value).is_none());
        if !self.0.is_empty() && others.nth(self.0.len() / 10).is_none() {
            let adult = this_year - 18;
            let births = self.finding(
                Category::BirthDate,
                0.6,
                "are at least 18 years ago",
                |value| year_of(value).is_some_and(|year| year <= adult),
            );
            return births.or_else(|| {
                self.finding(Category::Harmless, 1.0, "are dates", |value| {
                    (value.len() <= 35 && year_of(value).is_some())
                        || WrittenDate::parse(value).is_some()
                })
            });
        }
        // Spreadsheets round long numbers in this way.
        let is_rounded_card = |value: &str| {
            value.starts_with(['2', '3', '4', '5', '6'])
                && value.to_ascii_uppercase().ends_with("E+15")
        };
        let cards = self.finding(
            Category::Structured(Kind::Card),
            0.8,
            "are rounded numbers of 16 digits",
            is_rounded_card,
        );
        if cards.is_some()
            || !domain.is_text()
            || self.share(is_random_id) >= 0.9
            || self.has_amounts()
        {
            return cards;
        }
        let phones = self
            .finding(
                Category::Structured(Kind::Phone),
                0.9,
                "have this form",
                has_phone_form,
            )
            .filter(|_| self.has_phone_numbers());
        let is_code = |value: &str| {
            digits(value) >= 6
                && digits(value) * 2 >= value.len()
                && !value.parse::<f64>().is_ok_and(|number| number.abs() < 1e7)
        };
        phones.or_else(|| {
            self.finding(Category::Code, 0.7, "are long codes", is_code)
                .filter(|_| self.different() * 2 > self.0.len())
        })
    }

    /// Returns true for values such as `1 250,50`, whose groups look like those of phone numbers.
    fn has_amounts(&self) -> bool {
        let is_small = |value: &str| value.parse::<f64>().is_ok_and(|number| number.abs() < 1e7);
        let mut others = self
            .0
            .iter()
            .filter(|value| !is_small(value) && !Number::is_amount(value));
        others.nth(self.0.len() / 10).is_none()
            && self.0.iter().any(|value| Number::is_amount(value))
    }

    /// Returns true if values that have the form of phone numbers are written in groups, or exist in a numbering plan.
    fn has_phone_numbers(&self) -> bool {
        use phonenumber::country::Id::{DE, ES, FR, GB, IT, US};
        let trials = Sample(
            self.0
                .iter()
                .copied()
                .filter(|value| has_phone_form(value))
                .take(PHONE_TRIALS)
                .collect(),
        );
        let is_valid = |country, value: &str| {
            (9..=13).contains(&value.len())
                && phonenumber::parse(Some(country), value).is_ok_and(|number| number.is_valid())
        };
        self.share(|value| value.len() >= 8 && value.contains([' ', '(', '+'])) >= 0.5
            || [FR, US, GB, ES, IT, DE]
                .into_iter()
                .any(|country| trials.share(|value| is_valid(country, value)) >= 0.75)
    }

    fn by_known_names(&self) -> Option<Finding> {
        let listed = "are in the word lists";
        let with_capital = |test: fn(&str) -> bool| {
            move |value: &str| value.starts_with(char::is_uppercase) && test(value)
        };
        (self.finding(
            Category::FirstName,
            0.3,
            listed,
            with_capital(is_first_name),
        ))
        .or_else(|| self.finding(Category::LastName, 0.07, listed, with_capital(is_last_name)))
        .or_else(|| {
            self.finding(
                Category::Name,
                0.2,
                "have a first name or a title",
                is_full_name,
            )
        })
        // Ordinary words, such as `rose`, are names too.
        .or_else(|| self.finding(Category::FirstName, 0.6, listed, is_first_name))
    }

    fn by_words(&self, name: &ColumnName) -> Finding {
        let has_harmless_name = name.is_harmless();
        let is_technical = |value: &str| is_random_id(value) || is_number_or_truth(value);
        let (count, different) = (self.0.len(), self.different());
        (self.finding(
            Category::Harmless,
            1.0,
            "are numbers, truth values or UUIDs",
            is_technical,
        ))
        .or_else(|| {
            self.finding(Category::Harmless, 1.0, "name a thing", |value| {
                name.names_thing() && find(value).is_empty()
            })
        })
        .or_else(|| self.finding(Category::Address, 0.2, "name a street", is_address))
        .or_else(|| {
            self.finding(Category::FreeText, 0.0, "contain identifiers", |value| {
                !find(value).is_empty()
            })
        })
        .or_else(|| {
            self.finding(
                Category::FreeText,
                0.1,
                "have more than five words",
                |value| words(value).count() > 5,
            )
        })
        .or_else(|| self.by_known_names().filter(|_| !has_harmless_name))
        .unwrap_or_else(|| {
            match different * 10 <= count && count > 0 || (has_harmless_name && different <= 50) {
                true => (
                    Category::Harmless,
                    format!(
                        "{different} different values among {count}{}",
                        if has_harmless_name {
                            ""
                        } else {
                            "; REVIEW them"
                        }
                    ),
                ),
                false => (
                    Category::Unknown,
                    format!("{different} different values among {count}"),
                ),
            }
        })
    }
}
