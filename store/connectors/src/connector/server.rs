//! Questions for an engine with a server: about its addresses, and about the private server of a drill.

use snapshot::source::SourceError;
use tables::database::feed::{Feed, FeedOptions};

use super::{ScratchError, ScratchOptions, ScratchServer};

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

    /// Returns true if an error certainly means that the server has no such database.
    fn lacks_database(&self, _error: &SourceError) -> bool {
        false
    }

    /// Returns true if the connector implements [`Self::open_feed`].
    fn has_feed(&self) -> bool {
        false
    }

    /// Begins to follow the log of a database. Returns `None` if the connector cannot read that log.
    fn open_feed(
        &self,
        _address: &str,
        _options: &FeedOptions,
    ) -> Option<Result<Box<dyn Feed>, SourceError>> {
        None
    }

    /// Returns the address for a location that a home has recorded.
    fn recorded_address(&self, location: &str) -> Option<String>;

    /// Returns the start of the names of the variables that lead stock programs to a server.
    fn variable_prefix(&self) -> &'static str;

    /// Finds the programs of a private server, and creates its directory. Starts nothing.
    fn prepare_scratch(
        &self,
        options: &ScratchOptions<'_>,
    ) -> Result<Box<dyn ScratchServer>, ScratchError>;

    /// Returns advice for a failure of the [`Program`](super::Program) with this name, if it belongs to a private server of this engine.
    fn scratch_hint(&self, program: &str) -> Option<&'static str>;
}
