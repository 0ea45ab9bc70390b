//! Values that the engine can take from others.

use protocol::manifest::Column;
use tables::{
    convert::{Converter, Habits, SchemaReader, SchemaWriter, ValueWriter},
    values::{DecimalSize, LossKind, TypeKind, Value, time},
};

use super::{read::Reader, types, write::Writer};

pub(in crate::mysql) struct Values;

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        &Reader
    }

    fn declared_type(&self, column: &Column) -> TypeKind {
        types::declared(&column.native_type)
    }

    fn has_odd_texts(&self) -> bool {
        true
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
        types::native(kind, None)
    }

    fn habits(&self) -> Habits {
        Habits {
            like_ignores_case: false,
            sorts_bytes: true,
            has_types: true,
            has_uuids: false,
            has_local_clock: true,
        }
    }

    fn has_long_decimals(&self) -> bool {
        true
    }

    fn has_collations(&self) -> bool {
        false
    }

    fn checks_references(&self) -> bool {
        false
    }

    fn decimal_limit(&self) -> Option<DecimalSize> {
        Some(types::DECIMAL_MAX)
    }

    fn measures(&self, kind: &TypeKind, is_in_key: bool) -> bool {
        match kind {
            TypeKind::Decimal { size, .. } => {
                !size.is_some_and(|size| size.is_within(types::DECIMAL_MAX))
            }
            TypeKind::Json | TypeKind::Array(_) => true,
            _ => is_in_key && types::fixed_size(kind).is_none(),
        }
    }

    fn replace<'a>(
        &self,
        value: Value<'_>,
        buffer: &'a mut String,
    ) -> Option<(LossKind, Value<'a>)> {
        let fits = match value {
            Value::Float(float) => float.is_finite(),
            Value::Decimal(text) => !matches!(text, "NaN" | "Infinity" | "-Infinity"),
            Value::Date(text) | Value::Timestamp(text) | Value::TimestampTz(text) => {
                text.as_bytes().get(4) == Some(&b'-') && time::split_era(text).1.is_empty()
            }
            Value::MalformedText(bytes) => {
                *buffer = String::from_utf8_lossy(bytes).into_owned();
                return Some((LossKind::MalformedText, Value::Text(buffer)));
            }
            _ => true,
        };
        (!fits).then_some((LossKind::OutOfRange, Value::Null))
    }
}
