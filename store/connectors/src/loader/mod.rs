//! Imports rows into the tables that an application has created, in any engine.
//!
//! [`Load::new`] pairs the tables and columns, [`Load::inspect`] looks at the rows of the target, and [`Load::examine`] searches
//! for losses. [`open_targets`] then writes the rows in one session. No SQL of the snapshot runs.

mod compare;
mod examine;
mod inspect;
mod keys;
mod migrations;
mod pairing;
mod remarks;
mod rows;
mod sequences;
mod target;

use std::{
    collections::HashSet,
    ffi::{OsStr, OsString},
    fmt,
    sync::{Arc, OnceLock},
};

use protocol::manifest::{Engine, StreamKind};
use serde::Serialize;
use snapshot::{
    import::PlannedSource,
    source::SourceError,
    target::{Target, TargetError},
};
use tables::{
    convert::{Blueprint, Converter},
    database::{Database, Description},
};

use self::pairing::TablePair;
pub use self::{compare::Compared, remarks::Remark};
use crate::{
    connector::{Connector, Dbms},
    conversion::{self, AppliedCast, CastRule, Loss, group::share, row_numbers, scan::Scanner},
    environment,
    load::{
        catalog::{Accepts, Catalog, TableName},
        fit::{Conventions, Framework},
        session::{Mode, Session, SessionOptions},
    },
    registry,
};

#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    Target(#[from] TargetError),
}

/// Returns true if a source has tables, and its target is a database.
#[must_use]
pub fn can_load(part: &PlannedSource<'_>) -> bool {
    part.format.is_none()
        && registry::of(&part.source.engine).is_ok_and(|source| source.converter().is_some())
        && conversion::database_at(&part.target).is_some()
}

/// Opens a target for each load into one database. Each comes with the index of its source in the manifest.
#[must_use]
pub fn open_targets(group: Vec<(u32, Arc<Load>)>) -> Vec<Box<dyn Target>> {
    let len = group.len();
    share(Box::new(target::Loader::new(group)), len)
}

/// Database whose tables can take the rows of some sources.
pub struct Destination {
    address: Address,
    conventions: Conventions,
    catalog: Catalog,
    /// Indexes of the tables that already have a source.
    taken: HashSet<usize>,
}

#[derive(Clone)]
struct Address {
    /// Can contain a password.
    resolved: OsString,
    connector: &'static dyn Connector,
    dbms: &'static dyn Dbms,
}

#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// Returns true for the name of a stream that is imported.
    pub is_selected: &'a dyn Fn(&str) -> bool,
    pub casts: &'a [CastRule],
    /// Deletes the rows that the tables have. Otherwise they must be empty.
    pub replaces_rows: bool,
}

/// Plan for the rows of one source.
pub struct Load {
    /// Selected tables of the source, with their declared types.
    pub schema: Blueprint,
    pub casts: Vec<AppliedCast>,
    /// Losses that the user can allow. See [`Load::examine`].
    pub losses: Vec<Loss>,
    /// Rows that the target cannot take in any form.
    pub refusals: Vec<Loss>,
    pub remarks: Vec<Remark>,
    /// Remarks of the engine, once the rows are written.
    pub cautions: OnceLock<Vec<String>>,
    pairs: Vec<TablePair>,
    /// Indexes in the schema of the tables that the target lacks.
    missing: Vec<usize>,
    /// Sequences of the target that advance by their names, with their next values.
    sequences: Vec<(TableName, i128)>,
    replaces_rows: bool,
    description: Description,
    address: Address,
    conventions: Conventions,
}

/// Existing table that gets rows.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct LoadedTable {
    /// Name in the snapshot.
    pub table: String,
    /// Name in the target.
    pub name: String,
    pub columns: Vec<LoadedColumn>,
    /// Columns that the source lacks.
    pub defaults: Vec<String>,
    /// Number of rows that the import deletes.
    pub replaced: u64,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct LoadedColumn {
    pub name: String,
    /// Type in the SQL of the target.
    #[serde(rename = "type")]
    pub native_type: String,
}

impl Destination {
    /// Reads the tables of a database, and changes nothing.
    pub fn read(given: &OsStr) -> Result<Self, TargetError> {
        let no_database = || TargetError::Unsuitable("only a database has tables to load".into());
        let connector = conversion::database_at(given).ok_or_else(no_database)?;
        let address = Address {
            resolved: environment::resolve(given)?.to_os_string(),
            connector,
            dbms: connector.dbms().ok_or_else(no_database)?,
        };
        Ok(Self {
            catalog: address.open(Mode::Inspect)?.catalog()?,
            conventions: Conventions {
                writer: connector
                    .converter()
                    .and_then(Converter::writer)
                    .ok_or_else(no_database)?,
                syntax: connector.syntax().ok_or_else(no_database)?,
                framework: Framework::Unknown,
            },
            address,
            taken: HashSet::new(),
        })
    }

