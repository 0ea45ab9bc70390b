//! Access to the store's index: directly, through the process that has it open, or in a bucket.
//!
//! Opening the store takes the lock, opens the index and recovers the packs. These steps are the same after a crash
//! and after a clean exit.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, RwLock, atomic::AtomicBool},
    time::{Duration, Instant},
};

use crate::{
    bucket::{BucketStore, POLL_INTERVAL},
    disk::Disk,
    error::{StoreError, io_error},
    index::{BlockTotals, Changes, Compaction, Location, Page, Table, require_clock},
    index_copy::IndexCopy,
    load::{Loaded, index_dir, load, require_index},
    lock::Lock,
    open_index::OpenIndex,
    pack::Uncommitted,
    socket::{Client, ClientError, LockHolder, Server, WriterQueue},
    waiting::{WaitLimit, WaitNotice, take_lock},
};

/// Time to wait until a process that has just taken the lock answers questions.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of attempts to reach the process that has the store open.
const ATTACH_ATTEMPTS_MAX: u32 = 16;

/// Access to the index of one store.
#[derive(Debug)]
pub(crate) struct Catalog {
    home: PathBuf,
    purpose: String,
    disk: Arc<Disk>,
    access: Arc<RwLock<Access>>,
    /// Writers of other processes that wait for this one.
    pub(crate) queue: Arc<WriterQueue>,
    /// Takes the place of `access` in a shared state.
    pub(crate) bucket: Option<BucketStore>,
}

#[derive(Debug)]
enum Access {
    Owner(Owner),
    Remote(Client),
    /// A private copy of the index, because the home is not writable.
    Copy(IndexCopy),
    /// Not connected yet, or the lock was passed to a writer.
    Detached,
}

/// Closes the index, and returns the lock. Returns `None` if another process has it.
///
/// This waits for the server thread, unless it is the current one. In a read-only process, the server thread calls
/// this function itself, so no other thread can call it there.
fn release(access: &RwLock<Access>) -> Option<Lock> {
    let mut access = access.write().expect("no panic while it is held");
    match std::mem::replace(&mut *access, Access::Detached) {
        Access::Owner(Owner {
            server,
            index,
            lock,
        }) => {
            drop((server, index));
            Some(lock)
        }
        other => {
            *access = other;
            None
        }
    }
}

/// State of a process that has the store open. The order of the fields is the order in which they are dropped.
#[derive(Debug)]
struct Owner {
    server: Option<Server>,
    index: Arc<OpenIndex>,
    lock: Lock,
}

impl Catalog {
    /// Opens the store for writing, and creates it if it is missing. Waits for other writers within `limit`.
    pub(crate) fn open(
        home: &Path,
        purpose: &str,
        disk: Arc<Disk>,
        uncommitted: Uncommitted<'_>,
        limit: &WaitLimit,
    ) -> Result<(Self, Loaded), StoreError> {
        require_clock()?;
        let catalog = Self::new(home, purpose, disk.clone())?;
        if !home.is_dir() {
            disk.create_dir(home)
                .map_err(|e| io_error("create", home, e))?;
        }
        if let Some(bucket) = &catalog.bucket {
            let loaded = bucket.begin_turn(limit)?;
            return Ok((catalog, loaded));
        }
        let lock = take_lock(home, purpose, &disk, limit, |in_use| {
            match (in_use, &limit.notice) {
                (StoreError::InUse { pid, purpose }, Some(WaitNotice(notify))) => {
                    notify(*pid, purpose)
                }
                _ => tracing::warn!("waiting for another process: {in_use}"),
            }
        })?;
        let loaded = catalog.open_for_writing(lock, uncommitted)?;
        Ok((catalog, loaded))
    }

    /// Returns true if another writer waits for this one.
    pub(crate) fn has_writers(&self) -> bool {
        self.bucket
            .as_ref()
            .map_or_else(|| self.queue.has_writers(), BucketStore::has_writers)
    }

    /// Blocks until another writer waits. Returns false if the queue is closed.
    pub(crate) fn wait_for_writer(&self) -> bool {
        let Some(bucket) = &self.bucket else {
            return self.queue.wait_for_writer();
        };
        while !self.queue.closes_within(POLL_INTERVAL) {
            if bucket.has_writers() {
                return true;
            }
        }
        false
    }

