//! The data that a home can give to a mirror, or serve as one.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use cid::Cid;
use store::log::{BUNDLE_WIDTH, LogReader};

use super::upload::Need;
use crate::{
    DeliveryError, TenantLog, files,
    format::{
        mirror::{Head, Item, VERSION, full_tile},
        round::Part,
    },
    rounds::Replica,
};

pub(super) struct Stock<'a> {
    pub(super) home: &'a Path,
    pub(super) tenant: String,
    pub(super) log: LogReader,
    pub(super) history: TenantLog,
    pub(super) rounds: Option<Replica>,
    pub(super) leaf: Option<Vec<u8>>,
}

impl Stock<'_> {
    /// `has_blocks` says which deliveries the mirror has.
    pub(super) fn head(&self, has_blocks: impl Fn(&Cid) -> bool) -> Result<Head, DeliveryError> {
        let size = self.log.head().size;
        let first = last_tile_start(size);
        let log = Part {
            origin: tlog::key_history(&self.log)?.origin().to_string(),
            checkpoint: self.log.head().note.clone().into(),
            first,
            entries: self
                .log
                .entries(first..size)?
                .into_iter()
                .map(Into::into)
                .collect(),
            ..Part::default()
        };
        let rounds = self.rounds.as_ref().map(|replica| {
            // An answer begins with the entry before the wanted one.
            let wanted = last_tile_start(replica.size()?) + 1;
            replica.answer_after(
                &Part {
                    wanted,
                    ..Part::default()
                },
                0,
            )
        });
        Ok(Head {
            v: VERSION,
            tenant: self.tenant.clone(),
            log,
            rounds: rounds.transpose()?.filter(|part| !part.entries.is_empty()),
            leaf: self.leaf.clone().map(Into::into),
            roots: self
                .history
                .deliveries
                .iter()
                .map(|one| one.root)
                .filter(has_blocks)
                .collect(),
            ..Head::default()
        })
    }

    /// Returns the items that a reader of a head can need.
    pub(super) fn items(&self, head: &Head) -> Vec<(Item, Need)> {
        let roots = BTreeSet::from_iter(&head.roots);
        let held = self
            .history
            .deliveries
            .iter()
            .filter(|one| roots.contains(&one.root));
        let newest: BTreeMap<_, _> = held.map(|one| (&one.plan, one.root)).collect();
        let needed = Vec::from_iter(self.digests(|root| newest.values().any(|one| one == root)));
        let files = self.digests(|root| roots.contains(root)).map(|digest| {
            let need = if needed.contains(&digest) {
                Need::Newest
            } else {
                Need::None
            };
            (Item::File(digest), need)
        });
        full_tiles(head)
            .map(|item| (item, Need::Tile))
            .chain(files)
            .collect()
    }

    /// Returns `None` if the home lacks the item, or has it for another log.
    pub(super) fn read(&self, item: Item) -> Result<Option<Vec<u8>>, DeliveryError> {
        match item {
            Item::Log(number) => tile(&self.log, number),
            Item::Rounds(number) => {
                let log = self
                    .rounds
                    .as_ref()
                    .map(Replica::reader)
                    .transpose()?
                    .flatten();
                log.map_or(Ok(None), |log| tile(&log, number))
            }
            Item::File(digest) if self.digests(|_| true).any(|named| named == digest) => {
                files::kept(self.home, &digest)
            }
            Item::File(_) => Ok(None),
        }
    }

    fn digests(&self, has_blocks: impl Fn(&Cid) -> bool) -> impl Iterator<Item = Cid> {
        let history = &self.history;
        let deliveries = history
            .deliveries
            .iter()
            .filter(move |one| has_blocks(&one.root));
        let others = history.erasures.into_iter().chain(history.left);
        deliveries
            .map(|one| one.contents)
            .chain(others.map(|(_, digest)| digest))
    }
}

pub(super) fn full_tiles(head: &Head) -> impl Iterator<Item = Item> {
    let tiles = |part: &Part| 0..part.first.div_ceil(BUNDLE_WIDTH) as u32;
    let rounds = head.rounds.iter().flat_map(tiles).map(Item::Rounds);
    tiles(&head.log).map(Item::Log).chain(rounds)
}

fn last_tile_start(size: u64) -> u64 {
    size.saturating_sub(1) / BUNDLE_WIDTH * BUNDLE_WIDTH
}

fn tile(log: &LogReader, number: u32) -> Result<Option<Vec<u8>>, DeliveryError> {
    let is_full = u64::from(number) < log.head().size / BUNDLE_WIDTH;
    Ok(is_full.then(|| log.bundle(full_tile(number))).transpose()?)
}
