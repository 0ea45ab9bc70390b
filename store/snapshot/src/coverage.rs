//! Counts what an export contains, and what it left out with a warning. The counts contain no names.

use std::collections::BTreeSet;

use protocol::manifest::{SourceMeta, Stream, StreamKind, WarningKind};
use serde::{Deserialize, Serialize};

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
                coverage.count(warning.kind);
            }
        }
        coverage
    }

    /// Returns the share of the source that was left out, from 0 to 1.
    #[must_use]
    pub fn share_left_out(&self) -> f64 {
        self.left_out as f64 / self.items.saturating_add(self.left_out).max(1) as f64
    }

    fn count(&mut self, kind: WarningKind) {
        match kind {
            // A tree only counts its last warnings. Assume the worst of them.
            WarningKind::More(count) => self.left_out = self.left_out.saturating_add(count),
            _ if kind.is_about_data() => self.left_out = self.left_out.saturating_add(1),
            _ if kind.is_about_access() => self.access_warnings += 1,
            _ => self.other_warnings += 1,
        }
    }
}
