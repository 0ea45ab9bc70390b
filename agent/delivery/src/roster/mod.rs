//! The server's record of its tenants, their subscribers, promises and deliveries.
//!
//! ```text
//! hosted home -> reading -> catch_up -> intake -> SQL -> queries -> status, overview
//!                     rounds and commands -> changes -^
//! ```
//!
//! Each change is one short transaction, which assumes no other lock and no single process. The roster follows the homes forwards
//! only: it remembers a tenant whose home is gone, and takes nothing from a home that went back in time. Times are in
//! milliseconds since 1970.

mod catch_up;
mod changes;
mod database;
mod findings;
mod fresh;
mod intake;
mod lost_row;
mod overview;
pub(crate) mod pauses;
mod places;
mod postgres;
mod queries;
mod reading;
pub(crate) mod recall;
mod records;
mod sealing;
mod spare;
mod sql;
mod stamps;
mod status;
mod tables;
#[cfg(test)]
mod tests;
mod transfer;

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
};

use rusqlite::{Connection, TransactionBehavior};

pub(crate) use self::findings::means_lost_store;
use self::{database::Database, postgres::Mode, sql::Sql};
pub use self::{
    findings::{report_damage, report_if_unreadable, report_unreadable},
    fresh::Current,
    lost_row::LostRow,
    overview::{Group, Overview},
    records::{
        Attempt, Cause, Checkpoint, Failure, PlanRecord, RowChange, State, Stop, StopKind,
        Subscriber, Tenant,
    },
    status::TenantStatus,
};
pub use crate::Severity;
use crate::{DeliveryError, homes};

/// Number of periods that the roster knows of each plan and tenant.
pub const PERIODS: usize = 30;

/// Maximum number of tenants in one transaction of a shared state, for which the writers of all servers wait.
const BATCH_MAX: usize = 256;

/// Size and root of the log of each hosted home.
pub(crate) type Heads = HashMap<PathBuf, (u64, [u8; 32])>;

type Result<T> = std::result::Result<T, DeliveryError>;

/// Handle of a roster. All handles of one home in a process share a connection.
#[derive(Clone, Debug)]
pub struct Roster {
    database: Arc<Database>,
}

impl Roster {
    /// Opens the roster in the home of a server, or creates it.
    pub fn open(home: &Path) -> Result<Self> {
        let database = Database::shared(&homes::resolve(home));
        if !database.is_postgres && store::backing::of(home).is_some() {
            return Err(DeliveryError::not_allowed(
                "a hosted home of a shared state cannot have tenants",
                "run the command without --home",
            ));
        }
        let roster = Self { database };
        roster.revision()?;
        Ok(roster)
    }

    /// Returns a copy in memory, whose changes reach no disk.
    pub fn open_read_only(home: &Path) -> Result<Self> {
        let database = Arc::new(Database::in_memory(&homes::resolve(home))?);
        Ok(Self { database })
    }

    /// Returns the refreshed roster for a view, or `None` if the home hosts nobody. On a full or read-only disk, it is a copy.
    pub fn current(home: &Path) -> Result<Option<Self>> {
        if !database::has_existed(home) && homes::named_directories(home).is_empty() {
            return Ok(None);
        }
        let refreshed = |roster: Self| roster.refresh().map(|()| roster);
        let roster = match Self::open(home).and_then(refreshed) {
            Err(_) if !homes::is_shared_server(home) => refreshed(Self::open_read_only(home)?)?,
            opened => opened?,
        };
        let any = "SELECT 1 FROM tenants LIMIT 1";
        let has_tenants = roster.look(|sql| sql.value::<u8>(any, []))?.is_some();
        Ok((has_tenants || !roster.lost_directories()?.is_empty()).then_some(roster))
    }

    /// Returns the roster that has a hosted home, and the name of the tenant in it.
    ///
    /// Returns `None` for a copy of the home at another path, and in a job that is confined to the home.
    pub fn of_hosted(hosted_home: &Path) -> Result<Option<(Self, String)>> {
        let Some((roster, path)) = Self::hosting(hosted_home) else {
            return Ok(None);
        };
        let find = || roster.look(|sql| places::at(sql, &path));
        let mut place = find()?;
        // The home may have been renamed since the last refresh.
        if place
            .as_ref()
            .is_none_or(|one| one.log != reading::identity(&path))
        {
            roster.catch_up(&path)?;
            place = find()?;
        }
        Ok(place.map(|place| (roster, place.name)))
    }

    /// Returns the home of the server.
    #[must_use]
    pub fn home(&self) -> &Path {
        &self.database.home
    }

    /// Runs a single query, which needs no transaction.
    fn look<T>(&self, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> Result<T> {
        if self.database.is_postgres {
            return postgres::run(self.home(), Mode::Look, work);
        }
        self.connected(|connection| work(Sql::Sqlite(connection)))
    }

    /// Runs queries on one state of the roster.
    fn read<T>(&self, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> Result<T> {
        if self.database.is_postgres {
            return postgres::run(self.home(), Mode::Read, work);
        }
        self.connected(|connection| work(Sql::Sqlite(&*connection.transaction()?)))
    }

    /// Commits a change that a kill does not undo, but a power failure can.
    fn write<T>(&self, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> Result<T> {
        if self.database.is_postgres {
            return postgres::run(self.home(), Mode::Write, |sql| change(sql, &work));
        }
        self.connected(|connection| commit(connection, &work))
    }

    /// Commits changes that do not depend on each other.
    fn write_each<I>(
        &self,
        items: &[I],
        work: impl Fn(Sql<'_>, &I) -> ::sql::Result<()>,
    ) -> Result<()> {
        let write = |part: &[I]| self.write(|sql| part.iter().try_for_each(|one| work(sql, one)));
        if self.database.is_postgres {
            items.chunks(BATCH_MAX).try_for_each(write)
        } else {
            write(items)
        }
    }

    /// Commits a change and waits for the disk. Use it for changes that cannot be recovered from the homes.
    fn write_durably<T>(&self, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> Result<T> {
        if self.database.is_postgres {
            return self.write(work);
        }
        self.connected(|connection| database::durably(connection, |it| commit(it, &work)))
    }

    /// Calls `work`, after rebuilding the roster if it is lost or damaged.
    fn connected<T>(&self, work: impl Fn(&mut Connection) -> ::sql::Result<T>) -> Result<T> {
        if let Some(value) = self.database.with(&work)? {
            return Ok(value);
        }
        // A disk that damages each new file must not make this recursion endless.
        if !self.database.is_rebuilding.swap(true, Ordering::SeqCst) {
            let refreshed = self.refresh();
            self.database.is_rebuilding.store(false, Ordering::SeqCst);
            refreshed?;
        }
        let value = self.database.with(&work)?;
        value.ok_or_else(|| DeliveryError::Damaged(database::path(self.home())))
    }
}

fn commit<T>(
    connection: &mut Connection,
    work: impl Fn(Sql<'_>) -> ::sql::Result<T>,
) -> ::sql::Result<T> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let value = change(Sql::Sqlite(&transaction), work)?;
    transaction.commit()?;
    Ok(value)
}

fn change<T>(sql: Sql<'_>, work: impl Fn(Sql<'_>) -> ::sql::Result<T>) -> ::sql::Result<T> {
    // As the first statement, this also puts all writers in one order.
    sql.run("UPDATE roster SET revision = revision + 1", [])?;
    work(sql)
}
