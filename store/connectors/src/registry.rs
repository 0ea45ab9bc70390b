//! All connectors, and the ways to find one.

use std::{ffi::OsStr, path::Path};

use protocol::manifest::Engine;
use snapshot::{
    import::Planner,
    source::SourceError,
    target::{Placement, TableFormat, TargetError},
};

use crate::{
    connector::{Connector, Server},
    csv::Csv,
    fault::Fault,
    files::Files,
    json::{Json, Layout},
    mysql::Mysql,
    postgres::Postgres,
    sqlite::Sqlite,
};

pub static CONNECTORS: [&dyn Connector; 7] = [
    &Files,
    &Sqlite,
    &Postgres,
    &Mysql,
    &Csv,
    &Json(Layout::Lines),
    &Json(Layout::Array),
];

/// Plans imports. The streams of an unknown engine can be listed and pulled, but no target takes them.
pub const PLANNER: Planner = Planner(|engine| {
    of(engine).map_or(Placement::plain(TableFormat::Csv), |connector| {
        connector.about().placement
    })
});

/// Engine of the files in which `recover.sh` leaves plain tables.
pub const RECOVERED_TABLES: Engine = Engine::JSONL;

/// Error for an engine of a later version.
#[derive(Debug)]
pub struct UnknownEngine(Engine);

/// Returns the connector of an engine.
pub fn of(engine: &Engine) -> Result<&'static dyn Connector, UnknownEngine> {
    let found = CONNECTORS
        .into_iter()
        .find(|connector| connector.about().engine == *engine);
    found.ok_or_else(|| UnknownEngine(engine.clone()))
}

/// Returns the connector of an engine whose name a home has recorded.
#[must_use]
pub fn named(engine: &str) -> Option<&'static dyn Connector> {
    of(&engine.to_owned().try_into().ok()?).ok()
}

/// Returns false if it is certain that no person was erased from a source of this engine.
#[must_use]
pub fn may_have_erasures(engine: &Engine) -> bool {
    !of(engine).is_ok_and(|connector| connector.dbms().is_none())
}

/// Returns true if the sources of this engine are file trees, and have no tables.
#[must_use]
pub fn is_tree(engine: &Engine) -> bool {
    PLANNER.0(engine).is_tree
}

/// Returns the server of an engine, or `None` if its sources are files or it is unknown.
#[must_use]
pub fn server_of(engine: &Engine) -> Option<&'static dyn Server> {
    of(engine).ok()?.server()
}

/// Returns the reason for an error of any engine, such as the cause of a [`SourceError::Database`].
#[must_use]
pub fn fault_of(error: &(dyn std::error::Error + 'static)) -> Option<Fault> {
    error
        .downcast_ref()
        .and_then(crate::postgres::failure::Failure::fault)
        .or_else(|| {
            error
                .downcast_ref()
                .and_then(crate::mysql::failure::Failure::fault)
        })
        .or_else(|| error.downcast_ref().and_then(crate::sqlite::fault))
}

/// Returns the connector that an address or a prefix names.
pub(crate) fn by_prefix(given: &OsStr) -> Option<&'static dyn Connector> {
    let starts = |prefix: &str| given.as_encoded_bytes().starts_with(prefix.as_bytes());
    by_address(given).or_else(|| {
        CONNECTORS
            .into_iter()
            .find(|connector| connector.about().prefix.is_some_and(starts))
    })
}

/// Returns the connector of the server that a text names, unless a file has this name.
pub(crate) fn by_address(given: &OsStr) -> Option<&'static dyn Connector> {
    let text = given.to_str()?;
    let found = CONNECTORS.into_iter().find(|connector| {
        connector
            .server()
            .is_some_and(|server| server.is_address(text))
    });
    found.filter(|_| !Path::new(given).exists())
}

impl From<UnknownEngine> for TargetError {
    fn from(UnknownEngine(engine): UnknownEngine) -> Self {
        Self::UnknownEngine(engine)
    }
}

impl From<UnknownEngine> for SourceError {
    fn from(error: UnknownEngine) -> Self {
        let what = TargetError::from(error).to_string();
        Self::Unsupported { what }
    }
}
