//! Exports snapshots as CAR files or directories, and imports CAR files into the store.

use std::{
    collections::HashSet,
    fs,
    io::{self, Read, Write},
    mem,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use cid::Cid;
use protocol::{
    block::{Block, BlockError, CODEC_DAG_PB, UnverifiedBlock},
    car::{self, CarError},
    snapshot::{Object, Visit, folder, walk},
};
use store::{Store, StoreError};
use system::{access, disks};

use crate::{
    blocks::{Blocks, BlocksError},
    catalog::CatalogError,
    disk::{deletion, parents::CreatedParents, staging::StagingDirectory},
    progress::Progress,
    reading::error_chain,
    received::ReceivedRoots,
    target::TargetError,
};

/// Errors of exporting a snapshot or importing a CAR file.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error("{path} ({cid}): {reason}")]
    Damaged {
        /// Path of the block below the root.
        path: String,
        cid: Cid,
        reason: String,
    },
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read the CAR file")]
    Car(#[source] CarError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("{} is not empty", path.display())]
    NotEmpty { path: PathBuf },
    /// The target is in the home of a node, or is not a directory.
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error("interrupted")]
    Interrupted,
}

/// Check of segments before they are exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Compares each segment with its CID.
    Cid,
    /// Compares segments from the store only with their checksums, which is faster. For receivers that check the
    /// CIDs themselves.
    Checksum,
}

/// Calls `take` for each wanted block of a snapshot, after checking it. Parents come before their children.
fn for_each_block(
    blocks: &dyn Blocks,
    root: &Cid,
    check: Check,
    progress: &Progress,
    is_wanted: &dyn Fn(&Cid) -> bool,
    mut take: impl FnMut(&str, &Cid, &[u8]) -> Result<(), TransferError>,
) -> Result<(), TransferError> {
    let mut buffer = Vec::new();
    let get = &mut |cid: &Cid| Ok(blocks.block(cid)?);
    walk(root, get, &mut |visit| {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(TransferError::Interrupted);
        }
        let len = match visit {
            Visit::Public { block, .. } if !is_wanted(block.cid()) => 0,
            Visit::Public { path, block } => {
                take(path, block.cid(), block.bytes())?;
                block.bytes().len()
            }
            Visit::Object(object) if !is_wanted(&object.cid()) => 0,
            Visit::Object(object) => {
                let (path, cid) = (path_of(&object), object.cid());
                let damaged = |reason: &str| TransferError::Damaged {
                    path: path.clone(),
                    cid,
                    reason: reason.to_owned(),
                };
                let checked = match (check, blocks.store()) {
                    (Check::Checksum, Some(store)) => {
                        let read = store.get_checked(&cid, |_| mem::take(&mut buffer));
                        read.map_err(|error| match error {
                            StoreError::DamagedBlock { .. } => damaged("does not match its CID"),
                            error => error.into(),
                        })?
                    }
                    _ => None,
                };
                let bytes = match checked {
                    Some(bytes) => Some(bytes),
                    // A block that the store lacks may still arrive.
                    None => {
                        let block = blocks.block(&cid)?.map(UnverifiedBlock::verify);
                        let block = block.transpose();
                        let block = block.map_err(|_| damaged("does not match its CID"))?;
                        block.map(Block::into_bytes)
                    }
                };
                buffer = bytes.ok_or_else(|| damaged("missing"))?;
                take(&path, &cid, &buffer)?;
                buffer.len()
            }
            Visit::Damage(damage) => {
                return Err(TransferError::Damaged {
                    reason: error_chain(&damage.reason),
                    path: damage.path,
                    cid: damage.cid,
                });
            }
        };
        progress.bytes_read.fetch_add(len as u64, Ordering::Relaxed);
        Ok(())
    })
    .map(drop)
}

fn path_of(object: &Object) -> String {
    format!("s/{}/{}", folder(&object.block), object.cid())
}

/// Writes a snapshot as a CARv1 file with the root first, and returns the number of bytes in its blocks.
///
/// # Errors
/// After an error, the written part is useless.
pub fn export_car(
    blocks: &dyn Blocks,
    root: &Cid,
    out: impl Write,
    name: &Path,
    progress: &Progress,
) -> Result<u64, TransferError> {
    let failed = |cause| TransferError::Write {
        path: name.to_owned(),
        cause,
    };
    let mut writer = car::Writer::new(out, &[*root]).map_err(failed)?;
    let take = |cid: &Cid, block: &[u8]| writer.write_checked(cid, block).map_err(failed);
    let (_, bytes) = for_each_unique_block(blocks, root, Check::Cid, &|_| true, progress, take)?;
    writer
        .finish()
        .and_then(|mut out| out.flush())
        .map_err(failed)?;
    Ok(bytes)
}

