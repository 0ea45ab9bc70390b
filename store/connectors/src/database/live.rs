//! Finds and opens a live database whose rows can be changed.

use snapshot::{location, source::SourceError};
use tables::database::{
    Intent, Location, Writer,
    feed::{Feed, FeedOptions},
};

use crate::{connector::Dbms, environment, registry};

/// Returns `HOST:PORT/DATABASE`, by which a home knows the database, or `None` if it is a file.
#[must_use]
pub fn server_address(location: &Location) -> Option<&str> {
    let (engine, address) = std::str::from_utf8(&location.identity)
        .ok()?
        .split_once('\0')?;
    registry::named(engine)?.server().map(|_| address)
}

/// Parses a URL. Does not connect.
///
/// # Errors
/// The URL is malformed, or names no database.
pub fn locate(given: &str) -> Result<Location, SourceError> {
    let resolved = environment::resolve(given.as_ref())?;
    let given = &*resolved.to_string_lossy();
    dbms(given)?.locate(given)
}

/// Begins a transaction that can replace some rows of a database.
///
/// # Errors
/// The database does not exist, or cannot be read or locked.
pub fn open_writer(url: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
    let resolved = environment::resolve(url.as_ref())?;
    let url = &*resolved.to_string_lossy();
    dbms(url)?.open_writer(url, intent)
}

/// Begins to follow the changes of a database.
///
/// # Errors
/// The engine, the server or the role does not allow it.
pub fn open_feed(url: &str, options: &FeedOptions) -> Result<Box<dyn Feed>, SourceError> {
    let resolved = environment::resolve(url.as_ref())?;
    let url = &*resolved.to_string_lossy();
    let feed = dbms(url)?
        .server()
        .and_then(|server| server.open_feed(url, options));
    feed.ok_or_else(|| SourceError::Unsupported {
        what: "the engine has no slots".to_owned(),
    })?
}

/// Returns true if an address names an engine whose changes [`open_feed`] cannot follow. Reads no variable.
#[must_use]
pub fn lacks_feed(url: &str) -> bool {
    dbms(url).is_ok_and(|dbms| !dbms.server().is_some_and(|server| server.has_feed()))
}

fn dbms(url: &str) -> Result<&'static dyn Dbms, SourceError> {
    let found = registry::by_prefix(url.as_ref()).and_then(|connector| connector.dbms());
    found.ok_or_else(|| SourceError::Unsupported {
        what: format!(
            "{} is not a database: write postgres://…, mysql://… or sqlite:PATH",
            location::redact(url)
        ),
    })
}
