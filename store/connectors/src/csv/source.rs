//! Exports a CSV file.

use std::{
    io::{self, BufWriter, Write},
    path::Path,
};

use protocol::{
    dialect::Dialect,
    manifest::{Column, Engine, SourceMeta},
};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, Stopped, StreamWriter},
};
use tables::csv::{CsvError, CsvOptions, Doubt, Finding, Findings, Reader};

use crate::{SourceOptions, table_file::TableFile};

/// Number of bytes to collect before writing.
const FLUSH_LEN: usize = 64 << 10;

/// CSV file to export.
#[derive(Debug)]
pub(super) struct CsvSource {
    file: TableFile,
    options: CsvOptions,
    findings: Findings,
}

impl CsvSource {
    pub(super) fn open(
        path: &Path,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Self, SourceError> {
        Ok(Self {
            file: TableFile::open(path, index, Engine::CSV)?,
            options: options.csv,
            findings: options.csv_findings.clone(),
        })
    }

    /// As the names of the columns, a row would be missing from each restore, and no rule could mask it.
    fn refuse_row_as_header(&self, finding: &Finding) -> Result<(), SourceError> {
        let mut doubts = finding.doubts.iter();
        match doubts.find(|doubt| matches!(doubt, Doubt::HeaderIsData { .. })) {
            Some(doubt) => Err(SourceError::Dialect {
                path: self.file.path().to_owned(),
                problem: doubt.to_string(),
                hint: "pass `--no-header` if the line is a row, and otherwise `--header`".into(),
            }),
            None => Ok(()),
        }
    }

    fn failed(&self, error: CsvError) -> SourceError {
        let problem = error.to_string();
        match error {
            CsvError::Io(cause) => self.file.unreadable(cause),
            CsvError::Malformed { hint: None, .. } => self.file.malformed(&problem),
            CsvError::Malformed {
                hint: Some(hint), ..
            }
            | CsvError::Unreadable { hint, .. } => {
                let path = self.file.path().to_owned();
                SourceError::Dialect {
                    path,
                    problem,
                    hint,
                }
            }
        }
    }
}

impl Source for CsvSource {
    fn size_hint(&self) -> Option<u64> {
        self.file.size_hint()
    }

    fn identity(&self) -> Vec<u8> {
        self.file.identity()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let failed = |error| self.failed(error);
        let mut reader = Reader::open(self.file.reader()?, self.options).map_err(failed)?;
        self.refuse_row_as_header(&reader.finding())?;
        let columns = reader.names().iter().map(|name| Column {
            name: name.clone(),
            native_type: "text".to_owned(),
            ..Column::default()
        });
        let mut stream = output.stream(self.file.stream(columns.collect()));
        let prefixes: Vec<String> = (reader.names().iter().enumerate())
            .map(|(index, name)| {
                let name = serde_json::Value::from(name.as_str());
                format!("{}{name}:", if index == 0 { '{' } else { ',' })
            })
            .collect();
        let mut out = Vec::new();
        while reader.next_row().map_err(failed)? {
            for (prefix, value) in prefixes.iter().zip(reader.values()) {
                out.extend_from_slice(prefix.as_bytes());
                put_value(&mut out, &mut stream, value)?;
            }
            out.extend_from_slice(b"}\n");
        }
        stream.write(&out)?;
        stream.finish(b"")?;
        let finding = reader.finding();
        let dialect = Some(finding.dialect.clone()).filter(|found| *found != Dialect::default());
        self.findings.set(self.file.path(), finding);
        Ok(SourceMeta {
            dialect,
            ..self.file.meta()
        })
    }
}

/// Appends a value as JSON to `out`, and empties `out` into the stream when it is full.
fn put_value(
    out: &mut Vec<u8>,
    stream: &mut StreamWriter<'_>,
    value: Option<&str>,
) -> Result<(), Stopped> {
    match value {
        None => out.extend_from_slice(b"null"),
        // A long value goes to the stream in parts, so that it is in memory only once.
        Some(text) if text.len() > FLUSH_LEN => {
            stream.write(&std::mem::take(out))?;
            let mut parts = BufWriter::with_capacity(FLUSH_LEN, Parts(&mut *stream));
            serde_json::to_writer(&mut parts, text).map_err(|_| Stopped)?;
            parts.flush().map_err(|_| Stopped)?;
        }
        Some(text) => serde_json::to_writer(&mut *out, text).expect("a vector takes all text"),
    }
    if out.len() >= FLUSH_LEN {
        stream.write(out)?;
        out.clear();
    }
    Ok(())
}

/// Stream that takes at most [`FLUSH_LEN`] bytes at once. It fails only if the export has stopped.
struct Parts<'a, 'b>(&'a mut StreamWriter<'b>);

impl Write for Parts<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = &bytes[..bytes.len().min(FLUSH_LEN)];
        self.0.write(part).map_err(io::Error::other)?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
