//! Answers of MySQL and MariaDB to the questions for all connectors.

use std::ffi::OsStr;

use protocol::manifest::StreamKind;
use snapshot::{
    source::{Source, SourceError},
    target::{Placement, TableFormat, Target, TargetError},
};
use tables::{
    convert::Converter,
    database::{Database, Intent, Location, Writer},
    pattern::TableRules,
    rows::RowSyntax,
};

use super::{
    ENGINE,
    address::{self, Endpoint, Parameters},
    failure::failed,
    live::Live,
    load::MysqlSession,
    restore::{MysqlTarget, schema::Schema},
    source::{self, MysqlSource},
    syntax,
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

pub(crate) struct Mysql;

impl Connector for Mysql {
    fn about(&self) -> About {
        About {
            engine: ENGINE,
            prefix: None,
            title: "MySQL",
            noun: "a MySQL or MariaDB database",
            format: "SQL (MySQL, MariaDB)",
            placement: Placement {
                // These streams have the counters of the tables.
                partial_runs_after: true,
                ..Placement::plain(TableFormat::Csv)
            },
            load_kind: Some("mysql"),
            named_streams: &[StreamKind::Before, StreamKind::Table, StreamKind::After],
            moves_rows: false,
            notes_are_warnings: false,
            has_types: true,
            side_files: &[],
            magic: &[],
            // The option files of the system can have the passwords of the operator.
            system_paths: &[],
            renaming_hint: None,
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        let opened = MysqlSource::open(&given.to_string_lossy(), index, options.tables.clone())?;
        Ok(Box::new(opened))
    }

    fn open_restored(
        &self,
        given: &OsStr,
        tables: &[String],
    ) -> Result<Box<dyn Source>, SourceError> {
        let mut opened = MysqlSource::open(&given.to_string_lossy(), 0, TableRules::default())?;
        opened.adopted_names = tables.to_vec();
        Ok(Box::new(opened))
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        Ok(Box::new(MysqlTarget::open(&given.to_string_lossy())?))
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        let [location] = place else { return None };
        address::recorded_url(location)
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

impl Dbms for Mysql {
    fn open(
        &self,
        given: &OsStr,
        options: &SourceOptions,
    ) -> Result<Box<dyn Database>, SourceError> {
        let opened = source::open_database(&given.to_string_lossy(), options)?;
        Ok(Box::new(source::stable::Stable::new(opened)))
    }

    fn open_writer(&self, given: &str, intent: Intent) -> Result<Box<dyn Writer>, SourceError> {
        source::rewrite::open(given, intent)
    }

    fn open_session(
        &self,
        given: &OsStr,
        options: SessionOptions,
    ) -> Result<Box<dyn Session>, TargetError> {
        Ok(Box::new(MysqlSession::open(
            &given.to_string_lossy(),
            options,
        )?))
    }

    fn locate(&self, given: &str) -> Result<Location, SourceError> {
        let cannot = || failed("cannot use the address");
        let mut parameters = Parameters::parse(given).map_err(cannot())?;
        parameters.make_paths_absolute();
        Ok(Location {
            url: parameters.public_url(),
            identity: Endpoint::from_url(given).map_err(cannot())?.identity(),
        })
    }

    fn address_in(&self, value: &str) -> Option<String> {
        address::is_url(value).then(|| value.to_owned())
    }

    fn live_dialect(&self) -> Box<dyn Dialect> {
        Box::new(Live::default())
    }

    fn schema_check(&self) -> Option<SchemaCheck> {
        Some(|meta, content| Schema::default().read(meta, content))
    }

    fn query(&self, location: &OsStr, sql: &str) -> Program {
        super::scratch::query(location, sql)
    }

    fn server(&self) -> Option<&dyn Server> {
        Some(self)
    }
}

impl Server for Mysql {
    fn lacks_database(&self, error: &SourceError) -> bool {
        super::failure::lacks_database(error)
    }

    fn is_address(&self, text: &str) -> bool {
        address::is_url(text)
    }

    fn hosts_and_database(
        &self,
        address: &str,
        variables: &dyn Fn(&str) -> Option<String>,
    ) -> Option<(Vec<(String, u16)>, String)> {
        let endpoint = Endpoint::parse(address, variables).ok()?;
        let host = match endpoint.socket {
            Some(_) => "localhost",
            None => endpoint.host.trim_end_matches('.'),
        };
        Some((vec![(host.to_owned(), endpoint.port)], endpoint.database))
    }

    fn with_absolute_paths(&self, address: &str) -> Option<String> {
        let mut given = Parameters::parse(address).ok()?;
        (given.make_paths_absolute() && !given.has_password()).then(|| given.public_url())
    }

    fn recorded_address(&self, location: &str) -> Option<String> {
        address::recorded_url(location)
    }

    fn variable_prefix(&self) -> &'static str {
        "MYSQL_"
    }

    fn prepare_scratch(
        &self,
        options: &ScratchOptions<'_>,
    ) -> Result<Box<dyn ScratchServer>, ScratchError> {
        Ok(Box::new(super::scratch::Instance::prepare(options)?))
    }

    fn scratch_hint(&self, program: &str) -> Option<&'static str> {
        super::scratch::hint(program)
    }
}
