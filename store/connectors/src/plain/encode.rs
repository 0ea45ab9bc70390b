//! Encodes rows as CSV, JSON Lines or JSON.

use data_encoding::HEXLOWER;
use snapshot::target::TableFormat;
use tables::csv::put_csv;

pub(crate) use tables::values::Value;

/// Encoder for the rows of one table. It allocates nothing per row.
#[derive(Debug)]
pub(crate) struct RowEncoder {
    format: TableFormat,
    /// Bytes before the value of each column: the separator, and in JSON the name.
    prefixes: Vec<Vec<u8>>,
    /// Number of values in the current row so far.
    column: usize,
    rows: u64,
    row_start: usize,
    out: Vec<u8>,
}

impl RowEncoder {
    pub(crate) fn new<'a>(format: TableFormat, columns: impl Iterator<Item = &'a str>) -> Self {
        let mut out = Vec::new();
        let mut prefixes = Vec::new();
        for name in columns {
            let is_first = prefixes.is_empty();
            let mut prefix = Vec::new();
            if format == TableFormat::Csv {
                prefix.extend_from_slice(if is_first { b"" } else { b"," });
                out.extend_from_slice(&prefix);
                put_csv(&mut out, name);
            } else {
                prefix.push(if is_first { b'{' } else { b',' });
                put_json(&mut prefix, name);
                prefix.push(b':');
            }
            prefixes.push(prefix);
        }
        match format {
            TableFormat::Csv => out.push(b'\n'),
            TableFormat::Jsonl => {}
            TableFormat::Json => out.push(b'['),
            TableFormat::Xlsx | TableFormat::Parquet => {
                unreachable!("a binary format has its own writer")
            }
        }
        Self {
            format,
            prefixes,
            column: 0,
            rows: 0,
            row_start: 0,
            out,
        }
    }

    /// Begins a row, in which each column must then get a value.
    pub(crate) fn begin_row(&mut self) {
        self.row_start = self.out.len();
        self.column = 0;
        if self.format == TableFormat::Json {
            let separator: &[u8] = if self.rows == 0 { b"\n" } else { b",\n" };
            self.out.extend_from_slice(separator);
        }
    }

    /// Adds the value of the next column.
    pub(crate) fn value(&mut self, value: Value<'_>) {
        self.begin_value();
        match self.format {
            TableFormat::Csv => put_csv_value(&mut self.out, value),
            _ => put_json_value(&mut self.out, value),
        }
    }

    /// Adds the part before the value of the next column.
    pub(super) fn begin_value(&mut self) {
        self.out.extend_from_slice(&self.prefixes[self.column]);
        self.column += 1;
    }

    /// Adds all values of the row as an object in JSON, with names that can differ from the columns.
    pub(crate) fn object(&mut self, object: &str) {
        let members = object.strip_suffix('}').unwrap_or(object);
        self.out.extend_from_slice(members.as_bytes());
        self.column = self.prefixes.len().max(1);
    }

    pub(crate) fn end_row(&mut self) {
        if self.format == TableFormat::Csv {
            self.out.push(b'\n');
        } else {
            if self.column == 0 {
                self.out.push(b'{');
            }
            self.out.push(b'}');
            if self.format == TableFormat::Jsonl {
                self.out.push(b'\n');
            }
        }
        self.rows += 1;
    }

    /// Removes a row that has begun and not ended.
    pub(crate) fn undo_row(&mut self) {
        self.out.truncate(self.row_start);
    }

    /// Ends the table.
    pub(crate) fn finish(&mut self) {
        if self.format == TableFormat::Json {
            self.out.extend_from_slice(b"\n]\n");
        }
    }

    /// Returns the encoded bytes. Clear them after writing them.
    pub(crate) fn output(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }
}

fn put_csv_value(out: &mut Vec<u8>, value: Value<'_>) {
    match value {
        Value::Null => {}
        Value::Text(text) | Value::Json(text) => put_csv(out, text),
        Value::Decimal(number) => out.extend_from_slice(number.as_bytes()),
        _ => value.write_text(out),
    }
}

fn put_json_value(out: &mut Vec<u8>, value: Value<'_>) {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Text(text) => put_json(out, text),
        Value::Decimal(number) => out.extend_from_slice(number.as_bytes()),
        Value::Boolean(value) => out.extend_from_slice(boolean(value)),
        Value::Json(json) => {
            let start = out.len();
            out.extend_from_slice(json.as_bytes());
            // Valid JSON has line breaks only between tokens.
            for byte in &mut out[start..] {
                if matches!(*byte, b'\n' | b'\r') {
                    *byte = b' ';
                }
            }
        }
        Value::Binary(bytes) => {
            out.extend_from_slice(b"\"\\\\x");
            put_hex(out, bytes);
            out.push(b'"');
        }
        Value::Integer(_) => value.write_text(out),
        Value::Float(float) if float.is_finite() => value.write_text(out),
        _ => put_json(out, value.text(&mut Vec::new())),
    }
}

fn boolean(value: bool) -> &'static [u8] {
    if value { b"true" } else { b"false" }
}

fn put_hex(out: &mut Vec<u8>, bytes: &[u8]) {
    let start = out.len();
    out.resize(start + 2 * bytes.len(), 0);
    HEXLOWER.encode_mut(bytes, &mut out[start..]);
}

fn put_json(out: &mut Vec<u8>, text: &str) {
    serde_json::to_writer(out, text).expect("a vector takes all text");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(format: TableFormat, rows: &[[Value<'_>; 2]]) -> String {
        let mut encoder = RowEncoder::new(format, ["a", "b \"c\""].into_iter());
        for row in rows {
            encoder.begin_row();
            row.iter().for_each(|value| encoder.value(*value));
            encoder.end_row();
        }
        encoder.begin_row();
        encoder.value(Value::Null);
        encoder.undo_row();
        encoder.finish();
        String::from_utf8(encoder.output().clone()).expect("text")
    }

    #[test]
    fn keeps_null_text_and_numbers_apart() {
        let rows = [
            [Value::Null, Value::Text("")],
            [Value::Text("a,\"b\"\r\n"), Value::Text("\\.")],
            [Value::Decimal("0.10"), Value::Boolean(true)],
            [Value::Json("{\"a\":\n1}"), Value::Binary(&[0, 255])],
        ];
        assert_eq!(
            encoded(TableFormat::Csv, &rows),
            "a,\"b \"\"c\"\"\"\n,\"\"\n\"a,\"\"b\"\"\r\n\",\"\\.\"\n0.10,true\n\"{\"\"a\"\":\n1}\",\\x00ff\n"
        );
        let objects = [
            r#"{"a":null,"b \"c\"":""}"#,
            r#"{"a":"a,\"b\"\r\n","b \"c\"":"\\."}"#,
            r#"{"a":0.10,"b \"c\"":true}"#,
            r#"{"a":{"a": 1},"b \"c\"":"\\x00ff"}"#,
        ];
        assert_eq!(
            encoded(TableFormat::Jsonl, &rows),
            format!("{}\n", objects.join("\n"))
        );
        assert_eq!(
            encoded(TableFormat::Json, &rows),
            format!("[\n{}\n]\n", objects.join(",\n"))
        );
    }

    #[test]
    fn writes_tables_without_rows_or_columns() {
        assert_eq!(encoded(TableFormat::Json, &[]), "[\n]\n");
        let mut encoder = RowEncoder::new(TableFormat::Jsonl, std::iter::empty());
        encoder.begin_row();
        encoder.end_row();
        assert_eq!(encoder.output(), b"{}\n");
    }
}
