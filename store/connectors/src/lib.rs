//! Connectors: the sources that an export reads, and the targets that an import writes to.
//!
//! Each connector has a folder that implements the traits of [`connector`], and an entry in [`CONNECTORS`]. Code outside of
//! these folders asks the traits, and names no engine.

use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
};

use protocol::{dialect::Dialect, manifest::Engine};
use snapshot::{
    catalog::{self, SourceId},
    disk::parents,
    import::{PlannedSource, Targets},
    location::{may_hold_password, redact, scheme},
    source::{Source, SourceError},
    target::{Target, TargetError},
};
use store::{Store, StoreError};
use tables::{
    csv::{CsvOptions, Findings},
    database::{Database, Engines},
    pattern::TableRules,
};

pub mod connector;
pub mod conversion;
pub mod csv;
pub mod database;
pub mod document;
mod engines;
pub mod environment;
mod evaluator;
pub mod fault;
pub mod files;
pub mod json;
mod lines;
pub mod live;
pub mod load;
pub mod loader;
pub mod location;
pub mod mysql;
mod origin;
pub mod plain;
pub mod postgres;
mod registry;
pub mod roots;
mod scalars;
pub mod sqlite;
pub mod state_database;
mod table_file;
mod variables;
mod wire;

/// Streams of the kind `Tree`, which have the same format for every source.
pub mod tree {
    pub use crate::files::{
        compare::{Aspect, compare},
        restore::{
            compare_with_bucket,
            layout::ArchivedFile,
            read_back, read_back_contents, read_file,
            shared_folder::{FileContent, SharedFolder, TreeFiles},
        },
    };
}

pub use engines::AllEngines;
pub use files::{
    bucket::{Buckets, is_bucket},
    source::own_mounts,
};
pub use registry::{
    CONNECTORS, PLANNER, RECOVERED_TABLES, UnknownEngine, fault_of, is_tree, may_have_erasures,
    named, of, server_of,
};

use connector::Connector;
use files::selection::FileRules;
use registry::{by_address, by_prefix};
use table_file::FileDatabase;

/// Options for opening a source.
#[derive(Clone, Debug, Default)]
pub struct SourceOptions {
    /// Home of this node, which is never exported.
    pub home: Option<PathBuf>,
    /// Leaves out files that cannot be read, with a warning, instead of failing.
    pub skip_unreadable: bool,
    /// Takes unchanged times of files for unchanged content on every file system.
    pub trusts_times: bool,
    /// Name in the snapshot for the file that standard input becomes.
    pub stdin_name: String,
    /// Chooses the files of directories.
    pub files: FileRules,
    /// Chooses the tables of databases.
    pub tables: TableRules,
    pub csv: CsvOptions,
    /// Receives the dialect of each CSV file that was read.
    pub csv_findings: Findings,
    pub buckets: Buckets,
    /// Ends the waiting of an open database for its server.
    pub stop: Arc<AtomicBool>,
}

impl SourceOptions {
    /// Returns the options that read a source as the export of a snapshot has read it.
    #[must_use]
    pub fn as_recorded(dialect: Option<&Dialect>) -> Self {
        Self {
            csv: CsvOptions::as_recorded(dialect),
            ..Self::default()
        }
    }
}

/// Path that stands for standard input.
const STDIN: &str = "-";

/// Opens the source of a path or URL, or standard input for `-`. `index` is its position among the sources of the export.
///
/// # Errors
/// The source does not exist, cannot be read, or is of an unknown kind.
pub fn open_source(
    given: &OsStr,
    index: u32,
    options: &SourceOptions,
) -> Result<Box<dyn Source>, SourceError> {
    let given = &*environment::resolve(given)?;
    if is_unknown(given) {
        return Err(SourceError::Unknown(redact(&given.to_string_lossy())));
    }
    match by_prefix(given) {
        Some(connector) => connector.open_source(given, index, options),
        None if given == STDIN => {
            let opened = files::source::StdinSource::open(&options.stdin_name, index)?;
            Ok(Box::new(opened))
        }
        None => files::Files.open_source(given, index, options),
    }
}

/// Opens a source with tables, to read its rows several times.
///
/// # Errors
/// The source has no tables, does not exist, or cannot be read.
pub fn open_database(given: &OsStr) -> Result<Box<dyn Database>, SourceError> {
    open_database_with(given, &SourceOptions::default())
}

