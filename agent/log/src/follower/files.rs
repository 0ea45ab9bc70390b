//! Files of the followed logs and their fork proofs.
//!
//! Loading works the same way after a crash and after a clean exit. The `target` file of a log contains the
//! checkpoint against which the latest entries were checked, if they have no checkpoint of their own yet.
//! Without it, these entries are fetched again.

use std::{
    collections::{BTreeMap, VecDeque},
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use protocol::{
    log::{
        chain::Chain,
        checkpoint::{Origin, SignedCheckpoint, UnverifiedCheckpoint},
        fork::{Blame, Fork, Signer},
        keys::ORIGIN_PREFIX,
        replica::{ProvenEntries, ReadRequest, StoredLog, read_proven_entries},
        tree::Edge,
    },
    note::VerifierKey,
};
use store::{
    Disk, StoreError,
    log::{BUNDLE_WIDTH, LogReader, LogWriter},
};

use crate::{
    LogError, cosigned_checkpoints,
    file::read_start,
    fork_proofs::{self, is_complete, read_forks},
    paths::{cosigned_dir, own_dir},
    state::{continue_chain, is_control, key_history, verified_checkpoint},
    witness_journal,
};

/// Maximum number of logs to keep open for appending.
const WRITERS_MAX: usize = 16;
/// Maximum size of a checkpoint in bytes.
const NOTE_SIZE_MAX: u64 = 1 << 20;

/// Log files of a home.
#[derive(Debug)]
pub(super) struct Files {
    home: PathBuf,
    own: Origin,
    disk: Arc<Disk>,
    /// Logs that are open for appending, the most recently used last.
    writers: VecDeque<(Origin, LogWriter)>,
}

impl Files {
    pub(super) fn new(home: &Path, own: Origin, disk: Arc<Disk>) -> Self {
        Self {
            home: home.to_owned(),
            own,
            disk,
            writers: VecDeque::new(),
        }
    }

    pub(super) fn own(&self) -> &Origin {
        &self.own
    }

    pub(super) fn dir(&self, origin: &Origin) -> PathBuf {
        if *origin == self.own {
            return own_dir(&self.home);
        }
        let genesis = origin.as_str().trim_start_matches(ORIGIN_PREFIX);
        self.home.join("log").join(genesis)
    }

    /// Loads a log. Returns `None` if the home has none.
    ///
    /// # Errors
    /// The files cannot be read, or are damaged.
    pub(super) fn load(&mut self, origin: &Origin) -> Result<Option<StoredLog>, LogError> {
        let dir = self.dir(origin);
        let kept = if *origin == self.own {
            read_covered(&dir)?
        } else if dir.join("checkpoint").exists() || dir.join("target").exists() {
            self.release(origin);
            let (writer, kept) = open(&dir, u64::MAX, &self.disk)?;
            if kept.as_ref().is_some_and(|kept| kept.target.is_some()) {
                self.cache_writer(origin.clone(), writer);
            }
            kept
        } else {
            None
        };
        let Some(mut kept) = kept else {
            return Ok(None);
        };
        let about = read_forks(&dir)?.into_iter().map(|(_, fork)| fork);
        let known: Vec<Signer> = kept.keys.keys().cloned().map(Signer::Log).collect();
        let mut proven = about.filter_map(|fork| fork.verify(&known).ok());
        kept.fork = proven.find(|fork| fork.blame(&kept.keys) == Blame::Log);
        Ok(Some(kept))
    }

    /// Appends the next entries of a log with the checkpoint that covers them. Durable on return.
    ///
    /// # Errors
    /// After [`StoreError::LogFull`], nothing was appended. After other errors, the state on disk is unknown
    /// until the log is loaded again.
    pub(super) fn append(
        &mut self,
        origin: &Origin,
        first: u64,
        entries: &[Vec<u8>],
        checkpoint: &SignedCheckpoint,
    ) -> Result<(), LogError> {
        let dir = self.dir(origin);
        let held = self.writers.iter().position(|(other, _)| other == origin);
        let held = held.and_then(|at| self.writers.remove(at));
        let mut writer = match held {
            Some((_, writer)) if writer.size() == first => writer,
            held => {
                drop(held);
                open(&dir, first, &self.disk)?.0
            }
        };
        let note = checkpoint.to_string();
        let size = first + entries.len() as u64;
        let covers = size == checkpoint.checkpoint().size();
        if !covers {
            self.disk
                .replace(&dir.join("target"), note.as_bytes())
                .map_err(|cause| LogError::io("use", &dir.join("target"), cause))?;
        }
        if !entries.is_empty() {
            writer.stage(entries)?;
        }
        if covers {
            writer.publish(note.as_bytes())?;
            if let Err(error) = witness_journal::append(&dir, note.as_bytes()) {
                tracing::warn!(%error, "cannot keep the cosignatures of a checkpoint");
            }
            let target = dir.join("target");
            if target.exists()
                && let Err(error) = self.disk.remove(&target)
            {
                tracing::debug!(%error, "cannot delete an unused file");
            }
        }
        // Do not keep the own log open: other processes append to it too.
        if !covers || *origin != self.own {
            self.cache_writer(origin.clone(), writer);
        }
        Ok(())
    }

    /// Closes a log, so that others can append to it or remove it.
    pub(super) fn release(&mut self, origin: &Origin) {
        self.writers.retain(|(other, _)| other != origin);
    }

    /// Returns true if the home has fork proofs about a log, even if it has nothing else of it.
    pub(super) fn has_forks(&self, origin: &Origin) -> bool {
        self.dir(origin).join("forks").exists()
    }

    fn cache_writer(&mut self, origin: Origin, writer: LogWriter) {
        self.writers.push_back((origin, writer));
        if self.writers.len() > WRITERS_MAX {
            self.writers.pop_front();
        }
    }

    /// Reads a part of a log for a peer. Returns `None` if the home does not have it.
    pub(super) fn read(&self, wanted: &ReadRequest) -> Result<Option<ProvenEntries>, StoreError> {
        let Some(reader) = LogReader::open(&self.dir(&wanted.origin))? else {
            return Ok(None);
        };
        if reader.head().size < wanted.size {
            return Ok(None);
        }
        let mut bundle: (u64, Vec<Vec<u8>>) = (u64::MAX, Vec::new());
        let entry = |index: u64| -> Result<Vec<u8>, StoreError> {
            let number = index / BUNDLE_WIDTH;
            if bundle.0 != number {
                let first = number * BUNDLE_WIDTH;
                let end = wanted.size.min(first + BUNDLE_WIDTH);
                bundle = (number, reader.entries(first..end)?);
            }
            let at = (index % BUNDLE_WIDTH) as usize;
            Ok(bundle.1.get(at).cloned().unwrap_or_default())
        };
        let node = |level, index| reader.node(level, index);
        read_proven_entries(wanted, entry, node, reader.marks()?).map(Some)
    }

    /// Stores a fork proof permanently.
    pub(super) fn store_fork(&self, origin: &Origin, fork: &Fork) -> io::Result<()> {
        fork_proofs::store(&self.disk, &self.dir(origin), fork)
    }

    /// Returns the latest checkpoint of each log that the node has cosigned, or was about to cosign.
    ///
    /// # Errors
    /// A file cannot be read. The node must then not cosign anything, because it could contradict itself.
    pub(super) fn cosigned(&self) -> Result<BTreeMap<Origin, SignedCheckpoint>, LogError> {
        let dir = cosigned_dir(&self.home);
        let failed = |cause| LogError::io("use", &dir, cause);
        let listed = match fs::read_dir(&dir) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
            listed => listed.map_err(failed)?,
        };
        let mut cosigned = BTreeMap::new();
        for file in listed {
            let path = file.map_err(failed)?.path();
            if !is_complete(&path) {
                continue;
            }
            let mut text = String::new();
            File::open(&path)
                .and_then(|file| file.take(NOTE_SIZE_MAX).read_to_string(&mut text))
                .map_err(failed)?;
            let damaged = || StoreError::Damaged {
                path: path.clone(),
                what: "it contains no signed checkpoint".to_owned(),
            };
            let (key, note) = text.split_once('\n').ok_or_else(damaged)?;
            let key: VerifierKey = key.parse().map_err(|_| damaged())?;
            let signed = UnverifiedCheckpoint::parse(note.as_bytes())
                .and_then(|checkpoint| checkpoint.verify(&key))
                .map_err(|_| damaged())?;
            cosigned.insert(signed.checkpoint().origin().clone(), signed);
        }
        Ok(cosigned)
    }

    /// Stores a checkpoint before it is cosigned. Replaces the previous one of the log. `key` is the log's
    /// key that signed it.
    pub(super) fn store_cosigned(
        &self,
        key: &VerifierKey,
        signed: &SignedCheckpoint,
    ) -> io::Result<()> {
        cosigned_checkpoints::store(&self.disk, &self.home, key, signed)
    }
}

