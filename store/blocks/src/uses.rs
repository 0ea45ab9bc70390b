//! Names the blocks and snapshots that running processes use, so that a prune keeps them.
//!
//! Each file in `in-use/` belongs to a process, which locks it until it ends. `ID.blocks` contains the shortened digests
//! of blocks that an export or a pull has found or stored, and that no listed snapshot may contain yet. `ID.CID` names a
//! snapshot that a process reads.
//!
//! A process that writes keeps the digests in memory while it holds the lock of the store, because no prune can run in
//! this time. It writes them before it passes the lock on.
//!
//! In a shared state, the files are in `uses/`, which all servers see, and each has a lease.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard},
};

use cid::Cid;
use ring::rand::{SystemRandom, generate};
use system::{Status, files::FileExt, locks};

use crate::{
    backing::{self, Access, Wait},
    digests::{ShortDigest, short},
    disk::{Disk, private_file},
    error::{StoreError, io_error},
    file_lock::FileLock,
    links::IN_USE,
};

pub(crate) const SHARED_USES: &str = "uses";
const LOCK: &str = "lock";
const BLOCKS: &str = "blocks";
/// Number of digests that are kept in memory before they are written.
const IN_MEMORY_MAX: usize = 64 << 10;

/// Blocks that this process uses.
#[derive(Debug)]
pub(crate) struct Uses {
    home: PathBuf,
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    digests: Vec<ShortDigest>,
    file: Option<InUse>,
}

/// Locked file that is removed when it is dropped.
#[derive(Debug)]
pub struct InUse {
    path: PathBuf,
    file: File,
    /// Shows other servers that the process lives. Its end commits the removal.
    lease: Option<FileLock>,
}

impl Drop for InUse {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
        if self.lease.is_some() {
            let _ = fs::remove_file(self.path.with_extension(LOCK));
        }
    }
}

impl InUse {
    /// Creates a locked file with this extension.
    fn create(home: &Path, extension: &str) -> io::Result<Self> {
        let dir = directory(home);
        if !dir.is_dir() {
            Disk::default().create_dir(&dir)?;
        }
        if backing::of(home).is_some() {
            return Self::create_shared(&dir, extension);
        }
        loop {
            let file = tempfile::Builder::new()
                .prefix("")
                .suffix(&format!(".{extension}"))
                .tempfile_in(&dir)?;
            let (file, path) = file.keep().map_err(|e| e.error)?;
            locks::lock(&file, Access::Exclusive)?;
            // A prune may have removed the file before it was locked.
            if Status::of_file(&file)?.links > 0 {
                return Ok(Self {
                    path,
                    file,
                    lease: None,
                });
            }
        }
    }

    fn create_shared(dir: &Path, extension: &str) -> io::Result<Self> {
        let id = generate(&SystemRandom::new())
            .map_err(|_| io::Error::other("the system gives no random bytes"))?;
        let path = dir.join(format!(
            "{:032x}.{extension}",
            u128::from_be_bytes(id.expose())
        ));
        let lease = Some(FileLock::wait(&path.with_extension(LOCK))?);
        let file = private_file().create_new(true).open(&path)?;
        let in_use = Self { path, file, lease };
        // Either a prune sees the file, or this process sees what was forgotten before that prune.
        backing::commit(dir)?;
        backing::refresh()?;
        Ok(in_use)
    }

    /// Marks a snapshot as in use until the returned value is dropped.
    pub(crate) fn snapshot(home: &Path, root: &Cid) -> io::Result<Self> {
        Self::create(home, &root.to_string())
    }
}

impl Uses {
    pub(crate) fn new(home: &Path) -> Self {
        Self {
            home: home.to_owned(),
            inner: Mutex::default(),
        }
    }

    /// Adds a block. The caller must hold the lock of the store.
    pub(crate) fn add(&self, multihash: &[u8]) {
        let mut inner = self.inner();
        inner.digests.extend(short(multihash));
        if inner.digests.len() >= IN_MEMORY_MAX
            && inner.digests.len().is_power_of_two()
            && let Err(error) = self.write(&mut inner)
        {
            // The digests stay in memory, and the lock with this process.
            tracing::debug!(%error, "cannot write which blocks are in use");
        }
    }

