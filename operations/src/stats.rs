//! Measures the space that the snapshots of the home take.

use crate::{Error, Session, prune::other_roots, text::SourceLabels};

pub use snapshot::prune::stats::{SnapshotStats, Stats};

#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    pub stats: Stats,
    pub labels: SourceLabels,
}

/// Warns about each snapshot whose size is incomplete.
pub fn run(session: &Session) -> Result<Report, Error> {
    let store = session.open_store_to_read("stats")?;
    let stats = snapshot::prune::stats::stats(&store, &other_roots)?;
    for (root, directory) in &stats.incomplete {
        let text = format!(
            "the directory {directory} of the snapshot {root} is missing or damaged, so the sizes are incomplete; repair it \
             with `souverain pull {root}` or `souverain car import FILE`"
        );
        session.warn("incomplete-sizes", text)?;
    }
    let labels = SourceLabels::read(&store)?;
    Ok(Report { stats, labels })
}
