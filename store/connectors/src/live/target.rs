//! Transaction in the database of a live copy.

use std::ffi::OsStr;

use snapshot::{location::redact, target::TargetError};
use tables::{
    convert::{Converter, ValueWriter},
    rows::RowSyntax,
};

use super::catalog::{Catalog, Reference};
use crate::{
    connector::Connector,
    environment,
    load::{
        dialect::{Dialect, list, rows},
        session::{Mode, Session, SessionOptions},
    },
    registry,
};

pub(super) struct Target {
    pub(super) session: Box<dyn Session>,
    pub(super) dialect: Box<dyn Dialect>,
    pub(super) connector: &'static dyn Connector,
    pub(super) writer: &'static dyn ValueWriter,
    pub(super) syntax: RowSyntax,
    /// Tables at the time of the last [`Target::refresh`].
    pub(super) catalog: Catalog,
}

impl Target {
    /// Begins the transaction. With [`Mode::Live`], waits until no other one writes. `id` is that of the live copy.
    pub(super) fn open(given: &OsStr, id: &str, mode: Mode) -> Result<Self, TargetError> {
        let unknown = || TargetError::Unknown(redact(&given.to_string_lossy()));
        let resolved = environment::resolve(given)?;
        let connector = registry::by_prefix(&resolved).ok_or_else(unknown)?;
        let dbms = connector.dbms().ok_or_else(unknown)?;
        let mut session = dbms.open_session(&resolved, SessionOptions::new(mode))?;
        let mut dialect = dbms.live_dialect();
        dialect.choose_namespace(&mut *session, id)?;
        if mode == Mode::Live {
            dialect.begin(&mut *session)?;
        }
        Ok(Self {
            catalog: Catalog::read(&mut *session, &*dialect)?,
            writer: connector
                .converter()
                .and_then(Converter::writer)
                .ok_or_else(unknown)?,
            syntax: connector.syntax().ok_or_else(unknown)?,
            session,
            dialect,
            connector,
        })
    }

    pub(super) fn refresh(&mut self) -> Result<(), TargetError> {
        self.catalog = Catalog::read(&mut *self.session, &*self.dialect)?;
        Ok(())
    }

    pub(super) fn references(&mut self, table: &str) -> Result<Vec<Reference>, TargetError> {
        Reference::read(&mut *self.session, &*self.dialect, table)
    }

    pub(super) fn execute(&mut self, sql: &str) -> Result<u64, TargetError> {
        self.session.execute(sql)
    }

    /// Returns the result of a query for one whole number.
    pub(super) fn number(&mut self, sql: &str) -> Result<u64, TargetError> {
        let number = rows(&mut *self.session, sql)?
            .first()
            .and_then(|[text]| text.parse().ok());
        number.ok_or_else(|| TargetError::Unsuitable("the target has not counted its rows".into()))
    }

    /// Returns true if the part of a query after `FROM` has a row.
    pub(super) fn exists(&mut self, from: &str) -> Result<bool, TargetError> {
        Ok(!self
            .session
            .query(&format!("SELECT 1 FROM {from} LIMIT 1"))?
            .is_empty())
    }

    pub(super) fn quote(&self, name: &str) -> String {
        self.syntax.quote_name(name)
    }

    /// Returns a list of columns for SQL, each after a prefix such as `t.`.
    pub(super) fn columns(&self, prefix: &str, names: &[String]) -> String {
        list(
            names
                .iter()
                .map(|name| format!("{prefix}{}", self.quote(name))),
        )
    }

    /// Returns a table for SQL.
    pub(super) fn table(&self, name: &str) -> String {
        let name = self.quote(self.catalog.own(name).map_or(name, |found| &found.name));
        match self.dialect.namespace() {
            Some(namespace) => format!("{}.{name}", self.quote(namespace)),
            None => name,
        }
    }
}
