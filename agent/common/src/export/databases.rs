//! Deliveries from a server on which each tenant has a database of its own.

use std::{
    ffi::OsString,
    time::{Duration, Instant},
};

use connectors::{SourceOptions, database::DatabasePattern};
use owners::{
    subset::Request,
    tenant::{Census, EachTenant, ExportableTable, TenantSource, changes::Sums},
};
use snapshot::{home::Home, source::SourceError};
use tables::database::Database;

use super::{
    Digest, Options, Version,
    binding::{Bindings, database_name},
};
use crate::{Error, Session};

/// Time after which the search for any database of a tenant ends. Each attempt waits for a server that does not answer.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(60);

/// Databases that are opened one by one, so that each tenant has a transaction of its own.
pub(super) struct Databases {
    pattern: DatabasePattern,
    each: EachTenant,
    /// Request of each tenant, with the map that the operator has for its database.
    pub(super) requests: Vec<Request>,
    pub(super) exportable: Vec<ExportableTable>,
}

/// The sources of one tenant, which stands for all.
pub(super) struct Example {
    pub(super) sources: Vec<OsString>,
    /// Id of the tenant, or the name of its database.
    pub(super) id: Option<String>,
    pub(super) pattern: Option<DatabasePattern>,
}

impl Options {
    /// Returns the sources for the first id. If each tenant has a database, this is the first one that can be opened.
    pub(super) fn example(&self, session: &Session, ids: &[String]) -> Result<Example, Error> {
        let mut sources = self.sources.clone();
        let found = (sources.iter().enumerate())
            .find_map(|(at, source)| Some((at, DatabasePattern::parse(source)?)));
        let Some((position, pattern)) = found else {
            let id = ids.first().cloned();
            return Ok(Example {
                sources,
                id,
                pattern: None,
            });
        };
        if !self.tenant.each().is_schema() {
            return Err(Error::usage("cannot select rows by a column: with {id} in the address, each tenant has a whole database")
                .with_hint("pass `--each-tenant schema`"));
        }
        let (started, mut first_error) = (Instant::now(), None);
        let check = |address: String| open(session, &address).map(|_| address);
        for id in ids
            .iter()
            .take_while(|_| started.elapsed() < SEARCH_TIME_MAX)
        {
            match pattern.address(id).and_then(check) {
                Ok(address) => {
                    sources[position] = address.into();
                    return Ok(Example {
                        sources,
                        id: Some(pattern.name(id)),
                        pattern: Some(pattern),
                    });
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.map_or_else(
            || {
                Error::usage(
                    "cannot tell which databases are those of tenants: no tenant has an id",
                )
                .with_hint("add one with `souverain tenant add NAME --id ID`")
            },
            |error| explain(&pattern, error),
        ))
    }

    pub(super) fn databases(
        &self,
        session: &Session,
        pattern: DatabasePattern,
        ids: &[String],
        options: &SourceOptions,
        exportable: Vec<ExportableTable>,
    ) -> Result<Databases, Error> {
        let request = |id: &String| {
            // An invalid id fails only its own tenant, later.
            let location = pattern
                .address(id)
                .and_then(|address| connectors::database::locate(&address));
            let identity = location.map(|found| found.identity).unwrap_or_default();
            let (common, _) = self.tenant.request_for(session, &identity, options)?;
            Ok(self.tenant.each().request(common, &pattern.name(id)))
        };
        Ok(Databases {
            requests: ids.iter().map(request).collect::<Result<_, Error>>()?,
            pattern,
            each: self.tenant.each().clone(),
            exportable,
        })
    }
}

impl Databases {
    /// Returns the name that bindings use for all of them.
    pub(super) fn name(&self) -> String {
        name_of(&self.pattern)
    }

    /// Returns the version of each database. One that fails has no sum, so that its export reports the error.
    pub(super) fn versions(
        &self,
        session: &Session,
        ids: &[String],
    ) -> Result<Vec<Version>, Error> {
        let sum = |position: usize| -> Result<Digest, Error> {
            let mut database = open(session, &self.pattern.address(&ids[position])?)?;
            self.sum(session, &mut *database, position)
        };
        let version = |position: usize| {
            session.stop_if_interrupted()?;
            Ok(Version {
                sum: sum(position).ok(),
                map: Digest::of_request(&self.requests[position]),
            })
        };
        (0..ids.len()).map(version).collect()
    }

    /// Opens the database of the id at a position. With a `seed`, also returns its sum in the same transaction.
    pub(super) fn select(
        &self,
        session: &Session,
        home: &Home,
        bindings: &Bindings,
        ids: &[String],
        position: usize,
        seed: Option<&[u8; 32]>,
    ) -> Result<(TenantSource<'static>, Option<Digest>), Error> {
        let id = &ids[position];
        // Some servers ignore the case of names.
        if ids
            .iter()
            .filter(|other| other.eq_ignore_ascii_case(id))
            .count()
            > 1
        {
            return Err(Error::usage(format!(
                "the id {id:?} can name the same database as that of another tenant"
            ))
            .with_hint("give the tenants ids that differ in more than their case"));
        }
        let database = open(session, &self.pattern.address(id)?);
        let found = match &database {
            Ok(_) => Some(std::slice::from_ref(id)),
            Err(error) => self.pattern.is_missing(error).then_some(&[][..]),
        };
        if let Some(found) = found {
            bindings.compare(
                &name_of(&self.pattern),
                &Census::of_databases(found),
                Some(id),
            )?;
        }
        bindings.admit(home, id)?;
        let request = self.requests[position].clone();
        let mut database = database.map_err(|error| explain(&self.pattern, error))?;
        let progress = &session.progress;
        let Some(seed) = seed else {
            return Ok((
                TenantSource::select(database, request, progress)?.with_id(id),
                None,
            ));
        };
        let sum = self.sum(session, &mut *database, position)?;
        let source = TenantSource::select_seeded(database, request, seed, progress)?;
        Ok((source.with_id(id), Some(sum)))
    }

    fn sum(
        &self,
        session: &Session,
        database: &mut dyn Database,
        position: usize,
    ) -> Result<Digest, Error> {
        super::feed::refuse_standby(database)?;
        let mut request = self.requests[position].clone();
        let name = Vec::from_iter(request.tenant_schema.take());
        let sums =
            Sums::default().next(database, &request, &self.each, &name, &session.progress)?;
        Ok(Digest::of(&sums.values))
    }
}

/// Returns the name that bindings use for the pattern, and a census of the `ids` whose databases exist.
pub(super) fn census(
    session: &Session,
    pattern: &DatabasePattern,
    ids: &[String],
) -> Result<(String, Census), Error> {
    let mut found = Vec::new();
    for id in ids {
        let Ok(address) = pattern.address(id) else {
            continue;
        };
        match open(session, &address) {
            Ok(_) => found.push(id.clone()),
            Err(error) if pattern.is_missing(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok((name_of(pattern), Census::of_databases(&found)))
}

/// Replaces the hint for a missing database, which is meant for an import.
fn explain(pattern: &DatabasePattern, error: SourceError) -> Error {
    if !pattern.is_missing(&error) {
        return error.into();
    }
    Error::from(error).with_hint("check the name around {id} in the address, and the ids that `souverain tenant list` prints")
}

fn name_of(pattern: &DatabasePattern) -> String {
    let location = pattern
        .address("ID")
        .and_then(|address| connectors::database::locate(&address));
    database_name(&location.map(|found| found.identity).unwrap_or_default())
}

fn open(session: &Session, address: &str) -> Result<Box<dyn Database>, SourceError> {
    let options = SourceOptions {
        stop: session.progress.stop.clone(),
        ..SourceOptions::default()
    };
    connectors::open_database_with(address.as_ref(), &options)
}
