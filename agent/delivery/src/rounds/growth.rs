//! Reads the new part of a tenant's log while its home is cached, so that the seal of a round need not fetch the home again.

use std::{
    collections::{BTreeMap, HashMap},
    path::{Path, PathBuf},
};

use protocol::log::tree::Hash;
use serde::{Deserialize, Serialize};
use tlog::excerpt;

use super::{RoundLog, collect::origin, reading};
use crate::{
    DeliveryError,
    format::round::{Fact, Label, LeafOutcome},
    roster::Tenant,
};

/// Maximum number of new entries in a [`Growth`]. The seal reads more from the home.
const ENTRIES_MAX: u64 = 256;

/// Growth of each log, by the path of its home.
pub type Growths = HashMap<PathBuf, Growth>;

/// Facts of a tenant's log between two heads. A seal uses them only if these are still the last leaf and the end of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Growth {
    /// Origin of the log of rounds, on which the label depends.
    rounds: String,
    pub(super) origin: String,
    pub(super) label: Label,
    /// Size and root of the last leaf, if there is one.
    pub(super) base: Option<(u64, Hash)>,
    pub(super) head: (u64, Hash),
    pub(super) facts: Vec<Fact>,
    /// False if the log is known to name no other log of rounds.
    pub(super) may_name_former: bool,
}

/// Sizes and roots in the leaves of the newest round.
pub struct Baseline {
    rounds: String,
    heads: BTreeMap<Label, (u64, Hash)>,
}

impl Baseline {
    pub fn read(log: &RoundLog) -> Result<Self, DeliveryError> {
        let leaves = log.leaves()?.by_label.into_iter();
        Ok(Self {
            rounds: log.origin().to_owned(),
            heads: leaves
                .filter(|(_, leaf)| leaf.outcome != LeafOutcome::Removed)
                .map(|(label, leaf)| (label, (leaf.size, leaf.root)))
                .collect(),
        })
    }

    /// Returns `None` if the seal must read the log itself, as after an error, or if the log does not continue its leaf.
    #[must_use]
    pub fn growth(&self, home: &Path) -> Option<Growth> {
        let log = tlog::open_own(home).ok()??;
        let head = log.head();
        let label = reading::label(&self.rounds, &log).ok()?;
        let base = self.heads.get(&label).copied();
        let from = match base {
            Some((size, root)) => excerpt::contains(&log, size, &root).ok()?.then_some(size)?,
            None => 0,
        };
        if head.size - from > ENTRIES_MAX {
            return None;
        }
        Some(Growth {
            rounds: self.rounds.clone(),
            origin: origin(&head.note).to_owned(),
            label,
            base,
            head: (head.size, head.root),
            facts: reading::facts(&log, from..head.size).ok()?,
            may_name_former: base.is_some()
                || reading::joined(&log)
                    .ok()?
                    .iter()
                    .any(|one| *one != self.rounds),
        })
    }
}

/// Returns the growth of a tenant, if it is for this log of rounds, and ends at the checkpoint in the roster.
pub(super) fn find<'a>(growths: &'a Growths, rounds: &str, tenant: &Tenant) -> Option<&'a Growth> {
    let known = tenant.checkpoint.as_ref()?;
    let growth = growths.get(&tenant.path)?;
    (growth.rounds == rounds && growth.head == (known.size, known.root)).then_some(growth)
}
