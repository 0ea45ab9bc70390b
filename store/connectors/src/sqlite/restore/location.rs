//! Location of the database during an import, and how it is moved into place.

use snapshot::target::Deletion;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

use rusqlite::{ErrorCode, OpenFlags, config::DbConfig};
use snapshot::{
    disk::{
        deletion::refuse_home, durable_file, parents::CreatedParents, staging::StagingDirectory,
    },
    target::{Existing, TargetError},
};
use system::{access, files};
use tempfile::TempPath;

use super::{error::failed, size::pragma};
use crate::sqlite::{
    LOCK_WAIT,
    connection::{FileConnection, connect, connect_read_only},
    locks::side_file,
};

/// Suffixes of the files that SQLite keeps next to a database. Leftover files of another database would
/// corrupt the new one.
const SIDE_FILE_SUFFIXES: [&str; 3] = ["-journal", "-wal", "-shm"];

/// Size of SQLite's page cache in bytes.
pub(super) const CACHE_SIZE: u64 = 32 << 20;

/// Location of the imported data.
#[derive(Debug)]
pub(crate) enum DatabaseLocation {
    /// A new file, which then replaces the file at the path.
    Staged {
        file: TempPath,
        /// Directory that contains the new file.
        staging: StagingDirectory,
        path: PathBuf,
        /// File at the path before the import.
        found: ExistingFile,
        /// Parent directories that were created.
        parents: CreatedParents,
    },
    /// The existing database at the path.
    InPlace(PathBuf),
}

/// Kind of the file at a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExistingFile {
    Missing,
    EmptyFile,
    EmptyDatabase,
    Database,
    OtherFile,
}

impl DatabaseLocation {
    /// Checks that an import to a path is possible. For a merge, opens the existing database like
    /// [`DatabaseLocation::prepare`], but without writing anything before a commit.
    pub(super) fn check(
        path: &Path,
        existing: Existing,
    ) -> Result<Option<(Self, FileConnection)>, TargetError> {
        let (path, found) = Self::check_existing(path, existing)?;
        CreatedParents::check(directory(&path)).map_err(TargetError::unwritable(&path))?;
        if (found, existing) != (ExistingFile::Database, Existing::Merge) {
            return Ok(None);
        }
        let connection = open(&path).and_then(|connection| {
            connection.execute_batch("PRAGMA cache_spill=OFF")?;
            let journal: String =
                connection.query_row("PRAGMA journal_mode", [], |row| row.get(0))?;
            // WAL is a permanent mode of the file and needs no journal file.
            if journal != "wal" {
                connection.query_row("PRAGMA journal_mode=MEMORY", [], |_| Ok(()))?;
            }
            connection.execute_batch("BEGIN IMMEDIATE")?;
            Ok(connection)
        });
        let connection = connection.map_err(failed(&path))?;
        Ok(Some((Self::InPlace(path), connection)))
    }

    /// Determines the kind of the file at a path, and refuses it if the import must not use it.
    pub(crate) fn check_existing(
        path: &Path,
        existing: Existing,
    ) -> Result<(PathBuf, ExistingFile), TargetError> {
        refuse_home(path)?;
        let path = match fs::canonicalize(path) {
            Ok(path) => path,
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {
                std::path::absolute(path).map_err(TargetError::unwritable(path))?
            }
            Err(cause) => return Err(TargetError::unwritable(path)(cause)),
        };
        // Another process creates its database before the journal, so look in the reverse order.
        let side_file = side_files(&path).next();
        let found = ExistingFile::inspect(&path)?;
        if found == ExistingFile::Missing
            && existing != Existing::Replace
            && let Some(file) = side_file
        {
            return Err(TargetError::SideFile(file));
        }
        match (found, existing) {
            (ExistingFile::Database | ExistingFile::OtherFile, Existing::Refuse) => {
                Err(TargetError::DatabaseNotEmpty(path.display().to_string()))
            }
            (ExistingFile::OtherFile, Existing::Merge) => Err(TargetError::Unsuitable(format!(
                "{} is not a SQLite database",
                path.display()
            ))),
            _ => Ok((path, found)),
        }
    }

    /// Chooses the location of the import, and opens the database there.
    pub(super) fn prepare(
        path: &Path,
        existing: Existing,
    ) -> Result<(Self, FileConnection), TargetError> {
        let (path, found) = Self::check_existing(path, existing)?;
        if (found, existing) == (ExistingFile::Database, Existing::Merge) {
            let connection = open(&path).and_then(|connection| {
                connection.execute_batch("BEGIN IMMEDIATE")?;
                Ok(connection)
            });
            let connection = connection.map_err(failed(&path))?;
            return Ok((Self::InPlace(path), connection));
        }
        let mut parents = CreatedParents::default();
        parents
            .create(directory(&path))
            .map_err(TargetError::unwritable(&path))?;
        let staging = StagingDirectory::create(directory(&path), "import")
            .map_err(TargetError::unwritable(&path))?;
        let file = access::temporary_file(
            tempfile::Builder::new().suffix(".sqlite"),
            staging.path(),
            permissions(&path),
        )
        .map_err(TargetError::unwritable(&path))?
        .into_temp_path();
        let connection = open(&file).and_then(|connection| {
            connection.execute_batch(
                "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF",
            )?;
            Ok(connection)
        });
        let connection = connection.map_err(failed(&path))?;
        let staged = Self::Staged {
            file,
            staging,
            path,
            found,
            parents,
        };
        Ok((staged, connection))
    }

