//! Values that a conversion cannot keep.

use std::fmt;

use serde::Serialize;
use tables::values::LossKind;

/// Loss of one kind in one column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Loss {
    /// Name of the table in the snapshot. Empty for values outside of tables.
    pub table: String,
    pub column: String,
    pub kind: LossKind,
    /// Number of rows, or 0 if the values are in no converted table.
    pub count: u64,
    /// Primary key of the first of these rows, such as `id=7`. In a table without one, its position: `row 7`.
    pub example: String,
    /// True if the user has allowed the loss.
    pub allowed: bool,
}

impl Loss {
    /// Returns `TABLE.COLUMN`, by which the user allows the loss.
    #[must_use]
    pub fn name(&self) -> String {
        if self.kind == LossKind::MissingTable {
            return self.table.clone();
        }
        match self.table.is_empty() {
            true => self.column.clone(),
            false => format!("{}.{}", self.table, self.column),
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, cause, example) = (self.name(), self.kind.cause(), &self.example);
        match self.count {
            0 => write!(f, "{name}: the target cannot have these values"),
            1 => write!(f, "{name}: 1 row has {cause} ({example})"),
            count => write!(f, "{name}: {count} rows have {cause} (such as {example})"),
        }
    }
}
