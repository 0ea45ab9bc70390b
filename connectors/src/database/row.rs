//! Splits rows into fields, and converts between fields and values that do not depend on the engine.

use std::{borrow::Cow, collections::HashMap, ops::Range};

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

use super::{RowSyntax, TableDescription};
use crate::{
    json::{object, string},
    postgres::charset,
    sqlite::{Encoding, literal, real, table::Table},
};

/// Characters that COPY escapes, each with the letter after the backslash.
const COPY_ESCAPES: [(u8, u8); 7] = [
    (b'\\', b'\\'),
    (b'\n', b'n'),
    (b'\t', b't'),
    (b'\r', b'r'),
    (8, b'b'),
    (11, b'v'),
    (12, b'f'),
];

/// Value other than NULL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    pub kind: ValueKind,
    pub text: Cow<'a, str>,
}

/// Kind of a value, as far as the syntax of its row shows it. In PostgreSQL, all values are text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueKind {
    Text,
    Number,
    /// A blob or malformed text, as `\x` and hexadecimal digits.
    Binary,
    /// An array, an object or a truth value in JSON.
    Json,
}

impl<'a> Value<'a> {
    pub fn new(kind: ValueKind, text: impl Into<Cow<'a, str>>) -> Self {
        Self {
            kind,
            text: text.into(),
        }
    }

    pub fn text(text: impl Into<Cow<'a, str>>) -> Self {
        Self::new(ValueKind::Text, text)
    }

    #[must_use]
    pub fn into_owned(self) -> Value<'static> {
        Value::new(self.kind, self.text.into_owned())
    }

    /// Converts well-formed JSON. Returns `None` for `null`.
    pub fn from_json(json: &'a str) -> Result<Option<Self>, MalformedRow> {
        Ok(Some(match json.as_bytes().first() {
            None | Some(b'n') => return Ok(None),
            Some(b'"') => Self::text(string::decode(json.trim_end()).ok_or(MalformedRow)?),
            Some(b't' | b'f' | b'[' | b'{') => Self::new(ValueKind::Json, json),
            Some(_) => Self::new(ValueKind::Number, json),
        }))
    }

    /// Appends the value as JSON.
    pub fn write_json(&self, out: &mut Vec<u8>) {
        let is_json = matches!(self.kind, ValueKind::Number | ValueKind::Json)
            && serde_json::from_str::<serde::de::IgnoredAny>(&self.text).is_ok();
        match is_json {
            true => out.extend_from_slice(self.text.as_bytes()),
            false => serde_json::to_writer(out, &self.text).expect("a vector accepts all writes"),
        }
    }

    fn binary(bytes: &[u8]) -> Self {
        let mut text = String::with_capacity(2 + 2 * bytes.len());
        text.push_str("\\x");
        HEX.encode_append(bytes, &mut text);
        Self::new(ValueKind::Binary, text)
    }
}

/// Error for a row that no export can have written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the row is malformed")]
pub struct MalformedRow;

/// Codec for the rows of one table. A *field* is a value in the syntax of its row.
#[derive(Clone, Debug)]
pub struct RowCodec {
    syntax: RowSyntax,
    /// Start of each row.
    prefix: Vec<u8>,
    names: Vec<String>,
    /// Position of each name, if rows are objects.
    positions: HashMap<String, usize>,
}

impl RowCodec {
    #[must_use]
    pub fn new(syntax: RowSyntax, table: &TableDescription) -> Self {
        let names: Vec<String> = table
            .row_columns()
            .map(|column| column.name.clone())
            .collect();
        let prefix = match syntax {
            RowSyntax::Copy => Vec::new(),
            RowSyntax::Sqlite(_) => table.in_sqlite().prefix().into_bytes(),
            RowSyntax::Object => b"{".to_vec(),
        };
        Self {
            syntax,
            prefix,
            positions: match syntax {
                RowSyntax::Object => names.iter().cloned().zip(0..).collect(),
                RowSyntax::Copy | RowSyntax::Sqlite(_) => HashMap::new(),
            },
            names,
        }
    }

