//! Answers of PostgreSQL to the questions for all connectors.

use std::ffi::OsStr;

use protocol::manifest::{Engine, StreamKind};
use snapshot::{
    source::{Source, SourceError},
    target::{Placement, TableFormat, Target, TargetError},
};
use tables::{
    convert::Converter,
    database::{
        Database, Intent, Location, Writer,
        feed::{Feed, FeedOptions},
    },
    rows::RowSyntax,
};

use crate::{
    SourceOptions,
    connector::{
        About, Connector, Dbms, Program, SchemaCheck, ScratchError, ScratchOptions, ScratchServer,
        Server,
    },
    load::{
        dialect::Dialect,
        session::{Session, SessionOptions},
    },
};

use super::{
    address::{self, Parameters},
    endpoint::Endpoint,
    live::Live,
    load::PostgresSession,
    restore::{PostgresTarget, read_statements},
    scratch::{self, percent_encoded},
    source::{PostgresSource, changes, error::failed},
    syntax,
};

pub(crate) struct Postgres;

impl Connector for Postgres {
    fn about(&self) -> About {
        About {
            engine: Engine::POSTGRES,
            prefix: None,
            title: "PostgreSQL",
            noun: "a PostgreSQL database",
            format: "SQL (PostgreSQL)",
            placement: Placement {
                is_tree: false,
                format: Some(TableFormat::Csv),
                suffix: "",
                // These streams also contain the large objects, which may be huge.
                partial_runs_after: false,
                takes_grants: true,
            },
            load_kind: Some("postgres"),
            named_streams: &[StreamKind::Before, StreamKind::Table, StreamKind::After],
            moves_rows: true,
            notes_are_warnings: false,
            has_types: true,
            side_files: &[],
            magic: &[],
            system_paths: &["/etc/postgresql", "/etc/postgresql-common"],
            renaming_hint: None,
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        let opened = PostgresSource::open(&given.to_string_lossy(), index)?;
        Ok(Box::new(opened.with_tables(options.tables.clone())))
    }

    fn check_reading(&self) -> Result<(), SourceError> {
        super::source::require_programs()
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        Ok(Box::new(PostgresTarget::open(&given.to_string_lossy())?))
    }

    fn open_target_for(
        &self,
        given: &OsStr,
        tables: &[&str],
    ) -> Result<Box<dyn Target>, TargetError> {
        let mut target = PostgresTarget::open(&given.to_string_lossy())?;
        target.allow_adding(tables);
        Ok(Box::new(target))
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        let [address] = place else { return None };
        Some(format!("postgres://{address}"))
    }

    fn syntax(&self) -> Option<RowSyntax> {
        Some(syntax::SYNTAX)
    }

    fn converter(&self) -> Option<&'static dyn Converter> {
        Some(&super::convert::Values)
    }

    fn dbms(&self) -> Option<&dyn Dbms> {
        Some(self)
    }
}

impl Dbms for Postgres {
    fn open(
        &self,
        given: &OsStr,
        options: &SourceOptions,
    ) -> Result<Box<dyn Database>, SourceError> {
        PostgresSource::open_until(&given.to_string_lossy(), 0, &options.stop)?.into_database()
    }

    fn open_writer(&self, given: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        PostgresSource::open(given, 0)?.into_writer(intent)
    }

    fn open_session(
        &self,
        given: &OsStr,
        options: SessionOptions,
    ) -> Result<Box<dyn Session>, TargetError> {
        Ok(Box::new(PostgresSession::open(
            &given.to_string_lossy(),
            options,
        )?))
    }

    fn locate(&self, given: &str) -> Result<Location, SourceError> {
        let cannot = || failed("cannot use the address");
        let mut parameters = Parameters::parse(given).map_err(cannot())?;
        parameters.make_paths_absolute();
        let mut url = parameters.public_url();
        if given.starts_with("postgresql:") {
            url = url.replacen("postgres:", "postgresql:", 1);
        }
        Ok(Location {
            url,
            identity: Endpoint::from_url(given).map_err(cannot())?.identity(),
        })
    }

    fn address_in(&self, value: &str) -> Option<String> {
        address::is_address(value).then(|| value.to_owned())
    }

    fn live_dialect(&self) -> Box<dyn Dialect> {
        Box::new(Live::default())
    }

    fn schema_check(&self) -> Option<SchemaCheck> {
        Some(|meta, content| read_statements(meta, content, &mut |_| Ok(())))
    }

    fn query(&self, location: &OsStr, sql: &str) -> Program {
        scratch::psql(&location.to_string_lossy()).args(["-c", sql])
    }

    fn server(&self) -> Option<&dyn Server> {
        Some(self)
    }
}

impl Server for Postgres {
    fn is_address(&self, text: &str) -> bool {
        address::is_address(text)
    }

    fn hosts_and_database(
        &self,
        address: &str,
        variables: &dyn Fn(&str) -> Option<String>,
    ) -> Option<(Vec<(String, u16)>, String)> {
        let endpoint = Endpoint::parse(address, variables).ok()?;
        let hosts = endpoint.hosts.iter().map(|host| match host.address {
            Some(address) => (address.to_string(), host.port),
            None if host.is_socket() => ("localhost".to_owned(), host.port),
            None => (host.name.trim_end_matches('.').to_lowercase(), host.port),
        });
        Some((hosts.collect(), endpoint.database))
    }

    fn with_absolute_paths(&self, address: &str) -> Option<String> {
        super::with_absolute_paths(address)
    }

    fn has_feed(&self) -> bool {
        true
    }

    fn open_feed(
        &self,
        address: &str,
        options: &FeedOptions,
    ) -> Option<Result<Box<dyn Feed>, SourceError>> {
        Some(changes::open(address, options))
    }

    /// Converts `HOST:PORT/DATABASE`, where the host can be a directory or an IPv6 address.
    fn recorded_address(&self, location: &str) -> Option<String> {
        let (host, rest) = location.rsplit_once(':')?;
        let (port, database) = rest.split_once('/')?;
        let host = match host.contains(':') {
            true => format!("[{host}]"),
            false => percent_encoded(host.as_bytes()),
        };
        Some(format!(
            "postgres://{host}:{port}/{}",
            percent_encoded(database.as_bytes())
        ))
    }

    fn variable_prefix(&self) -> &'static str {
        "PG"
    }

    fn prepare_scratch(
        &self,
        options: &ScratchOptions<'_>,
    ) -> Result<Box<dyn ScratchServer>, ScratchError> {
        Ok(Box::new(scratch::Cluster::prepare(options)?))
    }

    fn scratch_hint(&self, program: &str) -> Option<&'static str> {
        matches!(program, "initdb" | "postgres").then_some(
            "pass `--scratch DIR` with a short path that the user `postgres` can reach, such as /var/tmp",
        )
    }
}
