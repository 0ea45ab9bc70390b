//! Decodes rows in the text format of PostgreSQL's COPY.

use protocol::manifest::StreamMeta;
use serde::de::IgnoredAny;
use tables::{
    rows::decode::{RowDecoder, RowError, Values},
    values::Value,
};

use crate::postgres::name::COPY_TAIL;

/// Decoder for the rows of one table.
pub(super) struct CopyRows {
    columns: Vec<ColumnKind>,
}

/// Kind of a column, as far as formats distinguish its values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ColumnKind {
    Number,
    Boolean,
    Json,
    Timestamp,
    Other,
}

impl ColumnKind {
    /// Returns the kind of a type such as `numeric(10,2)` or `timestamp(3) with time zone`.
    fn of(native_type: &str) -> Self {
        if native_type.ends_with(']') {
            return Self::Other;
        }
        match native_type.split(['(', ' ']).next().unwrap_or_default() {
            "smallint" | "integer" | "bigint" | "numeric" | "real" | "double" | "oid" => {
                Self::Number
            }
            "boolean" => Self::Boolean,
            "json" | "jsonb" => Self::Json,
            "timestamp" => Self::Timestamp,
            _ => Self::Other,
        }
    }
}

impl CopyRows {
    pub(super) fn new(table: &StreamMeta) -> Self {
        let columns = table.row_columns();
        Self {
            columns: columns
                .map(|column| ColumnKind::of(&column.native_type))
                .collect(),
        }
    }
}

impl RowDecoder for CopyRows {
    fn tail(&self) -> &[u8] {
        COPY_TAIL
    }

    fn decode(&mut self, line: &mut [u8], out: &mut dyn Values) -> Result<(), RowError> {
        let [row @ .., b'\n'] = line else {
            return Err(RowError::Malformed);
        };
        let mut rest = Some(row).filter(|row| !row.is_empty() || !self.columns.is_empty());
        for kind in &self.columns {
            let row = rest.ok_or(RowError::Malformed)?;
            let len = memchr::memchr(b'\t', row).unwrap_or(row.len());
            let (field, after) = row.split_at_mut(len);
            rest = after.get_mut(1..);
            match &*field {
                b"\\N" => out.value(Value::Null),
                _ => put_value(*kind, unescape(field)?, out),
            }
        }
        match rest {
            None => Ok(()),
            Some(_) => Err(RowError::Malformed),
        }
    }
}

/// Returns the text of a field. Decodes it in place, because it can have a gigabyte.
fn unescape(field: &mut [u8]) -> Result<&str, RowError> {
    let (mut read, mut len) = (0, 0);
    loop {
        let plain = memchr::memchr(b'\\', &field[read..]).unwrap_or(field.len() - read);
        if len < read {
            field.copy_within(read..read + plain, len);
        }
        (read, len) = (read + plain, len + plain);
        field[len] = match field[read..] {
            [] => return std::str::from_utf8(&field[..len]).map_err(|_| RowError::NotUtf8),
            [_, b'\\', ..] => b'\\',
            [_, b'b', ..] => 8,
            [_, b'f', ..] => 12,
            [_, b'n', ..] => b'\n',
            [_, b'r', ..] => b'\r',
            [_, b't', ..] => b'\t',
            [_, b'v', ..] => 11,
            [_, b'x', digit, ..] if digit.is_ascii_hexdigit() => return Err(RowError::NotUtf8),
            _ => return Err(RowError::Malformed),
        };
        (read, len) = (read + 2, len + 1);
    }
}

fn put_value(kind: ColumnKind, text: &str, out: &mut dyn Values) {
    let value = match kind {
        // NaN and infinity are text in JSON.
        ColumnKind::Number if is_json_number(text) => Value::Decimal(text),
        ColumnKind::Boolean if text == "t" => Value::Boolean(true),
        ColumnKind::Boolean if text == "f" => Value::Boolean(false),
        ColumnKind::Json if serde_json::from_str::<IgnoredAny>(text).is_ok() => Value::Json(text),
        ColumnKind::Timestamp => return put_timestamp(text, out),
        _ => Value::Text(text),
    };
    out.value(value);
}

/// Writes a timestamp as in ISO 8601. Infinity and years before 1 stay as PostgreSQL writes them.
fn put_timestamp(text: &str, out: &mut dyn Values) {
    /// Length of the longest timestamp: `294276-12-31 23:59:59.999999+00`.
    const LEN_MAX: usize = 31;
    let mut buffer = [0; LEN_MAX + 3];
    let is_iso = text.len() <= LEN_MAX && text.is_ascii() && !text.ends_with("BC");
    let Some((date, time)) = text.split_once(' ').filter(|_| is_iso) else {
        return out.value(Value::Text(text));
    };
    // Exports use the time zone UTC.
    let minutes = if time.ends_with("+00") { ":00" } else { "" };
    let mut len = 0;
    for part in [date, "T", time, minutes] {
        buffer[len..len + part.len()].copy_from_slice(part.as_bytes());
        len += part.len();
    }
    let iso = std::str::from_utf8(&buffer[..len]).expect("it is ASCII");
    out.value(Value::Text(iso));
}

