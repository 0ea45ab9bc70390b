//! Rows of untrusted snapshots become as many objects in JSON, and as many rows in CSV.

use std::{
    io::{BufRead, Read},
    ops::Range,
};

use connectors::{json, plain::TableTarget};
use tables::csv;
use protocol::{
    manifest::{Column, Engine, SourceMeta, StreamKind, StreamMeta, TableKeys},
};
use snapshot::target::{Content, ImportOptions, TableFormat, Target};

pub(crate) fn run(bytes: &[u8]) {
    let rows = bytes.iter().filter(|byte| **byte == b'\n').count();
    for (engine, tail) in [
        (Engine::POSTGRES, "\\.\n"),
        (Engine::SQLITE, ""),
        (Engine::named("mysql"), "COMMIT;\n"),
        (Engine::JSONL, ""),
    ] {
        let stream = [bytes, tail.as_bytes()].concat();
        if let Some(text) = written(&engine, rows, &stream, TableFormat::Jsonl) {
            let mut reader = json::Reader::new(&*text, json::Layout::Lines);
            let mut found = 0;
            // PostgreSQL allows names that appear twice in a value of type JSON.
            while let Ok(Some(_)) = reader.next_object() {
                found += 1;
            }
            assert!(found <= rows);
            assert_eq!(text.iter().filter(|byte| **byte == b'\n').count(), rows);
        }
        if let Some(text) = written(&engine, rows, &stream, TableFormat::Csv) {
            let mut reader = csv::Reader::open(&*text, csv::CsvOptions::as_recorded(None)).expect("a header");
            for _ in 0..rows {
                assert!(reader.next_row().expect("valid CSV"));
            }
            assert!(!reader.next_row().expect("valid CSV"));
        }
    }
}

/// Returns the rows in a plain format, or `None` if they are refused.
fn written(engine: &Engine, rows: usize, stream: &[u8], format: TableFormat) -> Option<Vec<u8>> {
    let source = SourceMeta::new(engine.clone(), "s");
    let column = |(name, native_type): (&str, &str)| Column {
        name: name.to_owned(),
        native_type: native_type.to_owned(),
        ..Column::default()
    };
    let mut columns: Vec<Column> = [("a", "integer"), ("b", "json"), ("c", "text")]
        .map(column)
        .into();
    columns.push(Column {
        generated: Some("a".to_owned()),
        ..column(("d", "text"))
    });
    let table = StreamMeta {
        source: 0,
        kind: StreamKind::Table,
        name: "t".to_owned(),
        head: 0,
        tail: 0,
        bytes: stream.len() as u64,
        rows: Some(rows as u64),
        columns,
        keys: TableKeys::default(),
        content: String::new(),
    };
    let mut out = Vec::new();
    let mut target = TableTarget::new(&mut out, "memory", format);
    target.begin(&source, ImportOptions::default()).ok()?;
    target.stream(&table, &mut Memory(stream)).ok()?;
    Some(out)
}

/// Undamaged content of a stream.
struct Memory<'a>(&'a [u8]);

impl Read for Memory<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(buffer)
    }
}

impl BufRead for Memory<'_> {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        Ok(self.0)
    }

    fn consume(&mut self, len: usize) {
        self.0.consume(len);
    }
}

impl Content for Memory<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &[]
    }
}