    #[must_use]
    pub fn has_tables(&self) -> bool {
        !self.catalog.tables.is_empty()
    }
}

impl Address {
    fn open(&self, mode: Mode) -> Result<Box<dyn Session>, TargetError> {
        self.dbms
            .open_session(&self.resolved, SessionOptions::new(mode))
    }
}

impl Load {
    /// Finds the place of each table and column. Reads only the values that have a cast.
    pub fn new(
        database: &mut dyn Database,
        destination: &mut Destination,
        request: Request<'_>,
    ) -> Result<Self, SourceError> {
        let description = database.description().clone();
        let source = registry::of(&description.source.engine)?;
        let converter = source.converter().ok_or_else(|| SourceError::Unsupported {
            what: format!("cannot load {} into tables", source.about().noun),
        })?;
        let mut schema = Blueprint::read(converter, database)?;
        conversion::select(&mut schema, &description, request.is_selected);
        for table in &mut schema.tables {
            row_numbers::keep(&description, table);
        }
        let mut load = Self {
            casts: conversion::apply_casts(database, &mut schema, request.casts)?,
            schema,
            losses: Vec::new(),
            refusals: Vec::new(),
            remarks: Vec::new(),
            cautions: OnceLock::new(),

            pairs: Vec::new(),
            missing: Vec::new(),
            sequences: Vec::new(),
            replaces_rows: request.replaces_rows,
            description,
            address: destination.address.clone(),
            conventions: destination.conventions,
        };
        load.pair(source.about().has_types, destination);
        Ok(load)
    }

    /// Returns the engine of the target.
    #[must_use]
    pub fn engine(&self) -> Engine {
        self.address.connector.about().engine
    }

    /// Accepts the losses of the columns for which `is_allowed` returns true. It gets their table, and their name.
    pub fn allow(&mut self, is_allowed: &dyn Fn(&Blueprint, &str, &str) -> bool) {
        for loss in &mut self.losses {
            loss.allowed = is_allowed(&self.schema, &loss.table, &loss.column);
        }
        for pair in &mut self.pairs {
            let table = &self.schema.tables[pair.source];
            for column in &mut pair.columns {
                let name = &table.columns[column.source].name;
                column.may_change = is_allowed(&self.schema, &table.source_name, name);
            }
        }
    }

    #[must_use]
    pub fn tables(&self) -> Vec<LoadedTable> {
        let describe = |pair: &TablePair| LoadedTable {
            table: self.schema.tables[pair.source].source_name.clone(),
            name: pair.target.name.to_string(),
            columns: Vec::from_iter(pair.columns.iter().map(|column| LoadedColumn {
                name: pair.target.columns[column.target].name.clone(),
                native_type: pair.accepts(column).sql.clone(),
            })),
            defaults: pair
                .further_columns()
                .map(|column| column.name.clone())
                .collect(),
            replaced: pair.old_rows,
        };
        self.pairs.iter().map(describe).collect()
    }

    /// Returns the type that the column of a loss has in the target.
    #[must_use]
    pub fn type_of(&self, loss: &Loss) -> Option<&str> {
        Some(&*self.accepts_of(loss)?.sql).filter(|sql| !sql.is_empty())
    }

    fn accepts_of(&self, loss: &Loss) -> Option<&Accepts> {
        let tables = &self.schema.tables;
        let pair = self
            .pairs
            .iter()
            .find(|pair| tables[pair.source].source_name == loss.table)?;
        let columns = &tables[pair.source].columns;
        let column = pair
            .columns
            .iter()
            .find(|column| columns[column.source].name == loss.column)?;
        Some(pair.accepts(column))
    }

    /// Returns true for the streams that do not arrive: SQL, and the tables that the target keeps or lacks.
    #[must_use]
    pub fn ignores(&self, kind: StreamKind, name: &str) -> bool {
        let mut parts = self
            .pairs
            .iter()
            .flat_map(|pair| &self.schema.tables[pair.source].parts);
        kind != StreamKind::Table
            || !parts.any(|part| self.description.tables[part.table].name == name)
    }

    fn scanner<'a>(&'a self, database: &'a mut dyn Database) -> Scanner<'a> {
        Scanner {
            database,
            description: &self.description,
            writer: self.conventions.writer,
        }
    }
}

impl fmt::Debug for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Load({})", self.description.source.name)
    }
}
