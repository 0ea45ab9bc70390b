//! Finds the work that a holder needs.

use std::{collections::BTreeSet, path::Path};

use cid::Cid;
use jiff::SignedDuration;
use snapshot::{catalog, clock};
use store::Store;

use super::{CopyError, Records, Settings};
use crate::recovery::is_own;

/// A check that is further away than this was planned while the clock was wrong.
const CHECK_DELAY_MAX: SignedDuration = SignedDuration::from_hours(48);

/// Work that a holder needs now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Due {
    /// Snapshots to copy, the newest first.
    pub copies: Vec<Cid>,
    /// Forgotten snapshots whose minimum time is over.
    pub releases: Vec<Cid>,
    /// Listed snapshots whose copies count as complete.
    pub complete: Vec<Cid>,
    pub needs_check: bool,
}

impl Due {
    pub fn find(home: &Path, settings: &Settings) -> Result<Self, CopyError> {
        let records = Records::read(home, &settings.name)?;
        let store = Store::open_read(home, "copy")?;
        let snapshots = catalog::snapshots(&store)?;
        let mut due = Self::default();
        for (root, snapshot) in snapshots.iter().rev() {
            match records.get(root) {
                Some(copy) if copy.since.is_some() && copy.problem.is_none() => {
                    due.complete.push(*root)
                }
                Some(_) => due.copies.push(*root),
                // Other snapshots were pulled or imported.
                None if settings.options.gets_every_export && is_own(&store, root, snapshot)? => {
                    due.copies.push(*root)
                }
                None => {}
            }
        }
        let now = clock::now();
        let is_planned = records
            .next_check
            .is_some_and(|time| now < time && time.duration_since(now) < CHECK_DELAY_MAX);
        due.needs_check = !is_planned && (!due.complete.is_empty() || records.problem.is_some());
        let listed: BTreeSet<&Cid> = snapshots.iter().map(|(root, _)| root).collect();
        // `forget` marks a copy before it removes the snapshot from the list.
        let forgotten = records
            .copies()
            .filter(|(root, copy)| copy.is_forgotten && !listed.contains(root));
        let mut forgotten: Vec<_> = forgotten.collect();
        forgotten.sort_by_key(|(_, copy)| copy.since);
        // While its successor has not arrived, the newest complete copy stays.
        if !due.copies.is_empty()
            && forgotten
                .last()
                .is_some_and(|(_, copy)| copy.since.is_some())
        {
            forgotten.pop();
        }
        forgotten.retain(|(_, copy)| copy.kept_until <= Some(now));
        due.releases = forgotten.into_iter().map(|(root, _)| root).collect();
        Ok(due)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.copies.is_empty() && self.releases.is_empty() && !self.needs_check
    }
}
