//! Sources of the blocks of a snapshot: the store, a CAR file or a directory.

pub mod arrivals;
pub mod folder;

use std::{
    collections::HashMap,
    fmt::Debug,
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use cid::Cid;
use protocol::{
    block::UnverifiedBlock,
    car::{CarError, Reader},
};
use store::{Store, StoreError};
use system::files::FileExt;

use crate::blocks::{
    arrivals::Arrivals,
    folder::{SnapshotFolder, SnapshotFolderError},
};

/// Source of blocks, which are looked up by CID.
pub trait Blocks: Debug + Sync {
    /// Returns a block without verifying it, or `None` if it is missing.
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError>;

    /// Announces blocks that the caller reads soon, in this order. A distant source begins to fetch them.
    fn prefetch(&self, _cids: &[Cid]) {}

    /// Returns true if the source fetches announced blocks ahead.
    fn is_distant(&self) -> bool {
        false
    }

    /// Returns true if each block was already checked against its CID, so that a reader need not hash it again.
    fn is_checked(&self) -> bool {
        false
    }

    /// Returns the store that the blocks are in. It also has the records of its snapshots.
    fn store(&self) -> Option<&Store> {
        None
    }

    /// Returns the single file that the blocks are read from, which a restore must not overwrite.
    fn file(&self) -> Option<&Path> {
        None
    }
}

/// The store, while the blocks are being pulled into it. Reads wait for missing blocks.
#[derive(Clone, Copy, Debug)]
pub struct Arriving<'a> {
    pub store: &'a Store,
    /// Notifies readers of new blocks.
    pub arrivals: &'a Arrivals,
    /// Stops all waiting when set to true.
    pub stop: &'a AtomicBool,
}

/// Errors of reading blocks. A missing block is not an error.
#[derive(Debug, thiserror::Error)]
pub enum BlocksError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Folder(#[from] SnapshotFolderError),
    #[error("cannot read {} as a CAR file", path.display())]
    Car {
        path: PathBuf,
        #[source]
        cause: CarError,
    },
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The CAR header lists no root, and the file contains no node that could be one.
    #[error("cannot find a root in {}", path.display())]
    NoRoot { path: PathBuf },
    /// A holder that may have the block does not answer.
    #[error("cannot read from {holder}: {reason}")]
    Holder { holder: String, reason: String },
}

impl Blocks for Store {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        Ok(self.get_or_blank(cid)?)
    }

    fn store(&self) -> Option<&Store> {
        Some(self)
    }
}

impl Blocks for Arriving<'_> {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        Ok(self.arrivals.wait(self.store, cid, self.stop)?)
    }

    fn store(&self) -> Option<&Store> {
        Some(self.store)
    }
}

impl Blocks for SnapshotFolder {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        Ok(self.read_block(cid)?)
    }
}

/// An open CAR file with an index of its blocks.
#[derive(Debug)]
pub struct CarFile {
    path: PathBuf,
    file: File,
    positions: HashMap<Vec<u8>, (u64, u32)>,
    root: Cid,
}

impl CarFile {
    /// Opens a CAR file and indexes its blocks without verifying them. In a truncated file, the index ends at the
    /// incomplete section, and later blocks count as missing.
    pub fn open(path: &Path) -> Result<Self, BlocksError> {
        Self::open_part(path, 0, u64::MAX)
    }

    /// Opens a CAR file that is `size` bytes from `start` on in another file.
    pub fn open_part(path: &Path, start: u64, size: u64) -> Result<Self, BlocksError> {
        let io = |cause| BlocksError::Io {
            path: path.to_owned(),
            cause,
        };
        let car = |cause| BlocksError::Car {
            path: path.to_owned(),
            cause,
        };
        let mut file = File::open(path).map_err(io)?;
        if start > 0 {
            file.seek(SeekFrom::Start(start)).map_err(io)?;
        }
        let reader = BufReader::with_capacity(1 << 20, file.try_clone().map_err(io)?.take(size));
        let mut reader = Reader::new(reader).map_err(car)?;
        let mut positions = HashMap::new();
        loop {
            match reader.next_unverified() {
                Ok(Some(block)) => {
                    let len = u32::try_from(block.bytes.len()).expect("sections are below 4 GiB");
                    positions.insert(
                        block.cid.hash().to_bytes(),
                        (start + reader.offset() - u64::from(len), len),
                    );
                }
                Ok(None) | Err(CarError::CutOff { .. }) => break,
                Err(cause) => return Err(car(cause)),
            }
        }
        // A CAR that was written to a pipe lists no root; its last node is the root.
        let root = reader.roots().first().or(reader.last_node()).copied();
        let root = root.ok_or(BlocksError::NoRoot {
            path: path.to_owned(),
        })?;
        Ok(Self {
            path: path.to_owned(),
            file,
            positions,
            root,
        })
    }

    /// Returns the first root in the header, or the last node if there is none.
    #[must_use]
    pub fn root(&self) -> Cid {
        self.root
    }
}

impl Blocks for CarFile {
    fn file(&self) -> Option<&Path> {
        Some(&self.path)
    }

    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let Some(&(offset, len)) = self.positions.get(&cid.hash().to_bytes()) else {
            return Ok(None);
        };
        let mut bytes = vec![0; len as usize];
        self.file
            .read_exact_at(&mut bytes, offset)
            .map_err(|cause| BlocksError::Io {
                path: self.path.clone(),
                cause,
            })?;
        Ok(Some(UnverifiedBlock { cid: *cid, bytes }))
    }
}
