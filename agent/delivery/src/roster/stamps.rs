//! Values that change with a home: the times of its files on a disk, or its revision in a shared state. Fetches no home.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use store::backing::{self, Backing};

use super::{
    Result, Roster,
    places::local_name,
    postgres::{self, Mode},
    reading, sql,
};
use crate::{DeliveryError, homes};

/// Returns `None` if the home is gone.
pub(super) fn of(home: &Path) -> Result<Option<Vec<u8>>> {
    let Some(backing) = backing::of(home) else {
        return Ok(reading::stamp(home));
    };
    if homes::shared_server_of(home).is_none() {
        return Ok(None);
    }
    let revision = backing
        .revision(home)
        .map_err(DeliveryError::io("read", home))?;
    Ok(revision.map(|revision| encode(backing, revision)))
}

pub(super) fn of_all(homes: &[PathBuf]) -> Result<Vec<Option<Vec<u8>>>> {
    let Some(backing) = homes.iter().find_map(|home| backing::of(home)) else {
        return Ok(reading::stamps(homes));
    };
    let directory = backing.root().join(backing::TENANTS);
    let revisions = backing
        .revisions(&directory)
        .map_err(DeliveryError::io("read", &directory))?;
    let stamp = |home: &PathBuf| {
        let revision = revisions.get(local_name(home))?;
        (home.parent() == Some(&directory)).then(|| encode(backing, *revision))
    };
    Ok(homes.iter().map(stamp).collect())
}

impl Roster {
    /// Returns the stamps at which homes of a shared state were no tenants.
    pub(super) fn other_homes(&self) -> Result<HashMap<PathBuf, Vec<u8>>> {
        if !self.database.is_postgres {
            return Ok(HashMap::new());
        }
        let query = "SELECT path, stamp FROM other_homes";
        let rows =
            self.look(|sql| sql.rows(query, [], |row| Ok((sql::path(row, 0)?, row.get(1)?))))?;
        Ok(rows.into_iter().collect())
    }

    /// Adds a home to [`Roster::other_homes`], or removes it if there is no stamp.
    pub(super) fn note_other_home(&self, home: &Path, stamp: Option<&[u8]>) -> Result<()> {
        if !self.database.is_postgres {
            return Ok(());
        }
        let path = sql::bytes(home);
        postgres::run(self.home(), Mode::Write, |sql| {
            match stamp {
            Some(stamp) => sql.run("INSERT INTO other_homes VALUES (?1, ?2) ON CONFLICT (path) DO UPDATE SET stamp = ?2", (&path, stamp)),
            None => sql.run("DELETE FROM other_homes WHERE path = ?1", [&path]),
        }
        })
    }
}

/// Includes the generation, because a restore pauses each home without changing it.
fn encode(backing: &dyn Backing, revision: u64) -> Vec<u8> {
    [&revision.to_be_bytes(), backing.generation().as_bytes()].concat()
}