/// Calls `take` for each wanted block in the order of a CAR file: the root first, and every block once. Returns the
/// number of blocks and of their bytes.
pub fn for_each_unique_block(
    blocks: &dyn Blocks,
    root: &Cid,
    check: Check,
    is_wanted: &dyn Fn(&Cid) -> bool,
    progress: &Progress,
    mut take: impl FnMut(&Cid, &[u8]) -> Result<(), TransferError>,
) -> Result<(u64, u64), TransferError> {
    let (mut count, mut bytes) = (0, 0);
    let mut nodes = HashSet::new();
    let take_once = |_: &str, cid: &Cid, block: &[u8]| {
        if cid.codec() != CODEC_DAG_PB || nodes.insert(*cid) {
            count += 1;
            bytes += block.len() as u64;
            take(cid, block)?;
        }
        Ok(())
    };
    for_each_block(blocks, root, check, progress, is_wanted, take_once)?;
    Ok((count, bytes))
}

/// Reads all undamaged blocks of a CAR file into the store, and replaces damaged copies there. They are durable on return.
/// Call [`list_received`](crate::listing::list_received) with the roots afterwards to list the snapshots.
///
/// Returns the first damage in the file: a block that does not match its CID, a truncated end, or a malformed header.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_car(
    store: &Store,
    input: impl Read,
    roots: &mut ReceivedRoots,
    progress: &Progress,
) -> Result<Option<TransferError>, TransferError> {
    let mut reader = match car::Reader::new(input) {
        Ok(reader) => reader,
        Err(error @ CarError::Io(_)) => return Err(TransferError::Car(error)),
        Err(error) => return Ok(Some(TransferError::Car(error))),
    };
    roots.add_named(reader.roots());
    let mut uncommitted = 0;
    let mut damage = None;
    loop {
        let offset = reader.offset();
        let block = match reader.next_unverified() {
            Ok(Some(block)) => block,
            Ok(None) => break,
            Err(error @ CarError::Io(_)) => return Err(TransferError::Car(error)),
            Err(error) => {
                damage.get_or_insert(error);
                break;
            }
        };
        if progress.stop.load(Ordering::Relaxed) {
            return Err(TransferError::Interrupted);
        }
        let len = block.bytes.len() as u64;
        progress.bytes_read.fetch_add(len, Ordering::Relaxed);
        let block = match block.verify() {
            Ok(block) => block,
            // All CIDs of a snapshot use SHA-256, so this block belongs to something else.
            Err(BlockError::UnsupportedHash { .. }) => continue,
            Err(source) => {
                damage.get_or_insert(CarError::Block { offset, source });
                continue;
            }
        };
        if block.cid().codec() == CODEC_DAG_PB {
            roots.add_if_root(&block);
        }
        uncommitted += len + COMMIT_COST;
        store.put_checked(block)?;
        if uncommitted >= COMMIT_EVERY {
            store.commit()?;
            uncommitted = 0;
        }
    }
    store.commit()?;
    Ok(damage.map(TransferError::Car))
}

const COMMIT_EVERY: u64 = 64 << 20;
const COMMIT_COST: u64 = 16 << 10;

/// Writes a snapshot as a directory: the encrypted files, and the texts that explain how to decrypt them.
///
/// # Errors
/// Fails if a block is missing or damaged, or if the directory is not empty or cannot be written. Leaves no files
/// behind.
pub fn export_directory(
    blocks: &dyn Blocks,
    root: &Cid,
    dir: &Path,
    progress: &Progress,
) -> Result<u64, TransferError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |cause| TransferError::Write { path, cause }
    };
    deletion::refuse_home(dir)?;
    if fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(TransferError::NotEmpty {
            path: dir.to_owned(),
        });
    }
    if fs::symlink_metadata(dir).is_ok_and(|metadata| !metadata.is_dir()) {
        return Err(TargetError::NotDirectory(dir.to_owned()).into());
    }
    let absolute = std::path::absolute(dir).map_err(failed(dir))?;
    let parent = absolute.parent().unwrap_or(Path::new("/"));
    // Dropped after the staging directory, and then removes the new parents if they are empty.
    let mut parents = CreatedParents::default();
    parents.create(parent).map_err(failed(parent))?;
    let staging = StagingDirectory::create(parent, "get").map_err(failed(parent))?;
    let new = staging.path().join("new");
    access::create_private_directory(&new).map_err(failed(&new))?;
    let mut bytes = 0;
    let take = |path: &str, cid: &Cid, block: &[u8]| {
        if cid.codec() == CODEC_DAG_PB {
            return Ok(());
        }
        let path = new.join(path);
        let folder = path.parent().expect("below the staging folder");
        access::create_private_directories(folder).map_err(failed(folder))?;
        // The blocks of a large file arrive in order.
        let mut file = access::file_options(0o600)
            .create(true)
            .append(true)
            .open(&path)
            .map_err(failed(&path))?;
        file.write_all(block).map_err(failed(&path))?;
        bytes += block.len() as u64;
        Ok(())
    };
    for_each_block(blocks, root, Check::Cid, progress, &|_| true, take)?;
    disks::Tree::open(&new)
        .and_then(|tree| tree.flush())
        .map_err(failed(&new))?;
    system::files::rename(&new, dir).map_err(failed(dir))?;
    Ok(bytes)
}
