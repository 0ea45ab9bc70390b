//! Finds the holders of copies: in the log, and in the present access rights.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    path::Path,
};

use cid::Cid;
use holders::copies::{Records, Settings};
use libp2p_identity::PeerId;
use network::sharing::{self, Share};
use protocol::log::keys::Validity;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use snapshot::name::Name;
use store::Store;
use tlog::{CopyEvent, CopyKind};

use super::{
    log::{EntryRef, LogFacts},
    snapshots::Snapshot,
};
use crate::AuditError;

/// Stands for holders whose names are only in encrypted details.
pub(crate) const UNRECORDED: &str = "unrecorded";

/// Copies by holder, each with its last log entry. A share may have none, if the command was killed.
pub(crate) type Copies = BTreeMap<String, BTreeMap<(Cid, CopyKind), Option<EntryRef>>>;

/// Access rights of the listed snapshots.
#[derive(Debug)]
pub(crate) struct Sharing {
    pub(crate) shares: BTreeMap<Cid, Share>,
    pub(crate) groups: BTreeMap<Name, BTreeSet<PeerId>>,
}

/// Copies according to the entries so far.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Transfers {
    #[serde(
        serialize_with = "serialize_copies",
        deserialize_with = "deserialize_copies"
    )]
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
    pub(super) fn add(
        &mut self,
        entry: EntryRef,
        event: &CopyEvent<'_>,
        validity: Validity,
        shared: &HashMap<Cid, EntryRef>,
    ) {
        let CopyEvent { kind, roots, .. } = *event;
        if kind != CopyKind::Served && !event.is_end {
            self.roots.extend(roots);
        }
        for holder in &event.holders {
            let holder = holder.unwrap_or(UNRECORDED).trim_end_matches('/');
            let copies = self.copies.entry(holder.to_owned()).or_default();
            if !event.is_end {
                if kind == CopyKind::Written && holder.starts_with('/') {
                    // The new file has replaced the old one.
                    copies.clear();
                }
                copies.extend(roots.iter().map(|root| ((*root, kind), Some(entry))));
            } else if validity == Validity::Valid {
                for root in roots {
                    copies.remove(&(*root, kind));
                }
                if kind == CopyKind::Held {
                    // Without a share, the holder has fetched or sent only the copy that it now releases.
                    copies.retain(|(cid, kind), _| {
                        let is_released = roots.contains(cid) || !self.roots.contains(cid);
                        let is_trace = matches!(kind, CopyKind::Served | CopyKind::Received);
                        !(is_released && is_trace) || shared.contains_key(cid)
                    });
                }
            }
        }
    }

    /// Drops those of `roots` of which no copy is left, here and in that set.
    pub(super) fn drop_uncopied(&mut self, roots: &mut BTreeSet<Cid>) {
        let copied: HashSet<&Cid> = self
            .copies
            .values()
            .flat_map(BTreeMap::keys)
            .map(|(root, _)| root)
            .collect();
        roots.retain(|root| {
            let is_copied = copied.contains(root);
            if !is_copied {
                self.roots.remove(root);
            }
            is_copied
        });
    }

    /// Adds the copies whose release the holder has not confirmed. The log has the release before that.
    pub(super) fn add_unreleased(&mut self, holders: &[(Settings, Records)]) {
        for (settings, records) in holders {
            let copies = self.copies.entry(settings.address.in_log()).or_default();
            for (root, _) in records.copies().filter(|(_, copy)| copy.release.is_some()) {
                copies.entry((root, CopyKind::Held)).or_default();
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
                copies.insert((*root, CopyKind::Shared), log.shared.get(root).copied());
            }
        }
        self.copies.retain(|_, copies| !copies.is_empty());
        self.copies
    }
}

fn serialize_copies<S: Serializer>(copies: &Copies, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(
        copies
            .iter()
            .map(|(holder, copies)| (holder, Vec::from_iter(copies))),
    )
}

fn deserialize_copies<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Copies, D::Error> {
    let lists = BTreeMap::<String, Vec<_>>::deserialize(deserializer)?;
    Ok(lists
        .into_iter()
        .map(|(holder, copies)| (holder, BTreeMap::from_iter(copies)))
        .collect())
}
