//! Values that the engine can take from others.

use protocol::manifest::Column;
use tables::{
    convert::{Converter, Habits, SchemaReader, SchemaWriter, ValueWriter},
    values::{LossKind, TypeKind, Value},
};

use super::{read::Reader, write::Writer};
use crate::postgres::types;

pub(crate) struct Values;

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        &Reader
    }

    fn declared_type(&self, column: &Column) -> TypeKind {
        types::declared(column)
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
            like_ignores_case: false,
            sorts_bytes: false,
            has_types: true,
            has_uuids: true,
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
        true
    }

    fn replace<'a>(
        &self,
        value: Value<'_>,
        buffer: &'a mut String,
    ) -> Option<(LossKind, Value<'a>)> {
        let (kind, text) = match value {
            Value::InvalidDate(_) => return Some((LossKind::InvalidDate, Value::Null)),
            Value::Text(text) if memchr::memchr(0, text.as_bytes()).is_some() => {
                (LossKind::NulCharacter, text.into())
            }
            Value::MalformedText(bytes) => {
                (LossKind::MalformedText, String::from_utf8_lossy(bytes))
            }
            _ => return None,
        };
        *buffer = text.replace('\0', "\u{fffd}");
        Some((kind, Value::Text(buffer)))
    }
}
