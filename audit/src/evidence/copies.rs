//! Finds the holders of copies: in the log, and in the present access rights.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    path::Path,
};

use agent::log::clear_details::{ClearDetails, HOLDER};
use cid::Cid;
use libp2p_identity::PeerId;
use network::sharing::{self, Share};
use protocol::log::{
    entry::{Action, EntryFields},
    keys::Validity,
};
use snapshot::name::Name;
use store::Store;

use super::{
    log::{EntryRef, LogFacts},
    snapshots::Snapshot,
};
use crate::AuditError;

/// Stands for holders whose names are only in encrypted details.
pub(crate) const UNRECORDED: &str = "unrecorded";

/// Copies by holder, each with its last log entry. A share may have none, if the command was killed.
pub(crate) type Copies = BTreeMap<String, BTreeMap<(Cid, Way), Option<EntryRef>>>;

/// The event that shows that a holder has a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    Served,
    Pinned,
    Shared,
    Received,
    Written,
}

/// Access rights of the listed snapshots.
#[derive(Debug)]
pub(crate) struct Sharing {
    pub(crate) shares: BTreeMap<Cid, Share>,
    pub(crate) groups: BTreeMap<Name, BTreeSet<PeerId>>,
}

/// Copies according to the entries so far.
#[derive(Debug, Default)]
pub(super) struct Transfers {
    copies: Copies,
    /// Roots of all snapshots that the home ever had.
    roots: HashSet<Cid>,
}

impl Sharing {
    pub(super) fn read(store: &Store, snapshots: &[Snapshot]) -> Result<Self, AuditError> {
        // Published logs are shared too.
        let roots: HashSet<Cid> = snapshots.iter().map(Snapshot::root).collect();
        let shares = sharing::shares(store)?.into_iter();
        Ok(Self {
            shares: shares.filter(|(root, _)| roots.contains(root)).collect(),
            groups: sharing::groups(store)?,
        })
    }
}

impl Transfers {
    /// Adds the entry of an operation that may have transferred a snapshot.
    pub(super) fn add(
        &mut self,
        entry: EntryRef,
        fields: &EntryFields,
        validity: Validity,
        details: &ClearDetails,
    ) {
        let holders = match details.value(fields, HOLDER) {
            Some(holders) => holders,
            None if fields.commit.contains_key(HOLDER)
                || [Action::PIN, Action::UNPIN].contains(&fields.action) =>
            {
                UNRECORDED
            }
            None => "",
        };
        let (way, holders) = match fields.action.as_str() {
            "serve" => (Way::Served, fields.actor.as_str()),
            "pin" => (Way::Pinned, holders),
            "pull" | "migrate" | "car.import" | "drill" => (Way::Received, holders),
            "export" | "anonymize" | "copy" => (Way::Written, holders),
            "recipients.add" | "recipients.remove" | "rewrite" => (Way::Written, ""),
            "unpin" if validity == Validity::Valid => return self.unpin(holders, &fields.subject),
            _ => return,
        };
        let roots = match (way, &fields.subject[..]) {
            // The second subject is the statement.
            (_, [root, ..]) if fields.action == Action::DRILL => std::slice::from_ref(root),
            // An export from a snapshot names that snapshot first.
            (Way::Written, [.., root]) if !holders.is_empty() => std::slice::from_ref(root),
            (_, all) => all,
        };
        if way != Way::Served {
            self.roots.extend(roots);
        }
        for holder in holders.lines() {
            let copies = self
                .copies
                .entry(holder.trim_end_matches('/').to_owned())
                .or_default();
            if way == Way::Written && holder.starts_with('/') {
                // The new file has replaced the old one.
                copies.clear();
            }
            copies.extend(roots.iter().map(|root| ((*root, way), Some(entry))));
        }
    }

    fn unpin(&mut self, holders: &str, roots: &[Cid]) {
        for holder in holders.lines() {
            if let Some(copies) = self.copies.get_mut(holder.trim_end_matches('/')) {
                for root in roots {
                    copies.remove(&(*root, Way::Pinned));
                }
            }
        }
    }

    /// Adds the peers that have access now. Leaves out copies that nobody can decrypt or that are stated to be deleted, and
    /// published logs.
    pub(super) fn into_copies(
        mut self,
        snapshots: &[Snapshot],
        sharing: &Sharing,
        log: &LogFacts,
    ) -> Copies {
        self.roots.extend(snapshots.iter().map(Snapshot::root));
        for copies in self.copies.values_mut() {
            // The log also names the first block that a peer fetched. It matters only if the peer never fetched a root.
            let has_root = copies
                .keys()
                .any(|(cid, _)| self.roots.contains(cid) || log.shared.contains_key(cid));
            copies.retain(|(cid, _), _| {
                (!has_root || self.roots.contains(cid)) && !log.erased.contains(cid)
            });
        }
        for (entry, holder, _) in log.deletions() {
            let deleted = self
                .copies
                .iter_mut()
                .filter(|(name, _)| Path::new(name).starts_with(holder));
            deleted.for_each(|(_, copies)| copies.retain(|_, copied| *copied > Some(entry)));
        }
        for (root, share) in &sharing.shares {
            let members = share
                .groups
                .iter()
                .filter_map(|group| sharing.groups.get(group))
                .flatten();
            for peer in share.peers.iter().chain(members) {
                let copies = self.copies.entry(peer.to_string()).or_default();
                copies.insert((*root, Way::Shared), log.shared.get(root).copied());
            }
        }
        self.copies.retain(|_, copies| !copies.is_empty());
        self.copies
    }
}