fn is_json_number(text: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let text = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = match text.split_once('e') {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (text, None),
    };
    let (whole, fraction) = match mantissa.split_once('.') {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (mantissa, None),
    };
    is_digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && fraction.is_none_or(is_digits)
        && exponent.is_none_or(|text| is_digits(text.strip_prefix(['+', '-']).unwrap_or(text)))
}

#[cfg(test)]
mod tests {
    use protocol::manifest::{Column, StreamKind, TableKeys};
    use snapshot::target::TableFormat;

    use super::*;
    use crate::plain::{
        rows::{RowWriter, TextRows},
        tally::Tally,
    };

    fn decoded(types: &[&str], row: &str) -> Result<String, RowError> {
        let column = |native_type: &&str| Column {
            name: "c".into(),
            native_type: (*native_type).into(),
            ..Column::default()
        };
        let table = StreamMeta {
            source: 0,
            kind: StreamKind::Table,
            name: "t".into(),
            head: 0,
            tail: 0,
            bytes: 0,
            rows: Some(1),
            columns: types.iter().map(column).collect(),
            keys: TableKeys::default(),
            content: String::new(),
        };
        let (mut text, mut formulas) = (Vec::new(), Tally::default());
        let mut out = TextRows::new(&table, TableFormat::Jsonl, &mut text, &mut formulas);
        out.begin_row();
        CopyRows::new(&table).decode(format!("{row}\n").as_bytes().to_vec().as_mut(), &mut out)?;
        out.end_row()
            .and_then(|()| out.end_table())
            .expect("writes");
        let text = String::from_utf8(text).expect("text");
        Ok(text.replace("\"c\":", "").trim_end().to_owned())
    }

    #[test]
    fn decodes_values_by_type() {
        for (native_type, value, expected) in [
            ("integer", "-7", "-7"),
            (
                "numeric(40,2)",
                "1234567890123456789012345678901234567.10",
                "1234567890123456789012345678901234567.10",
            ),
            ("numeric", "NaN", "\"NaN\""),
            ("double precision", "1e+100", "1e+100"),
            ("double precision", "-Infinity", "\"-Infinity\""),
            ("integer[]", "{1,NULL}", "\"{1,NULL}\""),
            ("boolean", "t", "true"),
            ("jsonb", "{\"a\": [1.50]}", "{\"a\": [1.50]}"),
            ("json", "{\\n\"a\\\\nb\": 1}", "{ \"a\\nb\": 1}"),
            ("json", "1}", "\"1}\""),
            ("text", "\\N", "null"),
            ("text", "", "\"\""),
            (
                "text",
                "a\\tb\\\\N\\r\\b\\f\\v\u{1F600}",
                "\"a\\tb\\\\N\\r\\b\\f\\u000b\u{1F600}\"",
            ),
            ("bytea", "\\\\x00ff", "\"\\\\x00ff\""),
            ("date", "0044-03-15 BC", "\"0044-03-15 BC\""),
            (
                "timestamp(3) without time zone",
                "2024-02-29 03:04:05.6",
                "\"2024-02-29T03:04:05.6\"",
            ),
            (
                "timestamp with time zone",
                "294276-12-31 23:59:59.999999+00",
                "\"294276-12-31T23:59:59.999999+00:00\"",
            ),
            (
                "timestamp with time zone",
                "0044-03-15 00:00:00+00 BC",
                "\"0044-03-15 00:00:00+00 BC\"",
            ),
            ("timestamp with time zone", "infinity", "\"infinity\""),
        ] {
            let row = decoded(&[native_type], value);
            assert_eq!(row, Ok(format!("{{{expected}}}")), "{native_type} {value}");
        }
        let row = decoded(&["text", "text", "text"], "\\N\t\t\\\\");
        assert_eq!(row.as_deref(), Ok(r#"{null,"","\\"}"#));
        assert_eq!(decoded(&[], "").as_deref(), Ok("{}"));
    }

    #[test]
    fn rejects_other_rows() {
        let malformed = |types: &[&str], row| {
            assert_eq!(decoded(types, row), Err(RowError::Malformed), "{row:?}");
        };
        for row in ["a\tb", "a\\", "a\\x", "\\Na", "a\\N", "\\."] {
            malformed(&["text"], row);
        }
        malformed(&["text", "text"], "a");
        malformed(&[], "a");
    }
}
