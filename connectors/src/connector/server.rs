//! Questions for an engine with a server: about its addresses, and about the private server of a drill.

use std::{
    ffi::{OsStr, OsString},
    fmt::Debug,
    io,
    path::{Path, PathBuf},
};

/// Engine whose databases have addresses instead of paths.
pub trait Server: Sync {
    fn is_address(&self, text: &str) -> bool;

    /// Returns the names and ports of the hosts, and the database, for a process with these variables. A Unix socket counts as
    /// `localhost`. Returns `None` if the address is invalid.
    fn hosts_and_database(
        &self,
        address: &str,
        variables: &dyn Fn(&str) -> Option<String>,
    ) -> Option<(Vec<(String, u16)>, String)>;

    /// Makes the paths of certificates and other files in an address absolute. Returns `None` if none is relative, or if the
    /// address is malformed or has a password.
    fn with_absolute_paths(&self, address: &str) -> Option<String>;

    /// Returns the address for a location that a home has recorded.
    fn recorded_address(&self, location: &str) -> Option<String>;

    /// Returns the start of the names of the variables that lead stock programs to a server.
    fn variable_prefix(&self) -> &'static str;

    /// Finds the programs of a private server, and creates its directory. Starts nothing.
    fn prepare_scratch(
        &self,
        options: &ScratchOptions<'_>,
    ) -> Result<Box<dyn ScratchServer>, ScratchError>;

    /// Returns advice for a failure of the [`Program`] with this name, if it belongs to a private server of this engine.
    fn scratch_hint(&self, program: &str) -> Option<&'static str>;
}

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
    /// Returns the program that creates the files.
    fn initialise(&self) -> Program;

    /// Returns the program that serves until it is stopped.
    fn serve(&self) -> Program;

    fn is_ready(&self) -> bool;

    /// Returns the program that creates the user who restores.
    fn configure(&self) -> Program;

    /// Returns the program that creates an empty database for a schema that begins with `schema`, and the address of the
    /// database. `name` must not need escapes.
    fn create_database(&self, name: &str, schema: &[u8]) -> (Program, String);

    /// Returns an address of this server in the form for stock programs.
    fn for_tools<'a>(&self, address: &'a str) -> &'a str;

    /// Returns the variables that lead stock programs to a database.
    fn variables(&self, database: &str) -> Vec<(&'static str, OsString)>;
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
