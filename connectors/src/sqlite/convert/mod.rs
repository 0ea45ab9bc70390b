//! Converts tables to and from the neutral form.

mod read;
mod read_expression;
mod values;
mod write;
mod write_expression;

pub(crate) use values::Values;
