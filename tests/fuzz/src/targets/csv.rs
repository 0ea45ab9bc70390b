//! CSV: any bytes are read or refused, and a table that was read is the same when it is written as plain CSV.

use tables::csv::{CsvOptions, Reader};

type Table = Vec<Vec<Option<String>>>;

pub(crate) fn run(bytes: &[u8]) {
    let named = CsvOptions { skip_lines: Some(1), header: Some(false), trim: true, ..CsvOptions::default() };
    for options in [CsvOptions::default(), named] {
        let Some(table) = read(bytes, options) else {
            continue;
        };
        let mut text = String::from('\u{feff}');
        for row in &table {
            let value = |value: &Option<String>| match value {
                Some(text) => format!("\"{}\"", text.replace('"', "\"\"")),
                None => String::new(),
            };
            let values: Vec<String> = row.iter().map(value).collect();
            text.push_str(&values.join(","));
            text.push('\n');
        }
        // Such a name would declare a separator.
        if !text.to_ascii_lowercase().starts_with("\u{feff}\"sep=") {
            assert_eq!(read(text.as_bytes(), CsvOptions::as_recorded(None)), Some(table));
        }
    }
}

/// Returns the names of the columns, followed by the rows.
fn read(bytes: &[u8], options: CsvOptions) -> Option<Table> {
    let mut reader = Reader::open(bytes, options).ok()?;
    let mut table = vec![reader.names().iter().cloned().map(Some).collect()];
    while reader.next_row().ok()? {
        table.push(reader.values().map(|value| value.map(str::to_owned)).collect());
    }
    Some(table)
}
