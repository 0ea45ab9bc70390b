//! Counts what an export contains, and what it left out with a warning. The counts contain no names.

use std::collections::BTreeSet;

use protocol::manifest::{SourceMeta, Stream, StreamKind};
use serde::{Deserialize, Serialize};

/// Parts of warnings about owners, privileges and settings of roles.
const ACCESS: [&str; 4] = [
    "`import --grants`",
    "privileges on the database",
    "settings of the database",
    "security labels",
];
/// Parts of warnings about files or rows that are missing or wrong in the snapshot.
const DATA: [&str; 10] = [
    "cannot be read, and is left out",
    "is filled with zeros",
    "vanished before it was read",
    "is in the list of files",
    "while it was read",
    "is a SQLite database with further data",
    "rows of foreign table",
    "rows of unlogged table",
    "large objects",
    "that are not files in",
];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    pub engines: BTreeSet<String>,
    /// Number of exported tables, files and directories.
    pub items: u64,
    /// Number of tables, files and directories that are missing or incomplete.
    pub left_out: u64,
    /// Number of warnings about owners, privileges and roles.
    pub access_warnings: u64,
    pub other_warnings: u64,
    /// True if the user chose or excluded parts of a source.
    pub is_selection: bool,
}

impl Coverage {
    /// Counts everything but the entries of file trees, which a manifest does not contain.
    #[must_use]
    pub fn of(sources: &[SourceMeta], streams: &[Stream]) -> Self {
        let is_table = |stream: &&Stream| stream.meta.kind == StreamKind::Table;
        let mut coverage = Self {
            items: streams.iter().filter(is_table).count() as u64,
            ..Self::default()
        };
        for source in sources {
            coverage.engines.insert(source.engine.to_string());
            coverage.is_selection |= !source.selection.is_everything();
            for warning in &source.warnings {
                coverage.count(warning);
            }
        }
        coverage
    }

    /// Returns the share of the source that was left out, from 0 to 1.
    #[must_use]
    pub fn share_left_out(&self) -> f64 {
        self.left_out as f64 / self.items.saturating_add(self.left_out).max(1) as f64
    }

    /// Returns true if a warning of an export can mean that files or rows are missing or wrong.
    #[must_use]
    pub fn is_about_data(warning: &str) -> bool {
        let mentions = |parts: &[&str]| parts.iter().any(|part| warning.contains(part));
        let is_about_access = !warning.starts_with("./") && mentions(&ACCESS);
        further_warnings(warning).is_some() || (mentions(&DATA) && !is_about_access)
    }

    fn count(&mut self, warning: &str) {
        let mentions = |parts: &[&str]| parts.iter().any(|part| warning.contains(part));
        // A tree only counts its last warnings. Assume the worst of them.
        match further_warnings(warning) {
            Some(count) => self.left_out += count,
            None if !warning.starts_with("./") && mentions(&ACCESS) => self.access_warnings += 1,
            None if mentions(&DATA) => self.left_out += 1,
            None => self.other_warnings += 1,
        }
    }
}

/// Returns the number in a last warning such as `and 7 more`.
pub(crate) fn further_warnings(warning: &str) -> Option<u64> {
    let count = warning.strip_prefix("and ")?.strip_suffix(" more")?;
    count.parse().ok()
}
