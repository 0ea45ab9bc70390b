//! The SQLite file of a roster: creates it, shares its connection, and replaces it if it is lost or damaged.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak, atomic::AtomicBool},
    time::Duration,
};

use ::sql::Error;
use rusqlite::{Connection, ErrorCode, OpenFlags, params_from_iter, types::Value};
use snapshot::clock::now_ms;
use store::private_file;
use system::{OsError, Status, disks};

use super::{
    Result,
    postgres::{self, Mode},
    sql::{self, Sql},
    tables,
};
use crate::{DeliveryError, files, homes};

const VERSION: u32 = 1;
const ADDITIONS: &str = include_str!("additions.sql");
pub(super) const TABLES: [&str; 2] = [include_str!("schema.sql"), ADDITIONS];
/// Mark of the databases that the job of a tenant refuses as a source.
const APPLICATION_ID: i32 = i32::from_be_bytes(*b"Svrn");
/// Empty marker file that distinguishes a lost roster from one that was never created.
const CREATED: &str = "roster.created";
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);
const STATEMENTS_MAX: usize = 64;
/// Connection settings, with which a commit does not wait for the disk.
const SETTINGS: &str =
    "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA foreign_keys = ON;
    PRAGMA temp_store = MEMORY; PRAGMA journal_size_limit = 8388608";

/// Rosters that this process has open.
static OPEN: Mutex<Vec<Weak<Database>>> = Mutex::new(Vec::new());

#[derive(Debug)]
pub(super) struct Database {
    pub(super) home: PathBuf,
    pub(super) is_in_memory: bool,
    /// True for the roster of a shared state, which has no file.
    pub(super) is_postgres: bool,
    pub(super) is_rebuilding: AtomicBool,
    link: Mutex<Option<Link>>,
}

#[derive(Debug)]
struct Link {
    connection: Connection,
    file: Option<FileId>,
}

/// Device and inode.
type FileId = (u64, u64);

pub(super) fn path(home: &Path) -> PathBuf {
    files::path(home, "roster.sqlite")
}

pub(super) fn has_existed(home: &Path) -> bool {
    path(home).exists() || files::path(home, CREATED).exists()
}

/// Makes the commits of `work` wait for the disk.
pub(super) fn durably<T>(
    connection: &mut Connection,
    work: impl FnOnce(&mut Connection) -> ::sql::Result<T>,
) -> ::sql::Result<T> {
    connection.execute_batch("PRAGMA synchronous = FULL")?;
    let result = work(connection);
    connection.execute_batch("PRAGMA synchronous = NORMAL")?;
    result
}

