//! Values that the engine can take from others.

use protocol::manifest::Column;
use tables::{
    convert::{Converter, Habits, SchemaReader, SchemaWriter, ValueWriter},
    values::{LossKind, TypeKind, Value},
};

use super::{read::Reader, write::Writer};
use crate::sqlite::types;

pub(crate) struct Values;

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        &Reader
    }

    fn declared_type(&self, column: &Column) -> TypeKind {
        types::declared(&column.native_type)
    }

    fn writer(&self) -> Option<&dyn ValueWriter> {
        Some(self)
    }
}

impl ValueWriter for Values {
    fn schema(&self) -> &dyn SchemaWriter {
        &Writer
    }

    fn native_type(&self, kind: &TypeKind) -> String {
        types::native(kind)
    }

    fn habits(&self) -> Habits {
        Habits {
            like_ignores_case: true,
            sorts_bytes: true,
            has_types: false,
            has_uuids: false,
            has_local_clock: false,
        }
    }

    fn has_long_decimals(&self) -> bool {
        false
    }

    fn has_collations(&self) -> bool {
        true
    }

    fn checks_references(&self) -> bool {
        false
    }

    fn replace<'a>(&self, value: Value<'_>, _: &'a mut String) -> Option<(LossKind, Value<'a>)> {
        let is_nan = matches!(value, Value::Float(float) if float.is_nan());
        (is_nan || value == Value::Decimal("NaN"))
            .then_some((LossKind::NotANumber, Value::Text("NaN")))
    }
}
