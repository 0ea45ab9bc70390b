//! Conditions that the rows of a table must meet.

use std::ops::Range;

use tables::sql::Token;

use super::script::{Cursor, Edit, span};

#[derive(Debug)]
pub(crate) struct Constraint {
    pub(crate) name: String,
    pub(crate) kind: ConstraintKind,
    pub(crate) expression: Vec<Token>,
    /// Edit that takes the constraint out of the schema, if that is possible.
    pub(crate) removal: Option<Edit>,
}

#[derive(Debug)]
pub(crate) enum ConstraintKind {
    Check,
    /// A unique index, with the condition of a partial one.
    Unique {
        condition: Vec<Token>,
    },
    Exclusion,
    /// A generated column, or an index on expressions. The computation can fail for new values.
    Computed {
        is_required: bool,
        has_length: bool,
    },
    /// A foreign key of several columns, which must be NULL all together or not at all.
    FullMatch,
    /// The key of a table that is partitioned by ranges or lists.
    Partitioning,
}

impl Constraint {
    /// Returns the constraint of a generated column. `definition` begins with its type.
    pub(super) fn of_generated(
        name: String,
        definition: &[Token],
        expression: &[Token],
        is_strict: bool,
    ) -> Self {
        let is_required = Cursor(definition).find("NOT NULL");
        let limited = ["character (", "character varying (", "char (", "varchar ("];
        let has_length = is_strict && limited.iter().any(|words| Cursor(definition).take(words));
        Self {
            name,
            kind: ConstraintKind::Computed {
                is_required,
                has_length,
            },
            expression: expression.to_vec(),
            removal: span(expression)
                .filter(|_| !is_required)
                .map(|span| Edit::new(span, "NULL")),
        }
    }

    pub(super) fn of_partitions(table: &str, key: &[Token]) -> Self {
        Self {
            name: table.to_owned(),
            kind: ConstraintKind::Partitioning,
            expression: key.to_vec(),
            removal: None,
        }
    }

    /// Returns the constraints of the index at `span`. A unique one has its key and its condition in `unique`.
    pub(super) fn of_index<'t>(
        name: &str,
        span: &Range<usize>,
        computed: impl Iterator<Item = &'t [Token]>,
        unique: Option<[&[Token]; 2]>,
    ) -> Vec<Self> {
        let new = |kind, expression: &[Token]| Self {
            name: name.to_owned(),
            kind,
            expression: expression.to_vec(),
            removal: Some(Edit::remove(span.clone())),
        };
        let kind = || ConstraintKind::Computed {
            is_required: false,
            has_length: false,
        };
        let unique = unique.map(|[key, condition]| {
            let condition = condition.to_vec();
            new(ConstraintKind::Unique { condition }, key)
        });
        computed
            .map(|part| new(kind(), part))
            .chain(unique)
            .collect()
    }
}
