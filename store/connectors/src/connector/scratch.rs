//! Private database server of a drill, and the stock programs that run it.

use std::{
    ffi::{OsStr, OsString},
    fmt::Debug,
    fs, io,
    path::{Path, PathBuf},
};

use system::{access, users};

#[derive(Clone, Copy, Debug)]
pub struct ScratchOptions<'a> {
    /// Directory in which the server creates its own. It can allow others to pass through.
    pub parent: &'a Path,
    /// Value of `PATH`.
    pub search_path: &'a OsStr,
    /// Version of the source.
    pub version: Option<&'a str>,
    /// Restores with all privileges.
    pub is_trusted: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum ScratchError {
    /// A program or a user that the server needs does not exist.
    #[error("{what}")]
    Missing {
        what: &'static str,
        hint: &'static str,
    },
    #[error("cannot use {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
}

/// Server that only its directory can reach. The caller runs its programs, in the order of these methods.
pub trait ScratchServer: Debug + Send + Sync {
    /// Returns false if a source of the same engine and this version needs another server.
    fn suits(&self, version: Option<&str>) -> bool;

    /// Returns the program that creates the files.
    fn initialise(&self) -> Program;

    /// Returns the program that serves until it is stopped.
    fn serve(&self) -> Program;

    fn is_ready(&self) -> bool;

    /// Returns the program that sets up the accounts.
    fn configure(&self) -> Program;

    /// Returns the program that creates an empty database for a schema that begins with `schema`, and the address of the
    /// database. `name` must not need escapes.
    fn create_database(&self, name: &str, schema: &[u8]) -> (Program, String);

    /// Returns the last arguments of `load.sh`, which lead it to a database.
    fn for_tools(&self, database: &str) -> Vec<OsString>;

    /// Returns the variables that lead stock programs to a database, and writes the files that they name.
    fn variables(&self, database: &str) -> Result<Vec<(&'static str, OsString)>, ScratchError>;
}

/// Stock program of an engine, to run without the user's environment.
#[derive(Clone, Debug)]
pub struct Program {
    /// Name for errors.
    pub name: &'static str,
    pub path: PathBuf,
    pub args: Vec<OsString>,
    /// Name of the signal that stops it.
    pub stop_signal: &'static str,
    /// Working directory, which also takes temporary files.
    pub directory: Option<PathBuf>,
    /// Ids of the user and the group.
    pub user: Option<(u32, u32)>,
}

impl Program {
    /// Returns a program in `PATH`.
    pub(crate) fn new(name: &'static str) -> Self {
        Self {
            name,
            path: name.into(),
            args: Vec::new(),
            stop_signal: "KILL",
            directory: None,
            user: None,
        }
    }

    pub(crate) fn args(mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.args
            .extend(args.into_iter().map(|arg| arg.as_ref().to_owned()));
        self
    }
}

impl ScratchError {
    pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        |cause| Self::Io {
            path: path.to_owned(),
            cause,
        }
    }
}

/// Creates the directory of a server. No server runs as root: then `user` or `nobody` owns the directory, and the result has the ids
/// of this user and its group.
pub(crate) fn create_directory(
    path: &Path,
    user: &str,
    no_user: ScratchError,
) -> Result<Option<(u32, u32)>, ScratchError> {
    let created = access::create_private_directory(path);
    created.map_err(ScratchError::at(path))?;
    if !users::is_root() {
        return Ok(None);
    }
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let ids = |name: &str| {
        let start = format!("{name}:");
        let line = users.lines().find_map(|line| line.strip_prefix(&start))?;
        let mut ids = line.split(':').skip(1).map(str::parse::<u32>);
        Some((ids.next()?.ok()?, ids.next()?.ok()?))
    };
    let (uid, gid) = ids(user).or_else(|| ids("nobody")).ok_or(no_user)?;
    access::set_owner(path, uid, gid).map_err(ScratchError::at(path))?;
    let outer = path.parent().expect("it is in the scratch directory");
    access::set_mode(outer, 0o711).map_err(ScratchError::at(outer))?;
    Ok(Some((uid, gid)))
}
