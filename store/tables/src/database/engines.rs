//! Finds and opens the databases of any engine.

use std::fmt::Debug;

use protocol::manifest::Engine;
use snapshot::{blocks::Blocks, open::OpenSnapshot, progress::Progress, source::SourceError};

use super::{Database, Intent, Writer};

/// All engines of the program. An address is a URL, a path after a prefix, or `env:NAME`.
pub trait Engines: Debug + Sync {
    /// Fails unless the program has an engine.
    fn check(&self, engine: &Engine) -> Result<(), SourceError>;

    /// Parses an address. Does not connect.
    fn locate(&self, address: &str) -> Result<Location, SourceError>;

    /// Returns the name in an address of the form `env:NAME`.
    fn variable<'a>(&self, address: &'a str) -> Option<&'a str>;

    /// Returns the address of the whole source with an [identity](super::Description::identity), without the name of a user.
    fn address(&self, identity: &[u8]) -> Option<String>;

    fn open(&self, address: &str) -> Result<Box<dyn Database>, SourceError>;

    /// Begins a transaction that can change rows.
    fn open_writer(&self, address: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError>;

    /// Opens the source at a position of a snapshot.
    fn open_stored<'a>(
        &self,
        blocks: &'a dyn Blocks,
        snapshot: &'a OpenSnapshot,
        source: usize,
        progress: &Progress,
    ) -> Result<Box<dyn Database + 'a>, SourceError>;
}

/// Address of a database whose rows can be changed.
#[derive(Clone, Debug)]
pub struct Location {
    /// URL without a password, which does not depend on the working directory.
    pub url: String,
    /// Bytes that are equal for all URLs of the database, as in [`super::Description::identity`].
    pub identity: Vec<u8>,
}
