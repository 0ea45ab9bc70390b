//! Records of the copies at one holder, in `holders/NAME/copies.json`.

use std::{collections::BTreeMap, path::Path};

use cid::Cid;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::{clock, name::Name};

use super::{
    CopyError,
    settings::{directory, lock_directory, read_json, visit, write_json},
};

const FILE: &str = "copies.json";

/// Copies that a holder has or should get.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Records {
    /// By root CID, as text.
    copies: BTreeMap<String, CopyRecord>,
    /// Failure of the last check as a whole: the holder did not answer.
    pub problem: Option<Problem>,
    /// Random time of the next check.
    pub next_check: Option<Timestamp>,
    /// Hash of the list of erasures that the holder has got last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub erasures: Option<String>,
}

/// Copy of one snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyRecord {
    /// Time when the copy was first wanted.
    pub wanted: Timestamp,
    /// Time when the copy first became complete.
    pub since: Option<Timestamp>,
    /// Time of the last check that the copy passed.
    pub checked: Option<Timestamp>,
    /// Time before which the copy is not released.
    pub kept_until: Option<Timestamp>,
    /// Failure of the last copy or check.
    pub problem: Option<Problem>,
    /// Failure of the last check. It stays after the copy was sent again, until the copy passes a check.
    pub failed_check: Option<Problem>,
    /// True if the home has forgotten the snapshot, so that the copy will be released.
    pub is_forgotten: bool,
    /// True if the forgotten snapshot was damaged or lacked data.
    pub was_bad: bool,
    /// Position of the forgotten snapshot in the order of the exports; 0 if it is unknown.
    pub number: u64,
    /// Index of the log entry that releases the copy.
    pub release: Option<u64>,
    /// True if the holder refused the last release as too early. The next one uses the same log entry.
    pub is_kept: bool,
    /// Path or service of a copy that is at no holder. See [`UnnamedCopies`](super::UnnamedCopies).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// Time of the first failure in a row.
    pub since: Timestamp,
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// The copy is not complete yet.
    Pending,
    /// The snapshot can be restored from the holder alone.
    Copied,
    /// The copy or its check failed.
    Failed,
    /// The copy was complete, but the holder did not answer the last check.
    Unconfirmed,
    /// The holder may delete the copy, or has begun to.
    Released,
}

impl Records {
    pub fn read(home: &Path, name: &Name) -> Result<Self, CopyError> {
        Self::read_in(&directory(home, name))
    }

    pub(super) fn read_in(directory: &Path) -> Result<Self, CopyError> {
        Ok(read_json(&directory.join(FILE))?.unwrap_or_default())
    }

    /// Returns all holders of a home with their records, sorted by name.
    pub fn of_all(home: &Path) -> Result<Vec<(super::Settings, Self)>, CopyError> {
        let _visit = visit(home)?;
        let with_records = |holder: super::Settings| {
            Self::read(home, &holder.name).map(|records| (holder, records))
        };
        super::Settings::list(home)?
            .into_iter()
            .map(with_records)
            .collect()
    }

    /// Changes the records of a holder in one step, also if other processes change them. Durable on return.
    pub fn update<T>(
        home: &Path,
        name: &Name,
        change: impl FnOnce(&mut Self) -> T,
    ) -> Result<T, CopyError> {
        Self::update_in(&directory(home, name), change)
    }

    pub(super) fn update_in<T>(
        directory: &Path,
        change: impl FnOnce(&mut Self) -> T,
    ) -> Result<T, CopyError> {
        let _lock = lock_directory(directory)?;
        let before = Self::read_in(directory)?;
        let mut records = before.clone();
        let result = change(&mut records);
        if records != before {
            write_json(&directory.join(FILE), &records)?;
        }
        Ok(result)
    }

    pub fn copies(&self) -> impl Iterator<Item = (Cid, &CopyRecord)> {
        let copies = self.copies.iter();
        copies.filter_map(|(root, copy)| Some((root.parse().ok()?, copy)))
    }

    #[must_use]
    pub fn get(&self, root: &Cid) -> Option<&CopyRecord> {
        self.copies.get(&root.to_string())
    }

    pub fn get_mut(&mut self, root: &Cid) -> Option<&mut CopyRecord> {
        self.copies.get_mut(&root.to_string())
    }

    /// Notes that the holder should have a copy of a snapshot, and returns its record.
    pub fn want(&mut self, root: &Cid) -> &mut CopyRecord {
        let copy = self
            .copies
            .entry(root.to_string())
            .or_insert_with(|| CopyRecord {
                wanted: clock::now(),
                ..CopyRecord::default()
            });
        (copy.is_forgotten, copy.release, copy.is_kept) = (false, None, false);
        copy
    }

    /// Returns the failed check of a copy that is still wanted, and has not passed one since.
    #[must_use]
    pub fn failed_check(&self) -> Option<&Problem> {
        let mut wanted = self.copies.values().filter(|copy| !copy.is_forgotten);
        wanted.find_map(|copy| copy.failed_check.as_ref())
    }

    /// Notes that the holder has none of its copies any more.
    pub(crate) fn start_again(&mut self) {
        let wanted = self.copies().filter(|(_, copy)| !copy.is_forgotten);
        let wanted: Vec<Cid> = wanted.map(|(root, _)| root).collect();
        *self = Self::default();
        for root in wanted {
            self.want(&root);
        }
    }

    pub fn remove(&mut self, root: &Cid) {
        self.copies.remove(&root.to_string());
    }

    /// Returns the oldest problem of the holder, or of a copy that is still wanted.
    #[must_use]
    pub fn first_problem(&self) -> Option<&Problem> {
        let wanted = self.copies.values().filter(|copy| !copy.is_forgotten);
        let problems = wanted.flat_map(|copy| &copy.problem).chain(&self.problem);
        problems.min_by_key(|problem| problem.since)
    }

    #[must_use]
    pub fn state(&self, copy: &CopyRecord) -> CopyState {
        match (&copy.problem, copy.since, &self.problem) {
            _ if copy.release.is_some() && !copy.is_kept => CopyState::Released,
            (Some(_), _, _) => CopyState::Failed,
            (None, None, _) => CopyState::Pending,
            (None, Some(_), Some(_)) => CopyState::Unconfirmed,
            (None, Some(_), None) => CopyState::Copied,
        }
    }
}

impl Problem {
    /// Sets the reason of a problem. Returns true if there was no problem before.
    pub(crate) fn set(problem: &mut Option<Self>, reason: String) -> bool {
        let earlier = problem.take().map(|earlier| earlier.since);
        let since = earlier.unwrap_or_else(clock::now);
        *problem = Some(Self { since, reason });
        earlier.is_none()
    }
}
