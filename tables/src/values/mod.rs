//! Values and types in a form that belongs to no engine.

mod cast;
mod decimal;
mod kind;
mod loss;
pub mod number;
pub mod time;
mod value;

pub use self::{
    cast::{CastBuffer, cast},
    decimal::Decimal,
    kind::{DecimalSize, TypeKind},
    loss::LossKind,
    value::Value,
};
pub use self::{
    cast::{is_json, whole},
    value::truth,
};