    /// Finds the field of each column in a line with its newline.
    pub fn split(&self, line: &[u8], fields: &mut Vec<Range<usize>>) -> Result<(), MalformedRow> {
        fields.clear();
        let row = line.strip_suffix(b"\n").ok_or(MalformedRow)?;
        match self.syntax {
            RowSyntax::Copy if self.names.is_empty() && row.is_empty() => {}
            RowSyntax::Copy => split_at_tabs(row, fields),
            RowSyntax::Sqlite(_) => self.split_statement(line, fields).ok_or(MalformedRow)?,
            RowSyntax::Object => self.split_object(row, fields).ok_or(MalformedRow)?,
        }
        (fields.len() == self.names.len())
            .then_some(())
            .ok_or(MalformedRow)
    }

    fn split_statement(&self, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        let row = line
            .strip_suffix(Table::SUFFIX.as_bytes())
            .filter(|row| row.starts_with(&self.prefix))?;
        let (mut start, mut is_quoted) = (self.prefix.len(), false);
        for offset in memchr::memchr2_iter(b',', b'\'', &row[self.prefix.len()..]) {
            let at = self.prefix.len() + offset;
            if row[at] == b'\'' {
                is_quoted = !is_quoted;
            } else if !is_quoted {
                fields.push(start..at);
                start = at + 1;
            }
        }
        fields.push(start..row.len());
        (!is_quoted).then_some(())
    }

    /// Leaves the fields of missing members empty.
    fn split_object(&self, row: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()> {
        let row = std::str::from_utf8(row).ok()?;
        fields.resize(self.names.len(), 0..0);
        for (name, value) in object::parse(row).ok()?.0 {
            let start = object::offset_in(row, value.get());
            fields[*self.positions.get(&*name.0)?] = start..start + value.get().len();
        }
        Some(())
    }

    /// Returns the value of a field, or `None` for NULL.
    pub fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<Value<'a>>, MalformedRow> {
        match self.syntax {
            RowSyntax::Copy if field == b"\\N" => Ok(None),
            RowSyntax::Copy => decode_copy(field).map(Some),
            RowSyntax::Sqlite(_) if field == b"NULL" => Ok(None),
            RowSyntax::Sqlite(encoding) => decode_literal(field, encoding)
                .map(Some)
                .ok_or(MalformedRow),
            RowSyntax::Object => {
                Value::from_json(std::str::from_utf8(field).map_err(|_| MalformedRow)?)
            }
        }
    }

    /// Returns a line as text if each of its fields is either `\N` or its own value. This saves decoding them one by one.
    #[must_use]
    pub fn verbatim<'a>(&self, line: &'a [u8]) -> Option<&'a str> {
        let is_plain = self.syntax == RowSyntax::Copy
            && !line
                .iter()
                .zip(line.get(1..)?)
                .fold(false, |found, (byte, next)| {
                    found | ((*byte == b'\\') & (*next != b'N'))
                });
        is_plain.then(|| std::str::from_utf8(line).ok())?
    }

    #[inline]
    pub fn begin_row(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.prefix);
    }

    /// Appends an unchanged field. The columns of a row must come in their order.
    #[inline]
    pub fn write_field(&self, column: usize, field: &[u8], out: &mut Vec<u8>) {
        if self.syntax != RowSyntax::Object || !field.is_empty() {
            self.begin_field(column, out);
            out.extend_from_slice(field);
        }
    }

    /// Appends a value as the field of a column.
    pub fn write_value(&self, column: usize, value: Option<&Value<'_>>, out: &mut Vec<u8>) {
        self.begin_field(column, out);
        match (self.syntax, value) {
            (RowSyntax::Copy, None) => out.extend_from_slice(b"\\N"),
            (RowSyntax::Copy, Some(value)) => encode_copy_text(&value.text, out),
            (RowSyntax::Sqlite(_), None) => out.extend_from_slice(b"NULL"),
            (RowSyntax::Sqlite(encoding), Some(value)) => encode_literal(value, encoding, out),
            (RowSyntax::Object, None) => out.extend_from_slice(b"null"),
            (RowSyntax::Object, Some(value)) => value.write_json(out),
        }
    }

    pub fn end_row(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(match self.syntax {
            RowSyntax::Copy => b"\n",
            RowSyntax::Sqlite(_) => Table::SUFFIX.as_bytes(),
            RowSyntax::Object => b"}\n",
        });
    }

    #[inline]
    fn begin_field(&self, column: usize, out: &mut Vec<u8>) {
        match self.syntax {
            RowSyntax::Object => {
                // No value ends with an opening brace.
                if out.last() != Some(&b'{') {
                    out.push(b',');
                }
                Value::text(&self.names[column]).write_json(out);
                out.push(b':');
            }
            _ if column == 0 => {}
            RowSyntax::Copy => out.push(b'\t'),
            RowSyntax::Sqlite(_) => out.push(b','),
        }
    }
}

