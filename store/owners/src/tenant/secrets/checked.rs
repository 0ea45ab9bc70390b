//! Replaces a secret with a value that the CHECK constraints of its column accept.

use tables::{
    rows::{Value, ValueKind},
    schema::{Condition, Constraint, ConstraintKind, Schema, Table},
    values::TypeKind,
};

use super::{Blank, Changes, refusal};
use crate::{PrivacyError, input::Row, subset::seed::Noise};

/// Characters of random values: those of hexadecimal tokens, of Base32, and of codes.
const ALPHABETS: [&[u8]; 3] = [b"0123456789abcdef", b"ABCDEF234567", b"0123456789"];
/// Number of characters that a CHECK must leave to chance.
const RANDOM_LEN_MIN: usize = 4;

/// Constraints of one column.
pub(super) struct Checks {
    column: usize,
    conditions: Vec<Condition>,
    /// Texts in the constraints, without the syntax of patterns. A value may have to begin like one of them.
    texts: Vec<String>,
    can_be_null: bool,
}

/// Returns the constraints that limit the values of a column. Those of its type come with its position.
pub(super) fn constraints<'a>(
    schema: &'a Schema,
    table: &'a Table,
    column: usize,
) -> impl Iterator<Item = (&'a Constraint, Option<usize>)> {
    let own = schema.constraints(table).filter(move |constraint| {
        matches!(
            constraint.kind,
            ConstraintKind::Check | ConstraintKind::Partitioning
        ) && (schema.mentioned(table, &constraint.expression)).contains(&column)
    });
    let names = table.columns[column].domain.named.iter();
    let of_types = names.filter_map(|name| schema.constraints.get(name));
    (own.map(|check| (check, None)))
        .chain(of_types.flatten().map(move |check| (check, Some(column))))
}

impl Checks {
    /// Returns `None` if only the database can evaluate a constraint, or if the type has no replacement.
    pub(super) fn new(schema: &Schema, table: &Table, column: usize) -> Option<Self> {
        let own = &table.columns[column];
        let mut checks = Self {
            column,
            conditions: Vec::new(),
            texts: Vec::new(),
            can_be_null: !own.domain.is_required && !schema.may_have_equal_nulls(&own.name),
        };
        for (
            Constraint {
                kind, expression, ..
            },
            value,
        ) in constraints(schema, table, column)
        {
            let condition =
                Condition::constraint(schema, table, schema.text(expression), value).ok();
            checks
                .conditions
                .push(condition.filter(|_| matches!(kind, ConstraintKind::Check))?);
            checks
                .texts
                .extend(expression.texts().map(|text| text.replace(['^', '\\'], "")));
        }
        let has_values = matches!(
            own.domain.kind,
            TypeKind::Json | TypeKind::Uuid | TypeKind::Binary
        );
        (has_values || own.domain.is_text()).then_some(checks)
    }

    /// Returns the first replacement that suits a row with its earlier changes. It tries `preferred` before all others.
    pub(super) fn replacement(
        &self,

        row: Row<'_>,
        changed: &Changes,
        old: &Value<'_>,
        preferred: Option<Value<'static>>,
        noise: &mut Noise,
    ) -> Result<Option<Value<'static>>, PrivacyError> {
        if preferred.is_some() && self.accept(row, changed, preferred.as_ref())? {
            return Ok(preferred);
        }
        let domain = &row.table.columns[self.column].domain;
        let blank = match domain.kind {
            TypeKind::Json => Blank::Empty,
            _ => Blank::Random,
        };
        let mut candidates = Vec::from_iter(self.can_be_null.then_some(None));
        candidates.push(blank.value(domain, old, noise));
        if domain.is_text() && old.kind == ValueKind::Text {
            for start in ["", self.public_start(&old.text)] {
                let len = old.text[start.len()..].chars().count();
                for alphabet in ALPHABETS.into_iter().filter(|_| len >= RANDOM_LEN_MIN) {
                    candidates.push(Some(Value::text(format!(
                        "{start}{}",
                        random(alphabet, len, noise)
                    ))));
                }
            }
        }
        for new in candidates {
            let is_old = new
                .as_ref()
                .is_some_and(|new| new.text == old.text && !["{}", "[]"].contains(&&*old.text));
            if !is_old && self.accept(row, changed, new.as_ref())? {
                return Ok(new);
            }
        }
        Err(refusal(
            row.table,
            self.column,
            "a CHECK refuses NULL and random values",
        )
        .into())
    }

    /// Returns the start of a secret that tells nothing: the method of a hash such as `$2b$12$`, or a text of the schema.
    fn public_start<'a>(&self, old: &'a str) -> &'a str {
        let common = |text: &String| -> usize {
            let pairs = text.chars().zip(old.chars());
            pairs
                .take_while(|(a, b)| a == b)
                .map(|(a, _)| a.len_utf8())
                .sum()
        };
        let method = old
            .match_indices('$')
            .nth(2)
            .filter(|_| old.starts_with("$2"));
        let ends = self.texts.iter().map(common).chain(
            method
                .map(|(at, _)| at + 1)
                .filter(|end| *end <= "$2b$12$".len()),
        );
        &old[..ends.max().unwrap_or_default()]
    }

    fn accept(
        &self,

        row: Row<'_>,
        changed: &Changes,
        new: Option<&Value<'static>>,
    ) -> Result<bool, PrivacyError> {
        for condition in &self.conditions {
            let values = condition
                .columns
                .iter()
                .map(|column| match changed.get(column) {
                    _ if *column == self.column => Ok(new.cloned()),
                    Some(value) => Ok(value.clone()),
                    None => row.value(*column),
                });
            let values = values.collect::<Result<Vec<_>, _>>()?;
            let result = condition.evaluate(values.iter().map(Option::as_ref));
            if !matches!(result, Ok(None | Some(true))) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn random(alphabet: &[u8], len: usize, noise: &mut Noise) -> String {
    let letter = |[byte]: [u8; 1]| char::from(alphabet[usize::from(byte) % alphabet.len()]);
    (0..len).map(|_| letter(noise.bytes())).collect()
}
