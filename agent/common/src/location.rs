//! Typed sources and targets. They convert to the `OsString`s of options, in which `sqlite:a` or `a=b` would not name a file.

use std::{
    ffi::{OsStr, OsString},
    fmt,
    path::Path,
};

use protocol::manifest::Engine;
use snapshot::{import::Targets, location::redact};

use crate::Error;

/// Directory, file, bucket or database to read, for [`export::Options::new`](crate::export::Options::new) and other options.
///
/// `Debug` prints no password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source(Location);

impl Source {
    /// Names a directory or file, also if its name looks like an address.
    pub fn path(path: impl AsRef<Path>) -> Self {
        Self(Location::path(path.as_ref()))
    }

    /// Names a file with tables: one of SQLite, CSV or JSON. Fails for other engines.
    pub fn tables(engine: &Engine, path: impl AsRef<Path>) -> Result<Self, Error> {
        Location::tables(engine, path.as_ref()).map(Self)
    }

    /// Names a database by its URL or connection string. Fails if no engine has such addresses, but does not connect.
    pub fn server(address: &str) -> Result<Self, Error> {
        Location::server(address).map(Self)
    }

    /// Names the database whose address is in an environment variable.
    pub fn variable(name: &str) -> Self {
        Self(Location::variable(name))
    }

    /// Names the files below `s3://BUCKET/PREFIX`. Fails for other URLs.
    pub fn bucket(url: &str) -> Result<Self, Error> {
        Location::bucket(url).map(Self)
    }

    pub fn stdin() -> Self {
        Self(Location("-".into()))
    }
}

impl From<Source> for OsString {
    fn from(Source(location): Source) -> Self {
        location.0
    }
}

/// Directory, file, bucket or database to write, for [`restore::Options::new`](crate::restore::Options::new) and other options.
///
/// `Debug` prints no password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    location: Location,
    source: Option<String>,
}

impl Target {
    /// Names a directory or file, also if its name looks like an address.
    pub fn path(path: impl AsRef<Path>) -> Self {
        Self::new(Location::path(path.as_ref()))
    }

    /// Names a file with tables: one of SQLite, CSV or JSON. Fails for other engines.
    pub fn tables(engine: &Engine, path: impl AsRef<Path>) -> Result<Self, Error> {
        Location::tables(engine, path.as_ref()).map(Self::new)
    }

    /// Names a database by its URL or connection string. Fails if no engine has such addresses, but does not connect.
    pub fn server(address: &str) -> Result<Self, Error> {
        Location::server(address).map(Self::new)
    }

    /// Names the database whose address is in an environment variable.
    pub fn variable(name: &str) -> Self {
        Self::new(Location::variable(name))
    }

    /// Names the files below `s3://BUCKET/PREFIX`. Fails for other URLs.
    pub fn bucket(url: &str) -> Result<Self, Error> {
        Location::bucket(url).map(Self::new)
    }

    /// Makes this the target of only one source of the snapshot, as `--into SOURCE=TARGET` does.
    ///
    /// Fails if that form would mean something else, as with a name that is empty or contains `=`, `/` or `:`.
    pub fn for_source(mut self, name: &str) -> Result<Self, Error> {
        self.source = Some(name.to_owned());
        let parsed = Targets::parse(&[self.clone().into()])?;
        if parsed.of(name) != Some(self.location.0.as_os_str()) {
            return Err(
                Error::usage("cannot give a target to a source with this name")
                    .with_hint("select the source in the options, and restore it alone"),
            );
        }
        Ok(self)
    }

    fn new(location: Location) -> Self {
        Self {
            location,
            source: None,
        }
    }
}

impl From<Target> for OsString {
    fn from(Target { location, source }: Target) -> Self {
        match source {
            Some(name) => Self::from_iter([OsStr::new(&name), OsStr::new("="), &location.0]),
            None => location.0,
        }
    }
}

/// Source or target in the form of the command line. Errors do not repeat it, because it can hold a password.
#[derive(Clone, PartialEq, Eq)]
struct Location(OsString);

impl Location {
    fn path(path: &Path) -> Self {
        // Use cases refuse an empty path. It must not become the current directory.
        if path.as_os_str().is_empty() {
            return Self(OsString::new());
        }
        Self(Path::new(".").join(path).into())
    }

    fn tables(engine: &Engine, path: &Path) -> Result<Self, Error> {
        let Self(path) = Self::path(path);
        let with_prefix = connectors::with_prefix(engine, &path);
        if with_prefix == path {
            return Err(Error::usage(format!(
                "the engine {engine} has no files with tables"
            )));
        }
        Ok(Self(with_prefix))
    }

    fn server(address: &str) -> Result<Self, Error> {
        if !connectors::servers().any(|server| server.is_address(address)) {
            return Err(Error::usage("this is not the address of a database server")
                .with_hint("pass a URL such as postgres://USER@HOST/DATABASE"));
        }
        Ok(Self(address.into()))
    }

    fn variable(name: &str) -> Self {
        Self(format!("env:{name}").into())
    }

    fn bucket(url: &str) -> Result<Self, Error> {
        if !connectors::is_bucket(url.as_ref()) {
            return Err(Error::usage("this is not the address of a bucket")
                .with_hint("pass a URL such as s3://BUCKET/PREFIX"));
        }
        Ok(Self(url.into()))
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        redact(&self.0.to_string_lossy()).fmt(f)
    }
}
