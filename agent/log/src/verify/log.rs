//! Verifies a whole log: each entry and its position, the tree over them, and the checkpoint.
//!
//! All cores read and verify bundles. The results are combined in order.

use std::{sync::atomic::Ordering, thread};

use protocol::{
    log::{
        chain::{Chain, ChainError, read_ahead},
        checkpoint::{CheckpointError, SignedCheckpoint, UnverifiedCheckpoint},
        entry::{EntryError, UnverifiedEntry},
        tile::{TileError, TileKind, TilePath, UnverifiedTile, parse_bundle, tiles},
        tree::{Edge, Hash, TreeError, leaf_hash, node_over},
    },
    note::{PublicKey, VerifierKey},
};
use snapshot::{blocks::BlocksError, progress::Progress};

use super::{
    ordered_pool::OrderedPool,
    source::{LogSource, SourceError},
};
use crate::state::may_be_control;

/// Error when a log is invalid or cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error("{path} is missing")]
    Missing { path: TilePath },
    #[error("the checkpoint is missing")]
    NoCheckpoint,
    #[error("{path} is not a file of an archive, or is damaged")]
    Archive {
        /// Path in the archive.
        path: String,
    },
    #[error("entry {index} differs from the log")]
    OtherEntry { index: u64 },
    /// The checkpoint is malformed, or not signed by the log.
    #[error("the checkpoint is invalid")]
    Checkpoint(#[source] CheckpointError),
    #[error("the key belongs to the log {expected}, not to {found}")]
    OtherLog {
        /// Origin in the name of the trusted key.
        expected: String,
        /// Origin of the log.
        found: String,
    },
    /// The log has the name of the trusted key, but this copy does not contain the key. It may be older than
    /// the key.
    #[error("this copy of the log {origin} is not signed with this key")]
    OtherKey { origin: String },
    /// The checkpoint has the name of the trusted key, but another signature. It may be older than the key.
    #[error("the checkpoint of the log {origin} is not signed with this key")]
    OtherCheckpointKey { origin: String },
    #[error("entry {index} is malformed")]
    Entry {
        index: u64,
        #[source]
        reason: EntryError,
    },
    /// An entry does not continue the log.
    #[error(transparent)]
    Chain(#[from] ChainError),
    #[error("{path} is malformed")]
    Tile {
        path: TilePath,
        #[source]
        reason: TileError,
    },
    #[error("{path} does not match the entries from {index} on")]
    OtherTile {
        path: TilePath,
        /// Index of the first entry below the first different hash.
        index: u64,
    },
    #[error("the root hash of the checkpoint does not match the {size} entries")]
    OtherRoot { size: u64 },
    /// The size is out of range.
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error("the log is empty")]
    Empty,
    #[error("interrupted")]
    Interrupted,
}

impl From<BlocksError> for VerifyError {
    fn from(error: BlocksError) -> Self {
        Self::Source(error.into())
    }
}

impl VerifyError {
    /// Returns true if the log was read and is wrong, and false if it could not be read.
    #[must_use]
    pub fn is_mismatch(&self) -> bool {
        !matches!(self, Self::Source(_) | Self::Interrupted)
    }
}

/// Result of verifying a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// Checkpoint, signed by the log.
    pub checkpoint: SignedCheckpoint,
    /// Key that signed the checkpoint.
    pub vkey: VerifierKey,
    /// First key of the log, which determines its name.
    pub first_vkey: VerifierKey,
    /// Number of entries.
    pub size: u64,
    /// Root hash of the tree.
    pub root: Hash,
    /// Number of entries that were signed with a revoked key.
    pub revoked: u64,
    /// Number of keys that the log has had.
    pub keys: u64,
}

/// Amount of verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// The tree, the checkpoint, and the entries that change keys. This proves that the log signed a
    /// checkpoint over exactly these entries.
    Tree,
    /// Also the format, the signature and the backlink of each entry.
    Entries,
}

