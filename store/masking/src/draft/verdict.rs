//! Decides what a column or a place in JSON holds: first by the model, then by its name, and last by its values.

use tables::values::{Purpose, Type, TypeKind};

use super::{
    clues::{are_plain_words, detected, named_rows, names_role},
    leaks::Hit,
    profile::is_typed,
    standing::{Kept, Standing},
    values::Values,
    words::{self, ends_with},
};
use owners::{
    detect::{
        column::{Category, Finding, classify},
        column_name::ColumnName,
        form::Form,
    },
    model::{Reasoned, SecretKind, names},
};

/// Kind of the rows of a table, or of the objects around a place in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rows {
    Persons,
    Organisations,
    /// Users write the rows if they refer to persons or tenants.
    Things {
        is_owned: bool,
    },
    /// Things that the whole world knows, such as countries.
    Catalogue,
    Unknown,
}

/// Facts about a column or a place in JSON, other than its values.
#[derive(Clone)]
pub(super) struct Facts<'a> {
    pub(super) name: &'a str,
    pub(super) domain: &'a Type,
    pub(super) rows: Rows,
    /// The column has the name of its table, as in `country.country`.
    pub(super) names_row: bool,
    /// The column is a title or a name, and its table has a slug that may repeat it.
    pub(super) has_slug: bool,
    pub(super) secret: Option<Reasoned<SecretKind>>,
    pub(super) standing: Option<Reasoned<Standing>>,
}

#[derive(Clone, Debug)]
pub(super) struct Verdict {
    pub(super) category: Category,
    /// The reason contains no value.
    pub(super) reason: String,
    pub(super) kept: Kept,
    pub(super) standing: Option<Standing>,
    /// Identifiers of other columns that are harmless in this one.
    pub(super) accepted: Vec<Hit>,
}

impl Verdict {
    pub(super) fn of(facts: &Facts<'_>, values: &Values) -> Self {
        let has_content =
            values.count == 0 || values.with(|form| form == Form::Truth) < values.count;
        if let Some(secret) = facts.secret.as_ref().filter(|_| has_content) {
            let category = match secret.value {
                SecretKind::Password => Category::Password,
                SecretKind::Other => Category::Secret,
            };
            return Self::hide((category, secret.reason.clone()), values);
        }
        if let Some(name) = values.secret.as_ref().filter(|_| has_content) {
            let reason = format!("the member {name:?} suggests it");
            return Self::hide((Category::Secret, reason), values);
        }
        if values.has_private_setting && has_content {
            let reason = "some keys name secrets or personal data".to_owned();
            return Self::hide((Category::Unknown, reason), values).never_kept();
        }
        let is_uuid =
            facts.domain.kind == TypeKind::Uuid || values.are_mostly(|form| form == Form::Uuid);
        if is_uuid && facts.standing.is_none() && ends_with(&names::words(facts.name), words::KEYS)
        {
            let reason = "UUIDs with such a name can be secrets".to_owned();
            return Self::hide((Category::Unknown, reason), values);
        }
        // Whoever knows the id of a row could read such a fact, even if the schema lists its values.
        let is_key = (facts.standing.as_ref()).is_some_and(|one| one.value == Standing::Structure);
        let named = ColumnName::new(facts.name).category();
        if let Some(finding @ (Category::Sensitive, _)) = named
            && !is_key
            && facts.rows != Rows::Catalogue
        {
            return Self::hide(finding, values).never_kept();
        }
        let fixed = facts.standing.as_ref().and_then(|standing| {
            let finding = (Category::Structure, standing.reason.clone());
            Self::keep(standing.value, finding, values)
        });
        fixed.unwrap_or_else(|| match facts.domain.kind {
            _ if is_typed(facts.domain) => Self::of_typed(facts, values),
            TypeKind::Other | TypeKind::Time | TypeKind::Array(_) => {
                Self::of_other_type(facts, values)
            }
            _ => Self::by_name(facts, values).unwrap_or_else(|| Self::by_values(facts, values)),
        })
    }

    fn keep(standing: Standing, (category, reason): Finding, values: &Values) -> Option<Self> {
        let (kept, accepted) = standing.keep(values)?;
        Some(Self {
            category,
            reason,
            kept,
            standing: Some(standing),
            accepted,
        })
    }

