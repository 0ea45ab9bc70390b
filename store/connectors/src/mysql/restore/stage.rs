//! Place beside the target in which an import builds its objects.
//!
//! The stage is a database of its own if the account may create one. Otherwise the objects get temporary names in the target.

use crate::mysql::{
    catalog::{Inventory, staging_name},
    client::Client,
    failure::{Failure, code},
    literal::quote,
    object::ObjectKind,
};

pub(super) struct Stage {
    pub(super) target: String,
    /// Database with the new objects, which can be the target.
    pub(super) database: String,
}

impl Stage {
    /// Removes what a killed import has left, and makes the stage the current database. The session must have the lock.
    pub(super) fn create(client: &mut Client, target: &str) -> Result<Self, Failure> {
        Self::clear(client, target)?;
        let mut database = staging_name(target);
        // The tables inherit the encryption of their database.
        for [name, sql] in client.rows(&format!("SHOW CREATE DATABASE {}", quote(target)))? {
            if !client.attempt(&sql.replacen(&quote(&name), &database, 1))? {
                database = target.to_owned();
            }
        }
        client.execute(format!("USE {}", quote(&database)))?;
        Ok(Self {
            target: target.to_owned(),
            database,
        })
    }

    /// Drops all that an import has built and not swapped in, and makes the target the current database.
    pub(super) fn clear(client: &mut Client, target: &str) -> Result<(), Failure> {
        let own = staging_name(target);
        client.execute(format!("USE {}", quote(target)))?;
        match client.execute(format!("DROP DATABASE IF EXISTS {own}")) {
            Err(failure) if !failure.is(code::DENIED) => return Err(failure),
            _ => {}
        }
        let left = Inventory::read_matching(client, &|name| name.starts_with(&own))?;
        for (kind, name) in left
            .objects
            .iter()
            .filter(|(kind, _)| *kind != ObjectKind::Trigger)
        {
            client.execute(kind.drop_sql(name))?;
        }
        for name in left.tables.iter().chain(&left.sequences) {
            client.execute(format!("DROP TABLE {}", quote(name)))?;
        }
        Ok(())
    }

    pub(super) fn is_separate(&self) -> bool {
        self.database != self.target
    }

    /// Returns the name under which an object is built.
    pub(super) fn name(&self, name: &str) -> String {
        match self.is_separate() {
            true => name.to_owned(),
            false => self.temporary(name),
        }
    }

    /// Returns a name that nothing in the target has.
    pub(super) fn temporary(&self, name: &str) -> String {
        let hash = blake3::hash(name.as_bytes()).to_hex();
        format!("{}_{}", staging_name(&self.target), &hash[..12])
    }

    /// Returns the SQL that names a new table from any database.
    pub(super) fn path(&self, name: &str) -> String {
        format!("{}.{}", quote(&self.database), quote(&self.name(name)))
    }
}
