//! Finds the copies of snapshots that the log of a home mentions.

use std::collections::BTreeSet;

use cid::Cid;
use memchr::memmem::Finder;
use protocol::log::entry::{Action, EntryFields, Outcome, UnverifiedEntry};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use super::{
    LogError,
    clear_details::{ClearDetails, HOLDER},
    open_own,
    prove::find_newest,
    search,
};

/// Name of the detail with the name of a holder from `souverain copy add`. Entries for files have none.
pub const HOLDER_NAME: &str = "name";

/// Event that shows that a holder has a snapshot, or can have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CopyKind {
    /// A CAR file or a folder was written.
    Written,
    /// Pinned in Kubo or at a service.
    Pinned,
    /// Copied to a holder from `souverain copy add`.
    Held,
    /// A peer or a client of the gateway has fetched blocks.
    Served,
    /// A peer has access. The store knows this, not the log.
    Shared,
    /// The holder has sent the snapshot to this home.
    Received,
}

/// Meaning of a log entry for the copies of snapshots.
#[derive(Clone, Debug)]
pub struct CopyEvent<'a> {
    pub kind: CopyKind,
    /// True if the copies end: they were unpinned or released.
    pub is_end: bool,
    pub roots: &'a [Cid],
    /// Paths, names, URLs or peer ids; `None` for holders that the home does not know in clear text.
    pub holders: Vec<Option<&'a str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoggedCopy {
    pub root: Cid,
    pub kind: CopyKind,
    /// Path, name, URL or peer id; `None` if the entry does not name it in clear text.
    pub holder: Option<String>,
}

impl<'a> CopyEvent<'a> {
    /// Returns `None` if an entry says nothing about copies.
    #[must_use]
    pub fn of(fields: &'a EntryFields, details: &'a ClearDetails) -> Option<Self> {
        // A drill that failed later has still received its data.
        if fields.outcome != Outcome::Ok && fields.action != Action::DRILL {
            return None;
        }
        let all = &fields.subject[..];
        // Later subjects are receipts or statements.
        let first = all.get(..1).unwrap_or_default();
        let mut holders = match details.value(fields, HOLDER) {
            Some(lines) => lines.lines().map(Some).collect(),
            None if fields.commit.contains_key(HOLDER)
                || [Action::PIN, Action::UNPIN].contains(&fields.action) =>
            {
                vec![None]
            }
            None => Vec::new(),
        };
        let (kind, roots) = match fields.action.as_str() {
            "serve" => {
                holders = vec![Some(&fields.actor)];
                (CopyKind::Served, all)
            }
            "pin" | "unpin" => (CopyKind::Pinned, all),
            "copy.release" => (CopyKind::Held, all),
            "copy" if fields.commit.contains_key(HOLDER_NAME) => (CopyKind::Held, first),
            "pull" | "migrate" | "car.import" | "recover" => (CopyKind::Received, all),
            "drill" => (CopyKind::Received, first),
            // An export from a snapshot names that snapshot first.
            "export" | "anonymize" | "copy" => match all {
                [.., last] if !holders.is_empty() => {
                    (CopyKind::Written, std::slice::from_ref(last))
                }
                _ => (CopyKind::Written, all),
            },
            "recipients.add" | "recipients.remove" | "rewrite" => {
                holders.clear();
                (CopyKind::Written, all)
            }
            _ => return None,
        };
        Some(Self {
            kind,
            is_end: [Action::UNPIN, Action::COPY_RELEASE].contains(&fields.action),
            roots,
            holders,
        })
    }
}

/// Returns those of `roots` that a home has pinned elsewhere and not unpinned since, as far as its log tells.
pub fn pinned(home: &Home, roots: &BTreeSet<Cid>) -> Result<BTreeSet<Cid>, LogError> {
    let Some(log) = open_own(home.path())?.filter(|_| !roots.is_empty()) else {
        return Ok(BTreeSet::new());
    };
    if search::indices(home.path(), &log, &Action::PIN)?.is_empty() {
        return Ok(BTreeSet::new());
    }
    let pins = copies(home, roots)?.into_iter();
    let pins = pins.filter(|copy| copy.kind == CopyKind::Pinned);
    Ok(pins.map(|copy| copy.root).collect())
}

/// Returns the copies of `roots` outside the home, as far as its log tells.
pub fn copies(home: &Home, roots: &BTreeSet<Cid>) -> Result<BTreeSet<LoggedCopy>, LogError> {
    let (mut found, mut ended) = (BTreeSet::new(), BTreeSet::new());
    let Some(reader) = open_own(home.path())?.filter(|_| !roots.is_empty()) else {
        return Ok(found);
    };
    // Without this file, the holders are only unknown.
    let details = ClearDetails::read(home.path()).unwrap_or_default();
    // A fast search, so that most entries are not parsed. "pin" is also in "unpin", and "copy" in "copy.release".
    let actions = [Action::COPY, Action::PIN, Action::SERVE];
    let finders = actions
        .each_ref()
        .map(|action| Finder::new(action.as_str()));
    find_newest(&reader, |index, bytes| {
        if finders.iter().all(|finder| finder.find(bytes).is_none()) {
            return Ok(false);
        }
        let entry =
            UnverifiedEntry::parse(bytes).map_err(|reason| LogError::Entry { index, reason })?;
        let fields = entry.fields_unverified();
        let event = CopyEvent::of(fields, &details);
        let Some(event) = event.filter(|event| event.is_end || actions.contains(&fields.action))
        else {
            return Ok(false);
        };
        for &root in event.roots.iter().filter(|root| roots.contains(root)) {
            for holder in &event.holders {
                let (kind, holder) = (event.kind, holder.map(str::to_owned));
                let copy = LoggedCopy { root, kind, holder };
                if event.is_end {
                    ended.insert(copy);
                } else if !ended.contains(&copy) {
                    found.insert(copy);
                }
            }
        }
        Ok(false)
    })?;
    Ok(found)
}
