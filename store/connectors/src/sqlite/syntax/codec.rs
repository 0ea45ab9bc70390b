//! The codec of the rows.

use std::ops::Range;

use tables::{
    rows::{
        self, Codec, Frame, MalformedRow, RowCodec, Slot, TableDescription, TypedRows,
        cell::{Origin, Unfit},
        decode::{RowError, Values},
    },
    values::{TypeKind, Value},
};

use super::{Statements, cells, decoder, fields, values};
use crate::sqlite::{Encoding, table::Table};

impl Codec for Statements {
    fn frame(&self, table: &TableDescription) -> Frame {
        Frame {
            prefix: Table::described(table).prefix().into_bytes(),
            separator: b',',
            suffix: Table::SUFFIX.as_bytes(),
            has_names: false,
        }
    }

    fn split(&self, codec: &RowCodec, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        fields::split_statement(&codec.frame.prefix, line, fields)
    }

    fn is_verbatim(&self, _: &[u8]) -> bool {
        false
    }

    fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<rows::Value<'a>>, MalformedRow> {
        match field {
            b"NULL" => Ok(None),
            _ => fields::decode_literal(field, self.0)
                .map(Some)
                .ok_or(MalformedRow),
        }
    }

    fn encode(&self, value: Option<&rows::Value<'_>>, out: &mut Vec<u8>) {
        match value {
            None => out.extend_from_slice(b"NULL"),
            Some(value) => fields::encode_literal(value, self.0, out),
        }
    }

    fn read<'a>(
        &self,

        field: &'a [u8],
        _: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        values::read(self.0, field, buffer).ok_or(MalformedRow)
    }

    fn write(&self, value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
        match value {
            Value::Text(text) | Value::Json(text) if self.0 != Encoding::Utf8 => {
                self.encode(Some(&rows::Value::text(text)), out)
            }
            _ => values::write(value, kind, out),
        }
    }

    fn put_plain(
        &self,
        slot: Slot<'_>,
        origin: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        cells::Cells::new(self.0, slot).put_plain(origin, value, out)
    }

    fn put_json(
        &self,
        slot: Slot<'_>,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        cells::Cells::new(self.0, slot).put_json(field, out)
    }

    fn put_field(
        &self,
        slot: Slot<'_>,
        tag: Option<&str>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        cells::Cells::new(self.0, slot).put_field(tag, value, out)
    }

    fn read_plain(
        &self,
        table: &mut TypedRows,
        line: &mut [u8],
        out: &mut dyn Values,
    ) -> Result<(), RowError> {
        decoder::read_row(self.0, table, line, out)
    }
}
