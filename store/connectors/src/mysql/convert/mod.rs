//! Converts tables to and from the neutral form.

mod adapt;
mod read;
mod read_columns;
mod read_expression;
mod sizes;
mod types;
mod values;
mod write;
mod write_expression;
mod write_indexes;

use tables::convert::layout::TargetDialect;

pub(super) use self::{types::declared, values::Values, write::is_padded};

pub(super) const DIALECT: &dyn TargetDialect = &write_expression::Dialect;