/// Verifies a whole log. If a key is given, the log must have this key.
///
/// # Errors
/// Returns the first problem, with its index.
pub fn verify(
    source: &LogSource,
    depth: Depth,
    trusted: Option<&VerifierKey>,
    progress: &Progress,
) -> Result<Verified, VerifyError> {
    let note = source.checkpoint()?;
    let checkpoint = UnverifiedCheckpoint::parse(&note).map_err(VerifyError::Checkpoint)?;
    let size = checkpoint.checkpoint_unverified().size();
    progress.bytes_total.store(size, Ordering::Relaxed);
    let verification = entries(source, depth, size, trusted, progress)?;
    let chain = verification.chain.as_ref().ok_or(VerifyError::Empty)?;
    let keys = chain.keys();
    if trusted.is_some_and(|trusted| !keys.keys().any(|key| key == trusted)) {
        return Err(VerifyError::OtherKey {
            origin: keys.origin().to_string(),
        });
    }
    let (vkey, checkpoint) = keys.verify(&checkpoint).map_err(VerifyError::Checkpoint)?;
    // Report tile errors first, because they name the wrong entry.
    if let Some(reason) = verification.tile {
        return Err(reason);
    }
    check_upper_tiles(source, &verification.levels, size)?;
    let root = verification.edge.root();
    if root != *checkpoint.checkpoint().root() {
        return Err(VerifyError::OtherRoot { size });
    }
    Ok(Verified {
        checkpoint,
        vkey: vkey.clone(),
        first_vkey: keys.keys().next().cloned().ok_or(VerifyError::Empty)?,
        size,
        root,
        revoked: keys.revoked_of(size),
        keys: keys.keys().count() as u64,
    })
}

/// Verifies the bundles of a log.
fn entries(
    source: &LogSource,
    depth: Depth,
    size: u64,
    trusted: Option<&VerifierKey>,
    progress: &Progress,
) -> Result<Verification, VerifyError> {
    let mut verification = Verification::new(depth);
    let read = |(index, key)| read(source, depth, size, index, key);
    if size > 0 {
        // Check the first entry before the rest: another log could be arbitrarily long.
        verification.take(read((0, None))?)?;
        verification.check_origin(trusted)?;
    }
    thread::scope(|scope| {
        let mut parts = OrderedPool::start(scope, &read);
        for index in 1..size.div_ceil(256) {
            let key = verification
                .chain
                .as_ref()
                .map(|c| *c.keys().key().public());
            if let Some(read) = parts.push((index, key)) {
                verification.take(read?)?;
            }
            progress
                .bytes_read
                .store(verification.edge.size(), Ordering::Relaxed);
            if progress.stop.load(Ordering::Relaxed) {
                return Err(VerifyError::Interrupted);
            }
        }
        while let Some(read) = parts.next() {
            verification.take(read?)?;
        }
        Ok(verification)
    })
}

/// Verification result of a bundle, as far as it does not depend on earlier ones.
struct VerifiedPart {
    leaves: Vec<Hash>,
    /// Node above the leaves, if the bundle is full.
    node: Option<Hash>,
    /// Error of the corresponding tile of hashes, if any.
    tile: Option<VerifyError>,
    /// Parsed entries, with their index in the bundle.
    entries: Vec<(usize, Result<UnverifiedEntry, EntryError>)>,
}

/// Reads a bundle and its tile of hashes. `key` is a key that the log had before this bundle.
fn read(
    source: &LogSource,
    depth: Depth,
    size: u64,
    index: u64,
    key: Option<PublicKey>,
) -> Result<VerifiedPart, VerifyError> {
    let path = |kind| TilePath::at(kind, index, size).ok_or(TreeError::TooLarge { size });
    let (path, tile) = (path(TileKind::Entries)?, path(TileKind::Hashes(0))?);
    let bytes = source.tile(path)?.ok_or(VerifyError::Missing { path })?;
    let entries = match parse_bundle(path, &bytes) {
        // The source returned the full bundle instead of a partial one.
        Err(_) if !path.is_full() => parse_bundle(path.full(), &bytes),
        parsed => parsed,
    };
    let mut entries = entries.map_err(|reason| VerifyError::Tile { path, reason })?;
    entries.truncate(path.width().into());
    let leaves: Vec<Hash> = entries.iter().map(|entry| leaf_hash(entry)).collect();
    let node = path.is_full().then(|| node_over(&leaves));
    let is_wanted = |at: &usize| {
        let first = path.index() == 0 && *at == 0;
        depth == Depth::Entries || first || may_be_control(entries[*at])
    };
    let wanted: Vec<usize> = (0..entries.len()).filter(is_wanted).collect();
    let read = read_ahead(wanted.iter().map(|at| entries[*at]), key);
    Ok(VerifiedPart {
        entries: wanted.iter().copied().zip(read).collect(),
        tile: check_tile(source, tile, &leaves).err(),
        leaves,
        node,
    })
}

