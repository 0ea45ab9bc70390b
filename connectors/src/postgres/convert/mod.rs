//! Converts tables to and from the neutral form.

mod types;
mod values;

pub(crate) use values::Values;