/// Tests eight bytes at a time. Fields are so short that a call of `memchr` for each would take longer.
fn split_at_tabs(row: &[u8], fields: &mut Vec<Range<usize>>) {
    const LOW_BITS: u64 = u64::from_ne_bytes([0x7f; 8]);
    let (words, rest) = row.as_chunks::<8>();
    let (mut last, mut start) = ([0; 8], 0);
    last[..rest.len()].copy_from_slice(rest);
    for (index, word) in words.iter().chain([&last]).enumerate() {
        let word = u64::from_le_bytes(*word) ^ u64::from_ne_bytes([b'\t'; 8]);
        let mut tabs = !(((word & LOW_BITS) + LOW_BITS) | word | LOW_BITS);
        while tabs != 0 {
            let end = 8 * index + tabs.trailing_zeros() as usize / 8;
            fields.push(start..end);
            (start, tabs) = (end + 1, tabs & (tabs - 1));
        }
    }
    fields.push(start..row.len());
}

fn decode_copy(field: &[u8]) -> Result<Value<'_>, MalformedRow> {
    if memchr::memchr(b'\\', field).is_none() {
        return Ok(std::str::from_utf8(field).map_or_else(|_| Value::binary(field), Value::text));
    }
    let (mut text, mut rest) = (Vec::with_capacity(field.len()), field);
    while let Some(at) = memchr::memchr(b'\\', rest) {
        text.extend_from_slice(&rest[..at]);
        if let [
            b'\\',
            b'x',
            high @ (b'8'..=b'9' | b'a'..=b'f'),
            low,
            after @ ..,
        ] = &rest[at..]
        {
            // The encoding of the database has no character for this byte.
            let byte = HEX.decode(&[*high, *low]).map_err(|_| MalformedRow)?[0];
            text.extend(charset::stand_in(byte).encode_utf8(&mut [0; 4]).bytes());
            rest = after;
            continue;
        }
        let escape = COPY_ESCAPES
            .iter()
            .find(|(_, letter)| rest.get(at + 1) == Some(letter));
        text.push(escape.ok_or(MalformedRow)?.0);
        rest = &rest[at + 2..];
    }
    text.extend_from_slice(rest);
    Ok(String::from_utf8(text).map_or_else(|error| Value::binary(error.as_bytes()), Value::text))
}

fn encode_copy_text(text: &str, out: &mut Vec<u8>) {
    if !charset::has_stand_ins(text) {
        return encode_copy(text.as_bytes(), out);
    }
    for c in text.chars() {
        match charset::byte_of(c) {
            Some(byte) => out.extend(format!("\\x{byte:02x}").bytes()),
            None => encode_copy(c.encode_utf8(&mut [0; 4]).as_bytes(), out),
        }
    }
}