    fn hide((category, reason): Finding, values: &Values) -> Self {
        let is_doubtful =
            |form: Form| form.identifies() || matches!(form, Form::Title | Form::Text);
        let is_safe = !category.is_identifier()
            && values.with(is_doubtful) == 0
            && values.tainted.is_empty()
            && !values.has_more_tainted;
        Self {
            category,
            reason,
            kept: Kept::Nothing { is_safe },
            standing: None,
            accepted: Vec::new(),
        }
    }

    fn never_kept(self) -> Self {
        Self {
            kept: Kept::Nothing { is_safe: false },
            ..self
        }
    }

    fn of_typed(facts: &Facts<'_>, values: &Values) -> Self {
        let finding = detected(facts, values);
        if !is_kept(finding.0) {
            return Self::hide(finding, values);
        }
        let kept = Self::keep(Standing::Typed, finding, values);
        kept.filter(|verdict| verdict.kept == Kept::All)
            .unwrap_or_else(|| {
                let reason = "some values are identifiers".to_owned();
                Self::hide((Category::Code, reason), values)
            })
    }

    fn of_other_type(facts: &Facts<'_>, values: &Values) -> Self {
        let sql = &facts.domain.sql;
        let (category, standing) = match facts.domain.purpose {
            Some(Purpose::Measure) => (Category::Harmless, Some(Standing::Structure)),
            Some(Purpose::Location) => (Category::Location, None),
            Some(Purpose::HardwareAddress) => (Category::Code, None),
            Some(Purpose::Xml | Purpose::SearchVector) => (Category::FreeText, None),
            _ => (Category::Unknown, None),
        };
        let finding = (category, format!("type {sql}"));
        let kept = standing.and_then(|standing| Self::keep(standing, finding.clone(), values));
        // The parts of such a value can be anything.
        let has_text = values.with(|form| !form.is_plain() && form != Form::Word) > 0;
        kept.unwrap_or_else(|| match has_text {
            true => Self::hide(finding, values).never_kept(),
            false => Self::hide(finding, values),
        })
    }

    /// Keeps a column whose name says that programs, not persons, give it its meaning.
    fn by_name(facts: &Facts<'_>, values: &Values) -> Option<Self> {
        let (name, own) = (ColumnName::new(facts.name), names::words(facts.name));
        let by_name = name.category().map(|(category, _)| category);
        let is_position = |text: &String| {
            text.bytes().all(|byte| {
                byte.is_ascii_digit() || byte.is_ascii_uppercase() || b"./,-".contains(&byte)
            })
        };
        let is_category = name.is_harmless() || ends_with(&own, words::CATEGORIES);
        let (standing, reason) = match named_rows(facts, &own) {
            _ if !matches!(by_name, None | Some(Category::Name | Category::Secret)) => return None,
            Some(Rows::Things { is_owned }) => (Standing::Thing { is_owned }, "it names things"),
            Some(Rows::Catalogue) => (Standing::Catalogue, "it names things"),
            _ if (by_name == Some(Category::Name) && !is_category) || names_role(&own, values) => {
                return None;
            }
            _ if own == ["id"] && facts.rows != Rows::Persons && are_plain_words(facts, values) => {
                (Standing::Lookup, "the application looks its values up")
            }
            _ if ends_with(&own, words::CATALOGUES) => (Standing::Catalogue, ""),
            _ if ends_with(&own, words::POSITIONS)
                && values.count > 0
                && values.sample.iter().all(is_position)
                && values.with(|form| matches!(form, Form::Title | Form::Person | Form::Text))
                    == 0 =>
            {
                (Standing::Structure, "a version, or the path in a tree")
            }
            _ if is_category && facts.rows == (Rows::Things { is_owned: false }) => {
                (Standing::Thing { is_owned: false }, "")
            }
            _ if is_category => (Standing::Category, ""),
            _ if facts.rows != Rows::Persons
                && (ends_with(&own, words::ROUTES) || ends_with(&own, words::LOOKUPS)) =>
            {
                (Standing::Lookup, "the application looks its values up")
            }
            _ => return None,
        };
        let has_many_labels = (values.has_more || values.different.len() > 50)
            && !values.are_mostly(|form| form.is_plain() || form == Form::Word);
        if standing == Standing::Category
            && has_many_labels
            && !ends_with(&own, "state category type")
        {
            return None;
        }
        let reason = match reason {
            "" => variety(values),
            _ => reason.to_owned(),
        };
        Self::keep(standing, (Category::Harmless, reason), values)
    }

