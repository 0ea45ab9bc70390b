//! The codec of the rows.

use std::ops::Range;

use tables::{
    rows::{
        self, Codec, Frame, MalformedRow, RowCodec, Slot, TableDescription, TypedRows,
        cell::{Origin, Unfit},
        decode::{RowError, Values},
        tab_separated,
    },
    values::{TypeKind, Value},
};

use super::{CopySyntax, cells, decoder, values};

impl Codec for CopySyntax {
    fn frame(&self, _: &TableDescription) -> Frame {
        Frame {
            prefix: Vec::new(),
            separator: b'\t',
            suffix: b"\n",
            has_names: false,
        }
    }

    fn split(&self, codec: &RowCodec, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        let row = line.strip_suffix(b"\n")?;
        if !codec.names.is_empty() || !row.is_empty() {
            tab_separated::split_at_tabs(row, fields);
        }
        Some(())
    }

    fn is_verbatim(&self, line: &[u8]) -> bool {
        line.get(1..).is_some_and(|rest| {
            !line.iter().zip(rest).fold(false, |found, (byte, next)| {
                found | ((*byte == b'\\') & (*next != b'N'))
            })
        })
    }

    fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<rows::Value<'a>>, MalformedRow> {
        tab_separated::decode(field)
    }

    fn encode(&self, value: Option<&rows::Value<'_>>, out: &mut Vec<u8>) {
        match value {
            None => out.extend_from_slice(b"\\N"),
            Some(value) => tab_separated::encode_copy_text(&value.text, out),
        }
    }

    fn read<'a>(
        &self,

        field: &'a [u8],
        kind: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        match field {
            b"\\N" => Ok(Value::Null),
            _ => values::read(field, kind, buffer).ok_or(MalformedRow),
        }
    }

    fn write(&self, value: Value<'_>, _: &TypeKind, out: &mut Vec<u8>) {
        values::write(value, out);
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
