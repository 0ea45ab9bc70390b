//! Converts tables to and from the neutral form.

mod read;
mod read_expression;
mod read_tables;
mod values;
mod write;
mod write_expression;

use tables::convert::layout::TargetDialect;

pub(crate) use values::Values;

pub(super) const DIALECT: &dyn TargetDialect = &write_expression::Dialect;
