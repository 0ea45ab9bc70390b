//! Judges the header of a CSV file from its table, which can also be in a snapshot.

use std::ops::ControlFlow;

use protocol::manifest::Engine;
use snapshot::source::SourceError;
use tables::{
    csv::{HeaderVerdict, put_csv},
    database::{Database, Scan},
};

/// Number of rows that are compared with the header.
const ROWS_MAX: u64 = 200;
/// Number of bytes of rows after which no further row is taken.
const SAMPLE_LEN: usize = 1 << 20;

/// Compares the names of the columns with the first rows.
///
/// # Errors
/// The rows cannot be read.
pub fn judge_header(database: &mut dyn Database) -> Result<HeaderVerdict, SourceError> {
    let description = database.description();
    let has_header = (description.source.dialect.as_ref()).is_none_or(|dialect| dialect.header);
    let (true, [table]) = (
        description.source.engine == Engine::CSV && has_header,
        &description.tables[..],
    ) else {
        return Ok(HeaderVerdict::Names);
    };
    let names: Vec<String> = table
        .columns
        .iter()
        .map(|column| column.name.clone())
        .collect();
    let mut csv = Vec::new();
    put_line(&mut csv, names.iter().map(|name| Some(name.as_str())));
    let scan = Scan {
        limit: Some(ROWS_MAX),
        ..Scan::all(0)
    };
    let mut rows = 0;
    database.read_rows(scan, &mut |line| {
        rows += 1;
        if rows > ROWS_MAX || csv.len() + line.len() > SAMPLE_LEN {
            return ControlFlow::Break(());
        }
        let row: serde_json::Value = serde_json::from_slice(line).unwrap_or_default();
        put_line(&mut csv, names.iter().map(|name| row[name].as_str()));
        ControlFlow::Continue(())
    })?;
    let text = String::from_utf8_lossy(&csv);
    Ok(HeaderVerdict::of(&text))
}

fn put_line<'a>(csv: &mut Vec<u8>, values: impl Iterator<Item = Option<&'a str>>) {
    for (index, value) in values.enumerate() {
        if index > 0 {
            csv.push(b',');
        }
        value.into_iter().for_each(|text| put_csv(csv, text));
    }
    csv.push(b'\n');
}
