//! Values and types in a form that belongs to no engine.

mod cast;
mod decimal;
mod loss;
pub mod number;
pub mod time;
mod types;
mod value;

pub use self::{
    cast::{CastBuffer, cast},
    decimal::Decimal,
    loss::LossKind,
    types::{DecimalSize, Type},
    value::Value,
};
pub use self::{
    cast::{is_json, whole},
    value::truth,
};
