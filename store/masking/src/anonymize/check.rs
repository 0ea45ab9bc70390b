//! Tests new rows against the constraints that the rules alone do not guarantee.

use std::collections::BTreeMap;

use tables::{
    rows::{Value, ValueKind},
    schema::{Condition, Table},
};

use owners::{Problem, schema::Array, sort::keyed_hash};

/// Constraint that reads a changed column, so that each new row must be tested.
#[derive(Clone, Debug)]
pub(crate) struct Check {
    pub(super) name: String,
    pub(super) test: Test,
}

#[derive(Clone, Debug)]
pub(super) enum Test {
    Row(Condition),
    /// The CHECK of a domain, for each element of an array.
    Elements(Condition),
    Unique(UniqueKey),
}

#[derive(Clone, Debug, Default)]
pub(super) struct UniqueKey {
    /// Columns, each with true if the key ignores its case.
    pub(super) columns: Vec<(usize, bool)>,
    /// Number of characters or bytes that count, for the columns in which not all do.
    pub(super) prefixes: BTreeMap<usize, usize>,
    /// Condition of a partial index.
    pub(super) condition: Option<Condition>,
    pub(super) has_equal_nulls: bool,
}

/// Keyed hash of the values of a unique key in a row, followed by the position of its [`Check`].
pub(super) type KeyHash = [u64; 3];

impl Check {
    pub(super) fn reads(&self, column: usize) -> bool {
        match &self.test {
            Test::Row(condition) | Test::Elements(condition) => condition.columns.contains(&column),
            Test::Unique(key) => {
                key.columns.iter().any(|(own, _)| *own == column)
                    || (key.condition.iter()).any(|condition| condition.columns.contains(&column))
            }
        }
    }

    /// Tests a CHECK constraint. `row` has the new value of each column that it reads.
    pub(super) fn test(&self, row: &[Option<Value<'_>>]) -> Result<(), Problem> {
        let is_violated = match &self.test {
            Test::Unique(_) => false,
            Test::Row(condition) => {
                self.evaluate(condition, inputs(condition, row))? == Some(false)
            }
            Test::Elements(condition) => {
                let array = row[condition.columns[0]]
                    .as_ref()
                    .and_then(|value| Array::parse(&value.text));
                let mut elements = array.iter().flat_map(Array::elements);
                elements.try_fold(false, |found, element| {
                    let value = Value::text(element);
                    let result = self.evaluate(condition, [Some(&value)].into_iter());
                    result.map(|result| found || result == Some(false))
                })?
            }
        };
        match is_violated {
            true => Err(self.conflict("a new value violates the CHECK constraint")),
            false => Ok(()),
        }
    }

    /// Returns the hash of the new values of a unique key, unless the key does not count the row.
    pub(super) fn key_hash(
        &self,

        table: &Table,
        secret: &[u8; 32],
        row: &[Option<Value<'_>>],
    ) -> Result<Option<[u64; 2]>, Problem> {
        let Test::Unique(key) = &self.test else {
            return Ok(None);
        };
        if let Some(condition) = &key.condition
            && self.evaluate(condition, inputs(condition, row))? != Some(true)
        {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        for &(column, ignores_case) in &key.columns {
            let domain = &table.columns[column].domain;
            let text = row[column]
                .as_ref()
                .map(|new| prefix(new, key.prefixes.get(&column)));
            match text.map(|text| domain.canonical(text)) {
                None if !key.has_equal_nulls => return Ok(None),
                None => bytes.push(0xfe),
                Some(text) if ignores_case => bytes.extend(text.to_lowercase().bytes()),
                Some(text) => bytes.extend(text.bytes()),
            }
            bytes.push(0xff);
        }
        Ok(Some(keyed_hash(secret, &bytes)))
    }

    /// Describes two rows with the same [`Check::key_hash`].
    pub(super) fn duplicate(&self, table: &Table) -> Problem {
        Problem::new(
            format!("two new rows have the same values in the unique key {}", self.name),
            "use `hash`, or `fake` with `unique = true`: their results differ from all values that stay",
        )
        .at(table.name())
        .about(|origin| (origin.constraint, origin.columns) = (Some(self.name.clone()), self.columns()))
    }

    fn columns(&self) -> Vec<usize> {
        match &self.test {
            Test::Row(condition) | Test::Elements(condition) => condition.columns.clone(),
            Test::Unique(key) => {
                let of_condition = key
                    .condition
                    .iter()
                    .flat_map(|condition| &condition.columns);
                key.columns
                    .iter()
                    .map(|(column, _)| column)
                    .chain(of_condition)
                    .copied()
                    .collect()
            }
        }
    }

    fn evaluate<'v>(
        &self,

        condition: &Condition,
        values: impl Iterator<Item = Option<&'v Value<'v>>>,
    ) -> Result<Option<bool>, Problem> {
        let result = condition.evaluate(values);
        result.map_err(|_| match self.test {
            Test::Unique(_) => self.conflict("cannot evaluate the condition of"),
            _ => self.conflict("cannot evaluate the CHECK constraint"),
        })
    }

    fn conflict(&self, start: &str) -> Problem {
        conflict(format!("{start} {}", self.name), &self.name)
            .about(|origin| origin.columns = self.columns())
    }
}

fn prefix<'v>(Value { kind, text }: &'v Value<'_>, len: Option<&usize>) -> &'v str {
    let len = len.map(|&len| match kind {
        ValueKind::Binary => len.saturating_add(1).saturating_mul(2),
        _ => len,
    });
    let end = len.and_then(|len| text.char_indices().nth(len));
    &text[..end.map_or(text.len(), |(at, _)| at)]
}

fn inputs<'r>(
    condition: &Condition,
    row: &'r [Option<Value<'r>>],
) -> impl Iterator<Item = Option<&'r Value<'r>>> {
    let columns = condition.columns.iter();
    columns.map(|&column| row[column].as_ref())
}

pub(super) fn conflict(what: String, constraint: &str) -> Problem {
    Problem::new(
        what,
        format!(
            "choose another rule, or remove {constraint} from the copy with `drop-constraints = [{constraint:?}]`"
        ),
    )
    .about(|origin| origin.constraint = Some(constraint.to_owned()))
}