/// Opens a source with tables. Of `options`, only `stop` and those of CSV files apply.
///
/// # Errors
/// See [`open_database`].
pub fn open_database_with(
    given: &OsStr,
    options: &SourceOptions,
) -> Result<Box<dyn Database>, SourceError> {
    let given = &*environment::resolve(given)?;
    let text = given.to_string_lossy();
    let connector = by_prefix(given).ok_or_else(|| SourceError::Unknown(redact(&text)))?;
    match (connector.dbms(), connector.syntax()) {
        (Some(dbms), _) => dbms.open(given, options),
        (None, Some(syntax)) => FileDatabase::open(
            open_source(given, 0, options)?,
            syntax,
            connector.about().renaming_hint,
        ),
        (None, None) => Err(SourceError::Unknown(redact(&text))),
    }
}

/// See [`connector::Dbms::remedy_for_locks`].
#[must_use]
pub fn remedy_for_locks(given: &OsStr) -> Option<&'static str> {
    let given = &*environment::resolve(given).ok()?;
    by_prefix(given)?.dbms()?.remedy_for_locks(given)
}

/// Returns true if the name of a source is an address, or begins with a prefix such as `sqlite:`. Returns false for a path.
#[must_use]
pub fn has_prefix(given: &OsStr) -> bool {
    by_prefix(given).is_some() || is_remote(given)
}

/// Returns true if the name of a source contains no path: it is the address of a server, or `env:NAME`.
#[must_use]
pub fn is_remote(given: &OsStr) -> bool {
    let is_variable = given.to_str().and_then(environment::variable).is_some();
    by_address(given).is_some() || (is_variable && !Path::new(given).exists())
}

/// Returns the engine that an address or a prefix names, or `None` for a path.
#[must_use]
pub fn engine_of(given: &OsStr) -> Option<Engine> {
    let connector = by_prefix(&environment::resolve(given).ok()?)?;
    Some(connector.about().engine)
}

/// Returns the path that exports record as the location of a file or directory. `given` names it as for an export, such as
/// `sqlite:shop.sqlite`. Returns `None` for the address of a server.
#[must_use]
pub fn source_path(given: &str) -> Option<PathBuf> {
    let given = environment::resolve(given.as_ref()).ok()?;
    let given = given.to_str()?;
    let connector = by_prefix(given.as_ref());
    let path = connector.and_then(|connector| given.strip_prefix(connector.about().prefix?));
    let path = path.unwrap_or(given);
    let is_address = connector.is_some_and(|connector| connector.server().is_some())
        || is_bucket(given.as_ref());
    // The path may no longer exist.
    (!is_address)
        .then(|| parents::resolve(Path::new(path)))?
        .ok()
}

/// Returns the argument of `souverain export` for a source, without the name of a user. Returns `None` for standard input, for a
/// part of a source, and for a source that an earlier version exported.
pub fn source_argument(store: &Store, id: &SourceId) -> Result<Option<String>, StoreError> {
    let identity = catalog::source_identity(store, id)?.unwrap_or_default();
    Ok(AllEngines.address(&identity))
}

/// Returns a path or an address as an export names it: a file with tables begins with the prefix of its engine.
#[must_use]
pub fn with_prefix(engine: &Engine, location: &OsStr) -> OsString {
    let prefix = of(engine)
        .ok()
        .and_then(|connector| connector.about().prefix);
    let prefix = prefix.filter(|_| !has_prefix(location)).unwrap_or_default();
    OsString::from_iter([prefix.as_ref(), location])
}

/// Iterates over the engines that have servers.
pub fn servers() -> impl Iterator<Item = &'static dyn connector::Server> {
    CONNECTORS
        .into_iter()
        .filter_map(|connector| connector.server())
}

/// Iterates over the endings of the files that any engine keeps beside a source.
pub fn side_files() -> impl Iterator<Item = &'static str> {
    CONNECTORS
        .into_iter()
        .flat_map(|connector| connector.about().side_files)
        .copied()
}

/// Opens a target as a source, to compare it with the snapshot that was restored to it, which has these tables.
///
/// # Errors
/// The target cannot be read.
pub fn open_restored(
    target: &OsStr,
    engine: &Engine,
    tables: &[String],
) -> Result<Box<dyn Source>, SourceError> {
    let target = &*environment::resolve(target)?;
    of(engine)?.open_restored(target, tables)
}

/// Fails if this machine could not read a target back. Needs no connection.
pub fn check_reading(target: &OsStr) -> Result<(), SourceError> {
    let connector = by_prefix(&environment::resolve(target)?);
    connector.map_or(Ok(()), |connector| connector.check_reading())
}

