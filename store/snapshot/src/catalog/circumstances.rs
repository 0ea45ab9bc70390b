//! Circumstances of a snapshot, from which the home decides how far it can rely on its data and its time.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use jiff::Timestamp;
use protocol::manifest::SnapshotMeta;
use serde::{Deserialize, Serialize};
use store::Store;

use super::{CatalogError, ListedSnapshot, SourceId, change_circumstances, listed};
use crate::{clock, coverage::Coverage};

/// Facts about a listed snapshot that its manifest does not contain. Records of earlier versions have none of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Circumstances {
    /// True if the export compared the sizes of its sources and its time with those of earlier snapshots.
    pub(crate) is_compared: bool,
    /// True if a source was empty, much smaller than before or partly missing, and nobody accepted that.
    pub(crate) lacks_data: bool,
    /// True if the user has accepted all that later snapshots lack of this one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_accepted_losses: bool,
    /// Size of each source in bytes, with 0 for an empty one. Only for exported and recovered snapshots.
    pub(crate) sizes: Vec<u64>,
    /// Hash of the rules that chose a part of each source. Only for recovered snapshots.
    pub(crate) parts: Vec<SourceId>,
    /// Seconds between the last good snapshot of the same sources and this one. Forgetting snapshots does not change it.
    pub(crate) pause_s: Option<i64>,
    /// True if the user confirmed the clock after this snapshot was made.
    pub(crate) is_time_accepted: bool,
    /// True if the snapshot was dated in the future when the user confirmed the clock.
    pub(crate) is_misdated: bool,
    /// True if the snapshot stays before those that were listed after it, whatever its date.
    pub(crate) keeps_place: bool,
    /// Start of the export in milliseconds since 1970, if the home has read the manifest.
    pub(crate) began_ms: Option<i64>,
    /// Time at which a snapshot of another node was listed, in milliseconds since 1970.
    pub(crate) arrived_ms: Option<i64>,
    /// Series of a delivery, and the index of its entry in the operator's log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) delivery: Option<(SourceId, u64)>,
    /// Only for an export that builds on another in a chain. The log has the coverage of all others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) coverage: Option<Coverage>,
}

impl Circumstances {
    /// Returns the circumstances of an export that is about to be listed after `earlier`.
    pub(crate) fn of_export(
        meta: &SnapshotMeta,
        sources: &[SourceId],
        earlier: &[ListedSnapshot],
    ) -> Self {
        let sources: BTreeSet<&SourceId> = sources.iter().collect();
        let mut good = earlier.iter().rev().filter(|snapshot| snapshot.is_good());
        let last = good.find(|snapshot| snapshot.sources() == sources);
        let times = meta.created.parse::<Timestamp>().ok();
        let times = times.zip(last.and_then(ListedSnapshot::created));
        Self {
            is_compared: true,
            pause_s: times.map(|(now, last)| now.duration_since(last).as_secs()),
            began_ms: began_ms(meta),
            ..Self::default()
        }
    }
}

/// Returns the start of an export. A manifest has whole seconds, and its session id orders the exports of one second.
pub(super) fn began_ms(meta: &SnapshotMeta) -> Option<i64> {
    let second = meta.created.parse::<Timestamp>().ok()?.as_millisecond();
    let digits = meta.session.chars().filter(|digit| *digit != '-').take(12);
    let session = i64::from_str_radix(&digits.collect::<String>(), 16).unwrap_or(second);
    Some(session.clamp(second, second + 999))
}

/// Stages whether a snapshot lacks data. If it does, it does not count towards the retention rules.
pub fn set_lacks_data(store: &Store, root: &Cid, lacks_data: bool) -> Result<(), CatalogError> {
    change_circumstances(store, root, |circumstances| {
        circumstances.lacks_data = lacks_data
    })
}