    /// Closes the index, and passes the lock to a waiting writer. The store must be open for writing.
    pub(crate) fn pass_lock(&self) {
        if let Some(bucket) = &self.bucket {
            bucket.end_turn();
        } else if let Some(lock) = release(&self.access) {
            self.queue.pass(lock);
        }
    }

    /// Waits for the lock after it was passed on, until `stop` is set, and opens the index for writing again.
    pub(crate) fn take_lock_again(
        &self,
        stop: Option<Arc<AtomicBool>>,
    ) -> Result<Loaded, StoreError> {
        let limit = WaitLimit {
            stop,
            ..WaitLimit::default()
        };
        if let Some(bucket) = &self.bucket {
            return bucket.begin_turn(&limit);
        }
        // This process may have opened the index for reading. Its server thread then passes on the lock.
        let lock = take_lock(&self.home, &self.purpose, &self.disk, &limit, |in_use| {
            tracing::debug!("waiting for another process: {in_use}");
        })?;
        self.open_for_writing(lock, Uncommitted::Remove)
    }

    fn open_for_writing(
        &self,
        lock: Lock,
        uncommitted: Uncommitted<'_>,
    ) -> Result<Loaded, StoreError> {
        let holder = LockHolder::Writer(self.queue.clone());
        // Do not lock `access` before the socket exists: a reading thread may hold it while it waits for the socket.
        let (owner, loaded) = open_index(&self.home, lock, &self.disk, holder, uncommitted)?;
        *self.access.write().expect("no panic while it is held") = Access::Owner(owner);
        Ok(loaded)
    }

    /// Opens the store for reading.
    pub(crate) fn open_read(
        home: &Path,
        purpose: &str,
        disk: Arc<Disk>,
    ) -> Result<Self, StoreError> {
        require_clock()?;
        let catalog = Self::new(home, purpose, disk)?;
        if let Some(bucket) = &catalog.bucket
            && home.is_dir()
        {
            // Refuse a damaged or later head now.
            bucket.blocks()?;
            return Ok(catalog);
        }
        if !index_dir(home).is_dir() {
            require_index(home)?;
            return Err(StoreError::Missing {
                home: home.to_owned(),
            });
        }
        catalog.attach()?;
        Ok(catalog)
    }

    fn new(home: &Path, purpose: &str, disk: Arc<Disk>) -> Result<Self, StoreError> {
        Ok(Self {
            home: home.to_owned(),
            purpose: purpose.to_owned(),
            disk,
            access: Arc::new(RwLock::new(Access::Detached)),
            queue: Arc::default(),
            bucket: BucketStore::open(home)?,
        })
    }