    /// Returns the path of the target.
    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Staged { path, .. } | Self::InPlace(path) => path,
        }
    }

    /// Moves a finished and closed database into place.
    pub(super) fn publish(self) -> Result<(), TargetError> {
        let Self::Staged {
            file,
            staging: _staging,
            path,
            found,
            parents: _parents,
        } = self
        else {
            return Ok(());
        };
        let io = TargetError::unwritable(&path);
        files::open_to_sync(&file)
            .and_then(|f| f.sync_all())
            .map_err(io)?;
        // Lock the old database until the new file is in place, so that nobody writes to it in between.
        let old = match found {
            ExistingFile::Database | ExistingFile::EmptyDatabase => {
                Some(lock_exclusively(&path).map_err(failed(&path))?)
            }
            _ => None,
        };
        // Elsewhere, the system itself refuses to replace a database that anybody has open.
        let _old = old.filter(|_| files::ARE_REPLACED_WHILE_OPEN);
        remove_side_files(&path).map_err(io)?;
        let placed = match found {
            ExistingFile::Missing => durable_file::persist_new(file, &path),
            _ => files::persist(file, &path),
        };
        placed.map_err(io)?;
        files::sync_directory(directory(&path)).map_err(io)
    }
}

/// Returns the files that would be deleted to replace the one at a path, or `None` if there are none with data.
pub(super) fn deletion(path: &Path) -> Result<Option<Deletion>, TargetError> {
    let (path, found) = DatabaseLocation::check_existing(path, Existing::Replace)?;
    let mut files: Vec<PathBuf> = side_files(&path).collect();
    if matches!(found, ExistingFile::Database | ExistingFile::OtherFile) {
        files.push(path.clone());
    }
    if files.is_empty() {
        return Ok(None);
    }
    let mut deletion = Deletion::of_files(&path, &files)?;
    if found == ExistingFile::Database {
        deletion.objects = tables(&path).map_err(failed(&path))?;
    }
    Ok(Some(deletion))
}

/// Returns the size of the unused pages of a database in bytes, which a merge fills first.
pub(super) fn unused_space(path: &Path) -> u64 {
    let unused = connect_read_only(path, LOCK_WAIT).and_then(|connection| {
        let pages = pragma(&connection, "freelist_count")?;
        Ok(pages.saturating_mul(pragma(&connection, "page_size")?))
    });
    // Without a database, there are none.
    unused.unwrap_or(0)
}

fn tables(path: &Path) -> rusqlite::Result<Vec<String>> {
    let connection = connect_read_only(path, LOCK_WAIT)?;
    let sql = "SELECT type || ' ' || name FROM sqlite_master \
               WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY type, name";
    let mut tables = connection.prepare(sql)?;
    let names = tables.query_map([], |row| row.get(0))?;
    names.collect()
}

impl ExistingFile {
    fn inspect(path: &Path) -> Result<Self, TargetError> {
        let metadata = match fs::metadata(path) {
            Ok(metadata) => metadata,
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Self::Missing),
            Err(cause) => return Err(TargetError::unwritable(path)(cause)),
        };
        if metadata.is_dir() {
            return Err(TargetError::IsDirectory(path.to_owned()));
        }
        if !metadata.is_file() {
            return Err(TargetError::Unsuitable(format!(
                "cannot write a SQLite database to {}: it is not a file",
                path.display()
            )));
        }
        if metadata.len() == 0 {
            return Ok(Self::EmptyFile);
        }
        let has_objects = connect_read_only(path, LOCK_WAIT).and_then(|connection| {
            connection
                .prepare("SELECT 1 FROM sqlite_master")?
                .exists([])
        });
        match has_objects {
            Ok(true) => Ok(Self::Database),
            Ok(false) => Ok(Self::EmptyDatabase),
            Err(cause) if cause.sqlite_error_code() == Some(ErrorCode::NotADatabase) => {
                Ok(Self::OtherFile)
            }
            Err(cause) => Err(failed(path)(cause)),
        }
    }
}

/// Opens a database for loading, with triggers and foreign keys disabled.
pub(crate) fn open(path: &Path) -> rusqlite::Result<FileConnection> {
    let connection = connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    for off in [
        DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY,
        DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER,
        DbConfig::SQLITE_DBCONFIG_ENABLE_ATTACH_CREATE,
        DbConfig::SQLITE_DBCONFIG_ENABLE_ATTACH_WRITE,
    ] {
        connection.set_db_config(off, false)?;
    }
    connection.execute_batch(&format!("PRAGMA cache_size=-{}", CACHE_SIZE >> 10))?;
    Ok(connection)
}

/// Locks a database exclusively, and merges its journal files into the main file.
fn lock_exclusively(path: &Path) -> rusqlite::Result<FileConnection> {
    let connection = connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    connection.query_row("PRAGMA journal_mode=DELETE", [], |_| Ok(()))?;
    connection.execute_batch("BEGIN EXCLUSIVE")?;
    Ok(connection)
}

fn remove_side_files(path: &Path) -> io::Result<()> {
    side_files(path).try_for_each(fs::remove_file)
}

/// Returns the existing files that SQLite would treat as part of the database.
fn side_files(path: &Path) -> impl Iterator<Item = PathBuf> {
    let names = SIDE_FILE_SUFFIXES.map(|suffix| side_file(path, suffix));
    let exists = |file: &PathBuf| file.symlink_metadata().is_ok();
    names.into_iter().filter(exists)
}

/// Returns the permissions of the replaced file, or the default for new databases.
fn permissions(path: &Path) -> u32 {
    access::mode(path).unwrap_or(0o644)
}

fn directory(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if parent != Path::new("") => parent,
        _ => Path::new("."),
    }
}
