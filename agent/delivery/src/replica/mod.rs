//! A verified copy of a log of rounds. Any two copies exchange parts until they are equal, or have the proof of a fork.
//!
//! Parts come from strangers. Only a signature changes a copy, and no lock of it is held while a peer is asked.

mod cosignatures;
mod exchange;
mod forks;
mod upheld;

use std::path::{Path, PathBuf};

use protocol::log::{
    checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
    keys::{KeyHistory, ORIGIN_PREFIX},
};
use store::{
    file_lock::FileLock,
    log::{BUNDLE_WIDTH, LogReader},
};
use system::Status;
use tlog::excerpt::Excerpt;

pub(crate) use self::exchange::Take;
use crate::{DeliveryError, files, format::round::Part};

/// Maximum number of entries, which are 136 years of a round each second.
const ENTRIES_MAX: u64 = 1 << 32;

/// Sizes in bytes at which a part takes no further entry. With a fork and all witnesses, a request stays below 56 KiB.
const REQUEST_FILL: usize = 12 << 10;
const ANSWER_FILL: usize = 1 << 20;

/// File that tells a log of rounds from the other logs of a home, which are private.
const MARK: &str = "rounds";

#[derive(Clone, Debug)]
pub struct Replica {
    directory: PathBuf,
    origin: String,
    is_own: bool,
}

/// Value that changes whenever a copy has news for others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp([Option<(u64, i64, i64)>; 5]);

impl Replica {
    /// Returns the copy among the followed logs of a home. It exists once it has taken entries.
    pub fn in_home(home: &Path, origin: &str) -> Result<Self, DeliveryError> {
        let genesis = origin
            .strip_prefix(ORIGIN_PREFIX)
            .and_then(|name| name.parse().ok());
        let genesis = genesis.ok_or(DeliveryError::Invalid(
            "a malformed name of its log of rounds",
        ))?;
        Ok(Self {
            is_own: false,
            ..Self::at(tlog::paths::followed_dir(home, &genesis), origin)
        })
    }

    pub(crate) fn at(directory: PathBuf, origin: &str) -> Self {
        Self {
            directory,
            origin: origin.to_owned(),
            is_own: true,
        }
    }

    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns false for a copy that was never made or is forgotten, and for another kind of log.
    #[must_use]
    pub fn exists(&self) -> bool {
        self.is_own || self.directory.join(MARK).exists()
    }

    /// Makes an empty copy, unless there is one. Fails if the home has another kind of log with this origin.
    pub fn create(&self) -> Result<(), DeliveryError> {
        if self.public_reader()?.is_none() && !self.exists() {
            files::write(&self.directory.join(MARK), b"")?;
        }
        Ok(())
    }

    pub fn reader(&self) -> Result<Option<LogReader>, DeliveryError> {
        Ok(LogReader::open(&self.directory)?)
    }

    pub fn size(&self) -> Result<u64, DeliveryError> {
        Ok(self.reader()?.map_or(0, |log| log.head().size))
    }

    /// Takes a request, and returns the part that its sender lacks.
    pub fn answer(&self, request: &Part) -> Result<Part, DeliveryError> {
        self.answer_after(request, self.take(request)?)
    }

    /// Answers a request without taking it.
    pub fn answer_after(&self, request: &Part, wanted: u64) -> Result<Part, DeliveryError> {
        Ok(Part {
            wanted,
            ..self.part(request.wanted, ANSWER_FILL)?
        })
    }

