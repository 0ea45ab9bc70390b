//! Encodes the parameters of prepared statements, and decodes their results. Only `bytea` travels in binary.

use std::{borrow::Cow, collections::BTreeSet, io};

use data_encoding::HEXLOWER;
use sql::{Row, Value};

use super::message::{self, unexpected};

/// Lets the server infer a type.
const UNSPECIFIED: u32 = 0;
const BOOL: u32 = 16;
const BYTEA: u32 = 17;
const INT8: u32 = 20;
const INT2: u32 = 21;
const INT4: u32 = 23;
pub(super) const TEXT: u32 = 25;
const FLOAT4: u32 = 700;
const FLOAT8: u32 = 701;
const NUMERIC: u32 = 1700;

#[derive(Clone, Copy)]
pub(super) struct Column {
    kind: u32,
    is_binary: bool,
}

impl Column {
    pub(super) fn has_bytes(self) -> bool {
        self.kind == BYTEA
    }

    fn decode(self, bytes: &[u8]) -> Option<Value> {
        if self.is_binary {
            return self.has_bytes().then(|| Value::Bytes(bytes.to_vec()));
        }
        let text = str::from_utf8(bytes).ok()?;
        let real = || text.parse().ok().map(Value::Real);
        match self.kind {
            BOOL => Some(Value::Boolean(text == "t")),
            BYTEA => HEXLOWER
                .decode(bytes.strip_prefix(b"\\x")?)
                .ok()
                .map(Value::Bytes),
            INT2 | INT4 | INT8 | NUMERIC => text.parse().ok().map(Value::Integer).or_else(real),
            FLOAT4 | FLOAT8 => real(),
            _ => Some(Value::Text(text.to_owned())),
        }
    }
}

pub(super) fn type_of(value: &Value) -> u32 {
    match value {
        Value::Null | Value::Text(_) => UNSPECIFIED,
        Value::Boolean(_) => BOOL,
        Value::Integer(_) => INT8,
        Value::Real(_) => FLOAT8,
        Value::Bytes(_) => BYTEA,
    }
}

pub(super) fn encode(value: &Value) -> Option<Cow<'_, [u8]>> {
    Some(match value {
        Value::Null => return None,
        Value::Boolean(flag) => flag.to_string().into_bytes().into(),
        Value::Integer(number) => number.to_string().into_bytes().into(),
        Value::Real(number) => number.to_string().into_bytes().into(),
        Value::Text(text) => text.as_bytes().into(),
        Value::Bytes(bytes) => bytes.into(),
    })
}

/// Decodes a `RowDescription`.
pub(super) fn columns(body: &[u8]) -> Option<Vec<Column>> {
    let (count, mut rest) = body.split_first_chunk()?;
    let mut columns = Vec::new();
    for _ in 0..u16::from_be_bytes(*count) {
        let name_len = memchr::memchr(0, rest)?;
        // The fields are the table, the column, the type, its size, its modifier, and the format.
        let (fields, after) = rest[name_len + 1..].split_first_chunk::<18>()?;
        rest = after;
        columns.push(Column {
            kind: u32::from_be_bytes(*fields[6..].first_chunk()?),
            is_binary: fields[17] == 1,
        });
    }
    Some(columns)
}

pub(super) fn row(body: &[u8], columns: &[Column]) -> io::Result<Row> {
    let mut columns = columns.iter();
    let cells = message::cells(body, |bytes| {
        let column = columns.next()?;
        bytes.map_or(Some(Value::Null), |bytes| column.decode(bytes))
    })?;
    cells
        .into_iter()
        .collect::<Option<_>>()
        .map(Row)
        .ok_or_else(unexpected)
}

/// Replaces `?1` and `?` with `$1`, outside of quotes and line comments. Also returns the numbers that occur.
pub(super) fn number_placeholders(sql: &str) -> (String, BTreeSet<usize>) {
    let mut out = String::with_capacity(sql.len());
    let mut used = BTreeSet::<usize>::new();
    let mut rest = sql;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let digits = after.bytes().take_while(u8::is_ascii_digit).count();
        if first == '?' || (first == '$' && digits > 0) {
            let next = used.last().map_or(1, |last| last.saturating_add(1));
            let number = after[..digits].parse().unwrap_or(next);
            used.insert(number);
            out.push('$');
            out.push_str(&number.to_string());
            rest = &after[digits..];
            continue;
        }
        let up_to = |end: char| after.find(end).map_or(rest.len(), |at| at + 2);
        let len = match first {
            '\'' | '"' => up_to(first),
            '-' if after.starts_with('-') => up_to('\n'),
            _ => first.len_utf8(),
        };
        out.push_str(&rest[..len]);
        rest = &rest[len..];
    }
    (out, used)
}

/// Passes bytes to each decoder, for the fuzzer.
pub(super) fn decode_all(body: &[u8]) {
    drop(row(body, &columns(body).unwrap_or_default()));
    drop(number_placeholders(&String::from_utf8_lossy(body)));
    for kind in [BYTEA, NUMERIC] {
        drop(
            Column {
                kind,
                is_binary: false,
            }
            .decode(body),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::number_placeholders;

    #[test]
    fn numbers_placeholders_as_sqlite_does() {
        for (given, expected) in [
            ("? + ?", "$1 + $2"),
            ("?12 - ?1 - ?", "$12 - $1 - $13"),
            ("'é?''?' || \"?\" || ?", "'é?''?' || \"?\" || $1"),
            ("-- it's ?\n$2, ?", "-- it's ?\n$2, $3"),
        ] {
            assert_eq!(number_placeholders(given).0, expected);
        }
    }
}
