//! Lets frequent exports use parts of segments, and limits how long deleted data stays in them.
//!
//! An export of a *chain* uses parts only of the segments of the snapshot before it. Once a day, and after any change of what its
//! readers may see, it uses only segments without deleted data. No later export can go back behind that one.

use std::collections::HashSet;

use cid::Cid;
use serde::{Deserialize, Serialize};
use store::{Store, StoreError, Table};

use crate::{
    catalog::{self, CatalogError, reuse},
    verify::listed_objects,
};

/// Key prefix in [`Table::Config`] of the last snapshot of a chain, by its name.
const KEY: &str = "chain/";
/// Maximum time from one export without deleted data to the next.
const PURGE_INTERVAL_MS: u64 = 24 * 3600 * 1000;
/// Number of exports between two looks for unused space in the index. Each export replaces long records, and a home that
/// forgets nothing is never pruned.
const COMPACTION_EXPORTS: u32 = 32;

/// Place of an export in a chain. It relaxes [`PurgeDeleted::Now`](super::PurgeDeleted::Now).
#[derive(Clone, Debug)]
pub struct Chain {
    pub name: String,
    /// Digest of all that decides what the readers get, and who they are.
    pub terms: [u8; 32],
    /// Digest of the erasures, or `None` if there are none.
    pub erasures: Option<[u8; 32]>,
    /// Leaves out all deleted data, even if the day is not over.
    pub purges: bool,
    /// True if the sources have lost nothing since the last snapshot.
    pub is_unchanged: bool,
    /// Time of the export in milliseconds since 1970.
    pub now_ms: u64,
}

/// Decision on what one export takes over from the snapshot before it.
pub(super) struct Link {
    key: String,
    /// Segments of which the export may use parts.
    pub(super) divisible: HashSet<[u8; 32]>,
    /// The snapshot before it, or `None` if the export leaves out all deleted data.
    pub(super) previous: Option<Cid>,
    record: Record,
}

#[derive(Serialize, Deserialize)]
struct Record {
    root: String,
    terms: [u8; 32],
    epoch: u32,
    erasures: Option<[u8; 32]>,
    /// True for the first export after an erasure. Its transaction can have begun before that.
    may_have_erased: bool,
    /// Time of the last export without deleted data.
    purged_ms: u64,
    /// Number of exports before this one.
    #[serde(default)]
    exports: u32,
}

impl Chain {
    pub(super) fn link(&self, store: &Store, epoch: u32) -> Result<Link, CatalogError> {
        let key = format!("{KEY}{}", self.name);
        let value = store.value(Table::Config, key.as_bytes())?;
        let last: Option<Record> = value.and_then(|json| serde_json::from_slice(&json).ok());
        let has_new_erasure = self.erasures != last.as_ref().and_then(|last| last.erasures);
        let mut link = Link {
            key,
            divisible: HashSet::new(),
            previous: None,
            record: Record {
                root: String::new(),
                terms: self.terms,
                epoch,
                erasures: self.erasures,
                may_have_erased: has_new_erasure,
                purged_ms: self.now_ms,
                exports: last.as_ref().map_or(0, |last| last.exports.wrapping_add(1)),
            },
        };
        let last = last.filter(|last| {
            last.terms == self.terms
                && last.epoch == epoch
                && !last.may_have_erased
                && !has_new_erasure
        });
        let Some((root, last)) = last.and_then(|last| Some((last.root.parse::<Cid>().ok()?, last)))
        else {
            return Ok(link);
        };
        if catalog::snapshot(store, &root)?.is_none() {
            return Ok(link);
        }
        // A clock that has gone back ends the day too.
        let age_ms = self.now_ms.checked_sub(last.purged_ms);
        if !self.purges && age_ms.is_some_and(|age_ms| age_ms < PURGE_INTERVAL_MS) {
            link.divisible = listed_objects(store, &root);
            link.previous = Some(root);
            link.record.purged_ms = last.purged_ms;
        } else if self.is_unchanged {
            for block in listed_objects(store, &root) {
                let segment = match reuse::segment(store, &block) {
                    // The export rebuilds the index.
                    Err(CatalogError::Store(StoreError::Damaged { .. })) if store.is_shared() => {
                        break;
                    }
                    read => read?,
                };
                if segment.is_some_and(|one| one.unused_since == 0) {
                    link.divisible.insert(block);
                }
            }
        }
        Ok(link)
    }
}

impl Link {
    pub(super) fn is_compaction_due(&self) -> bool {
        self.record.exports % COMPACTION_EXPORTS == COMPACTION_EXPORTS - 1
    }

    /// Stages that the chain now ends with this snapshot.
    pub(super) fn close(mut self, store: &Store, root: &Cid) -> Result<(), StoreError> {
        self.record.root = root.to_string();
        let json = serde_json::to_vec(&self.record).expect("plain structures serialize");
        store.set(Table::Config, self.key.as_bytes(), &json)
    }
}
