//! Stores the changes of each round, a spare copy of them in each directory of tenants, and a cache of the leaves of the newest.

use std::{collections::BTreeSet, path::PathBuf};

use serde_bytes::ByteArray;
use store::log::LogReader;

use super::{RoundLog, change_files, reading};
use crate::{
    DeliveryError, files,
    format::round::{Changes, Label, Leaf, Leaves, Map, Round},
    homes,
};

/// Number of frequent rounds for each write of the cache, which has all tenants.
const ROUNDS_PER_CACHE: u64 = 16;
/// Number that changes with the way in which facts give a leaf.
const CACHE_VERSION: u8 = 2;

impl RoundLog {
    /// Returns the file with the changes of a round. Takes a missing or damaged one back from a spare copy.
    pub fn changes(&self, round: &Round) -> Result<Option<Vec<u8>>, DeliveryError> {
        if let Some(bytes) = change_files::read(self.path(), round)? {
            return Ok(Some(bytes));
        }
        let spares = self.spare_directories(&homes::named_directories(self.server()));
        let found = spares
            .iter()
            .find_map(|spare| change_files::read(spare, round).ok()?);
        if let Some(bytes) = &found
            && let Err(error) = change_files::write(self.path(), round.seq, bytes)
        {
            tracing::info!(%error, "cannot take back the leaves of a round");
        }
        Ok(found)
    }

    /// Returns the leaves of the newest round whose changes are not lost.
    pub fn leaves(&self) -> Result<Leaves, DeliveryError> {
        let log = self.reader()?;
        let mut leaves = self.cached_leaves().unwrap_or_default();
        let mut rounds = reading::rounds(&log, leaves.seq)?;
        if leaves.seq > 0
            && rounds.first().is_none_or(|round| {
                (round.seq, round.root) != (leaves.seq, Map::new(&leaves).root())
            })
        {
            leaves = Leaves::default();
            rounds = reading::rounds(&log, 0)?;
        }
        // The file of a skipped round can be back, so the first successor of a round need not lead to the newest.
        let mut reached = BTreeSet::from([leaves.seq]);
        for round in &rounds {
            if reached.contains(&round.base) && self.changes(round)?.is_some() {
                reached.insert(round.seq);
            }
        }
        rounds.retain(|round| round.seq > leaves.seq && reached.contains(&round.seq));
        for round in reading::lineage(&rounds) {
            let bytes = self.changes(round)?.unwrap_or_default();
            let applied =
                Changes::parse(&bytes).and_then(|changes| leaves.apply(round.seq, &changes));
            applied.map_err(|_| DeliveryError::Damaged(self.changes_file(round.seq)))?;
        }
        Ok(leaves)
    }

    /// Fails if a round lacks its changes, and no later one has skipped it.
    pub fn check_all_leaves(&self) -> Result<(), DeliveryError> {
        self.check_leaves_from(0)
    }

    /// Works like [`Self::check_all_leaves`], but trusts the cache for the rounds before its own.
    pub fn check_newest_leaves(&self) -> Result<(), DeliveryError> {
        self.check_leaves_from(self.cached_leaves().map_or(0, |leaves| leaves.seq))
    }

    fn check_leaves_from(&self, first: u64) -> Result<(), DeliveryError> {
        self.each_changes(&self.reader()?, first, |_, _| Ok(()))
    }

    /// Passes the changes of each round from an index on to `visit`. Only skipped rounds may lack them.
    pub(super) fn each_changes(
        &self,
        log: &LogReader,
        first: u64,
        mut visit: impl FnMut(&Round, &[u8]) -> Result<(), DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let mut lineage = Vec::new();
        reading::each_round(log, first, |round| {
            if let Some(changes) = self.changes(round)? {
                return visit(round, &changes);
            }
            if lineage.is_empty() {
                lineage = reading::lineage_from(log, round.seq)?;
            }
            if lineage.binary_search(&round.seq).is_ok() {
                return Err(self.report_loss(round));
            }
            Ok(())
        })
    }

    /// Returns the error for lost changes in the lineage, and makes the next round continue from the one before.
    pub(super) fn report_loss(&self, round: &Round) -> DeliveryError {
        if let Err(error) = self.lock().and_then(|_lock| self.forget_cache()) {
            return error;
        }
        DeliveryError::not_allowed(
            format!(
                "the leaves of round {} are lost: {} is missing or damaged",
                round.seq,
                self.changes_file(round.seq).display()
            ),
            "restore the file from a backup; otherwise `souverain run PLAN` states all later deliveries again, and audits show the rounds between as lost",
        )
    }

    /// Makes the next round read all changes again, and so continue from the last one before a lost file.
    pub fn forget_cache(&self) -> Result<(), DeliveryError> {
        files::remove(&self.cache_file())
    }

    #[must_use]
    pub fn changes_file(&self, seq: u64) -> PathBuf {
        change_files::path(self.path(), seq)
    }

    /// Copies the changes of a new round to each directory of tenants, with those since the last that it has.
    pub(super) fn keep_spare_changes(&self, directories: &[PathBuf], newest: u64) {
        for spare in self.spare_directories(directories) {
            let last = (1..newest).rfind(|seq| change_files::has(&spare, *seq));
            let copy = |seq| {
                change_files::read_unverified(self.path(), seq)?
                    .map_or(Ok(()), |bytes| change_files::write(&spare, seq, &bytes))
            };
            if let Err(error) = (last.unwrap_or(0) + 1..=newest).try_for_each(copy) {
                tracing::info!(%error, "cannot write a spare copy of the leaves");
            }
        }
    }

    fn spare_directories(&self, directories: &[PathBuf]) -> Vec<PathBuf> {
        self.spares(directories)
            .iter()
            .map(|spare| spare.directory().to_owned())
            .collect()
    }

    pub(super) fn needs_cache(&self, seq: u64) -> bool {
        seq.is_multiple_of(ROUNDS_PER_CACHE) || !self.cache_file().exists()
    }

    pub(super) fn cache(&self, leaves: &Leaves) -> Result<(), DeliveryError> {
        let cached = (
            CACHE_VERSION,
            leaves.seq,
            ByteArray::new(leaves.seed),
            Vec::from_iter(&leaves.by_label),
        );
        let bytes = serde_ipld_dagcbor::to_vec(&cached).expect("plain structures serialize");
        files::write(
            &self.cache_file(),
            &[&protocol::block::sha256(&bytes)[..], &bytes].concat(),
        )
    }

    fn cached_leaves(&self) -> Option<Leaves> {
        let file = files::read(&self.cache_file()).ok()??;
        let (_, bytes) = file
            .split_first_chunk()
            .filter(|(hash, bytes)| **hash == protocol::block::sha256(bytes))?;
        let (version, seq, seed, leaves): (u8, u64, ByteArray<32>, Vec<(Label, Leaf)>) =
            serde_ipld_dagcbor::from_slice(bytes).ok()?;
        (version == CACHE_VERSION).then(|| Leaves {
            seq,
            seed: seed.into_array(),
            by_label: leaves.into_iter().collect(),
        })
    }

    fn cache_file(&self) -> PathBuf {
        self.path().join("leaves")
    }
}
