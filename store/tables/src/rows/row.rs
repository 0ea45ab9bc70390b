//! Splits rows into fields, and converts between fields and values that do not depend on the engine.

use std::{borrow::Cow, collections::HashMap, ops::Range};

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

use super::{RowSyntax, TableDescription};
use crate::json::string;

/// Value other than NULL, in the spelling of its engine.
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

    pub fn binary(bytes: &[u8]) -> Self {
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

/// Bytes around the fields of a row.
#[derive(Clone, Debug)]
pub struct Frame {
    pub prefix: Vec<u8>,
    pub separator: u8,
    /// End of each row, with its newline.
    pub suffix: &'static [u8],
    /// Each field follows the name of its column, as in a JSON object. Fields can then be missing.
    pub has_names: bool,
}

/// Codec for the rows of one table. A *field* is a value in the syntax of its row.
#[derive(Clone, Debug)]
pub struct RowCodec {
    pub syntax: RowSyntax,
    pub frame: Frame,
    pub names: Vec<String>,
    /// Position of each name, if the rows have names.
    pub positions: HashMap<String, usize>,
}

impl RowCodec {
    #[must_use]
    pub fn new(syntax: RowSyntax, table: &TableDescription) -> Self {
        let names: Vec<String> = table
            .row_columns()
            .map(|column| column.name.clone())
            .collect();
        let frame = syntax.frame(table);
        Self {
            syntax,
            positions: match frame.has_names {
                true => names.iter().cloned().zip(0..).collect(),
                false => HashMap::new(),
            },
            frame,
            names,
        }
    }

    /// Finds the field of each column in a line with its newline.
    #[inline]
    pub fn split(&self, line: &[u8], fields: &mut Vec<Range<usize>>) -> Result<(), MalformedRow> {
        fields.clear();
        self.syntax.split(self, line, fields).ok_or(MalformedRow)?;
        (fields.len() == self.names.len())
            .then_some(())
            .ok_or(MalformedRow)
    }

    /// Returns the value of a field, or `None` for NULL.
    #[inline]
    pub fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<Value<'a>>, MalformedRow> {
        self.syntax.decode(field)
    }

    /// Returns a line as text if each of its fields is either `\N` or its own value. This saves decoding them one by one.
    #[must_use]
    pub fn verbatim<'a>(&self, line: &'a [u8]) -> Option<&'a str> {
        self.syntax
            .is_verbatim(line)
            .then(|| std::str::from_utf8(line).ok())?
    }

    #[inline]
    pub fn begin_row(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.frame.prefix);
    }

    /// Appends an unchanged field. The columns of a row must come in their order.
    #[inline]
    pub fn write_field(&self, column: usize, field: &[u8], out: &mut Vec<u8>) {
        if !self.frame.has_names || !field.is_empty() {
            self.begin_field(column, out);
            out.extend_from_slice(field);
        }
    }

    /// Appends a value as the field of a column.
    #[inline]
    pub fn write_value(&self, column: usize, value: Option<&Value<'_>>, out: &mut Vec<u8>) {
        self.begin_field(column, out);
        self.syntax.encode(value, out);
    }

    #[inline]
    pub fn end_row(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.frame.suffix);
    }

    #[inline]
    fn begin_field(&self, column: usize, out: &mut Vec<u8>) {
        if self.frame.has_names {
            // No value ends with an opening brace.
            if out.last() != Some(&b'{') {
                out.push(self.frame.separator);
            }
            Value::text(&self.names[column]).write_json(out);
            out.push(b':');
        } else if column > 0 {
            out.push(self.frame.separator);
        }
    }
}
