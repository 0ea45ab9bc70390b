//! Stores the changes of each round, and a cache of the leaves of the newest.

use std::path::PathBuf;

use serde_bytes::ByteArray;
use tlog::statement::stored::digest;

use super::{RoundLog, reading};
use crate::{
    DeliveryError, files,
    format::round::{Changes, Label, Leaf, Leaves, Map, Round},
};

const FILES_PER_DIRECTORY: u64 = 1000;

impl RoundLog {
    /// Returns the file with the changes of a round, or `None` if it is lost or damaged.
    pub fn changes(&self, round: &Round) -> Result<Option<Vec<u8>>, DeliveryError> {
        Ok(files::read(&self.changes_file(round.seq))?
            .filter(|bytes| digest(bytes) == round.changes))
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
        for round in rounds {
            if round.base == leaves.seq
                && let Some(bytes) = self.changes(&round)?
            {
                let applied =
                    Changes::parse(&bytes).and_then(|changes| leaves.apply(round.seq, &changes));
                applied.map_err(|_| DeliveryError::Damaged(self.changes_file(round.seq)))?;
            }
        }
        Ok(leaves)
    }

    /// Makes the next round read all changes again, and so continue from the last one before a lost file.
    pub fn forget_cache(&self) -> Result<(), DeliveryError> {
        files::remove(&self.cache_file())
    }

    #[must_use]
    pub fn changes_file(&self, seq: u64) -> PathBuf {
        self.path()
            .join(format!("changes/{}/{seq}", seq / FILES_PER_DIRECTORY))
    }

    pub(super) fn cache(&self, leaves: &Leaves) -> Result<(), DeliveryError> {
        let cached = (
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
        let (seq, seed, leaves): (u64, ByteArray<32>, Vec<(Label, Leaf)>) =
            serde_ipld_dagcbor::from_slice(bytes).ok()?;
        Some(Leaves {
            seq,
            seed: seed.into_array(),
            by_label: leaves.into_iter().collect(),
        })
    }

    fn cache_file(&self) -> PathBuf {
        self.path().join("leaves")
    }
}
