//! Lets homes live in a state that several servers share. Their directories are then only a cache.
//!
//! Code above this module reads and writes ordinary files, and follows three rules:
//!
//! 1. It holds a [`Visit`] while it uses the directory of a hosted home. A home that is not cached is a symbolic link to
//!    itself, so a forgotten visit fails with `ELOOP`, and never finds a blank home.
//! 2. It locks with [`crate::file_lock::FileLock`], which also takes a [`Lease`]. The holder sees all that earlier holders wrote.
//! 3. It calls [`sync`] or [`commit`] where a write must be durable.
//!
//! For a path outside the cache, visits, leases and commits do nothing. `docs/shared-state.md` has the design.

mod guards;
mod objects;

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

pub use guards::{Lease, Visit, Wait, lease, visit};
pub use objects::ObjectId;
pub use system::locks::Access;

/// Name of the server's home in the cache.
pub const SERVER: &str = "server";
/// Name of the directory of tenants in the cache.
pub const TENANTS: &str = "tenants";
/// Stands for the cache in stored paths, because each server has another directory.
pub const PORTABLE_ROOT: &str = "/:state";

static INSTALLED: OnceLock<Arc<dyn Backing>> = OnceLock::new();

/// The shared state behind a cache. All paths are absolute, and below [`Backing::root`].
///
/// An outage gives an error for which [`is_unavailable`] is true. Writes wait for its end instead. If the session of this
/// cache is lost meanwhile, all its processes end, as after a power failure.
pub trait Backing: Send + Sync {
    fn root(&self) -> &Path;
    /// Returns a text that changes when the state is restored from a backup.
    fn generation(&self) -> &str;
    /// Returns the variables that let a child use the cache. With `only`, the child reaches that home, and neither SQL nor keys.
    fn child_environment(&self, only: Option<&Path>) -> io::Result<Vec<(String, String)>>;
    /// Derives a key from the operator's secret.
    fn derive_key(&self, purpose: &str) -> io::Result<[u8; 32]>;

    /// Caches the home of a path, and keeps it until [`Backing::release`].
    fn visit(&self, path: &Path) -> io::Result<u64>;
    /// Returns `None` if another server has the lease for longer than `wait`.
    fn lease(&self, path: &Path, access: Access, wait: Wait) -> io::Result<Option<u64>>;
    /// Ends a visit or a lease. The end of a lease commits its home first.
    fn release(&self, guard: u64);
    /// Returns true if another server that is alive holds this lease, or waits for it.
    fn is_leased_elsewhere(&self, path: &Path) -> io::Result<bool>;
    /// Fails unless the leases of this cache hold for some more seconds.
    fn check_leases(&self) -> io::Result<()>;

    /// Makes everything visible that any server has committed before this call.
    fn refresh(&self) -> io::Result<()>;
    /// Commits all changed files of the home of a path, in one transaction.
    fn commit(&self, path: &Path) -> io::Result<()>;
    /// Commits a home with a new content for one file, and only then replaces that file.
    fn publish(&self, path: &Path, content: &[u8]) -> io::Result<()>;
    /// Returns the revision of each home in a directory, by name, without caching any. A commit gives its home a higher one.
    fn revisions(&self, directory: &Path) -> io::Result<BTreeMap<String, u64>>;
    /// Returns the revision of the home of a path, or `None` if the state does not have it.
    fn revision(&self, path: &Path) -> io::Result<Option<u64>>;
    /// Renames a hosted home, or deletes it if there is no new path.
    fn move_home(&self, from: &Path, to: Option<&Path>) -> io::Result<()>;

    /// Uploads ciphertext. The object stays for as long as the home has a committed file at [`ObjectId::marker`].
    fn put_object(&self, home: &Path, content: Vec<u8>) -> io::Result<ObjectId>;
    /// Reads a part of an object. A missing one gives [`io::ErrorKind::NotFound`].
    fn read_object(&self, home: &Path, id: ObjectId, range: Range<u64>) -> io::Result<Vec<u8>>;

    /// Records the id of a revoked token outside the database, so that no restore brings the token back.
    fn keep_revocation(&self, token: &str) -> io::Result<()>;
    /// Returns all these ids, if the state has ever been restored.
    fn revocations(&self) -> io::Result<Vec<String>>;
}

/// Sets the backing of this process. Only the first call counts.
pub fn install(backing: Arc<dyn Backing>) {
    INSTALLED.get_or_init(|| backing);
}

#[must_use]
pub fn installed() -> Option<&'static dyn Backing> {
    INSTALLED.get().map(Arc::as_ref)
}

/// Returns the backing, if the path is in its cache.
#[must_use]
pub fn of(path: &Path) -> Option<&'static dyn Backing> {
    installed().filter(|backing| path.starts_with(backing.root()))
}

/// Commits the home of a path, if it is in the cache.
pub fn commit(path: &Path) -> io::Result<()> {
    of(path).map_or(Ok(()), |backing| backing.commit(path))
}

/// Makes a file or a directory durable: on its disk, or in the shared state.
pub fn sync(file: &File, path: &Path) -> io::Result<()> {
    of(path).map_or_else(|| file.sync_all(), |backing| backing.commit(path))
}

/// Makes a file durable no later than the next [`sync`] in its home, as before a rename.
pub fn sync_before(file: &File, path: &Path) -> io::Result<()> {
    of(path).map_or_else(|| file.sync_all(), |_| Ok(()))
}

/// Works like [`sync_before`] for the names in a directory.
pub fn sync_directory_before(path: &Path) -> io::Result<()> {
    of(path).map_or_else(|| system::files::sync_directory(path), |_| Ok(()))
}

/// Calls [`Backing::refresh`], if this process has a backing.
pub fn refresh() -> io::Result<()> {
    installed().map_or(Ok(()), Backing::refresh)
}

/// Calls [`Backing::check_leases`], if this process has a backing. It belongs before each effect outside the state.
pub fn check_leases() -> io::Result<()> {
    installed().map_or(Ok(()), Backing::check_leases)
}

/// Returns the form of a path that all servers understand.
#[must_use]
pub fn portable_path(path: &Path) -> PathBuf {
    let inside = installed().and_then(|backing| path.strip_prefix(backing.root()).ok());
    inside.map_or_else(
        || path.to_owned(),
        |rest| Path::new(PORTABLE_ROOT).join(rest),
    )
}

/// Reverses [`portable_path`].
#[must_use]
pub fn local_path(path: &Path) -> PathBuf {
    match (installed(), path.strip_prefix(PORTABLE_ROOT)) {
        (Some(backing), Ok(rest)) => backing.root().join(rest),
        _ => path.to_owned(),
    }
}

/// Returns the error for an outage of the database or of the bucket.
pub fn unavailable(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::NetworkDown, message.into())
}

/// Returns true for an outage, which says nothing about the data.
#[must_use]
pub fn is_unavailable(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NetworkDown
}

/// Returns true if an outage of the shared state is among the causes of an error.
#[must_use]
pub fn is_outage(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |&error| error.source());
    installed().is_some() && causes.any(|cause| cause.downcast_ref().is_some_and(is_unavailable))
}
