//! Schemas and values in a form that belongs to no engine. Each engine converts to and from this form.

mod cast;
mod converter;
mod loss;
pub(crate) mod number;
mod reader;
pub mod schema;
pub(crate) mod time;
mod types;
mod value;

pub(crate) use self::cast::{is_json, whole};
pub use self::{
    cast::{CastBuffer, cast},
    converter::{Converter, ValueWriter},
    loss::{Loss, LossKind},
    reader::RowReader,
    types::{DecimalSize, Type},
    value::Value,
};
