//! Finds the work that a holder needs.

use std::{collections::BTreeSet, path::Path};

use cid::Cid;
use jiff::{SignedDuration, Timestamp};
use snapshot::{
    catalog::{self, ListedSnapshot, recovered::is_own},
    clock,
    retention::Rules,
};
use store::Store;

use super::{CopyError, Records, Settings};

/// A check that is further away than this was planned while the clock was wrong.
const CHECK_DELAY_MAX: SignedDuration = SignedDuration::from_hours(48);
/// A clock that is this far ahead of both a minimum time and the last export may be wrong.
const CLOCK_LEAD_MAX: SignedDuration = SignedDuration::from_hours(366 * 24);

/// Work that a holder needs now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Due {
    /// Snapshots to copy, the newest first.
    pub copies: Vec<Cid>,
    /// Forgotten snapshots whose minimum time is over.
    pub releases: Vec<Cid>,
    /// Number of further forgotten snapshots whose minimum time is over only if the clock is right.
    pub withheld: usize,
    /// Listed snapshots whose copies count as complete.
    pub complete: Vec<Cid>,
    pub needs_check: bool,
}

impl Due {
    pub fn find(home: &Path, settings: &Settings) -> Result<Self, CopyError> {
        let records = Records::read(home, &settings.name)?;
        let store = Store::open_read(home, "copy")?;
        let snapshots = catalog::listed(&store)?;
        let mut due = Self::default();
        for ListedSnapshot { root, record, .. } in snapshots.iter().rev() {
            match records.get(root) {
                Some(copy) if copy.since.is_some() && copy.problem.is_none() => {
                    due.complete.push(*root)
                }
                Some(_) => due.copies.push(*root),
                // Other snapshots were pulled or imported.
                None if settings.options.gets_every_export && is_own(&store, root, record)? => {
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
        let listed: BTreeSet<&Cid> = snapshots.iter().map(|snapshot| &snapshot.root).collect();
        // `forget` marks a copy before it removes the snapshot from the list.
        let forgotten = records
            .copies()
            .filter(|(root, copy)| copy.is_forgotten && !listed.contains(root));
        let mut forgotten: Vec<_> = forgotten.collect();
        // While its successor has not arrived, the newest complete copy stays, and the newest one of a good snapshot.
        if !due.copies.is_empty() {
            let newest = |only_good: bool| {
                let complete = forgotten.iter().filter(|(_, copy)| copy.since.is_some());
                let chosen = complete.filter(|(_, copy)| !(only_good && copy.was_bad));
                chosen
                    .max_by_key(|(_, copy)| (copy.number, copy.since))
                    .map(|(root, _)| *root)
            };
            let mut staying = vec![newest(false), newest(true)];
            // A copy after the missing one is no successor: it can lack data.
            let missing = snapshots
                .iter()
                .filter(|one| settings.options.gets_every_export && due.copies.contains(&one.root));
            staying.extend(missing.map(|one| {
                let earlier = (forgotten.iter())
                    .filter(|(_, copy)| copy.since.is_some() && copy.number < one.number());
                earlier
                    .max_by_key(|(_, copy)| copy.number)
                    .map(|(root, _)| *root)
            }));
            forgotten.retain(|(root, _)| !staying.contains(&Some(*root)));
        }
        forgotten.sort_by_key(|(_, copy)| copy.since);
        forgotten.retain(|(_, copy)| copy.kept_until <= Some(now));
        let over = forgotten.len();
        if forgotten.iter().any(|(_, copy)| copy.kept_until.is_some()) {
            let is_certain = certainly_past(&snapshots, now);
            forgotten.retain(|(_, copy)| copy.kept_until.is_none_or(&is_certain));
        }
        due.withheld = over - forgotten.len();
        due.releases = forgotten.into_iter().map(|(root, _)| root).collect();
        Ok(due)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.copies.is_empty() && self.releases.is_empty() && !self.needs_check
    }
}

/// Returns a test for times before `now`: true unless the dates of the exports suggest that the clock is wrong.
fn certainly_past(
    snapshots: &[ListedSnapshot],
    now: Timestamp,
) -> impl Fn(Timestamp) -> bool + use<> {
    let is_doubted = !Rules::default().doubts(snapshots, now).is_empty();
    let last = snapshots
        .iter()
        .rfind(|snapshot| snapshot.record.epoch > 0)
        .and_then(ListedSnapshot::created);
    let is_far = move |time: Timestamp| now.duration_since(time) > CLOCK_LEAD_MAX;
    move |time| !(is_doubted || is_far(time) && last.is_some_and(is_far))
}
