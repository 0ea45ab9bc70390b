//! Conditions that the rows of a table must meet.

use std::ops::Range;

use super::{ColumnDefinition, Edit, Fragment};
use crate::sql::{Element, ElementKind, Key, Token, span};

#[derive(Debug)]
pub struct Constraint {
    pub name: String,
    pub kind: ConstraintKind,
    pub expression: Fragment,
    /// Edit that takes the constraint out of the schema, if that is possible.
    pub removal: Option<Edit>,
}

#[derive(Debug)]
pub enum ConstraintKind {
    Check,
    /// A unique index, with the condition of a partial one.
    Unique {
        condition: Fragment,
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

/// Index or foreign key in the definition of its table.
#[derive(Debug)]
pub struct Index {
    pub name: String,
    pub is_unique: bool,
    /// Name of each column, with the length of its prefix if only that counts. `None` if there is an expression.
    pub columns: Option<Vec<(String, Option<usize>)>>,
    pub(super) parts: Fragment,
    pub(super) span: Range<usize>,
}

impl Constraint {
    /// Returns `None` unless the column is generated.
    pub(super) fn of_generated(
        table: &str,
        column: &ColumnDefinition,
        is_strict: bool,
    ) -> Option<Self> {
        let expression = column.expression.clone()?;
        let limited = ["character (", "character varying (", "char (", "varchar ("];
        Some(Self {
            name: format!("{table}.{}", column.name),
            kind: ConstraintKind::Computed {
                is_required: column.is_required,
                has_length: is_strict && column.body.cursor().take_any(&limited),
            },
            removal: expression
                .replacement("NULL")
                .filter(|_| !column.is_required),
            expression,
        })
    }

    pub(super) fn of_partitions(table: &str, key: Fragment) -> Self {
        Self {
            name: table.to_owned(),
            kind: ConstraintKind::Partitioning,
            expression: key,
            removal: None,
        }
    }

    /// Returns a constraint that goes with the text at `span`.
    pub(super) fn removable(
        name: &str,
        kind: ConstraintKind,
        expression: &[Token],
        span: &Range<usize>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            expression: Fragment::of(expression),
            removal: Some(Edit::remove(span.clone())),
        }
    }
}

impl ConstraintKind {
    /// Kind of an expression in an index.
    pub(super) const INDEXED: Self = Self::Computed {
        is_required: false,
        has_length: false,
    };
}

impl Index {
    pub(super) fn new(element: Element<'_>, key: &Key<'_>) -> Self {
        let name = element.name.map(|name| name.text.as_str()).or(key.name);
        let columns = key
            .parts
            .iter()
            .map(|part| Some((part.column()?.to_owned(), part.prefix)));
        Self {
            name: name.unwrap_or("PRIMARY").to_owned(),
            is_unique: matches!(element.kind, ElementKind::Primary | ElementKind::Unique),
            columns: columns.collect(),
            parts: Fragment::of(key.tokens),
            span: span(element.tokens),
        }
    }
}
