//! Groups the exports of a home by plan or by source, as `souverain status` does.

use std::collections::BTreeMap;

use cid::Cid;
use protocol::capsule::Mode;
use snapshot::catalog::SourceId;
use store::Store;

use super::{
    Evidence, Plan, quote,
    snapshots::{Readers, Snapshot},
};
use crate::{AuditError, settings::Limit};

/// Exports of the same data.
#[derive(Debug)]
pub(crate) struct Series {
    /// Name of the plan, or argument of `souverain export` for the source.
    pub(crate) name: String,
    pub(crate) max_age: Option<Limit>,
    /// Arguments of the command that exports the data again.
    pub(crate) export: String,
    /// Positions in the list of snapshots, newest first.
    pub(crate) snapshots: Vec<usize>,
    /// `None` for a plan.
    source: Option<SourceId>,
}

impl Series {
    /// Returns true if a snapshot belongs to the series, even if it is forgotten.
    pub(crate) fn contains(&self, root: &Cid, evidence: &Evidence<'_>) -> bool {
        let facts = evidence
            .log
            .exports
            .get(root)
            .and_then(|(_, facts)| facts.as_ref());
        let is_logged = facts.is_some_and(|facts| match &self.source {
            Some(source) => facts.sources.contains(source),
            None => facts.tags.contains(&self.name),
        });
        is_logged
            || self
                .snapshots
                .iter()
                .any(|at| evidence.snapshots[*at].root() == *root)
    }
}

/// In a home with plans, other exports are taken to be single ones, which need no repetition.
pub(super) fn find(
    store: &Store,
    plans: &[Plan],
    snapshots: &[Snapshot],
) -> Result<Vec<Series>, AuditError> {
    let own = || {
        (0..snapshots.len())
            .rev()
            .filter(|at| snapshots[*at].is_own())
    };
    if !plans.is_empty() {
        let series = plans.iter().map(|plan| Series {
            name: plan.name.clone(),
            max_age: plan.max_age,
            source: None,
            export: format!("run {}", quote(&plan.name)),
            snapshots: own()
                .filter(|at| snapshots[*at].listed.record.tags.contains(&plan.name))
                .collect(),
        });
        return Ok(series.collect());
    }
    let mut by_source: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for at in own() {
        let record = &snapshots[at].listed.record;
        for (id, name) in record.source_ids.iter().zip(&record.sources) {
            by_source.entry((id, name)).or_default().push(at);
        }
    }
    let mut series = Vec::new();
    for ((id, name), positions) in by_source {
        let (newest, argument) = (
            &snapshots[positions[0]],
            connectors::source_argument(store, id)?,
        );
        // Without the options of the last export, the command could disclose data that this export kept back.
        let is_whole = newest
            .coverage
            .as_ref()
            .is_some_and(|coverage| !coverage.is_selection);
        let options = if is_whole && newest.readers != Readers::Passphrase {
            ""
        } else {
            " OPTIONS"
        };
        let mode = if newest.listed.record.mode == Mode::Erasable {
            " --mode erasable"
        } else {
            ""
        };
        series.push(Series {
            export: format!(
                "export {}{mode}{options}",
                argument.as_ref().map_or("SOURCE".to_owned(), quote)
            ),
            name: argument.unwrap_or_else(|| name.clone()),
            max_age: None,
            source: Some(id.clone()),
            snapshots: positions,
        });
    }
    series.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(series)
}
