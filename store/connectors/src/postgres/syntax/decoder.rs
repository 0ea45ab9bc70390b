//! Decodes rows in the text format of PostgreSQL's COPY.

use serde::de::IgnoredAny;
use tables::{
    rows::{
        TypedRows,
        decode::{RowError, Values},
        tab_separated::{escaped, split_at_tabs},
    },
    values::{Decimal, Value},
};

use super::cells::Kind;

/// Maximum length of a row that is split before it is checked. Its positions can take 16 times as much memory.
const SPLIT_LEN_MAX: usize = 64 << 10;

pub(super) fn read_row(
    table: &mut TypedRows,
    line: &mut [u8],
    out: &mut dyn Values,
) -> Result<(), RowError> {
    let [row @ .., b'\n'] = line else {
        return Err(RowError::Malformed);
    };
    if let Some(text) = split_unescaped(table, row) {
        for (domain, field) in table.types.iter().zip(&table.fields) {
            match &text[field.clone()] {
                "\\N" => out.value(Value::Null),
                field => put_value(Kind::of(domain), field, &mut table.buffers.text, out),
            }
        }
        return Ok(());
    }
    let mut rest = Some(row).filter(|row| !row.is_empty() || !table.types.is_empty());
    for domain in &table.types {
        let row = rest.ok_or(RowError::Malformed)?;
        let len = memchr::memchr(b'\t', row).unwrap_or(row.len());
        let (field, after) = row.split_at_mut(len);
        rest = after.get_mut(1..);
        match &*field {
            b"\\N" => out.value(Value::Null),
            _ => put_value(
                Kind::of(domain),
                unescape(field)?,
                &mut table.buffers.text,
                out,
            ),
        }
    }
    match rest {
        None => Ok(()),
        Some(_) => Err(RowError::Malformed),
    }
}

/// Finds the fields of a well-formed row whose only escapes are NULL. One check of the row is faster than one of each field.
fn split_unescaped<'a>(table: &mut TypedRows, row: &'a [u8]) -> Option<&'a str> {
    if row.len() > SPLIT_LEN_MAX {
        return None;
    }
    let is_null = |at: usize| {
        matches!(row[..at], [] | [.., b'\t']) && matches!(row[at + 1..], [b'N'] | [b'N', b'\t', ..])
    };
    memchr::memchr_iter(b'\\', row).all(is_null).then_some(())?;
    table.fields.clear();
    split_at_tabs(row, &mut table.fields);
    str::from_utf8(row)
        .ok()
        .filter(|_| table.fields.len() == table.types.len())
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
            [_, b'x', digit, ..] if digit.is_ascii_hexdigit() => return Err(RowError::NotUtf8),
            [_, letter, ..] => escaped(letter).ok_or(RowError::Malformed)?,
            [_] => return Err(RowError::Malformed),
        };
        (read, len) = (read + 2, len + 1);
    }
}

#[inline(always)]
fn put_value(kind: Kind, text: &str, buffer: &mut String, out: &mut dyn Values) {
    let value = match kind {
        // NaN and infinity are text in JSON.
        Kind::Integer | Kind::Numeric { .. } | Kind::Float { .. }
            if Decimal::is_valid(text.as_bytes()) =>
        {
            Value::Decimal(text)
        }
        Kind::Boolean if text == "t" => Value::Boolean(true),
        Kind::Boolean if text == "f" => Value::Boolean(false),
        Kind::Json(_) if serde_json::from_str::<IgnoredAny>(text).is_ok() => Value::Json(text),
        Kind::Timestamp => Value::Text(iso_timestamp(text, buffer)),
        _ => Value::Text(text),
    };
    out.value(value);
}

/// Returns a timestamp as in ISO 8601. Infinity and years before 1 stay as PostgreSQL writes them.
fn iso_timestamp<'a>(text: &'a str, buffer: &'a mut String) -> &'a str {
    /// Length of the longest timestamp: `294276-12-31 23:59:59.999999+00`.
    const LEN_MAX: usize = 31;
    let is_iso = text.len() <= LEN_MAX && text.is_ascii() && !text.ends_with("BC");
    let Some(space) = text
        .bytes()
        .position(|byte| byte == b' ')
        .filter(|_| is_iso)
    else {
        return text;
    };
    buffer.clear();
    buffer.push_str(&text[..space]);
    buffer.push('T');
    buffer.push_str(&text[space + 1..]);
    // Exports use the time zone UTC.
    if text.ends_with("+00") {
        buffer.push_str(":00");
    }
    buffer
}

#[cfg(test)]
mod tests {
    use protocol::manifest::{Column, StreamKind, StreamMeta, TableKeys};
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
        let mut rows = TypedRows::new(
            super::super::SYNTAX,
            &tables::rows::TableDescription::of(&table),
        );
        read_row(
            &mut rows,
            format!("{row}\n").as_bytes().to_vec().as_mut(),
            &mut out,
        )?;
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
