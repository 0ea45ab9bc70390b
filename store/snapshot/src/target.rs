//! Interface of targets, to which imports write.

use std::{
    fmt,
    io::{self, BufRead},
    ops::Range,
    path::{Path, PathBuf},
};

use protocol::manifest::{Engine, SourceMeta, Stream, StreamMeta};

/// Handling of a target that is not empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Existing {
    #[default]
    Refuse,
    /// Keep existing data and add to it. Existing files are replaced; tables that contain rows are refused.
    Merge,
    /// Delete all existing data.
    Replace,
}

/// Rules by which an import places the streams of an engine.
#[derive(Clone, Copy, Debug)]
pub struct Placement {
    /// The source consists of files, and not of tables.
    pub is_tree: bool,
    /// Format of the tables at a path if the user chooses none, or `None` if the source stays as it is.
    pub format: Option<TableFormat>,
    /// Ending of a source that stays as it is, in a directory for several sources.
    pub suffix: &'static str,
    /// A restore of some tables also runs the SQL after the rows.
    pub partial_runs_after: bool,
    /// A target can restore owners and privileges.
    pub takes_grants: bool,
}

impl Placement {
    /// Rules for tables that become files of a format.
    #[must_use]
    pub const fn plain(format: TableFormat) -> Self {
        Self {
            is_tree: false,
            format: Some(format),
            suffix: "",
            partial_runs_after: false,
            takes_grants: false,
        }
    }
}

/// Plain format for the tables of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableFormat {
    Csv,
    /// JSON Lines: an object per line.
    Jsonl,
    /// A JSON array of objects.
    Json,
    /// A workbook for spreadsheets, with a sheet for each table.
    Xlsx,
    /// Apache Parquet: typed and compressed columns.
    Parquet,
}

impl TableFormat {
    /// Returns the name of the format, which is also the extension of its files.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Jsonl => "jsonl",
            Self::Json => "json",
            Self::Xlsx => "xlsx",
            Self::Parquet => "parquet",
        }
    }

    /// Returns true if the files are compressed, and so are not text.
    #[must_use]
    pub fn is_binary(self) -> bool {
        matches!(self, Self::Xlsx | Self::Parquet)
    }
}

/// Options of an import.
#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    pub existing: Existing,
    /// True if only some streams of the source are imported.
    pub partial: bool,
    /// True if the user named the streams to import, even if these are all streams of the source.
    pub has_selected_streams: bool,
    /// Skips damaged parts and reports them.
    pub skip_damaged: bool,
    /// Lets SQL of the snapshot run with rights that reach beyond the database, lets the database grow to any size, and
    /// lets root restore setuid bits, setgid bits and capabilities of files.
    pub is_trusted: bool,
    /// Restores the owners and privileges of a database.
    pub restores_grants: bool,
    /// Leaves out the objects and tables that a database server refuses, and reports them.
    pub keeps_going: bool,
    /// Number of connections that load tables and build indexes, or `None` to let the target choose.
    pub jobs: Option<u8>,
}

impl ImportOptions {
    /// Returns true if [`Existing::Replace`] must not delete tables that the user did not name.
    pub fn keeps_other_tables(&self) -> bool {
        self.partial || self.has_selected_streams
    }
}

/// Data that an import with [`Existing::Replace`] deletes from one target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Deletion {
    /// The target, without secrets.
    pub target: String,
    /// The directory or file that is replaced, if the target is one.
    pub path: Option<PathBuf>,
    /// Number of files, symlinks and other entries that are not directories.
    pub files: u64,
    /// Number of directories below the target.
    pub directories: u64,
    /// Size of the files.
    pub bytes: u64,
    /// Tables and other objects of a database, each with its kind: `table public.orders`.
    pub objects: Vec<String>,
}

/// Content of a stream: the head, the rows or tar archive, and the tail.
///
/// Damaged chunks of a table are left out, so that whole rows are missing. Damaged chunks of a tree are replaced by
/// zeros.
pub trait Content: BufRead {
    /// Returns the ranges that are damaged and were skipped so far, as offsets in the undamaged stream.
    fn gaps(&self) -> &[Range<u64>];

    /// Announces that the caller will discard the next `len` bytes. They may then have any values.
    fn ignore(&mut self, _len: u64) {}

    /// Returns the erased files that a tree still has, because the caller must give their content to hard links.
    fn heirs(&self) -> &[Heir<'_>] {
        &[]
    }
}

/// Paths of an erased file, and of the hard link that gets its content, as the path index has them.
pub type Heir<'a> = (&'a [u8], &'a [u8]);

