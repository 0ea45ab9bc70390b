//! Finds the copies of snapshots that the log of a home mentions.

use std::collections::BTreeSet;

use cid::Cid;
use memchr::memmem::Finder;
use protocol::log::entry::{Action, Outcome, UnverifiedEntry};
use snapshot::home::Home;

use super::{
    LogError,
    clear_details::{ClearDetails, HOLDER},
    open_own,
    prove::find_newest,
};

/// Way by which a copy left the home.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyKind {
    /// A CAR file or a folder.
    File,
    /// Pinned in Kubo or at a service, and not unpinned since.
    Pin,
    /// A peer or a client of the gateway has fetched blocks.
    Served,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoggedCopy {
    pub root: Cid,
    pub kind: CopyKind,
    /// Path, name, URL or peer id; `None` if the entry does not name it in clear text.
    pub holder: Option<String>,
}

/// Returns those of `roots` that a home has pinned elsewhere and not unpinned since, as far as its log tells.
pub fn pinned(home: &Home, roots: &BTreeSet<Cid>) -> Result<BTreeSet<Cid>, LogError> {
    let pins = copies(home, roots)?.into_iter();
    let pins = pins.filter(|copy| copy.kind == CopyKind::Pin);
    Ok(pins.map(|copy| copy.root).collect())
}

/// Returns the copies of `roots` outside the home, as far as its log tells.
pub fn copies(home: &Home, roots: &BTreeSet<Cid>) -> Result<BTreeSet<LoggedCopy>, LogError> {
    let (mut found, mut unpinned) = (BTreeSet::new(), BTreeSet::new());
    let Some(reader) = open_own(home.path())?.filter(|_| !roots.is_empty()) else {
        return Ok(found);
    };
    // Without this file, the holders are only unknown.
    let details = ClearDetails::read(home.path()).unwrap_or_default();
    // A fast search, so that most entries are not parsed. "pin" is also in "unpin".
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
        let named = || match details.value(fields, HOLDER) {
            Some(lines) => lines.lines().map(|line| Some(line.to_owned())).collect(),
            None => vec![None],
        };
        let (kind, holders) = match &fields.action {
            _ if fields.outcome != Outcome::Ok => return Ok(false),
            action if *action == Action::COPY => (CopyKind::File, named()),
            action if [Action::PIN, Action::UNPIN].contains(action) => (CopyKind::Pin, named()),
            action if *action == Action::SERVE => {
                (CopyKind::Served, vec![Some(fields.actor.clone())])
            }
            _ => return Ok(false),
        };
        for &root in fields.subject.iter().filter(|root| roots.contains(root)) {
            for holder in holders.iter().cloned() {
                let copy = LoggedCopy { root, kind, holder };
                if fields.action == Action::UNPIN {
                    unpinned.insert(copy);
                } else if !unpinned.contains(&copy) {
                    found.insert(copy);
                }
            }
        }
        Ok(false)
    })?;
    Ok(found)
}