/// Verification state of a log.
struct Verification {
    depth: Depth,
    chain: Option<Chain>,
    edge: Edge,
    /// Error of the first invalid tile of leaf hashes.
    tile: Option<VerifyError>,
    /// Hashes for each higher level of tiles, computed from the entries.
    levels: [Vec<Hash>; 7],
}

impl Verification {
    fn new(depth: Depth) -> Self {
        Self {
            depth,
            chain: None,
            edge: Edge::new(),
            tile: None,
            levels: Default::default(),
        }
    }

    /// Adds the next bundle.
    fn take(&mut self, read: VerifiedPart) -> Result<(), VerifyError> {
        let first = self.edge.size();
        for (at, entry) in read.entries {
            let index = first + at as u64;
            let entry = entry.map_err(|reason| VerifyError::Entry { index, reason })?;
            match (&mut self.chain, self.depth) {
                (None, _) => self.chain = Some(Chain::begin(entry)?.0),
                (Some(chain), Depth::Entries) => drop(chain.push(entry)?),
                (Some(_), Depth::Tree) if entry.fields_unverified().control.is_none() => {}
                (Some(chain), Depth::Tree) => drop(chain.skip_to(index, entry)?),
            }
        }
        self.tile = self.tile.take().or(read.tile);
        let levels = &mut self.levels;
        let completed = |level: u8, _, hash: &Hash| {
            if level.is_multiple_of(8) {
                levels[usize::from(level / 8) - 1].push(*hash);
            }
        };
        match read.node {
            Some(node) => self.edge.push_node_with(8, node, completed)?,
            // A partial bundle completes no tile.
            None => (read.leaves.iter()).try_for_each(|leaf| self.edge.push(*leaf))?,
        }
        Ok(())
    }

    /// Checks that the first entry belongs to the log of the trusted key.
    fn check_origin(&self, trusted: Option<&VerifierKey>) -> Result<(), VerifyError> {
        let (Some(chain), Some(trusted)) = (&self.chain, trusted) else {
            return Ok(());
        };
        let found = chain.keys().origin().as_str();
        if trusted.name() == found {
            return Ok(());
        }
        Err(VerifyError::OtherLog {
            expected: trusted.name().to_owned(),
            found: found.to_owned(),
        })
    }
}

/// Verifies all tiles above the leaf hashes.
fn check_upper_tiles(
    source: &LogSource,
    levels: &[Vec<Hash>; 7],
    size: u64,
) -> Result<(), VerifyError> {
    for path in tiles(size) {
        if let TileKind::Hashes(level @ 1..) = path.kind() {
            let first = path.index() as usize * 256;
            let ours = &levels[usize::from(level) - 1][first..];
            check_tile(source, path, &ours[..usize::from(path.width())])?;
        }
    }
    Ok(())
}

