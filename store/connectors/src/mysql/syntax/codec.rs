//! The codec of the rows.

use std::ops::Range;

use tables::{
    rows::{
        self, Codec, Frame, MalformedRow, RowCodec, Slot, TableDescription, TypedRows, ValueKind,
        cell::{Origin, Unfit},
        decode::{RowError, Values},
    },
    values::{TypeKind, Value},
};

use super::{Inserts, cells, decoder, values};
use crate::mysql::{
    literal::{self, Field},
    table,
};

impl Codec for Inserts {
    fn frame(&self, table: &TableDescription) -> Frame {
        Frame {
            prefix: table::prefix(&table.name, &table.columns).into_bytes(),
            separator: b',',
            suffix: literal::SUFFIX,
            has_names: false,
        }
    }

    fn split(&self, codec: &RowCodec, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        literal::split(&codec.frame.prefix, line, fields)
    }

    fn is_verbatim(&self, _: &[u8]) -> bool {
        false
    }

    fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<rows::Value<'a>>, MalformedRow> {
        Ok(match Field::parse(field).ok_or(MalformedRow)? {
            Field::Null => None,
            Field::Number(digits) => Some(rows::Value::new(ValueKind::Number, digits)),
            Field::Text(text) => Some(rows::Value::text(literal::unescape(text))),
            Field::Hex(digits) => Some(rows::Value::binary(
                &literal::unhex(digits).ok_or(MalformedRow)?,
            )),
        })
    }

    fn encode(&self, value: Option<&rows::Value<'_>>, out: &mut Vec<u8>) {
        let Some(rows::Value { kind, text }) = value else {
            return out.extend_from_slice(b"NULL");
        };
        if *kind == ValueKind::Number
            && matches!(Field::parse(text.as_bytes()), Some(Field::Number(_)))
        {
            out.extend_from_slice(text.as_bytes());
        } else if *kind == ValueKind::Binary
            && let Some(bytes) = text
                .as_bytes()
                .strip_prefix(b"\\x")
                .and_then(literal::unhex)
        {
            literal::put_binary(&bytes, out);
        } else {
            literal::put_text(text, out);
        }
    }

    fn read<'a>(
        &self,

        field: &'a [u8],
        kind: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        values::read(field, kind, buffer).ok_or(MalformedRow)
    }

    fn write(&self, value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
        values::write(value, kind, out);
    }

    fn put_plain(
        &self,
        slot: Slot<'_>,
        origin: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        cells::Cells::new(slot).put_plain(origin, value, out)
    }

    fn put_json(
        &self,
        slot: Slot<'_>,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        cells::Cells::new(slot).put_json(field, out)
    }

    fn put_field(
        &self,
        slot: Slot<'_>,
        tag: Option<&str>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        cells::Cells::new(slot).put_field(tag, value, out)
    }

    fn read_plain(
        &self,
        table: &mut TypedRows,
        line: &mut [u8],
        out: &mut dyn Values,
    ) -> Result<(), RowError> {
        decoder::read_row(table, line, out)
    }
}
