//! Addresses that stand for one database of each tenant, such as `mysql://host/shop_{id}`.

use std::ffi::OsStr;

use snapshot::source::SourceError;

use crate::{environment, registry};

/// Stands for the id of a tenant.
const ID: &str = "{id}";
const ENCODED_IDS: [&str; 2] = ["%7Bid%7D", "%7bid%7d"];

/// Address with `{id}` in the name of its database. It can contain a password.
pub struct DatabasePattern {
    address: String,
    name: String,
}

impl DatabasePattern {
    /// Returns `None` unless the name has one `{id}`, and the databases of the engine are schemas. Does not connect.
    #[must_use]
    pub fn parse(given: &OsStr) -> Option<Self> {
        let name = schema_name(given).filter(|name| name.matches(ID).count() == 1)?;
        let address = environment::resolve(given).ok()?.to_str()?.to_owned();
        let address = ENCODED_IDS
            .iter()
            .fold(address, |address, encoded| address.replace(encoded, ID));
        // An id must not choose the host or the user.
        (address.matches(ID).count() == 1).then_some(Self { address, name })
    }

    /// Returns the name of the database of a tenant.
    #[must_use]
    pub fn name(&self, id: &str) -> String {
        self.name.replace(ID, id)
    }

    /// Returns the id of the tenant that would have the database with this name.
    #[must_use]
    pub fn id_in<'n>(&self, name: &'n str) -> Option<&'n str> {
        let (start, end) = self.name.split_once(ID)?;
        name.strip_prefix(start)?
            .strip_suffix(end)
            .filter(|id| is_plain(id))
    }

    /// Returns true if the database of a tenant could not be opened because it does not exist.
    #[must_use]
    pub fn is_missing(&self, error: &SourceError) -> bool {
        let server = registry::by_address(self.address.as_ref()).and_then(|found| found.server());
        server.is_some_and(|server| server.lacks_database(error))
    }

    /// Returns the address of the database of a tenant. Fails for an id that could change other parts of the address.
    pub fn address(&self, id: &str) -> Result<String, SourceError> {
        match is_plain(id) {
            true => Ok(self.address.replace(ID, id)),
            false => Err(SourceError::Unsupported {
                what: format!(
                    "cannot name a database after the id {id:?}: it may have only the letters A to Z, digits, `_`, `-` and `.`"
                ),
            }),
        }
    }
}

/// Returns the name of the database in an address, if the databases of its engine are schemas. Does not connect.
#[must_use]
pub fn schema_name(given: &OsStr) -> Option<String> {
    let address = environment::resolve(given).ok()?;
    let connector = registry::by_address(&address)?;
    connector
        .syntax()
        .filter(|syntax| syntax.features().is_one_schema)?;
    let (_, name) = connector
        .server()?
        .hosts_and_database(address.to_str()?, &crate::variables::value)?;
    Some(name)
}

fn is_plain(id: &str) -> bool {
    !id.is_empty()
        && id
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
}