    fn by_values(facts: &Facts<'_>, values: &Values) -> Self {
        let (finding, own) = (detected(facts, values), names::words(facts.name));
        let is_named = ColumnName::new(facts.name)
            .category()
            .map(|(category, _)| category)
            == Some(finding.0);
        let is_plain = values.are_mostly(Form::is_plain);
        let standing = match finding.0 {
            Category::Name if is_named => return Self::of_name(facts, finding, values),
            Category::Attribute | Category::Sensitive => Some(Standing::Category),
            Category::Harmless | Category::Unknown
                if ends_with(&own, words::ACCOUNTS) && !is_plain =>
            {
                let reason = format!("the name ends with {:?}", own[own.len() - 1]);
                return Self::hide((Category::Account, reason), values);
            }
            Category::Harmless if ColumnName::new(facts.name).names_thing() => {
                Some(Standing::Thing { is_owned: false })
            }
            Category::FreeText if is_named => None,
            Category::Harmless | Category::Unknown | Category::FreeText => {
                let is_words =
                    facts.rows != Rows::Persons && values.are_mostly(|form| form == Form::Word);
                match is_plain {
                    true => Some(Standing::Plain),
                    false => values
                        .repeat(if is_words { 2 } else { 10 })
                        .then_some(Standing::Few),
                }
            }
            _ => None,
        };
        let kept = standing.and_then(|standing| {
            let finding = match (standing, &finding) {
                (Standing::Few, _) => (Category::Harmless, variety(values) + "; REVIEW them"),
                (_, (category, _)) if is_kept(*category) => finding.clone(),
                _ => (Category::Harmless, "numbers, dates or UUIDs".to_owned()),
            };
            Self::keep(standing, finding, values)
        });
        kept.unwrap_or_else(|| match is_kept(finding.0) {
            true => Self::hide((Category::Unknown, variety(values)), values),
            false => Self::hide(finding, values),
        })
    }

    /// Judges a column such as `name` that does not clearly name things.
    fn of_name(facts: &Facts<'_>, finding: Finding, values: &Values) -> Self {
        let rows = named_rows(facts, &names::words(facts.name));
        let (by_values, reason) = classify("", facts.domain, &values.sample);
        let has_persons = matches!(by_values, Category::Name | Category::FirstName)
            || matches!(by_values, Category::Structured(_));
        let finding = match rows {
            Some(Rows::Persons) | None => finding,
            _ if has_persons => (by_values, reason),
            Some(Rows::Organisations) => (Category::Organisation, finding.1),
            _ => {
                let reason = "the application looks its values up".to_owned();
                // People name their files, and `slack_name` is an account.
                let is_chosen = (values.sample.iter()).any(|value| words::is_file_name(value))
                    || !(facts.name.eq_ignore_ascii_case("name") || values.repeat(2));
                let kept = (values.are_mostly(|form| form == Form::Word)
                    && !is_chosen
                    && by_values != Category::LastName)
                    .then(|| Self::keep(Standing::Lookup, (Category::Harmless, reason), values));
                if let Some(kept) = kept.flatten() {
                    return kept;
                }
                (
                    Category::Unknown,
                    "names, but probably not those of persons".to_owned(),
                )
            }
        };
        Self::hide(finding, values)
    }
}

fn is_kept(category: Category) -> bool {
    matches!(
        category,
        Category::Harmless | Category::Attribute | Category::Sensitive
    )
}

fn variety(values: &Values) -> String {
    let more = if values.has_more { "over " } else { "" };
    let (different, count) = (values.different.len(), values.count);
    match count {
        0 => "no values".to_owned(),
        _ => format!("{more}{different} different values among {count}"),
    }
}