/// Returns the part of a log that its checkpoint covers.
fn read_covered(dir: &Path) -> Result<Option<StoredLog>, LogError> {
    let Some(reader) = LogReader::open(dir)? else {
        return Ok(None);
    };
    let keys = key_history(&reader)?;
    let head = reader.head();
    let edge = Edge::read(head.size, |level, index| reader.node(level, index))?;
    if edge.root() != head.root {
        return Err(LogError::Store(StoreError::Damaged {
            path: dir.to_owned(),
            what: "the tree does not match the checkpoint".to_owned(),
        }));
    }
    Ok(Some(StoredLog {
        checkpoint: Some(verified_checkpoint(&reader, &keys)?),
        keys,
        edge,
        target: None,
        fork: None,
    }))
}

/// Opens a log for appending. Recovers the entries that a crash has left without a checkpoint, up to the
/// index `end`.
fn open(
    dir: &Path,
    end: u64,
    disk: &Arc<Disk>,
) -> Result<(LogWriter, Option<StoredLog>), LogError> {
    let (mut writer, recovered) = LogWriter::open_on(dir, is_control, disk.clone())?;
    // Opening the log has repaired its tree if necessary.
    let mut kept = read_covered(dir)?;
    if recovered.is_empty() {
        return Ok((writer, kept));
    }
    let Some(target) = target(dir)? else {
        return Ok((writer, kept));
    };
    let mut chain = kept.as_ref().map(|kept| Chain::resume(kept.keys.clone()));
    let room = end.saturating_sub(writer.size());
    let whole = continue_chain(&mut chain, recovered, room)?;
    let Some(chain) = chain.filter(|_| !whole.is_empty()) else {
        return Ok((writer, kept));
    };
    let keys = chain.keys().clone();
    let size = writer.size() + whole.len() as u64;
    let signed = keys.verify(&target).ok().map(|(_, signed)| signed);
    let signed = signed.filter(|signed| signed.checkpoint().size() > size);
    // If the caller names an end, the entries up to it were already checked.
    if signed.is_some() || end < u64::MAX {
        writer.stage(&whole)?;
        kept = Some(StoredLog {
            keys,
            edge: writer.edge().clone(),
            checkpoint: kept.and_then(|kept| kept.checkpoint),
            target: signed,
            fork: None,
        });
    }
    Ok((writer, kept))
}

fn target(dir: &Path) -> Result<Option<UnverifiedCheckpoint>, LogError> {
    let path = dir.join("target");
    let note =
        read_start(&path, NOTE_SIZE_MAX).map_err(|cause| LogError::io("use", &path, cause))?;
    Ok(note.and_then(|note| UnverifiedCheckpoint::parse(&note).ok()))
}