/// Result of restoring one stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamReport {
    /// Number of inserted rows of a table.
    pub rows: u64,
    /// Number of created files, links and directories of a tree.
    pub entries: u64,
    /// Skipped parts, each with the reason.
    pub skipped: Vec<String>,
    /// Number of the `skipped` parts that the file system of the target cannot store as they are.
    pub unfit: usize,
    /// Remarks about parts that were left out on purpose, which is no failure.
    pub notes: Vec<String>,
}

/// Result of the work that follows the last stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conclusion {
    /// Differences from the source that lose no rows, such as owners that do not exist.
    pub warnings: Vec<String>,
    /// Remarks about the form of data that is complete and exact, such as formulas in a CSV file.
    pub cautions: Vec<String>,
    /// Values that the target lacks, although the snapshot is undamaged.
    pub gaps: Vec<String>,
    /// Skipped parts, each with the reason.
    pub skipped: Vec<String>,
}

/// Space that an import takes in a file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpaceNeeded {
    /// The target, which need not exist.
    pub path: PathBuf,
    /// Lower limit of the size in bytes.
    pub bytes: u64,
}

/// Target to which one source can be restored. Dropping it without [`Target::commit`] leaves all existing data
/// unchanged, except in a bucket, which keeps the objects that were written.
pub trait Target {
    /// Protects files that the import reads, given by their canonical paths. A merge fails instead of replacing one of
    /// them.
    fn protect_files(&mut self, _files: &[PathBuf]) {}

    /// Checks the target like [`Target::begin`], but changes nothing.
    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError>;

    /// Returns the least space that restoring `streams` takes, or `None` if the target is not in a file system.
    fn space_needed(&self, _streams: &[&Stream], _options: ImportOptions) -> Option<SpaceNeeded> {
        None
    }

    /// Returns the data that [`Existing::Replace`] deletes to restore `streams`, or `None` if there is none. Changes
    /// nothing.
    ///
    /// # Errors
    /// The target must not be replaced, or it cannot be read.
    fn deletion(
        &mut self,
        streams: &[&Stream],
        options: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError>;

    /// Checks, after [`Target::check`], that a merge can apply the SQL of a stream.
    ///
    /// # Errors
    /// Returns the same errors as [`Target::stream`].
    fn check_schema(
        &mut self,
        _meta: &StreamMeta,
        _content: &mut dyn Content,
    ) -> Result<(), TargetError> {
        Ok(())
    }

    /// Checks, after [`Target::check`], that a merge into a directory can put every file and directory in its place.
    /// Ignores the contents of the files.
    ///
    /// # Errors
    /// Returns the same errors as [`Target::commit`], or fails if the content cannot be read.
    fn check_paths(
        &mut self,
        _meta: &StreamMeta,
        _content: &mut dyn Content,
        _options: ImportOptions,
    ) -> Result<(), TargetError> {
        Ok(())
    }

    /// Checks, after [`Target::check`], that the target can take the rows of a table. Does not read the rows.
    ///
    /// # Errors
    /// Fails if the table is missing, has other columns, contains rows, or must not be changed.
    fn check_table(&mut self, _meta: &StreamMeta) -> Result<(), TargetError> {
        Ok(())
    }

    /// Checks and prepares the target, for example by creating a staging directory or beginning a transaction.
    ///
    /// # Errors
    /// Fails if the target is unreachable, or if it is not empty and `options` do not allow that.
    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError>;

    /// Puts the streams into the order in which the target needs them, after [`Target::begin`].
    ///
    /// # Errors
    /// Fails if the target cannot be read.
    fn arrange(&mut self, _streams: &mut [&Stream]) -> Result<(), TargetError> {
        Ok(())
    }

    /// Returns true if the target must see a stream before it gets the first one, after [`Target::arrange`].
    fn needs_preview(&self, _stream: &StreamMeta) -> bool {
        false
    }

    /// Examines a stream for which [`Target::needs_preview`] is true. [`Target::stream`] gets it later, and reports its faults.
    fn preview(&mut self, _meta: &StreamMeta, _content: &mut dyn Content) {}

    /// Restores one stream, and reads it to its end.
    ///
    /// # Errors
    /// Fails if the content is malformed or hostile, or if the target refuses it.
    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError>;

    /// Returns true if the target has only examined a table, and needs its stream once more, after all others.
    fn needs_again(&self, _table: &StreamMeta) -> bool {
        false
    }

    /// Does the work that needs all streams, such as restoring owners and privileges.
    ///
    /// # Errors
    /// Fails if the target refuses a part of it.
    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        Ok(Conclusion::default())
    }

    /// Makes all restored data visible at once, and durable.
    ///
    /// # Errors
    /// On an error, the target is unchanged.
    fn commit(self: Box<Self>) -> Result<(), TargetError>;
}