/// Stages that the user accepts all that a snapshot lacks of the earlier ones with its first source.
pub fn accept_losses(store: &Store, root: &Cid) -> Result<(), CatalogError> {
    let mut backwards = listed(store)?.into_iter().rev();
    let Some(new) = backwards.find(|one| one.root == *root) else {
        return Ok(());
    };
    let source = new.record.source_ids.first();
    for earlier in backwards.filter(|one| one.record.source_ids.first() == source) {
        change_circumstances(store, &earlier.root, |circumstances| {
            circumstances.has_accepted_losses = true;
        })?;
    }
    Ok(())
}

/// Stages that the clock is right, and so are the gaps between the chosen snapshots.
pub fn accept_times(
    store: &Store,
    is_chosen: impl Fn(&ListedSnapshot) -> bool,
) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    let mut snapshots = listed(store)?;
    accept_times_in(&mut snapshots, clock::now(), is_chosen);
    let accepted = snapshots.iter();
    for snapshot in accepted.filter(|snapshot| snapshot.circumstances.is_time_accepted) {
        change_circumstances(store, &snapshot.root, |stored| {
            stored.is_time_accepted = true;
            stored.is_misdated = snapshot.circumstances.is_misdated;
        })?;
    }
    Ok(())
}

/// Does what [`accept_times`] does, but only in memory. This also affects other snapshots of the same sources.
pub fn accept_times_in(
    snapshots: &mut [ListedSnapshot],
    now: Timestamp,
    is_chosen: impl Fn(&ListedSnapshot) -> bool,
) {
    let sources = |snapshot: &ListedSnapshot| -> BTreeSet<SourceId> {
        snapshot.record.source_ids.iter().cloned().collect()
    };
    let chosen = snapshots.iter().filter(|snapshot| is_chosen(snapshot));
    let chosen: BTreeSet<_> = chosen.map(sources).filter(|ids| !ids.is_empty()).collect();
    for snapshot in snapshots {
        if chosen.contains(&sources(snapshot)) {
            snapshot.circumstances.is_time_accepted = true;
            snapshot.circumstances.is_misdated =
                (snapshot.created()).is_some_and(|time| clock::is_ahead(time, now));
        }
    }
}

/// Returns true if a source has lost so much that data may be missing.
#[must_use]
pub fn is_much_smaller(bytes: u64, before: u64) -> bool {
    bytes < before / 2
}

/// Marks the snapshots that lack data among those that no export of this home compared: recovered ones, and those of earlier
/// versions. Nothing says whether somebody accepted their sizes, unless a later snapshot that counts is as small.
pub(super) fn infer_lacking_data(snapshots: &mut [ListedSnapshot]) {
    let mut groups = BTreeMap::<_, Vec<usize>>::new();
    for (place, snapshot) in snapshots.iter().enumerate() {
        if let Some(series) = snapshot.series() {
            groups.entry(series).or_default().push(place);
        }
    }
    for places in Vec::from_iter(groups.into_values()) {
        let is_accepted = |place: &usize| {
            let circumstances = &snapshots[*place].circumstances;
            circumstances.is_compared && !circumstances.lacks_data
        };
        let accepted = places.iter().copied().find(is_accepted);
        let mut last_good = None;
        for place in places {
            let snapshot = &snapshots[place];
            if snapshot.circumstances.is_compared {
                continue;
            }
            let lacks = |other: usize| has_less(snapshot, &snapshots[other]);
            match last_good.is_some_and(lacks) && accepted.is_none_or(lacks) {
                true => snapshots[place].circumstances.lacks_data = true,
                false => last_good = Some(place),
            }
        }
    }
}

/// Returns true if a source is much smaller than in another snapshot of the same sources.
fn has_less(snapshot: &ListedSnapshot, other: &ListedSnapshot) -> bool {
    let (own, others) = (&snapshot.circumstances.sizes, &other.circumstances.sizes);
    if own.is_empty() || others.is_empty() {
        return is_much_smaller(snapshot.record.bytes, other.record.bytes);
    }
    (own.iter().zip(others)).any(|(bytes, before)| is_much_smaller(*bytes, *before))
}
