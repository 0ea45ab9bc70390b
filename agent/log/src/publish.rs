//! Publishes a log as a folder of IPFS blocks: the layout of C2SP's `tlog-tiles`, in UnixFS directories with
//! the tiles as raw blocks. Full tiles never change, so successive versions share most blocks.
//!
//! The folder does not contain sealed details, because published data cannot be erased.

use cid::Cid;
use network::sharing::{self, Share, SharingError};
use protocol::{
    block::Block,
    log::tile::{self, TileError, TileKind, tiles},
    unixfs::{BuildError, Link, folder},
};
use store::{Store, StoreError, Table, log::LogReader};

use super::{
    LogError,
    state::{key_history, verified_checkpoint},
};

/// Store key of the root that was published last.
const KEY_PUBLISHED: &[u8] = b"log-published";
const KEY_PUBLISHED_ROUNDS: &[u8] = b"log-published-rounds";

/// Error when a log is published.
#[derive(Debug, thiserror::Error)]
pub enum PublishLogError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Sharing(#[from] SharingError),
    #[error("the log is damaged")]
    Tile(#[from] TileError),
    #[error("cannot build the folder of the log")]
    Build(#[from] BuildError),
}

/// Result of publishing a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Published {
    /// Root CID of the folder.
    pub root: Cid,
    /// Number of entries in the log.
    pub size: u64,
    /// Number of blocks that were not in the store before.
    pub new_blocks: u64,
}

/// Returns the root of the folder that was published last.
pub fn published(store: &Store) -> Result<Option<Cid>, StoreError> {
    let root = store.value(Table::Config, KEY_PUBLISHED)?;
    Ok(root.and_then(|bytes| Cid::try_from(bytes).ok()))
}

/// Stores a log as a folder, and shares it with everyone. Replaces the version that was published before.
/// Durable on return.
///
/// # Errors
/// The log cannot be read or is invalid, or the store failed.
pub fn publish(reader: &LogReader, store: &Store) -> Result<Published, PublishLogError> {
    publish_as(KEY_PUBLISHED, reader, store)
}

/// Publishes the log of rounds of a server, beside its own log.
pub fn publish_rounds(reader: &LogReader, store: &Store) -> Result<Published, PublishLogError> {
    publish_as(KEY_PUBLISHED_ROUNDS, reader, store)
}

fn publish_as(
    store_key: &[u8],
    reader: &LogReader,
    store: &Store,
) -> Result<Published, PublishLogError> {
    let keys = key_history(reader)?;
    let checkpoint = verified_checkpoint(reader, &keys)?;
    let size = checkpoint.checkpoint().size();
    let mut new_blocks = 0;
    let mut put = |block: Block| -> Result<Link, PublishLogError> {
        let link = Link {
            cid: *block.cid(),
            tsize: block.bytes().len() as u64,
        };
        new_blocks += u64::from(store.put(block)?);
        Ok(link)
    };
    let mut files = vec![("checkpoint".to_owned(), put(checkpoint.block())?)];
    for path in tiles(size) {
        let block = match path.kind() {
            TileKind::Entries => tile::received_bundle_block(path, reader.bundle(path)?)?,
            TileKind::Hashes(_) => reader.tile(path)?.block(),
        };
        files.push((path.to_string(), put(block)?));
    }
    let root = folder(files, &mut |block| put(block).map(drop))?.cid;
    let _turn = store.keep_turn()?;
    let before = store.value(Table::Config, store_key)?;
    store.set(Table::Config, store_key, &root.to_bytes())?;
    let public = Share {
        public: true,
        ..Share::default()
    };
    sharing::set_share(store, &root, &public)?;
    let before = before.and_then(|bytes| Cid::try_from(bytes).ok());
    if let Some(before) = before.filter(|before| *before != root) {
        sharing::set_share(store, &before, &Share::default())?;
    }
    Ok(Published {
        root,
        size,
        new_blocks,
    })
}
