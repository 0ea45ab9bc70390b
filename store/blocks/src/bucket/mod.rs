//! The index and the packs of a home in a [shared state](crate::backing).
//!
//! Packs and the older entries of the index are objects, which never change. One shared file, the head, leads to all of them.
//! A commit uploads objects and then publishes a new head. So readers need no lock, and a crash leaves only unused objects.
//!
//! Entries that nothing could give back, such as snapshots, epochs and the list of packs, are in files of the home instead.

mod entries;
mod head;
mod head_file;
mod objects;
mod packs;
mod part;
mod rebuilding;
mod turn;
mod writing;

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex, Once, atomic::AtomicBool},
};

use protocol::block::FOREIGN_BLOCK_SIZE_MAX;

use self::{
    entries::{BLOCK, BLOCK_VALUE, PACK, VALUE, malformed},
    head::Head,
    head_file::HeadFile,
    objects::Objects,
    packs::{Pack, Windows},
    turn::Turn,
};
pub use self::{head::recode_head, rebuilding::intact_blocks};
pub(crate) use self::{
    head_file::{HEAD, checksum},
    objects::FILES,
    turn::{LOCK, POLL_INTERVAL, QUEUE_LOCK},
};
use crate::{
    backing::{self, Visit},
    error::StoreError,
    index::{BlockTotals, ENTRY_OVERHEAD, Location, PAGE_SIZE, Page, Table},
    load::packs_dir,
    pack::pack_path,
};

/// Maximum size of a pack in bytes. It is uploaded from memory.
pub(crate) const PACK_SIZE_MAX: u64 = 16 << 20;
/// Size in bytes of staged blocks from which they are uploaded. They then fill two packs.
pub(crate) const STAGED_SIZE_MAX: u64 = 2 * (PACK_SIZE_MAX - FOREIGN_BLOCK_SIZE_MAX as u64);

#[derive(Debug)]
pub(crate) struct BucketStore {
    objects: Objects,
    head: HeadFile,
    windows: Windows,
    turn: Mutex<Option<Turn>>,
    /// Number of rebuilds of the index that this writer knows.
    rebuilds: Mutex<Option<u32>>,
    /// See [`crate::Store::postpone_small_commits`].
    postpones: AtomicBool,
    pub(crate) loss_warning: Once,
    _visit: Visit,
}

impl BucketStore {
    /// Returns `None` for a home on a disk.
    pub(crate) fn open(home: &Path) -> Result<Option<Self>, StoreError> {
        let Some(backing) = backing::of(home) else {
            return Ok(None);
        };
        if !is_home(backing.root(), home) {
            return Err(StoreError::NeedsDisk("a second store inside a home"));
        }
        let objects = Objects {
            backing,
            home: home.to_owned(),
        };
        Ok(Some(Self {
            _visit: backing::visit(home).map_err(StoreError::Unavailable)?,
            head: HeadFile::new(objects.clone()),
            objects,
            windows: Windows::default(),
            turn: Mutex::default(),
            rebuilds: Mutex::default(),
            postpones: AtomicBool::new(false),
            loss_warning: Once::new(),
        }))
    }

    pub(crate) fn locate(&self, multihash: &[u8]) -> Result<Option<Location>, StoreError> {
        self.query(|head| {
            let found = head.find(&self.objects, &block_key(multihash))?;
            found
                .map(|bytes| Location::from_bytes(&bytes).ok_or_else(malformed))
                .transpose()
        })
    }

    pub(crate) fn value(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.query(|head| head.find(&self.objects, &value_key(table, key)))
    }

    pub(crate) fn page(&self, table: Table, after: Option<&[u8]>) -> Result<Page, StoreError> {
        self.query(|head| self.scan(head, &value_key(table, &[]), after, PAGE_SIZE))
    }

    pub(crate) fn block_page(&self, after: Option<&[u8]>) -> Result<Page, StoreError> {
        self.query(|head| self.scan(head, &[BLOCK], after, PAGE_SIZE))
    }

