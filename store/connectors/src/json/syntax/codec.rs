//! The codec of the rows.

use std::ops::Range;

use tables::{
    json::{object, string},
    rows::{
        self, Codec, Frame, MalformedRow, RowCodec, Slot, TableDescription, TypedRows, ValueKind,
        cell::{Origin, Unfit},
        decode::{RowError, Values},
    },
    values::{TypeKind, Value, number::parse_integer},
};

use super::{Objects, decoder};

impl Codec for Objects {
    fn frame(&self, _: &TableDescription) -> Frame {
        Frame {
            prefix: b"{".to_vec(),
            separator: b',',
            suffix: b"}\n",
            has_names: true,
        }
    }

    /// Leaves the fields of missing members empty.
    fn split(&self, codec: &RowCodec, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        let row = std::str::from_utf8(line.strip_suffix(b"\n")?).ok()?;
        fields.resize(codec.names.len(), 0..0);
        for (name, value) in object::parse(row).ok()?.0 {
            let start = object::offset_in(row, value.get());
            fields[*codec.positions.get(&*name.0)?] = start..start + value.get().len();
        }
        Some(())
    }

    fn is_verbatim(&self, _: &[u8]) -> bool {
        false
    }

    fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<rows::Value<'a>>, MalformedRow> {
        rows::Value::from_json(std::str::from_utf8(field).map_err(|_| MalformedRow)?)
    }

    fn encode(&self, value: Option<&rows::Value<'_>>, out: &mut Vec<u8>) {
        match value {
            None => out.extend_from_slice(b"null"),
            Some(value) => value.write_json(out),
        }
    }

    fn read<'a>(
        &self,

        field: &'a [u8],
        kind: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        let json = str::from_utf8(field).map_err(|_| MalformedRow)?.trim_end();
        Ok(match json.as_bytes() {
            [] | b"null" => Value::Null,
            _ if *kind == TypeKind::Json => Value::Json(json),
            [b'{' | b'[', ..] => Value::Json(json),
            b"true" | b"false" => Value::Boolean(json == "true"),
            [b'"', text @ .., b'"'] if !text.contains(&b'\\') => Value::Text(&json[1..=text.len()]),
            [b'"', text @ .., b'"'] => {
                text.clone_into(buffer);
                let len = string::unescape(buffer).ok_or(MalformedRow)?;
                Value::from_utf8(&buffer[..len])
            }
            _ => parse_integer(json).map_or(Value::Decimal(json), Value::Integer),
        })
    }

    fn write(&self, value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>) {
        match value {
            Value::Null => out.extend_from_slice(b"null"),
            _ => {
                let is_json = kind.is_number()
                    || matches!(
                        value,
                        Value::Boolean(_)
                            | Value::Integer(_)
                            | Value::Decimal(_)
                            | Value::Float(_)
                            | Value::Json(_)
                    );
                let kind = if is_json {
                    ValueKind::Json
                } else {
                    ValueKind::Text
                };
                rows::Value::new(kind, value.text(&mut Vec::new())).write_json(out);
            }
        }
    }

    fn put_plain(
        &self,
        slot: Slot<'_>,
        _: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        self.put_field(slot, None, value, out).map(|()| false)
    }

    fn put_json(&self, _: Slot<'_>, field: &[u8], out: &mut Vec<u8>) -> Result<(), MalformedRow> {
        out.extend_from_slice(if field.is_empty() { b"null" } else { field });
        Ok(())
    }

    fn put_field(
        &self,
        slot: Slot<'_>,
        tag: Option<&str>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        if tag.is_some() {
            return Err(Unfit("JSON without a tag"));
        }
        self.write(value, &slot.domain.kind, out);
        Ok(())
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
