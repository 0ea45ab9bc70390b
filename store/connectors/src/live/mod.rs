//! Keeps tables of a database equal to those of a delivery.
//!
//! ```text
//! state ─▶ plan: skip, diff or read each table ─▶ create, alter ─▶ rows and state ─▶ keys, indexes, drops ─▶ commit
//! ```
//!
//! Rows go into temporary tables, and the target compares them with its own. So both sides have the same spelling, and a
//! comparison takes no memory here. This program writes all statements: no SQL of the delivery runs.

mod catalog;
mod delta;
mod error;
mod extents;
mod lines;
mod lookup;
mod merge;
mod plan;
mod report;
mod schema;
mod shape;
mod source;
mod state;
mod strays;
mod target;
mod update;

use std::ffi::OsStr;

use snapshot::{blocks::Blocks, open::OpenSnapshot, progress::Progress};

pub use self::{
    error::LiveError,
    report::{Report, SchemaChange, TableReport},
    state::Stamp,
};
use self::{plan::Depth, state::State, target::Target};
use crate::{conversion::Loss, environment, load::session::Mode, registry};

/// Snapshot whose erasures are applied. Its file trees are ignored.
#[derive(Clone, Copy, Debug)]
pub struct Delivery<'a> {
    pub blocks: &'a dyn Blocks,
    pub snapshot: &'a OpenSnapshot,
}

/// Tables that one plan of one subscription has in a database.
pub struct LiveCopy<'a> {
    /// Address of the database, which can have a password.
    pub target: &'a OsStr,
    pub subscription: &'a str,
    pub plan: &'a str,
    pub allows: &'a dyn Fn(&Loss) -> bool,
    pub progress: &'a Progress,
}

/// Returns true if a target names a database, and false for a folder.
#[must_use]
pub fn is_database(target: &OsStr) -> bool {
    // A variable stands for a database, also while it is not set.
    environment::resolve(target).map_or(true, |target| {
        registry::by_prefix(&target).is_some_and(|connector| connector.dbms().is_some())
    })
}

/// Checks that the account can create tables and temporary tables in a database. Leaves none.
pub fn check(target: &OsStr) -> Result<(), LiveError> {
    schema::rehearse(&mut Target::open(target, "", Mode::Live)?)
}

impl LiveCopy<'_> {
    /// Returns the stamp of the last update. Returns `None` if that is unfinished, or if a table has lost its form since.
    pub fn stamp(&self) -> Result<Option<Stamp>, LiveError> {
        let mut target = Target::open(self.target, &self.id(), Mode::Inspect)?;
        let state = State::read(&mut target, self)?;
        let mut tables = state.tables.iter();
        let is_intact = tables.all(|(name, record)| record.describes(target.catalog.own(name)));
        Ok(state.stamp.filter(|_| state.is_complete && is_intact))
    }

    /// Brings the tables to a delivery. `previous` only saves time, for those of its tables that the target has.
    pub fn update(
        &self,
        new: Delivery<'_>,
        previous: Option<Delivery<'_>>,
        stamp: &Stamp,
    ) -> Result<Report, LiveError> {
        match update::write(self, new, Depth::Changes(previous), stamp) {
            Err(LiveError::Edited(_)) => update::write(self, new, Depth::Changes(None), stamp),
            result => result,
        }
    }

    /// Compares all rows, and returns the changes that [`LiveCopy::repair`] would make.
    pub fn verify(&self, held: Delivery<'_>) -> Result<Report, LiveError> {
        update::compare(self, held)
    }

    /// Compares all rows, and writes those that differ.
    pub fn repair(&self, held: Delivery<'_>, stamp: &Stamp) -> Result<Report, LiveError> {
        update::write(self, held, Depth::Everything, stamp)
    }
}