/// Errors of restoring data to a target.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    #[error("unknown target {0:?}")]
    Unknown(String),
    #[error("this version cannot restore {0}")]
    UnknownEngine(Engine),
    /// The target does not fit the source.
    #[error("{0}")]
    Unsuitable(String),
    #[error("cannot restore two sources to {0}: the targets overlap")]
    Overlap(String),
    #[error("cannot restore owners and privileges to existing tables, which keep their own")]
    GrantsOfExisting,
    #[error("{0} is not empty")]
    NotEmpty(String),
    #[error("{0} is not empty")]
    DatabaseNotEmpty(String),
    /// A file tree, or several sources, would take the place of a file.
    #[error("{} is not a directory", .0.display())]
    NotDirectory(PathBuf),
    /// A merge would add rows to a table that has some.
    #[error("{0} is not empty")]
    TableNotEmpty(String),
    /// The existing database lacks a table, or has another object of the same name.
    #[error("{0}")]
    OtherSchema(String),
    /// SQLite would take an existing file for a part of the new database.
    #[error("cannot create the database: SQLite would read {} as a part of it", .0.display())]
    SideFile(PathBuf),
    /// A SQLite database would take the place of a directory.
    #[error("cannot write a SQLite database to {}: it is a directory", .0.display())]
    IsDirectory(PathBuf),
    /// A merge found a file in the place of a directory, or the reverse.
    #[error("{} {problem}", path.display())]
    InTheWay {
        /// Path of the existing file or directory.
        path: PathBuf,
        /// The difference from the snapshot.
        problem: &'static str,
    },
    /// Replacing a SQLite database for some tables would delete others.
    #[error("cannot replace only the selected tables of {database}: it also contains {others}")]
    OtherTables {
        /// Path of the database.
        database: String,
        /// Tables and views that were not selected, each with its kind.
        others: String,
    },
    /// Writing there would change or destroy data that must stay.
    #[error("cannot write to {}: {reason}", target.display())]
    Protected {
        /// The target.
        target: PathBuf,
        /// The data, and where it is.
        reason: String,
    },
    #[error(
        "cannot restore to {}: the data needs at least {}, but only {} are free", target.display(), Mebibytes(*needed),
        Mebibytes(*free)
    )]
    NoSpace {
        target: PathBuf,
        /// Least size of the data for this file system in bytes.
        needed: u64,
        /// Free space in bytes.
        free: u64,
    },
    #[error("cannot write {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The content could not be read, because it is damaged.
    #[error("cannot read stream {stream}")]
    Content {
        stream: String,
        #[source]
        cause: io::Error,
    },
    /// The content would do something that is not allowed.
    #[error("stream {stream} is malformed or malicious: {what}")]
    Hostile { stream: String, what: String },
    /// SQL of the snapshot would run with rights that reach beyond the database.
    #[error(
        "role {role} has the rights of {rights}: SQL in the snapshot could run programs on the server"
    )]
    PowerfulRole {
        /// The role that imports.
        role: String,
        /// Source of its power: an attribute, or a role that it is a member of.
        rights: String,
    },
    /// Generated columns or indexes take far more than the rows that they are made from.
    #[error("cannot create {}: it would take far more space or time than the data in the snapshot needs", .0.display())]
    TooLarge(PathBuf),
    /// Another table refers to rows that would be deleted.
    #[error("cannot empty table {table}: a foreign key of {by} refers to it")]
    Referenced {
        /// The table to replace.
        table: String,
        /// The table with the foreign key.
        by: String,
    },
    /// The database returned an error or closed the connection.
    #[error("{what}")]
    Database {
        /// Failed operation.
        what: String,
        hint: Option<String>,
        #[source]
        cause: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// Formats a number of bytes in MiB with one decimal.
struct Mebibytes(u64);

impl fmt::Display for Mebibytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = u128::from(self.0) * 10 / (1 << 20);
        write!(f, "{}.{} MiB", tenths / 10, tenths % 10)
    }
}

impl TargetError {
    /// Returns the conversion of a failure to write `path`.
    pub fn unwritable(path: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |cause| Self::Io {
            path: path.to_owned(),
            cause,
        }
    }

    /// Returns the conversion of a failure to read the content of a stream.
    pub fn unreadable(stream: &str) -> impl Fn(io::Error) -> Self + Copy {
        move |cause| Self::Content {
            stream: stream.to_owned(),
            cause,
        }
    }

    pub fn hostile(stream: &str, what: impl Into<String>) -> Self {
        let (stream, what) = (stream.to_owned(), what.into());
        Self::Hostile { stream, what }
    }

    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Database { hint, .. } => hint.clone(),
            _ => None,
        }
    }
}
