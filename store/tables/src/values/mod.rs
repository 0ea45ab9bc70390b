//! Values and types in a form that belongs to no engine.

mod cast;
mod collation;
mod decimal;
mod details;
mod kind;
mod loss;
mod neutral;
pub mod number;
mod purpose;
pub mod time;
mod types;
mod value;

pub use self::{
    cast::{CastBuffer, cast},
    decimal::Decimal,
    details::{ColumnDetails, Folding},
    kind::{DecimalSize, TypeKind},
    loss::LossKind,
    purpose::Purpose,
    types::{Type, is_uuid, type_numbers},
    value::Value,
};
pub use self::{
    cast::{is_json, whole},
    value::truth,
};
