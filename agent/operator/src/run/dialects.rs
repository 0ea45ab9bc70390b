//! Warns if a plan reads a CSV file in another dialect than in its last run.

use std::{collections::BTreeMap, fs, path::Path};

use common::{Error, Session, export::describe_dialect, text::Printable};
use protocol::dialect::Dialect;
use snapshot::disk::durable_file;
use tables::csv::{Finding, Findings};

/// Compares the dialects of an export with those in the file `record`, and then puts them there.
pub(super) fn compare(session: &Session, record: &Path, findings: &Findings) -> Result<(), Error> {
    // Without a readable record, there is nothing to compare with.
    let last = fs::read(record)
        .ok()
        .and_then(|json| serde_json::from_slice(&json).ok());
    let last: BTreeMap<String, Known> = last.unwrap_or_default();
    let mut now = BTreeMap::new();
    for (path, finding) in findings.all() {
        let path = path.display().to_string();
        let before = last.get(&path);
        let known = Known::of(finding, before);
        if let Some(before) = before.filter(|before| known.differs_from(before)) {
            session.caution("changed-dialect", format!(
                "{} has another dialect than in the last run: now {}; before {}. Check its columns with `souverain dump`",
                Printable(&path),
                describe_dialect(&known.dialect),
                describe_dialect(&before.dialect)
            ))?;
        }
        now.insert(path, known);
    }
    if now == last {
        return Ok(());
    }
    let json = serde_json::to_vec(&now).expect("plain structures serialize");
    durable_file::replace(record, &json).map_err(|cause| {
        Error::failed(format!("cannot write {}", record.display())).with_cause(&cause)
    })
}

/// Parts of a dialect that do not change with the rows.
#[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
struct Known {
    dialect: Dialect,
    /// True until a run has seen a byte beyond ASCII.
    is_ascii: bool,
}

impl Known {
    fn of(finding: Finding, before: Option<&Self>) -> Self {
        let found = finding.dialect;
        // A night without accents says nothing about the encoding.
        let before = before.filter(|_| finding.is_ascii);
        Self {
            is_ascii: before.map_or(finding.is_ascii, |before| before.is_ascii),
            dialect: Dialect {
                encoding: before.map_or(found.encoding, |before| before.dialect.encoding.clone()),
                // The record is not encrypted, so it keeps only their number.
                skipped: vec![String::new(); found.skipped.len()],
                empty_lines: 0,
                empty_rows: 0,
                empty_columns: 0,
                short_rows: 0,
                ..found
            },
        }
    }

    fn differs_from(&self, before: &Self) -> bool {
        let mut expected = before.dialect.clone();
        // The first accent does not change a file of ASCII, unless it has become UTF-16.
        if before.is_ascii && !self.dialect.encoding.starts_with("utf-16") {
            expected.encoding.clone_from(&self.dialect.encoding);
        }
        self.dialect != expected
    }
}
