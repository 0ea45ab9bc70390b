//! Any file is refused, or read as rows with a value for each column. Numbers are written as JSON writes them.

use bytes::Bytes;
use connectors::plain::ParquetReader;
use tables::values::Value;

/// A few bytes can describe billions of equal rows.
const ROWS_MAX: usize = 10_000;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(mut reader) = ParquetReader::open(Bytes::copy_from_slice(bytes)) else {
        return;
    };
    for _ in 0..ROWS_MAX {
        if !reader.next_row().unwrap_or(false) {
            return;
        }
        for column in 0..reader.names().len() {
            if let Ok(Value::Decimal(number)) = reader.value(column) {
                let is_special = matches!(number, "NaN" | "Infinity" | "-Infinity");
                assert!(is_special || number.parse::<serde_json::Number>().is_ok());
            }
        }
    }
}
