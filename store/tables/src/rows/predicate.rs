//! Tests of single rows without their database.

use super::Value;
use crate::values::Type;

/// Reason why a condition has no result for a row. It contains no value.
pub type Failure = &'static str;

/// Compiled condition.
pub trait Predicate: Send + Sync {
    /// Returns the result for the values of [`Query::inputs`], or `None` for NULL.
    fn test(&self, values: &[Option<&Value<'_>>]) -> Result<Option<bool>, Failure>;

    /// Returns the value of a query with a [`Query::result`], or `None` for NULL.
    fn compute(&self, values: &[Option<&Value<'_>>]) -> Result<Option<Value<'static>>, Failure>;
}

/// Condition in the SQL of an engine, with all that its meaning depends on.
#[derive(Clone, Copy, Debug)]
pub struct Query<'a> {
    pub table: &'a str,
    pub condition: &'a str,
    pub inputs: &'a [Input<'a>],
    /// Default collation of the database, if it is known.
    pub collation: Option<&'a str>,
    pub role: Role,
    /// Type of the generated column whose formula this is. `None` for a condition.
    pub result: Option<&'a Type>,
}

/// Column that a condition reads.
#[derive(Clone, Copy, Debug)]
pub struct Input<'a> {
    pub name: &'a str,
    pub domain: &'a Type,
    pub collation: Option<&'a str>,
}

/// Purpose of a condition. It decides what happens if only the server knows the result for a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The test fails. A wrong result would go unnoticed.
    Selection,
    /// The likeliest result counts. The server tests the row again when it gets it.
    Constraint,
}