fn encode_copy(text: &[u8], out: &mut Vec<u8>) {
    if !text.iter().fold(false, |found, &byte| {
        found | (byte < b' ') | (byte == b'\\')
    }) {
        return out.extend_from_slice(text);
    }
    for &byte in text {
        match COPY_ESCAPES.iter().find(|(escaped, _)| *escaped == byte) {
            Some(&(_, letter)) => out.extend_from_slice(&[b'\\', letter]),
            None => out.push(byte),
        }
    }
}

fn decode_literal(field: &[u8], encoding: Encoding) -> Option<Value<'_>> {
    let field = std::str::from_utf8(field).ok()?;
    let between = |start: &str, end: &str| field.strip_prefix(start)?.strip_suffix(end);
    if let Some(text) = between("'", "'") {
        return Some(match text.contains('\'') {
            true => Value::text(text.replace("''", "'")),
            false => Value::text(text),
        });
    }
    if let Some(digits) = between("X'", "'") {
        return Some(Value::binary(&HEX.decode(digits.as_bytes()).ok()?));
    }
    if let Some(digits) = between("CAST(X'", "' AS TEXT)") {
        let bytes = HEX.decode(digits.as_bytes()).ok()?;
        return Some(
            encoding
                .decode(&bytes)
                .map_or_else(|| Value::binary(&bytes), Value::text),
        );
    }
    Some(match field.parse::<i64>() {
        Ok(_) => Value::new(ValueKind::Number, field),
        Err(_) => Value::new(
            ValueKind::Number,
            format!("{:?}", real::parse(field.as_bytes())?),
        ),
    })
}

fn encode_literal(value: &Value<'_>, encoding: Encoding, out: &mut Vec<u8>) {
    let text = &*value.text;
    let is_number = value.kind == ValueKind::Number;
    let Ok(()) = if is_number && let Ok(integer) = text.parse() {
        literal::put_integer(out, integer)
    } else if is_number
        && let Ok(real) = text.parse::<f64>()
        && !real.is_nan()
    {
        literal::put_real(out, real)
    } else if value.kind == ValueKind::Binary
        && let Some(Ok(blob)) = text
            .strip_prefix("\\x")
            .map(|digits| HEX.decode(digits.as_bytes()))
    {
        literal::put_blob(out, &blob)
    } else if encoding == Encoding::Utf8 {
        literal::put_text(out, text.as_bytes(), encoding)
    } else {
        literal::put_text(out, &encoding.encode(text), encoding)
    };
}

#[cfg(test)]
mod tests {
    use protocol::manifest::{Column, TableKeys};

    use super::*;

    proptest::proptest! {
        #[test]
        fn values_survive_each_syntax(text in "[a'\",\\\\N\\x00-\\x0f{é]*", integer: i64, real in -1e300..1e300_f64) {
            let columns = ["a,'", "b", "c", "d"].map(|name| Column { name: name.into(), ..Column::default() });
            let table = TableDescription { name: "t".into(), columns: columns.into(), keys: TableKeys::default() };
            let number = |text: String| Some(Value::new(ValueKind::Number, text));
            let values = [Some(Value::text(&text)), None, number(integer.to_string()), number(format!("{real:?}"))];
            for syntax in [RowSyntax::Copy, RowSyntax::Sqlite(Encoding::Utf8), RowSyntax::Sqlite(Encoding::Utf16be), RowSyntax::Object] {
                let (codec, mut line, mut fields) = (RowCodec::new(syntax, &table), Vec::new(), Vec::new());
                codec.begin_row(&mut line);
                for (column, value) in values.iter().enumerate() {
                    codec.write_value(column, value.as_ref(), &mut line);
                }
                codec.end_row(&mut line);
                codec.split(&line, &mut fields).unwrap();
                for (field, value) in fields.into_iter().zip(values.clone()) {
                    assert_eq!(codec.decode(&line[field]).unwrap().map(|found| found.text), value.map(|value| value.text));
                }
            }
        }
    }
}
