//! Judges the header of a CSV file that is already in a snapshot.

use std::ops::ControlFlow;

use protocol::manifest::Engine;
use snapshot::source::SourceError;

use super::{CsvOptions, Doubt, Reader};
use crate::{
    database::{Database, Scan},
    plain::put_csv,
};

/// Number of rows that are compared with the header.
const ROWS_MAX: u64 = 200;
/// Number of bytes of rows after which no further row is taken.
const SAMPLE_LEN: usize = 1 << 20;

/// Returns the doubts about the names of the columns, if the database comes from a CSV file with a header.
///
/// # Errors
/// The rows cannot be read.
pub fn header_doubts(database: &mut dyn Database) -> Result<Vec<Doubt>, SourceError> {
    let description = database.description();
    let has_header = (description.source.dialect.as_ref()).is_none_or(|dialect| dialect.header);
    let (true, [table]) = (
        description.source.engine == Engine::CSV && has_header,
        &description.tables[..],
    ) else {
        return Ok(Vec::new());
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
    let options = CsvOptions {
        header: None,
        ..CsvOptions::as_recorded(None)
    };
    Ok(Reader::open(&*csv, options).map_or(Vec::new(), |reader| reader.finding().doubts))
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
