//! Values in place of withheld ones. They satisfy the constraints, and show at most the length and the shape of the real ones.

use std::{collections::BTreeMap, fmt};

use data_encoding::HEXLOWER as HEX;
use tables::{
    rows::{Value, ValueKind},
    schema::{Condition, ConstraintKind, Schema, Table},
    values::{Type, TypeKind},
};

use super::Seed;
use crate::{
    PrivacyError, Problem,
    input::Row,
    model::{SecretKind, secrets},
};

/// Length of a random text.
const RANDOM_LEN: usize = 32;

/// New values of a row, by column.
pub type Changes = BTreeMap<usize, Option<Value<'static>>>;

/// Placeholders for the columns of one table.
pub(crate) struct Placeholders {
    /// Forms for each column, from the best to the worst.
    forms: BTreeMap<usize, Vec<Form>>,
    checks: Vec<Condition>,
    /// Keeps random values the same in each pass.
    seed: Seed,
}

#[derive(Clone)]
enum Form {
    Null,
    Constant(String),
    /// The real text with one digit for all digits, and one letter for all letters.
    Shape,
    /// A value that differs in each row.
    Counted,
    /// A value that nobody can present as a token, with its start and its length, or else that of the real one.
    Random(String, Option<usize>),
}

/// Returns true if a value is certainly no placeholder for an unlisted column.
pub(crate) fn is_real(schema: &Schema, table: &Table, column: usize, text: &str) -> bool {
    let own = &table.columns[column];
    let is_constrained = !own.domain.named.is_empty()
        || table
            .description
            .keys
            .unique
            .iter()
            .any(|key| key.contains(&own.name))
        || schema
            .constraints(table)
            .any(|one| schema.mentioned(table, &one.expression).contains(&column));
    let is_neutral = ["", "[]", "{}"].contains(&text.trim())
        || own
            .domain
            .stored_neutral_value()
            .is_none_or(|neutral| neutral == text);
    let can_be_made_up = is_neutral || secrets::of_column(table, column).is_some();
    !(is_constrained || (own.domain.is_required && can_be_made_up))
}

impl fmt::Debug for Placeholders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.columns()).finish()
    }
}

impl Placeholders {
    /// Each of the `columns` comes with true if it may hold a credential, whatever its name is.
    pub(crate) fn new(
        schema: &Schema,
        table: &Table,
        columns: &[(usize, bool)],
        seed: Option<&Seed>,
    ) -> Result<Self, PrivacyError> {
        let mut found = Self {
            forms: BTreeMap::new(),
            checks: Vec::new(),
            seed: Seed::or_random(seed)?,
        };
        for &(column, is_delicate) in columns {
            let own = &table.columns[column];
            let mentioning = schema
                .constraints(table)
                .filter(|one| schema.mentioned(table, &one.expression).contains(&column));
            let of_type = own
                .domain
                .named
                .iter()
                .filter_map(|name| schema.constraints.get(name))
                .flatten();
            let mut is_unique = table
                .description
                .keys
                .unique
                .iter()
                .any(|key| key.contains(&own.name));
            let mut texts = Vec::new();
            let mut is_opaque = false;
            for (constraint, value) in mentioning
                .map(|one| (one, None))
                .chain(of_type.map(|one| (one, Some(column))))
            {
                is_unique |= matches!(
                    constraint.kind,
                    ConstraintKind::Unique { .. } | ConstraintKind::Exclusion
                );
                if matches!(constraint.kind, ConstraintKind::Check) {
                    texts.extend(constraint.expression.texts().map(str::to_owned));
                    let numbers = schema
                        .text(&constraint.expression)
                        .split(|letter: char| !letter.is_ascii_digit())
                        .filter_map(|digits| digits.parse::<u32>().ok());
                    texts.extend(
                        numbers
                            .filter(|_| own.domain.is_number())
                            .flat_map(|number| [number, number.saturating_add(1)])
                            .map(|number| number.to_string()),
                    );
                    match Condition::constraint(
                        schema,
                        table,
                        schema.text(&constraint.expression),
                        value,
                    ) {
                        Ok(check) => found.checks.push(check),
                        Err(_) => {
                            is_opaque |=
                                own.domain.is_required || constraint.expression.can_refuse_null()
                        }
                    }
                }
            }
            let secret = secrets::of_column(table, column).map(|(kind, _)| kind);
            let is_token = secret.map_or(is_delicate, |kind| kind != SecretKind::Password);
            let can_be_null =
                !(own.domain.is_required || is_unique && schema.may_have_equal_nulls(&own.name));
            let mut forms = Vec::from_iter(can_be_null.then_some(Form::Null));
            forms.extend(Form::all(&own.domain, is_token, is_unique, &texts));
            if is_token && secret.is_none() {
                forms.extend(Form::all(&own.domain, false, is_unique, &texts));
            }
            if is_opaque || forms.is_empty() {
                return Err(refusal(
                    table,
                    column,
                    "no placeholder is known to fit its type and its CHECK",
                ));
            }
            found.forms.insert(column, forms);
        }
        Ok(found)
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = usize> {
        self.forms.keys().copied()
    }

    /// Returns true if [`Placeholders::replace`] can refuse a row.
    pub(super) fn can_fail(&self) -> bool {
        !self.checks.is_empty()
    }

    /// Adds the placeholders for the columns of a row that are hidden.
    pub(crate) fn replace(
        &self,
        row: Row<'_>,
        is_hidden: impl Fn(usize) -> bool,
        changes: &mut Changes,
    ) -> Result<(), PrivacyError> {
        let hidden = Vec::from_iter(self.columns().filter(|&column| is_hidden(column)));
        for &column in &hidden {
            changes.insert(column, self.value(row, column, &self.forms[&column][0])?);
        }
        let mut failing = self.failing(row, changes)?;
        // Each step changes one column so that fewer constraints fail.
        'steps: while let Some(check) = failing.first() {
            let columns = Vec::from_iter(
                check
                    .columns
                    .iter()
                    .copied()
                    .filter(|column| hidden.contains(column)),
            );
            for &column in &columns {
                for form in &self.forms[&column] {
                    let mut tried = changes.clone();
                    tried.insert(column, self.value(row, column, form)?);
                    let rest = self.failing(row, &tried)?;
                    if rest.len() < failing.len() {
                        *changes = tried;
                        failing = rest;
                        continue 'steps;
                    }
                }
            }
            return Err(refusal(
                row.table,
                *columns.first().unwrap_or(&check.columns[0]),
                "a CHECK refuses each placeholder",
            ));
        }
        Ok(())
    }