/// Compares a tile with the hashes computed from the entries.
fn check_tile(source: &LogSource, path: TilePath, ours: &[Hash]) -> Result<(), VerifyError> {
    let TileKind::Hashes(level) = path.kind() else {
        return Ok(());
    };
    let bytes = source.tile(path)?.ok_or(VerifyError::Missing { path })?;
    let tile = match UnverifiedTile::new(path, &bytes) {
        Err(_) if !path.is_full() => UnverifiedTile::new(path.full(), &bytes),
        parsed => parsed,
    };
    let tile = tile.map_err(|reason| VerifyError::Tile { path, reason })?;
    let mut hashes = ours.iter().zip(tile.hashes());
    match hashes.position(|(ours, found)| ours != found) {
        None => Ok(()),
        Some(at) => {
            let index = (path.index() * 256 + at as u64) << (8 * level);
            Err(VerifyError::OtherTile { path, index })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use protocol::log::{
        chain::ChainReason,
        entry::{Action, EntryError},
        keys::KeyError,
        tile::TILE_WIDTH,
    };
    use snapshot::home::{Home, InitOptions};

    use super::*;
    use crate::{Event, OwnLog};

    const SESSION: [u8; 16] = [0x70, 0, 0, 0, 0, 0, 0x70, 0, 0x80, 0, 0, 0, 0, 0, 0, 0];

    /// More bundles than 8 cores read ahead, or at the full size than 64 do.
    fn size() -> u64 {
        part::size(20, 140) * TILE_WIDTH as u64 + 9
    }

    /// Creates a log with two keys. Returns the index of the first entry with the second key, which is inside
    /// a bundle.
    fn log(dir: &Path) -> u64 {
        let size = size();
        let home = Home::init(dir, &InitOptions::default()).expect("a home");
        let log = OwnLog::new(&home, SESSION);
        let mut events = vec![Event::success(Action::EXPORT); size as usize / 11];
        log.record(1, &events).expect("records");
        let rotated = log.rotate(1).expect("rotates").size;
        events.resize((size - rotated) as usize, Event::success(Action::PULL));
        assert_eq!(log.record(2, &events).expect("records").size, size);
        rotated
    }

    fn checked(dir: &Path, depth: Depth) -> Result<Verified, VerifyError> {
        let source = LogSource::folder(&dir.join("log/own")).expect("a log");
        verify(&source, depth, None, &Progress::default())
    }

    /// Changes the last byte of an entry, which belongs to its session id.
    fn change(dir: &Path, index: u64) {
        let reader = crate::open_own(dir).expect("reads").expect("a log");
        let own = dir.join("log/own/entries");
        let before = reader.entries(0..index + 1).expect("reads");
        let end: usize = before.iter().map(|entry| entry.len() + 2).sum();
        let mut bytes = fs::read(&own).expect("reads");
        bytes[end - 1] ^= 1;
        fs::write(&own, bytes).expect("writes");
    }

    #[test]
    fn verifies_a_large_log_and_reports_the_first_invalid_entry() {
        let dir = tempfile::tempdir().expect("a directory");
        let dir = &dir.path().join("home");
        let size = size();
        let rotated = log(dir);
        for depth in [Depth::Tree, Depth::Entries] {
            let verified = checked(dir, depth).expect("holds");
            assert_eq!((verified.size, verified.keys), (size, 2));
        }
        for index in [size - 1, size * 5 / 9, size / 4, rotated] {
            change(dir, index);
            let found = match checked(dir, Depth::Entries).expect_err("refused") {
                VerifyError::Chain(error) => {
                    let wrong = KeyError::Entry(EntryError::WrongSignature);
                    assert_eq!(error.reason, ChainReason::Keys(wrong));
                    error.index
                }
                VerifyError::Entry { index, .. } => index,
                error => panic!("{error}"),
            };
            assert_eq!(found, index);
            match checked(dir, Depth::Tree).expect_err("refused") {
                VerifyError::OtherTile { index: found, .. } => assert_eq!(found, index),
                error => panic!("{error}"),
            }
        }
    }

    #[test]
    fn rejects_an_invalid_key_change_without_reading_all_entries() {
        let dir = tempfile::tempdir().expect("a directory");
        let dir = &dir.path().join("home");
        let rotated = log(dir);
        change(dir, rotated - 1);
        for depth in [Depth::Tree, Depth::Entries] {
            match checked(dir, depth).expect_err("refused") {
                VerifyError::Chain(error) => assert_eq!(error.index, rotated - 1),
                error => panic!("{error}"),
            }
        }
    }
}