    pub(crate) fn locate(&self, multihash: &[u8]) -> Result<Option<Location>, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.locate(multihash);
        }
        self.query(
            |local| local.locate(multihash),
            |remote| remote.locate(multihash),
        )
    }

    pub(crate) fn value(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.value(table, key);
        }
        self.query(
            |local| local.value(table, key),
            |remote| remote.value(table, key),
        )
    }

    pub(crate) fn page(&self, table: Table, after: Option<&[u8]>) -> Result<Page, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.page(table, after);
        }
        self.query(
            |local| local.page(table, after),
            |remote| remote.page(table, after),
        )
    }

    /// Returns blocks and their locations, like [`OpenIndex::block_page`].
    pub(crate) fn block_page(&self, after: Option<&[u8]>) -> Result<Page, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.block_page(after);
        }
        self.query(
            |local| local.block_page(after),
            |remote| remote.block_page(after),
        )
    }

    /// Returns packs, like [`OpenIndex::packs`].
    pub(crate) fn packs(&self) -> Result<Page, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.packs();
        }
        self.query(OpenIndex::packs, Client::packs)
    }

    pub(crate) fn blocks(&self) -> Result<BlockTotals, StoreError> {
        if let Some(bucket) = &self.bucket {
            return bucket.blocks();
        }
        self.query(OpenIndex::blocks, Client::blocks)
    }

    /// Makes changes durable, like [`OpenIndex::commit`].
    pub(crate) fn commit(&self, changes: &Changes<'_>) -> io::Result<()> {
        if let Some(bucket) = &self.bucket {
            return bucket.commit(changes);
        }
        match &*self.access.read().expect("no panic while it is held") {
            Access::Owner(owner) => owner.index.commit(changes),
            Access::Remote(_) | Access::Copy(_) | Access::Detached => {
                Err(io::ErrorKind::PermissionDenied.into())
            }
        }
    }

    /// Compacts the index, like [`OpenIndex::compact`].
    pub(crate) fn compact(&self, when: Compaction) -> io::Result<bool> {
        if let Some(bucket) = &self.bucket {
            return bucket.compact(when);
        }
        match &*self.access.read().expect("no panic while it is held") {
            Access::Owner(owner) => owner.index.compact(when),
            Access::Remote(_) | Access::Copy(_) | Access::Detached => {
                Err(io::ErrorKind::PermissionDenied.into())
            }
        }
    }

    /// Queries the index directly, or through the process that has it open. If that process has exited, this
    /// process may open the index itself.
    fn query<T>(
        &self,
        local: impl Fn(&OpenIndex) -> Result<T, StoreError>,
        remote: impl Fn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, StoreError> {
        for _ in 0..ATTACH_ATTEMPTS_MAX {
            match &*self.access.read().expect("no panic while it is held") {
                Access::Owner(owner) => return local(&owner.index),
                Access::Remote(client) => match remote(client) {
                    Ok(answer) => return Ok(answer),
                    Err(ClientError::Failed(error)) => return Err(error),
                    Err(ClientError::Gone) => {}
                },
                Access::Copy(copy) if copy.is_current(&self.home) => return local(&copy.index),
                Access::Copy(_) | Access::Detached => {}
            }
            self.attach()?;
        }
        Err(StoreError::Answer {
            what: format!("it exited {ATTACH_ATTEMPTS_MAX} times in a row"),
        })
    }

    /// Opens the index for reading, or connects to the process that has it open. Does nothing if another thread has
    /// done so already.
    fn attach(&self) -> Result<(), StoreError> {
        let mut access = self.access.write().expect("no panic while it is held");
        match &*access {
            Access::Owner(_) => return Ok(()),
            Access::Remote(client) if !client.is_closed() => return Ok(()),
            Access::Copy(copy) if copy.is_current(&self.home) => return Ok(()),
            Access::Remote(_) | Access::Copy(_) | Access::Detached => {}
        }
        *access = retry_while_in_use(|| {
            let opened = self
                .open_for_reading()
                .or_else(|error| match error.is_unwritable() {
                    true => IndexCopy::make(&self.home, &self.disk).map(Access::Copy),
                    false => Err(error),
                });
            match opened {
                Err(in_use @ StoreError::InUse { .. }) => Client::connect(&self.home)
                    .map(Access::Remote)
                    .ok_or(in_use),
                opened => opened,
            }
        })?;
        Ok(())
    }

    /// Takes the lock and opens the index for reading.
    fn open_for_reading(&self) -> Result<Access, StoreError> {
        let (home, disk) = (&self.home, &self.disk);
        let lock = Lock::take(home, &self.purpose, disk)?;
        let access = Arc::downgrade(&self.access);
        let holder = LockHolder::Reader(Box::new(move || release(&*access.upgrade()?)));
        let (owner, _) = open_index(home, lock, disk, holder, Uncommitted::Ignore)?;
        Ok(Access::Owner(owner))
    }
}

/// Retries while the process that holds the lock does not answer.
fn retry_while_in_use<T>(
    mut attempt: impl FnMut() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(StoreError::InUse { .. }) if began.elapsed() < SOCKET_TIMEOUT => {
                std::thread::sleep(Duration::from_millis(10));
            }
            done => return done,
        }
    }
}

/// Opens the index, and serves it to other processes.
fn open_index(
    home: &Path,
    lock: Lock,
    disk: &Arc<Disk>,
    holder: LockHolder,
    uncommitted: Uncommitted<'_>,
) -> Result<(Owner, Loaded), StoreError> {
    // Bind the socket first: opening the index can take long, and readers should wait instead of failing.
    let socket = Server::bind(home, disk);
    let (index, counter, loaded) = load(home, disk, uncommitted)?;
    let index = Arc::new(OpenIndex::new(
        &index_dir(home),
        disk.clone(),
        Some(counter),
        index,
    ));
    let server = socket.and_then(|socket| Server::start(socket, index.clone(), holder));
    let server = server
        .inspect_err(|e| tracing::warn!(error = %e, "other processes cannot read the store"))
        .ok();
    let owner = Owner {
        server,
        index,
        lock,
    };
    Ok((owner, loaded))
}