    fn failing(&self, row: Row<'_>, changes: &Changes) -> Result<Vec<&Condition>, PrivacyError> {
        let mut failing = Vec::new();
        for check in self.checks.iter().filter(|check| {
            check
                .columns
                .iter()
                .any(|column| changes.contains_key(column))
        }) {
            let value = |column: &usize| {
                changes
                    .get(column)
                    .map_or_else(|| row.value(*column), |new| Ok(new.clone()))
            };
            let values = check
                .columns
                .iter()
                .map(value)
                .collect::<Result<Vec<_>, _>>()?;
            if !matches!(
                check.evaluate(values.iter().map(Option::as_ref)),
                Ok(None | Some(true))
            ) {
                failing.push(check);
            }
        }
        Ok(failing)
    }

    /// `row.number` must count only the selected rows, so that it says nothing about those of others.
    fn value(
        &self,
        row: Row<'_>,
        column: usize,
        form: &Form,
    ) -> Result<Option<Value<'static>>, PrivacyError> {
        let own = &row.table.columns[column];
        let old = row.value(column)?;
        let digits = || HEX.encode(&self.seed.noise(row, column).bytes::<32>());
        // An application that keeps JSON in a text must be able to parse the placeholder.
        let ends = old
            .as_ref()
            .map(|old| (old.text.chars().next(), old.text.chars().next_back()));
        let can_be_json = own.domain.is_text() || own.domain.kind == TypeKind::Json;
        let is_plain = can_be_json
            && !self.forms[&column]
                .iter()
                .any(|form| matches!(form, Form::Counted));
        let text = match form {
            Form::Null => return Ok(None),
            _ if is_plain && ends == Some((Some('['), Some(']'))) => "[]".to_owned(),
            _ if is_plain && ends == Some((Some('{'), Some('}'))) => "{}".to_owned(),
            Form::Constant(text) => text.clone(),
            Form::Shape => old
                .iter()
                .flat_map(|old| old.text.chars())
                .map(shape)
                .collect(),
            Form::Counted => counted(
                &own.domain,
                row.number,
                &digits_of_key(row),
                own.name.to_lowercase().contains("mail"),
            ),
            Form::Random(start, len) => random(
                &own.domain,
                &format!("{start}{}", digits()),
                len.or(old.as_ref().map(|old| old.text.chars().count()))
                    .unwrap_or(RANDOM_LEN),
            ),
        };
        let is_number = own.domain.is_number() || own.domain.kind == TypeKind::Boolean;
        let kind = match old {
            Some(old) if own.domain.is_strict || own.domain.details.is_some() => old.kind,
            _ if own.domain.kind == TypeKind::Binary => ValueKind::Binary,
            _ if is_number && !own.domain.is_strict => ValueKind::Number,
            _ => ValueKind::Text,
        };
        Ok(Some(Value::new(kind, text)))
    }
}