/// Checks that paths and URLs can be the targets of one import.
///
/// # Errors
/// A name is empty, its scheme is unknown, or a target is the same as another one or inside it.
pub fn check_target_names(targets: &Targets) -> Result<(), TargetError> {
    let mut seen: Vec<(PathBuf, String)> = Vec::new();
    for given in targets.locations() {
        let text = given.to_string_lossy();
        let shown = redact(&text);
        if is_unknown(&environment::resolve(given)?) {
            return Err(TargetError::Unknown(shown));
        }
        // Only its server knows if two different URLs name the same database.
        let path = source_path(&text).unwrap_or_else(|| given.into());
        // A link inside one target can lead out of it, until the import replaces that link.
        let paths = [
            std::path::absolute(given).unwrap_or_else(|_| path.clone()),
            path,
        ];
        let overlaps = |other: &Path| {
            paths
                .iter()
                .any(|path| is_within(other, path) || is_within(path, other))
        };
        if let Some((_, other)) = seen.iter().find(|(other, _)| overlaps(other)) {
            return Err(TargetError::Overlap(format!("{other} and {shown}")));
        }
        seen.extend(paths.map(|path| (path, shown.clone())));
    }
    Ok(())
}

/// Returns true if a path is a target, is below it, or is a file that an engine keeps beside it.
fn is_within(path: &Path, target: &Path) -> bool {
    let ending = path
        .as_os_str()
        .as_encoded_bytes()
        .strip_prefix(target.as_os_str().as_encoded_bytes());
    path.strip_prefix(target)
        .is_ok_and(|below| !below.starts_with(".."))
        || side_files().any(|side| ending == Some(side.as_bytes()))
}

/// Opens the targets of an import, one for each source.
///
/// # Errors
/// A target cannot take data of its engine, or cannot be reached.
pub fn open_targets(
    planned: &[PlannedSource<'_>],
    buckets: &Buckets,
) -> Result<Vec<Box<dyn Target>>, TargetError> {
    let open = |part: &PlannedSource<'_>| match is_bucket(&part.target) {
        true => open_bucket(part, buckets),
        false => open_target(part),
    };
    planned.iter().map(open).collect()
}

fn open_bucket(
    part: &PlannedSource<'_>,
    buckets: &Buckets,
) -> Result<Box<dyn Target>, TargetError> {
    if !is_tree(&part.source.engine) {
        return Err(TargetError::Unsuitable(format!(
            "cannot restore {} to a bucket, which takes only files",
            of(&part.source.engine)?.about().noun
        )));
    }
    let opened = files::restore::BucketTarget::open(&part.target, buckets)?;
    Ok(Box::new(opened))
}

fn open_target(part: &PlannedSource<'_>) -> Result<Box<dyn Target>, TargetError> {
    let (given, engine) = (&*part.target, &part.source.engine);
    let connector = of(engine)?;
    if let Some(format) = part.format {
        return Ok(Box::new(plain::FolderTarget::open(
            Path::new(given),
            part.origin,
            engine,
            format,
        )));
    }
    let resolved = environment::resolve(given)?;
    let fits = match by_prefix(&resolved) {
        Some(named) => named.about().engine == *engine,
        None => connector.server().is_none(),
    };
    match fits {
        true => connector.open_target(&resolved),
        false => Err(TargetError::Unsuitable(format!(
            "cannot restore {} to {}",
            connector.about().noun,
            redact(&given.to_string_lossy())
        ))),
    }
}

/// Returns true if `given` is neither a path nor a URL of a known kind.
///
/// Also refuses malformed database addresses, which would otherwise name a file after a password. A path that looks like
/// one is accepted if it exists, or begins with `/` or `.`.
fn is_unknown(given: &OsStr) -> bool {
    let text = given.to_str().unwrap_or_default();
    let is_path = text.starts_with(['/', '.']) && !text.starts_with("//");
    let is_known = match by_prefix(given) {
        Some(connector) => connector.dbms().is_none() || connector.about().prefix != Some(text),
        None => {
            !given.is_empty() && scheme(text).is_none() && (is_path || !may_hold_password(text))
        }
    };
    !is_known && !is_bucket(given) && !Path::new(given).exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn knows_what_could_be_a_source_or_target() {
        for known in [
            "x",
            "/a:b",
            "./me:x@db",
            "sqlite:x",
            "postgres://h/d",
            "postgresql://h/d",
            "postgresql+psycopg2://h/d",
            "jdbc:postgresql://h/d",
            "host=h password=secret",
            "mysql://h/d",
            "mariadb+pymysql://h/d",
            "csv:x",
            "jsonl:x",
            "json:x",
        ] {
            assert!(!is_unknown(OsStr::new(known)), "{known}");
        }
        for unknown in [
            "",
            "sqlite:",
            "oracle://h/d",
            "postgres:h",
            "postgres//me:secret@h/d",
            "//me:secret@h/d",
            "mssql+pyodbc://h/d",
            "Server=h;Password=secret",
        ] {
            assert!(is_unknown(OsStr::new(unknown)), "{unknown}");
        }
    }
}