    /// Writes all blocks to the file. The process must keep the lock of the store if this fails.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.write(&mut self.inner())
    }

    fn write(&self, inner: &mut Inner) -> io::Result<()> {
        if inner.digests.is_empty() {
            return Ok(());
        }
        inner.digests.sort_unstable();
        inner.digests.dedup();
        if inner.file.is_none() {
            inner.file = Some(InUse::create(&self.home, BLOCKS)?);
        }
        let InUse { path, file, lease } = inner.file.as_mut().expect("it was just created");
        if lease.is_some() {
            // A refresh may have replaced the file.
            *file = private_file().append(true).open(path)?;
        }
        let len = file.metadata()?.len();
        let written = file.write_all(inner.digests.as_flattened());
        if written.is_err() {
            file.set_len(len)?;
        }
        written?;
        inner.digests.clear();
        Ok(())
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic while it is held")
    }
}

/// Reads what other processes use. Reads each file only from where the last call ended.
#[derive(Debug, Default)]
pub struct UsesReader {
    offsets: BTreeMap<PathBuf, u64>,
}

/// Blocks and snapshots that other processes use.
#[derive(Debug, Default)]
pub struct InUseElsewhere {
    pub blocks: Vec<ShortDigest>,
    pub snapshots: Vec<Cid>,
}

impl UsesReader {
    /// Returns what other processes use since the last call. Removes the files of killed ones.
    pub(crate) fn read(&mut self, home: &Path) -> Result<InUseElsewhere, StoreError> {
        let dir = directory(home);
        if let Some(backing) = backing::of(home) {
            backing.refresh().map_err(StoreError::Unavailable)?;
        }
        let entries = match fs::read_dir(&dir) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(InUseElsewhere::default()),
            entries => entries.map_err(|e| io_error("read", &dir, e))?,
        };
        let mut found = InUseElsewhere::default();
        for entry in entries {
            let path = entry.map_err(|e| io_error("read", &dir, e))?.path();
            self.read_file(&path, &mut found)
                .map_err(|e| io_error("read", &path, e))?;
        }
        Ok(found)
    }

    fn read_file(&mut self, path: &Path, found: &mut InUseElsewhere) -> io::Result<()> {
        let extension = path.extension().and_then(|extension| extension.to_str());
        // Locks and temporary files of a cache name nothing.
        if backing::of(path).is_some()
            && !extension.is_some_and(|name| name == BLOCKS || name.parse::<Cid>().is_ok())
        {
            return Ok(());
        }
        let file = match File::open(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            opened => opened?,
        };
        if is_abandoned(&file, path)? {
            // Its process was killed. The file does no harm if it cannot be removed.
            let _ = fs::remove_file(path);
            return Ok(());
        }
        let offset = self.offsets.entry(path.to_owned()).or_default();
        match extension {
            Some(BLOCKS) => {
                let len =
                    usize::try_from(file.metadata()?.len().saturating_sub(*offset)).expect("fits");
                // The last digest can be incomplete while its process writes.
                let mut bytes = vec![0; len - len % size_of::<ShortDigest>()];
                file.read_exact_at(&mut bytes, *offset)?;
                *offset += bytes.len() as u64;
                found.blocks.extend_from_slice(bytes.as_chunks().0);
            }
            Some(root) if *offset == 0 => {
                found.snapshots.extend(root.parse::<Cid>());
                *offset = 1;
            }
            _ => {}
        }
        Ok(())
    }
}

fn directory(home: &Path) -> PathBuf {
    home.join(backing::of(home).map_or(IN_USE, |_| SHARED_USES))
}

/// Returns true if the process of a file has ended.
fn is_abandoned(file: &File, path: &Path) -> io::Result<bool> {
    if backing::of(path).is_none() {
        return Ok(locks::is_granted(file, Access::Exclusive));
    }
    let lock = path.with_extension(LOCK);
    let is_free = FileLock::take(&lock, Access::Exclusive, Wait::Never)?.is_some();
    if is_free {
        let _ = fs::remove_file(lock);
    }
    Ok(is_free)
}
