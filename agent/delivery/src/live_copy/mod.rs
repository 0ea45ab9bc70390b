//! The live copies and the command of a subscription, in `HOME/delivery/live/`.
//!
//! Live copies have their own file and locks, so a slow target delays no delivery. Nothing that an operator sends becomes a setting.

mod health;
pub mod inventory;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use persons::ErasureList;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

pub use self::health::{Health, health};
use crate::{
    DeliveryError, files,
    rules::Arrival,
    subscription::{Problem, Subscription},
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveCopies {
    pub copies: Vec<LiveCopy>,
    pub after: Option<Command>,
    /// Number of changes to the settings, by which an agent notices one.
    pub revision: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveCopy {
    /// Address without a password, or an absolute path.
    pub target: String,
    /// Format of the tables in a folder. `None` for a database.
    pub format: Option<String>,
    /// The only plan to follow.
    pub plan: Option<String>,
    /// Plan whose tables and files [`LiveCopy::plan`] has taken over. They keep its name in the target.
    pub former_plan: Option<String>,
    pub allow_loss: Vec<String>,
    pub positions: Positions,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    pub text: String,
    pub directory: String,
    pub positions: Positions,
}

/// Positions by the names of their plans.
pub type Positions = BTreeMap<String, Position>;

/// Progress of a live copy or a command with one plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub held: Option<Version>,
    /// Start of work that has not succeeded yet, in milliseconds since 1970.
    pub unfinished_ms: Option<u64>,
    pub failure: Option<Problem>,
    /// True if the last verification has found edits.
    pub is_edited: bool,
    /// Index of the last delivery of an ended plan, if the copy does without it because its tables are taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_out: Option<u64>,
}

/// A delivery without the persons in a list of erasures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Index of its entry in the operator's log.
    pub seq: u64,
    pub root: String,
    /// Result of [`erasures_digest`].
    pub erasures: String,
}

/// Locks, in the order in which a process takes them.
#[derive(Clone, Copy, Debug)]
pub enum Lock {
    /// Shared by the syncs and agents that are going to update the copies.
    Keeper,
    /// Covers an update of all copies, and the command after it.
    Turn,
    /// Covers the file and the targets. It is free while the command runs, which can thus verify them.
    State,
}

/// Returns a text that changes with the erasures of a home.
pub fn erasures_digest(home: &Home) -> Result<String, DeliveryError> {
    let list = ErasureList::of_home(home)?.unwrap_or_default();
    let hash = blake3::hash(list.encode().as_bytes()).to_string();
    Ok(format!("{}-{hash:.32}", list.count()))
}

/// Returns the number of erasures that a result of [`erasures_digest`] stands for.
#[must_use]
pub fn erasures_count(digest: &str) -> Option<usize> {
    digest.split_once('-')?.0.parse().ok()
}

impl LiveCopies {
    pub fn read(home: &Path, subscription: &Subscription) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&path(home, subscription, "json"))?.unwrap_or_default())
    }

    /// Durable on return. The caller holds [`Lock::State`].
    pub fn save(&self, home: &Path, subscription: &Subscription) -> Result<(), DeliveryError> {
        files::write_state(&path(home, subscription, "json"), self)
    }

    /// Deletes the settings. The targets stay as they are.
    pub fn remove(home: &Path, subscription: &Subscription) -> Result<(), DeliveryError> {
        files::remove(&path(home, subscription, "json"))
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.copies.is_empty() && self.after.is_none()
    }

    /// Iterates over the deliveries that the copies have.
    pub fn held(&self) -> impl Iterator<Item = &Version> {
        let positions = self.copies.iter().flat_map(|copy| copy.positions.values());
        positions.filter_map(|position| position.held.as_ref())
    }
}

impl LiveCopy {
    /// Returns the plans that the copy follows, and of which a delivery has arrived.
    #[must_use]
    pub fn plans<'a>(&self, subscription: &'a Subscription) -> Vec<&'a str> {
        let count = subscription.arrivals.all_newest().count();
        let follows = |(plan, newest): &(&str, &Arrival)| {
            let position = self.positions.get(*plan);
            match &self.plan {
                Some(only) => only == plan,
                None if position.is_some_and(|one| one.left_out == Some(newest.seq)) => false,
                // A single export has the tables of the plan beside it, and would never be updated.
                None => !plan.is_empty() || count == 1 || position.is_some(),
            }
        };
        let followed = subscription.arrivals.all_newest().filter(follows);
        followed.map(|(plan, _)| plan).collect()
    }
}

impl Position {
    /// Returns true if the work for a delivery and some erasures has succeeded.
    #[must_use]
    pub fn is_at(&self, seq: u64, erasures: &str) -> bool {
        self.unfinished_ms.is_none()
            && self.failure.is_none()
            && self
                .held
                .as_ref()
                .is_some_and(|held| held.seq == seq && held.erasures == erasures)
    }

    /// Returns the index of the delivery to follow: the last good one. A copy that has taken a later one before a late delivery showed
    /// its loss does not go back.
    #[must_use]
    pub fn wanted(&self, subscription: &Subscription, plan: &str) -> Option<u64> {
        let good = subscription.arrivals.good(plan)?;
        let newest = subscription.arrivals.newest(plan).map(|one| one.seq);
        let held = self.held.as_ref().map(|held| held.seq);
        held.filter(|_| held <= newest).max(Some(good))
    }
}

impl Lock {
    /// Returns the file to lock, and creates its directory.
    pub fn path(self, home: &Path, subscription: &Subscription) -> Result<PathBuf, DeliveryError> {
        let ending = match self {
            Self::Keeper => "keeper.lock",
            Self::Turn => "turn.lock",
            Self::State => "lock",
        };
        let path = path(home, subscription, ending);
        files::make_parents(&path).map_err(DeliveryError::io("create", &path))?;
        Ok(path)
    }
}

fn path(home: &Path, subscription: &Subscription, ending: &str) -> PathBuf {
    files::path(home, "live").join(format!("{}.{ending}", subscription.genesis()))
}
