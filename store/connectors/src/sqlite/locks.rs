//! Keeps the locks of open databases while this process reads their files in other ways.
//!
//! SQLite locks a database and its `-shm` file with POSIX record locks. Closing *any* descriptor of a file releases all such
//! locks that the process has on it. Writers then overwrite pages under a running transaction, and truncate the `-shm` file,
//! which is mapped into memory. So descriptors of these files stay open until the last connection has ended.

use std::{
    ffi::OsString,
    fs::{self, File},
    io,
    ops::Deref,
    path::{Path, PathBuf},
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use system::{FileId, Status};

/// Suffix of the shared memory of a database in WAL mode.
pub(super) const SHM: &str = "-shm";

/// Databases that this process has open, with an entry for each connection.
static OPEN: Mutex<Vec<OpenDatabase>> = Mutex::new(Vec::new());

/// Open file that may belong to a database, under any name. Dropping it releases no lock of SQLite.
#[derive(Debug)]
pub(crate) struct GuardedFile(Option<File>);

impl From<File> for GuardedFile {
    fn from(file: File) -> Self {
        Self(Some(file))
    }
}

impl Deref for GuardedFile {
    type Target = File;

    fn deref(&self) -> &File {
        self.0.as_ref().expect("only `drop` takes the file")
    }
}

impl Drop for GuardedFile {
    fn drop(&mut self) {
        if let Some(file) = self.0.take() {
            close_or_keep(&mut open_databases(), file);
        }
    }
}

/// Protects the files of a database from [`GuardedFile`]s. It must begin before its connection, and end after it.
#[derive(Debug)]
pub(super) struct Registration {
    number: u64,
    /// Path of the database without symbolic links. SQLite derives the names of the other files from it.
    pub(super) path: PathBuf,
}

impl Registration {
    pub(super) fn new(path: &Path) -> io::Result<Self> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let path = fs::canonicalize(path)?;
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let id = Status::of(&path)?.id();
        open_databases().push(OpenDatabase {
            number,
            id,
            path: path.clone(),
            kept: Vec::new(),
        });
        Ok(Self { number, path })
    }

    /// Returns the other paths by which this process has the same file open.
    pub(super) fn other_names(&self) -> Vec<PathBuf> {
        let open = open_databases();
        let own = open.iter().find(|own| own.number == self.number);
        let is_alias = |other: &&OpenDatabase| {
            own.is_some_and(|own| own.id == other.id && own.path != other.path)
        };
        let aliases = open.iter().filter(is_alias);
        aliases.map(|other| other.path.clone()).collect()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut open = open_databases();
        let Some(position) = open.iter().position(|own| own.number == self.number) else {
            return;
        };
        // Another connection can still need them.
        for file in open.swap_remove(position).kept {
            close_or_keep(&mut open, file);
        }
    }
}

/// Returns the path of a file that SQLite keeps next to a database.
pub(super) fn side_file(database: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(database);
    name.push(suffix);
    name.into()
}

struct OpenDatabase {
    number: u64,
    id: FileId,
    path: PathBuf,
    /// Descriptors that are closed after the connection.
    kept: Vec<File>,
}

impl OpenDatabase {
    fn locks(&self, id: FileId) -> bool {
        // SQLite can create the shared memory at any time.
        let shm = || Status::of(side_file(&self.path, SHM));
        id == self.id || shm().is_ok_and(|shm| shm.id() == id)
    }
}

fn open_databases() -> MutexGuard<'static, Vec<OpenDatabase>> {
    OPEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Closes a file unless a connection locks it. The caller holds the mutex, so no connection begins in between.
fn close_or_keep(open: &mut [OpenDatabase], file: File) {
    if open.is_empty() {
        return;
    }
    let id = Status::of_file(&file).map(|found| found.id());
    let may_lock =
        |database: &&mut OpenDatabase| id.as_ref().map_or(true, |id| database.locks(*id));
    if let Some(database) = open.iter_mut().find(may_lock) {
        database.kept.push(file);
    }
}
