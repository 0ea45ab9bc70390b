//! Writes long values in parts, because their encoded form can be six times as long.

use std::io::{self, Write};

use data_encoding::HEXLOWER;

use super::encode::Value;

/// Number of bytes of a value that are encoded at once.
pub(super) const PART_LEN: usize = 64 << 10;

/// Returns true if a value has more than one part.
pub(super) fn is_long(value: Value<'_>) -> bool {
    match value {
        Value::Text(text) | Value::Decimal(text) | Value::Json(text) => text.len() > PART_LEN,
        Value::Binary(bytes) => bytes.len() > PART_LEN,
        _ => false,
    }
}

/// Writes a long value in the same form as the [encoder](super::encode::RowEncoder).
pub(super) fn write(value: Value<'_>, is_csv: bool, out: &mut dyn Write) -> io::Result<()> {
    let mut out = io::BufWriter::with_capacity(PART_LEN, out);
    match value {
        Value::Decimal(number) => out.write_all(number.as_bytes())?,
        Value::Text(text) | Value::Json(text) if is_csv => write_csv(text.as_bytes(), &mut out)?,
        Value::Text(text) => serde_json::to_writer(&mut out, text)?,
        Value::Json(json) => {
            for (index, line) in json.split(['\n', '\r']).enumerate() {
                out.write_all(if index == 0 { b"" } else { b" " })?;
                out.write_all(line.as_bytes())?;
            }
        }
        Value::Binary(bytes) => {
            out.write_all(if is_csv { b"\\x" } else { b"\"\\\\x" })?;
            for part in bytes.chunks(PART_LEN) {
                out.write_all(HEXLOWER.encode(part).as_bytes())?;
            }
            out.write_all(if is_csv { b"" } else { b"\"" })?;
        }
        _ => unreachable!("`is_long` is false for other values"),
    }
    out.flush()
}

fn write_csv(text: &[u8], out: &mut impl Write) -> io::Result<()> {
    if memchr::memchr3(b',', b'"', b'\n', text).is_none() && memchr::memchr(b'\r', text).is_none() {
        return out.write_all(text);
    }
    out.write_all(b"\"")?;
    for part in text.split_inclusive(|byte| *byte == b'"') {
        out.write_all(part)?;
        if part.ends_with(b"\"") {
            out.write_all(b"\"")?;
        }
    }
    out.write_all(b"\"")
}

#[cfg(test)]
mod tests {
    use snapshot::target::TableFormat;

    use super::*;
    use crate::plain::encode::RowEncoder;

    #[test]
    fn writes_the_same_bytes_as_the_encoder() {
        let (plain, special) = (
            "7".repeat(PART_LEN + 1),
            "é\"\u{1},\r\n".repeat(PART_LEN / 3),
        );
        let values = [
            Value::Decimal(&plain),
            Value::Text(&plain),
            Value::Text(&special),
            Value::Json(&special),
            Value::Binary(special.as_bytes()),
        ];
        for format in [TableFormat::Csv, TableFormat::Jsonl] {
            for value in values {
                let mut encoder = RowEncoder::new(format, ["a"].into_iter());
                encoder.value(value);
                let mut in_parts = RowEncoder::new(format, ["a"].into_iter());
                in_parts.begin_value();
                write(value, format == TableFormat::Csv, in_parts.output()).expect("writes");
                assert!(is_long(value) && encoder.output() == in_parts.output());
            }
        }
    }
}
