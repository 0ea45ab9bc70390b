//! Schemas and values in a form that belongs to no engine. Each engine converts to and from this form.

mod types;
mod value;

pub use self::{
    types::{DecimalSize, Type},
    value::Value,
};
