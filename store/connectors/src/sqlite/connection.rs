//! Opens database files, and refuses a database in WAL mode that is in use under another name.
//!
//! Each hard link or mount of a database has its own `-wal` and `-shm` files. A connection by another name than that of the
//! application misses the newest transactions, and the application does not see its locks.

use std::{
    fs,
    ops::Deref,
    path::Path,
    thread,
    time::{Duration, SystemTime},
};

use rusqlite::{Connection, OpenFlags, backup::Backup, config::DbConfig, ffi};
use system::{files, locks};
use tables::rows::memory;

use super::{
    LOCK_WAIT,
    locks::{GuardedFile, Registration, SHM, side_file},
};

/// Number of times to look at the locks. A program that opens or closes a database briefly locks only the main file.
const LOOKS_MAX: u32 = 100;
/// Size up to which a database is read from a copy in memory.
const COPY_SIZE_MAX: u64 = 256 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Connection to a database file. The order of the fields matters: the connection must be dropped first.
#[derive(Debug)]
pub(crate) struct FileConnection {
    connection: Connection,
    registration: Registration,
}

/// Opens a database read-only, and checks that it is a SQLite database.
pub(crate) fn connect_read_only(path: &Path, wait: Duration) -> rusqlite::Result<FileConnection> {
    let connection = connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    connection.busy_timeout(wait)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
    connection.query_row("SELECT count(*) FROM sqlite_master", [], |_| Ok(()))?;
    connection.check_name()?;
    Ok(connection)
}

/// Opens an existing database with an untrusted schema.
pub(crate) fn connect(path: &Path, flags: OpenFlags) -> rusqlite::Result<FileConnection> {
    let registration = Registration::new(path)
        .map_err(|cause| failure(ffi::SQLITE_CANTOPEN, cause.to_string()))?;
    // Within a process, SQLite would use the shared memory of one name with the log of the other.
    let mut other_names = registration.other_names().into_iter();
    if other_names.any(|name| side_file(&name, SHM).exists()) {
        return Err(used_under_another_name());
    }
    // The path is absolute, so SQLite does not take it for a URI.
    let flags = flags | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = FileConnection {
        connection: Connection::open_with_flags(&registration.path, flags)?,
        registration,
    };
    connection.busy_timeout(LOCK_WAIT)?;
    distrust(&connection)?;
    Ok(connection)
}

fn distrust(connection: &Connection) -> rusqlite::Result<()> {
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
    connection.execute_batch("PRAGMA mmap_size=0; PRAGMA cell_size_check=ON")
}

/// Size and time of a database file that must not change during a transaction.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct FileVersion(u64, SystemTime);

impl FileConnection {
    pub(crate) fn close(self) -> rusqlite::Result<()> {
        self.connection.close().map_err(|(_, cause)| cause)
    }

    /// Begins a read transaction. Pass the result to [`Self::check_unchanged`] after reading.
    pub(crate) fn begin_reading(&self) -> rusqlite::Result<Option<FileVersion>> {
        self.execute_batch("BEGIN; SELECT 1 FROM sqlite_master LIMIT 1")?;
        self.check_name()?;
        // A transaction that begins with an empty log stops all checkpoints under this name.
        Ok(self.has_empty_log()?.then(|| self.version()).flatten())
    }

    /// Continues a read transaction on a copy in memory, if its lock would stop all commits of the application.
    pub(crate) fn release_writers(&mut self) -> rusqlite::Result<()> {
        let fits = self.version().is_some_and(|file| file.0 <= COPY_SIZE_MAX);
        if self.is_wal()? || !fits || memory::is_limited() {
            return Ok(());
        }
        let mut copy = Connection::open_in_memory()?;
        let page_size: u32 = self.query_row("PRAGMA page_size", [], |row| row.get(0))?;
        copy.pragma_update(None, "page_size", page_size)?;
        Backup::new(&self.connection, &mut copy)?.run_to_completion(
            i32::MAX,
            POLL_INTERVAL,
            None,
        )?;
        distrust(&copy)?;
        copy.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        copy.execute_batch("PRAGMA query_only=ON; BEGIN")?;
        self.connection = copy;
        Ok(())
    }

    /// Fails if a program has written to the database under another name.
    pub(crate) fn check_unchanged(&self, begun: Option<&FileVersion>) -> rusqlite::Result<()> {
        match begun.zip(self.version()) {
            Some((begun, now)) if *begun != now => Err(used_under_another_name()),
            _ => Ok(()),
        }
    }

    /// Fails if another process uses the database, but not the shared memory of this name.
    fn check_name(&self) -> rusqlite::Result<()> {
        let path = &self.registration.path;
        if !self.is_wal()? {
            return Ok(());
        }
        let Some((main, shm)) = open(path).zip(open(&side_file(path, SHM))) else {
            return Ok(());
        };
        for _ in 0..LOOKS_MAX {
            if !locks::has_record_lock(&main) || locks::has_record_lock(&shm) {
                return Ok(());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Err(used_under_another_name())
    }

    pub(crate) fn is_wal(&self) -> rusqlite::Result<bool> {
        let mode: String = self.query_row("PRAGMA journal_mode", [], |row| row.get(0))?;
        Ok(mode == "wal")
    }

    fn has_empty_log(&self) -> rusqlite::Result<bool> {
        let log = fs::metadata(side_file(&self.registration.path, "-wal"));
        Ok(self.is_wal()? && log.is_ok_and(|log| log.len() == 0))
    }

    fn version(&self) -> Option<FileVersion> {
        let file = fs::metadata(&self.registration.path).ok()?;
        Some(FileVersion(file.len(), file.modified().ok()?))
    }
}

impl Deref for FileConnection {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.connection
    }
}

fn open(path: &Path) -> Option<GuardedFile> {
    Some(files::careful_reading().open(path).ok()?.into())
}

fn used_under_another_name() -> rusqlite::Error {
    let message = "the database is in use under another name, which has its own FILE-wal";
    failure(ffi::SQLITE_PROTOCOL, message.to_owned())
}

fn failure(code: i32, message: String) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some(message))
}