    /// Returns the number and the length of each pack, both in big-endian bytes.
    pub(crate) fn packs(&self) -> Result<Page, StoreError> {
        self.query(|head| {
            let mut page = self.scan(head, &[PACK], None, usize::MAX)?;
            for (_, value) in &mut page.entries {
                *value = Pack::decode(value)?.len.to_be_bytes().to_vec();
            }
            Ok(page)
        })
    }

    pub(crate) fn pack_len(&self, number: u32) -> Result<Option<u64>, StoreError> {
        self.query(|head| Ok(self.pack(head, number)?.map(|pack| pack.len)))
    }

    pub(crate) fn blocks(&self) -> Result<BlockTotals, StoreError> {
        self.query(|head| Ok(head.blocks))
    }

    /// Reads a committed block, or one that this process has staged.
    pub(crate) fn read(&self, location: &Location) -> Result<Vec<u8>, StoreError> {
        let range = location.offset..location.offset.saturating_add(location.size.into());
        self.query(|head| {
            if location.pack >= head.next_pack {
                let path = pack_path(&packs_dir(&self.objects.home), location.pack);
                return packs::read_file(&path, range.clone());
            }
            let pack = self.pack(head, location.pack)?.ok_or_else(malformed)?;
            self.windows.read(&self.objects, pack, range.clone())
        })
    }

    fn pack(&self, head: &Head, number: u32) -> io::Result<Option<Pack>> {
        head.find(&self.objects, &pack_key(number))?
            .map(|bytes| Pack::decode(&bytes))
            .transpose()
    }

    /// Returns about `size_max` bytes of the entries with a prefix, without that prefix.
    fn scan(
        &self,
        head: &Head,
        prefix: &[u8],
        after: Option<&[u8]>,
        size_max: usize,
    ) -> io::Result<Page> {
        let from = after.map_or_else(|| prefix.to_vec(), |key| [prefix, key, &[0]].concat());
        let mut page = Page::default();
        let mut size = 0;
        for entry in head.scan(&self.objects, &from) {
            let (key, value) = entry?;
            let Some(key) = key.strip_prefix(prefix) else {
                break;
            };
            if size >= size_max {
                page.has_more = true;
                break;
            }
            if let Some(value) = value {
                size += ENTRY_OVERHEAD + key.len() + value.len();
                page.entries.push((key.to_vec(), value));
            }
        }
        Ok(page)
    }

    /// Reads from the newest head, and again if a commit may have removed what the read needed.
    fn query<T>(&self, read: impl Fn(&Head) -> io::Result<T>) -> Result<T, StoreError> {
        let newest = || self.head.read().map_err(|cause| self.error(cause));
        loop {
            let head = newest()?;
            let cause = match read(&head) {
                Ok(found) => return Ok(found),
                Err(cause) if backing::is_unavailable(&cause) => return Err(self.error(cause)),
                Err(cause) => cause,
            };
            backing::refresh().map_err(StoreError::Unavailable)?;
            if Arc::ptr_eq(&head, &newest()?) {
                return Err(self.error(cause));
            }
        }
    }

    fn error(&self, cause: io::Error) -> StoreError {
        if cause.kind() == io::ErrorKind::InvalidData {
            return StoreError::Damaged {
                path: backing::portable_path(&self.head.path),
                what: cause.to_string(),
            };
        }
        cause.downcast().unwrap_or_else(StoreError::Unavailable)
    }
}

/// Returns false for a directory inside a home, whose markers would keep no objects.
fn is_home(root: &Path, path: &Path) -> bool {
    let tenants = root.join(backing::TENANTS);
    path.parent().is_some_and(|parent| {
        parent == root || parent == tenants || parent == tenants.join(".removed")
    })
}

fn block_key(multihash: &[u8]) -> Vec<u8> {
    [&[BLOCK], multihash].concat()
}

fn pack_key(number: u32) -> Vec<u8> {
    [&[PACK][..], &number.to_be_bytes()].concat()
}

fn value_key(table: Table, key: &[u8]) -> Vec<u8> {
    let kind = if table.describes_blocks() {
        BLOCK_VALUE
    } else {
        VALUE
    };
    [&[kind, table as u8], key].concat()
}
