//! Compares a log with a part of somebody else's copy.

use protocol::log::{
    bundle::VerifiedBundle,
    chain::Chain,
    checkpoint::UnverifiedCheckpoint,
    entry::UnverifiedEntry,
    fork::{Evidence, Fork, Signer},
    tree::{self, Hash},
};
use store::log::LogReader;

use crate::{LogError, key_history, state::continue_chain};

/// Checkpoint of a copy of a log, with some consecutive entries. Nothing of it is verified.
#[derive(Clone, Debug)]
pub struct Excerpt {
    pub checkpoint: UnverifiedCheckpoint,
    /// Index of the first entry.
    pub first: u64,
    pub entries: Vec<Vec<u8>>,
}

/// Relation of a copy to the log, as far as signatures of the log prove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    Unproven,
    Contained,
    Longer,
    Contradicts,
}

impl Excerpt {
    pub fn of_bundle(bundle: &VerifiedBundle, first: u64) -> Result<Self, LogError> {
        let entries = bundle.entries.iter();
        Ok(Self {
            checkpoint: UnverifiedCheckpoint::parse(bundle.checkpoint.to_string().as_bytes())?,
            first,
            entries: entries.map(|(entry, _)| entry.bytes().to_vec()).collect(),
        })
    }

    /// Returns the number of entries that the whole copy claims to have.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.checkpoint.checkpoint_unverified().size()
    }

    #[must_use]
    pub fn origin(&self) -> &str {
        self.checkpoint.checkpoint_unverified().origin().as_str()
    }

    #[must_use]
    pub fn root(&self) -> &Hash {
        self.checkpoint.checkpoint_unverified().root()
    }

    pub fn compare(&self, log: &LogReader) -> Result<Relation, LogError> {
        let keys = key_history(log)?;
        let size = log.head().size;
        if self.origin() != keys.origin().as_str() {
            return Ok(Relation::Unproven);
        }
        let is_signed = keys.verify(&self.checkpoint).is_ok();
        if self.size() <= size {
            return Ok(if !is_signed {
                Relation::Unproven
            } else if contains(log, self.size(), self.root())? {
                Relation::Contained
            } else {
                Relation::Contradicts
            });
        }
        // Entries form a hash chain, so comparing the last common one is enough.
        if let Some((index, entry)) = (self.first..size).zip(&self.entries).last()
            && contradiction(log, index, entry)?.is_some()
        {
            return Ok(if is_signed {
                Relation::Contradicts
            } else {
                Relation::Unproven
            });
        }
        // The missing entries can have changed the key that signs the checkpoint.
        let next = self.entries_from(size).iter().take(1).cloned().collect();
        if is_signed || !continue_chain(&mut Some(Chain::resume(keys)), next, 1)?.is_empty() {
            return Ok(Relation::Longer);
        }
        Ok(Relation::Unproven)
    }

    /// Returns nothing unless the excerpt has the entry with this index.
    #[must_use]
    pub fn entries_from(&self, index: u64) -> &[Vec<u8>] {
        let start = index.checked_sub(self.first);
        let entries = start.and_then(|start| self.entries.get(usize::try_from(start).ok()?..));
        entries.unwrap_or_default()
    }
}

/// Returns true if a log begins with the entries that have this root.
pub fn contains(log: &LogReader, size: u64, root: &Hash) -> Result<bool, LogError> {
    let head = log.head();
    if size >= head.size {
        return Ok((size, root) == (head.size, &head.root));
    }
    Ok(tree::root(size, |level, index| log.node(level, index))? == *root)
}

/// Returns the proof of a fork, if the key of a log has signed `other` in place of the entry with an index.
pub fn contradiction(log: &LogReader, index: u64, other: &[u8]) -> Result<Option<Fork>, LogError> {
    let known = log.entry(index)?;
    if known == other {
        return Ok(None);
    }
    let keys = key_history(log)?;
    let prove = || {
        let [known, other] = [&known, other].map(|bytes| UnverifiedEntry::parse(bytes).ok());
        let key = keys.keys().find(|key| key.public() == keys.key_at(index))?;
        let signers = [(); 2].map(|()| Signer::Log(key.clone()));
        Fork::new(Evidence::Entries(Box::new([known?, other?])), signers).ok()
    };
    Ok(prove())
}
