//! Finds out where the data of a source is, without opening it.

use std::path::{Path, PathBuf};

use snapshot::disk::parents;

use crate::{environment, registry::by_prefix};

/// Place that a source names, whatever its spelling, user and options. Paths have no symbolic links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// Directory or file that is exported as it is.
    Files(PathBuf),
    /// File with tables, such as a SQLite database.
    Tables(PathBuf),
    /// Database on a server, with the name and the port of each of its hosts. A Unix socket counts as `localhost`.
    Server {
        hosts: Vec<(String, u16)>,
        database: String,
    },
}

impl Location {
    /// Locates a source for a process that runs in `/` with these variables. `env:NAME` names a variable of this process.
    ///
    /// Returns `None` if the variable is not set, or the address is invalid.
    #[must_use]
    pub fn of(source: &str, variables: &dyn Fn(&str) -> Option<String>) -> Option<Self> {
        let resolved = environment::resolve(source.as_ref()).ok()?;
        let text = resolved.to_str()?;
        let connector = by_prefix(&resolved);
        if let Some(server) = connector.and_then(|connector| connector.server()) {
            let (hosts, database) = server.hosts_and_database(text, variables)?;
            return Some(Self::Server { hosts, database });
        }
        let tables = connector.and_then(|connector| text.strip_prefix(connector.about().prefix?));
        let path = parents::resolve(&Path::new("/").join(tables.unwrap_or(text))).ok()?;
        Some(match tables {
            Some(_) => Self::Tables(path),
            None => Self::Files(path),
        })
    }
}