    /// Keeps all of a part that the log and its witnesses have signed, and ignores the rest. Returns the index of the first entry
    /// that the copy lacks.
    pub fn take(&self, part: &Part) -> Result<u64, DeliveryError> {
        let mut wanted = self.public_reader()?.map_or(0, |log| log.head().size);
        if let Some(checkpoint) = self.checkpoint(&part.checkpoint)
            && checkpoint.checkpoint_unverified().size() > wanted
            && !part.entries.is_empty()
            && self.fork()?.is_none()
        {
            self.create()?;
            let excerpt = Excerpt {
                checkpoint,
                first: part.first,
                entries: part.entries_from(part.first),
            };
            wanted = tlog::replica::take(&self.directory, &excerpt)?;
        }
        if let Some(log) = self.reader()? {
            let keys = tlog::key_history(&log)?;
            self.take_forks(&log, &keys, part)?;
            self.take_witnesses(&keys, part)?;
            self.uphold(&log, &keys, part)?;
            self.take_cosignatures(&log, &keys, part)?;
        }
        Ok(wanted)
    }

    pub(crate) fn stamp(&self) -> Stamp {
        Stamp(
            [
                "checkpoint",
                "forks",
                upheld::FILE,
                cosignatures::LIST,
                cosignatures::NEWEST,
            ]
            .map(|name| {
                let file = Status::of(self.directory.join(name)).ok()?;
                Some((
                    file.inode,
                    file.changed.seconds,
                    i64::from(file.changed.nanos),
                ))
            }),
        )
    }

    /// Begins with the entry before `from`: entries form a chain, so the last common one shows any fork.
    fn part(&self, from: u64, fill: usize) -> Result<Part, DeliveryError> {
        let mut part = Part {
            origin: self.origin.clone(),
            ..Part::default()
        };
        let Some(log) = self.public_reader()? else {
            return Ok(part);
        };
        let size = log.head().size;
        part.checkpoint = self
            .head(&log, &tlog::key_history(&log)?)?
            .to_string()
            .into_bytes()
            .into();
        part.wanted = size;
        part.first = from.min(size).saturating_sub(1);
        part.fork = self.best_proof()?.map(|(_, fork)| fork.to_string());
        part.upheld = self.upheld()?;
        part.witnesses = self.witness_list()?.map(|list| list.to_string());
        part.cosigned = self.newest_notes()?;
        let mut len = 0;
        for first in (part.first..size).step_by(BUNDLE_WIDTH as usize) {
            for entry in log.entries(first..size.min(first + BUNDLE_WIDTH))? {
                len += entry.len();
                part.entries.push(entry.into());
                if len >= fill {
                    return Ok(part);
                }
            }
        }
        Ok(part)
    }

    /// Refuses other logs: an operator could name that of another subscription, to be given its entries.
    fn public_reader(&self) -> Result<Option<LogReader>, DeliveryError> {
        let log = self.reader()?;
        if log.is_some() && !self.exists() {
            return Err(DeliveryError::not_allowed(
                format!("{} is not a log of rounds", self.origin),
                "ask the operator for the key that `souverain log vkey --all-tenants` prints",
            ));
        }
        Ok(log)
    }

    fn checkpoint(&self, note: &[u8]) -> Option<UnverifiedCheckpoint> {
        let checkpoint = UnverifiedCheckpoint::parse(note).ok()?;
        let stated = checkpoint.checkpoint_unverified();
        // With long extensions, an operator could make a fork too large to pass on.
        (stated.origin().as_str() == self.origin
            && stated.size() <= ENTRIES_MAX
            && stated.extensions().is_empty())
        .then_some(checkpoint)
    }

    fn head(&self, log: &LogReader, keys: &KeyHistory) -> Result<SignedCheckpoint, DeliveryError> {
        let head = self
            .checkpoint(&log.head().note)
            .and_then(|head| bare(keys, &head));
        head.ok_or_else(|| DeliveryError::Damaged(self.directory.clone()))
    }

    /// Excludes other writers of the files beside the entries.
    fn lock(&self) -> Result<FileLock, DeliveryError> {
        files::lock(&self.directory.join("gossip.lock"))
    }
}

/// Returns a checkpoint with only the signature of the log, if that is valid.
fn bare(keys: &KeyHistory, checkpoint: &UnverifiedCheckpoint) -> Option<SignedCheckpoint> {
    let (key, signed) = keys.verify(checkpoint).ok()?;
    signed.only(key).ok()
}