/// Reads the roster of any home, and never creates or rebuilds it.
pub(super) fn peek<T>(home: &Path, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> Option<T> {
    work(Sql::Sqlite(&open(&path(home)).ok()?)).ok()
}

/// Returns an empty roster in memory.
pub(super) fn empty(is_rebuilt: bool) -> ::sql::Result<Connection> {
    let mut connection = Connection::open_in_memory()?;
    configure(&connection)?;
    create(&mut connection, is_rebuilt)?;
    Ok(connection)
}

impl Database {
    /// Returns the database of a home, which connects at its first use.
    pub(super) fn shared(home: &Path) -> Arc<Self> {
        let mut open = lock(&OPEN);
        open.retain(|one| one.strong_count() > 0);
        let found = (open.iter().filter_map(Weak::upgrade)).find(|one| one.home == home);
        found.unwrap_or_else(|| {
            let new = Arc::new(Self::new(home, None));
            open.push(Arc::downgrade(&new));
            new
        })
    }

    pub(super) fn all_shared() -> Vec<Arc<Self>> {
        lock(&OPEN).iter().filter_map(Weak::upgrade).collect()
    }

    pub(super) fn in_memory(home: &Path) -> Result<Self> {
        let path = path(home);
        let empty = || empty(files::path(home, CREATED).exists());
        if homes::is_shared_server(home) {
            let copy = postgres::run(home, Mode::Read, |sql| {
                let copy = empty()?;
                tables::copy(sql, Sql::Sqlite(&copy)).map(|()| copy)
            })?;
            return Ok(Self::new(home, Some(copy)));
        }
        let copied = |source: ::sql::Result<Connection>| {
            let mut source = source?;
            let mut target = empty()?;
            let version = version(&source)?;
            if version == VERSION {
                copy(&mut source, &mut target)?;
            }
            Ok::<_, Error>((target, version))
        };
        let connection = match copied(open(&path)).or_else(|_| copied(open_immutable(&path))) {
            Ok((_, version)) if version > VERSION => return Err(DeliveryError::Damaged(path)),
            Err(error) if is_damage(&error) || matches!(path.try_exists(), Ok(false)) => empty(),
            copied => copied.map(|(connection, _)| connection),
        };
        let connection = connection.map_err(|error| failure(&path, error))?;
        Ok(Self::new(home, Some(connection)))
    }

    /// Calls `work`. Returns `None` instead if the file was lost or damaged, and is an empty roster now.
    pub(super) fn with<T>(
        &self,
        work: impl Fn(&mut Connection) -> ::sql::Result<T>,
    ) -> Result<Option<T>> {
        let path = path(&self.home);
        let mut slot = lock(&self.link);
        let is_current = |link: &Link| self.is_in_memory || link.file == file_id(&path);
        let (link, is_emptied) = match slot.take().filter(is_current) {
            Some(link) => (link, false),
            None => self.connect(None)?,
        };
        let link = slot.insert(link);
        if is_emptied {
            return Ok(None);
        }
        match work(&mut link.connection) {
            Err(error) if is_damage(&error) && !self.is_in_memory => {
                let damaged = slot.take().and_then(|link| link.file);
                *slot = Some(self.connect(damaged)?.0);
                Ok(None)
            }
            result => result.map(Some).map_err(|error| failure(&path, error)),
        }
    }

    fn new(home: &Path, memory: Option<Connection>) -> Self {
        Self {
            home: home.to_owned(),
            is_in_memory: memory.is_some(),
            is_postgres: memory.is_none() && homes::is_shared_server(home),
            is_rebuilding: AtomicBool::new(false),
            link: Mutex::new(memory.map(|connection| Link {
                connection,
                file: None,
            })),
        }
    }

    /// Opens the file, or a new one in the place of `damaged`. Also returns true if an earlier roster is lost.
    fn connect(&self, damaged: Option<FileId>) -> Result<(Link, bool)> {
        let path = path(&self.home);
        // A home that has vanished must not come back as an empty directory.
        (self.home.metadata()).map_err(DeliveryError::io("read", &self.home))?;
        // SQLite does not wait for another process that creates the database.
        let _lock = files::lock(&files::path(&self.home, "roster.lock"))?;
        if file_id(&path).is_none_or(|file| Some(file) == damaged) {
            replace(&path)?;
        }
        let mark = files::path(&self.home, CREATED);
        let was_created = mark.exists();
        let prepare = || {
            let mut connection = open(&path)?;
            configure(&connection)?;
            let version = version(&connection)?;
            if version == 0 {
                durably(&mut connection, |it| create(it, was_created))?;
            } else if version == VERSION {
                connection.execute_batch(ADDITIONS)?;
            }
            Ok::<_, Error>((connection, version))
        };
        let prepared = match prepare() {
            Err(error) if is_damage(&error) => replace(&path).map(|()| prepare())?,
            prepared => prepared,
        };
        let (connection, version) = prepared.map_err(|error| failure(&path, error))?;
        if version > VERSION {
            return Err(DeliveryError::Damaged(path));
        }
        if !was_created {
            files::write(&mark, b"")?;
        }
        let is_emptied = was_created && version == 0;
        if is_emptied {
            tracing::info!("the roster is lost or damaged; rebuilding it from the hosted homes");
        }
        let file = file_id(&path);
        Ok((Link { connection, file }, is_emptied))
    }
}

fn open(path: &Path) -> ::sql::Result<Connection> {
    // Only one thread at a time has a connection, so SQLite need not lock it for each value.
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    Ok(connection)
}

/// Opens a file without the shared memory of its readers, which a full or read-only disk cannot provide.
fn open_immutable(path: &Path) -> ::sql::Result<Connection> {
    let escaped = String::from_iter(sql::bytes(path).iter().map(|byte| format!("%{byte:02x}")));
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
    Ok(Connection::open_with_flags(
        format!("file:{escaped}?immutable=1"),
        flags,
    )?)
}

fn configure(connection: &Connection) -> ::sql::Result<()> {
    connection.set_prepared_statement_cache_capacity(STATEMENTS_MAX);
    Ok(connection.execute_batch(SETTINGS)?)
}

fn version(connection: &Connection) -> ::sql::Result<u32> {
    Ok(connection.query_row("PRAGMA user_version", [], |row| row.get(0))?)
}

fn create(connection: &mut Connection, is_rebuilt: bool) -> ::sql::Result<()> {
    let transaction = connection.transaction()?;
    transaction.execute_batch(&TABLES.concat())?;
    transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
    transaction.pragma_update(None, "user_version", VERSION)?;
    // Start the revision at the current time, so that a rebuilt roster does not repeat revisions of the lost one.
    let values = (now_ms(), is_rebuilt.then(now_ms));
    transaction.execute("INSERT INTO roster VALUES (?1, ?2)", values)?;
    Ok(transaction.commit()?)
}

fn copy(source: &mut Connection, target: &mut Connection) -> ::sql::Result<()> {
    let source = source.transaction()?;
    let target = target.transaction()?;
    target.execute("DELETE FROM roster", [])?;
    let tables = "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY rowid";
    let present = Sql::Sqlite(&source).rows(tables, [], |row| row.get::<String>(0))?;
    let known = Sql::Sqlite(&target).rows(tables, [], |row| row.get::<String>(0))?;
    for table in known.iter().filter(|table| present.contains(table)) {
        let mut query = source.prepare(&format!("SELECT * FROM {table}"))?;
        let width = query.column_count();
        let marks = vec!["?"; width].join(", ");
        let mut insert = target.prepare(&format!("INSERT INTO {table} VALUES ({marks})"))?;
        let mut rows = query.query([])?;
        while let Some(row) = rows.next()? {
            let values: rusqlite::Result<Vec<Value>> = (0..width).map(|at| row.get(at)).collect();
            insert.execute(params_from_iter(values?))?;
        }
    }
    Ok(target.commit()?)
}

/// Moves the existing file to `roster.damaged`, and creates an empty one.
fn replace(path: &Path) -> Result<()> {
    let cannot = DeliveryError::io("create", path);
    if path.try_exists().map_err(&cannot)? {
        system::files::rename(path, path.with_extension("damaged")).map_err(&cannot)?;
    }
    files::remove(&path.with_extension("sqlite-wal"))?;
    files::remove(&path.with_extension("sqlite-shm"))?;
    let created = private_file().create_new(true).open(path);
    created.map(drop).map_err(cannot)
}

fn file_id(path: &Path) -> Option<FileId> {
    Status::of(path).ok().map(|file| file.id())
}

fn is_damage(error: &Error) -> bool {
    matches!(
        error.sqlite_code(),
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)
    ) || matches!(
        error,
        Error::Conversion(_)
            | Error::Sqlite(
                rusqlite::Error::FromSqlConversionFailure(..)
                    | rusqlite::Error::IntegralValueOutOfRange(..)
            )
    )
}

pub(super) fn failure(path: &Path, error: Error) -> DeliveryError {
    // SQLite uses other error codes if there is no space for its shared memory.
    let has_no_space =
        || disks::space(path.with_file_name("")).is_ok_and(|disk| disk.available == 0);
    let cause = match error.sqlite_code() {
        Some(ErrorCode::DiskFull) => OsError::NO_SPACE.into(),
        Some(ErrorCode::SystemIoFailure | ErrorCode::CannotOpen) if has_no_space() => {
            OsError::NO_SPACE.into()
        }
        _ => io::Error::other(error.to_string()),
    };
    DeliveryError::io("use the roster", path)(cause)
}

/// Ignores a panic of another thread, which has rolled its transaction back.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