impl Form {
    /// Returns the forms of a type. `texts` are those in the constraints of the column.
    fn all(domain: &Type, is_token: bool, is_unique: bool, texts: &[String]) -> Vec<Self> {
        let can_be_random =
            domain.is_text() || matches!(domain.kind, TypeKind::Uuid | TypeKind::Binary);
        let mut forms = Vec::from_iter(
            (is_token && can_be_random).then(|| Self::Random(String::new(), Some(RANDOM_LEN))),
        );
        if is_unique && ((can_be_random && !is_token) || domain.is_number() || domain.is_date()) {
            forms.push(Self::Counted);
        } else {
            let mut constants = Vec::from_iter(
                domain
                    .stored_neutral_value()
                    .filter(|_| !(is_token && can_be_random)),
            );
            constants.extend_from_slice(domain.labels());
            match domain.kind {
                TypeKind::Boolean if domain.is_strict && domain.details.is_none() => {
                    constants.push("t".to_owned())
                }
                _ if domain.is_number() || domain.kind == TypeKind::Boolean => constants.extend(
                    ["1".to_owned()].into_iter().chain(
                        texts
                            .iter()
                            .filter(|text| text.parse::<u32>().is_ok())
                            .cloned(),
                    ),
                ),
                _ if domain.is_date() => constants.push("2001-01-01".to_owned()),
                _ if domain.is_text() && !is_token => constants.extend(
                    texts
                        .iter()
                        .filter(|text| !text.contains('%'))
                        .cloned()
                        .chain(["withheld@example.invalid", "0"].map(str::to_owned)),
                ),
                _ => {}
            }
            constants.retain(|text| {
                domain
                    .len_max()
                    .is_none_or(|max| text.chars().count() <= max)
            });
            forms.extend(constants.into_iter().map(Self::Constant));
            forms.extend((domain.is_text() && !is_token).then_some(Self::Shape));
        }
        if domain.is_text() {
            let starts = texts.iter().map(|text| {
                text.replace(['^', '\\'], "")
                    .split(['%', '[', '*', '.'])
                    .next()
                    .unwrap_or_default()
                    .to_owned()
            });
            for start in [String::new()].into_iter().chain(starts) {
                forms.extend(
                    [Some(RANDOM_LEN), None]
                        .into_iter()
                        .map(|len| Self::Random(start.clone(), len)),
                );
            }
        }
        forms
    }
}

/// Returns the same digits for a row in each export, so that an unchanged table is stored once.
fn digits_of_key(row: Row<'_>) -> String {
    let mut key =
        Vec::from_iter(row.table.primary.iter().map(|&column| row.field(column))).join(&0);
    if key.is_empty() {
        key.extend(row.number.to_le_bytes());
    }
    blake3::hash(&key).to_string()
}

fn shape(letter: char) -> char {
    match letter {
        _ if letter.is_numeric() => '1',
        _ if letter.is_uppercase() => 'A',
        _ if letter.is_ascii_punctuation() || letter == ' ' => letter,
        _ => 'a',
    }
}

fn counted(domain: &Type, number: u64, digits: &str, is_address: bool) -> String {
    let ending = if is_address { "@example.invalid" } else { "" };
    let text = format!("withheld-{}{ending}", &digits[..16]);
    match domain.kind {
        TypeKind::Integer { .. } => domain
            .integer_max()
            .saturating_sub_unsigned(number)
            .to_string(),
        _ if domain.is_number() => format!("-{}", number + 1),
        _ if domain.is_date() => format!(
            "{}-{:02}-{:02}",
            1971 + number / 336,
            1 + number / 28 % 12,
            1 + number % 28
        ),
        _ if !domain.is_text() => random(domain, digits, RANDOM_LEN),
        _ if domain.len_max().is_none_or(|max| text.len() <= max) => text,
        _ => format!("~{number:x}"),
    }
}

fn random(domain: &Type, digits: &str, len: usize) -> String {
    match domain.kind {
        TypeKind::Uuid => [0..8, 8..12, 12..16, 16..20, 20..32]
            .map(|part| &digits[part])
            .join("-"),
        TypeKind::Binary => domain.binary(&digits[..RANDOM_LEN]),
        _ => digits
            .chars()
            .cycle()
            .take(domain.len_max().map_or(len, |max| max.min(len)))
            .collect(),
    }
}

fn refusal(table: &Table, column: usize, cause: &str) -> PrivacyError {
    let problem = Problem::new(
        format!("cannot withhold {}: {cause}", table.label(column)),
        "if tenants may have its values, remove the column from `withhold`, or add it to the `columns` of its table; otherwise withhold the tables that need it",
    );
    problem
        .about(|origin| {
            origin.table = Some(table.index);
            origin.columns = vec![column];
        })
        .into()
}
