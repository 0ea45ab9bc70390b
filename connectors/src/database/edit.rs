//! Deletes and overwrites rows of a live database in one transaction.

use std::path::Path;

use protocol::manifest::Engine;
use snapshot::{location, source::SourceError};

use super::{Database, Value};
use crate::{
    environment,
    postgres::{self, address::Parameters, endpoint::Endpoint, source::error::failed},
    sqlite,
};

/// Open transaction that can change rows. Dropping it without [`EditableDatabase::commit`] changes nothing.
pub trait EditableDatabase: Database {
    /// Applies changes in their order. Together, they must satisfy all foreign keys. Afterwards, rows have new positions.
    fn edit(&mut self, edits: &[Edit]) -> Result<(), SourceError>;

    /// Fills a materialised view again. The inner result has the refusal of the database, after which the transaction continues.
    ///
    /// The view gets the settings of the database, so only [`EditableDatabase::commit`] and other refreshes may follow.
    fn refresh(&mut self, _schema: &str, _view: &str) -> Result<Result<(), String>, SourceError> {
        Ok(Err("this database has no materialised views".to_owned()))
    }

    /// Makes the changes durable. Returns warnings about old bytes that remain in the files of the database.
    fn commit(self: Box<Self>) -> Result<Vec<String>, SourceError>;
}

/// Change that applies to some rows of a table.
pub struct Edit {
    /// Index in [`super::Description::tables`].
    pub table: usize,
    /// Positions of the rows in a pass over the table, in ascending order.
    pub rows: Vec<u64>,
    /// New values by the position of their column, or `None` to delete the rows.
    pub values: Option<Vec<(usize, Option<Value<'static>>)>>,
}

/// Address of a PostgreSQL or SQLite database.
#[derive(Clone, Debug)]
pub struct Location {
    /// URL without a password, which does not depend on the working directory.
    pub url: String,
    /// Bytes that are equal for all URLs of the database, as in [`super::Description::identity`].
    pub identity: Vec<u8>,
}

impl Location {
    /// Returns `HOST:PORT/DATABASE`, by which a home knows the database, or `None` if it is a file.
    #[must_use]
    pub fn server_address(&self) -> Option<&str> {
        std::str::from_utf8(self.identity.strip_prefix(b"postgres\0")?).ok()
    }

    /// Parses a URL. Does not connect.
    ///
    /// # Errors
    /// The URL is malformed, or names neither PostgreSQL nor SQLite.
    pub fn parse(given: &str) -> Result<Self, SourceError> {
        let resolved = environment::resolve(given.as_ref())?;
        let given = &*resolved.to_string_lossy();
        if engine(given)? == Engine::SQLITE {
            let path = sqlite::path(given.as_ref());
            let path = crate::source_path(given).unwrap_or_else(|| path.to_owned());
            return Ok(Self {
                url: format!("sqlite:{}", path.display()),
                identity: [b"sqlite\0", path.as_os_str().as_encoded_bytes()].concat(),
            });
        }
        let cannot = || failed("cannot use the address");
        let mut parameters = Parameters::parse(given).map_err(cannot())?;
        parameters.make_paths_absolute();
        let mut url = parameters.public_url();
        if given.starts_with("postgresql:") {
            url = url.replacen("postgres:", "postgresql:", 1);
        }
        Ok(Self {
            url,
            identity: Endpoint::from_url(given).map_err(cannot())?.identity(),
        })
    }
}

/// Begins a transaction that can change the rows of a PostgreSQL or SQLite database.
///
/// # Errors
/// The database does not exist, or cannot be read or locked.
pub fn open_to_edit(url: &str) -> Result<Box<dyn EditableDatabase>, SourceError> {
    let resolved = environment::resolve(url.as_ref())?;
    let url = &*resolved.to_string_lossy();
    if engine(url)? == Engine::POSTGRES {
        return postgres::source::PostgresSource::open(url, 0)?.into_editable();
    }
    let path: &Path = sqlite::path(url.as_ref());
    sqlite::source::SqliteSource::open(path, 0)?.into_editable()
}

fn engine(url: &str) -> Result<Engine, SourceError> {
    let engine = crate::by_prefix(url.as_ref()).map(|connector| connector.engine.clone());
    let engine = engine.filter(|engine| [Engine::POSTGRES, Engine::SQLITE].contains(engine));
    engine.ok_or_else(|| SourceError::Unsupported {
        what: format!(
            "{} is not a database: write postgres://… or sqlite:PATH",
            location::redact(url)
        ),
    })
}
