//! Finds out where the data of a source is, without opening it.

use std::path::{Path, PathBuf};

use snapshot::disk::parents;

use crate::{by_prefix, environment, is_remote, postgres::endpoint::Endpoint};

/// Place that a source names, whatever its spelling, user and options. Paths have no symbolic links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// Directory or file that is exported as it is.
    Files(PathBuf),
    /// File with tables, such as a SQLite database.
    Tables(PathBuf),
    /// PostgreSQL database, with the name and the port of each of its hosts. A Unix socket counts as `localhost`.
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
        if is_remote(&resolved) {
            let endpoint = Endpoint::parse(text, variables).ok()?;
            let hosts = endpoint.hosts.iter().map(|host| match host.address {
                Some(address) => (address.to_string(), host.port),
                None if host.is_socket() => ("localhost".to_owned(), host.port),
                None => (host.name.trim_end_matches('.').to_lowercase(), host.port),
            });
            return Some(Self::Server {
                hosts: hosts.collect(),
                database: endpoint.database,
            });
        }
        let prefixes = by_prefix(&resolved).map_or(&[][..], |connector| connector.prefixes);
        let tables = prefixes.iter().find_map(|prefix| text.strip_prefix(prefix));
        let path = parents::resolve(&Path::new("/").join(tables.unwrap_or(text))).ok()?;
        Some(match tables {
            Some(_) => Self::Tables(path),
            None => Self::Files(path),
        })
    }
}
