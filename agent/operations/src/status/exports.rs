//! Finds the last good export, verification and copy.

use std::collections::BTreeMap;

use cid::Cid;
use common::Error;
use jiff::Timestamp;
use snapshot::{
    catalog::{
        self, ListedSnapshot,
        history::{self, Copy, Verification},
    },
    clock,
    retention::{self, ClockDoubt, Period, Rules},
};
use store::Store;

use super::copies::Copies;

/// Snapshot that this home has exported.
pub(super) struct Export {
    pub(super) snapshot: ListedSnapshot,
    verified: Option<Verification>,
    copied: Option<Copy>,
    is_misdated: bool,
    /// Sign of a wrong clock in the dates of the snapshots of the same sources.
    doubt: Option<ClockDoubt>,
}

/// Newest good snapshot, verification and copy.
#[derive(Debug, Default)]
pub struct LastTimes {
    pub export: Option<(Cid, String)>,
    pub verified: Option<Verification>,
    pub copied: Option<Copy>,
    /// True if the newest snapshot, good or not, is damaged.
    is_newest_damaged: bool,
    pub newest_lacks_data: bool,
    pub doubt: Option<ClockDoubt>,
}

impl Export {
    /// Returns the exports of the home, oldest first.
    pub(super) fn all(store: &Store, copies: &Copies) -> Result<Vec<Self>, Error> {
        let (listed, now) = (catalog::listed(store)?, clock::now());
        let misdated = retention::misdated(&listed, now);
        // Only a rule that reads dates doubts a short gap.
        let daily = Rules {
            periods: [(Period::Day, 1)].into(),
            ..Rules::default()
        };
        let doubts = daily.doubts(&listed, now).into_iter();
        let doubts: BTreeMap<_, _> = doubts
            .map(|(newest, doubt)| (newest.sources(), doubt))
            .collect();
        let mut exports = Vec::new();
        // Other snapshots were pulled or imported.
        for snapshot in listed.iter().filter(|snapshot| snapshot.record.epoch > 0) {
            exports.push(Self {
                snapshot: snapshot.clone(),
                verified: history::history(store, &snapshot.root)?.verified,
                copied: copies.last(store, &snapshot.root)?,
                is_misdated: misdated.contains(&snapshot.root),
                doubt: doubts.get(&snapshot.sources()).copied(),
            });
        }
        Ok(exports)
    }
}

impl LastTimes {
    /// Finds the last times of some snapshots, which are in the order of their exports.
    pub(super) fn of<'a>(exports: impl Iterator<Item = &'a Export>) -> Self {
        let (mut last, mut has_good) = (Self::default(), false);
        for export in exports {
            let snapshot = &export.snapshot;
            let verified = export.verified.as_ref();
            last.is_newest_damaged = verified.is_some_and(|verified| verified.is_damaged);
            (last.newest_lacks_data, last.doubt) = (snapshot.lacks_data(), export.doubt);
            // An empty snapshot or a wrong date must not hide how long ago the last good export was.
            let is_good = !export.is_misdated && !snapshot.lacks_data();
            if !last.is_newest_damaged && (is_good || !has_good) {
                last.export = Some((snapshot.root, snapshot.record.created.clone()));
                has_good = is_good;
            }
            // `verify --all` can verify several snapshots in the same second: prefer damaged ones.
            let order = |v: &Verification| (past_time(&v.time), v.is_damaged);
            if verified.map(order) > last.verified.as_ref().map(order) {
                last.verified = verified.cloned();
            }
            let copied = export.copied.as_ref();
            let order = |copy: &Copy| past_time(&copy.time);
            if copied.map(order) > last.copied.as_ref().map(order) {
                last.copied = copied.cloned();
            }
        }
        last
    }

    pub fn is_damaged(&self) -> bool {
        let verified = self.verified.as_ref();
        self.is_newest_damaged || verified.is_some_and(|verified| verified.is_damaged)
    }
}

/// Returns a time by which to order events. One in the future comes first, so that it cannot hide later events.
pub(super) fn past_time(text: &str) -> Option<Timestamp> {
    let time = text.parse().ok()?;
    (!clock::is_ahead(time, clock::now())).then_some(time)
}
