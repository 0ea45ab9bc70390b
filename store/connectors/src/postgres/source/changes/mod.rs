//! Follows the changes of a database by logical decoding. It needs no publication, and leaves nothing on the server.
//!
//! The slot has its own session. Each state is a transaction in another session, which needs no `pg_dump`: any change of the
//! schema ends the feed.

pub(crate) mod event;
mod slot;
mod state;

use std::{
    collections::HashMap,
    mem,
    sync::{Arc, atomic::AtomicBool},
};

use snapshot::source::SourceError;
use tables::database::{
    Database,
    feed::{Change, Feed, FeedOptions, LoggedRow},
};

pub(super) use self::state::basis;
use self::{
    event::{Event, Field, Tuple},
    slot::{Line, Slot},
    state::Snapshot,
};
use super::{
    PostgresSource,
    database::{PostgresDatabase, STABLE_ORDER},
    error::failed,
    tables::Table,
};
use crate::postgres::{
    client::Stop,
    endpoint::{Endpoint, ServerKind},
    failure::Failure,
    name::{TableName, oid_array},
    session::{self, Purpose},
};

/// Maximum size of the changes that wait until their rows are visible.
const EARLY_BYTES_MAX: usize = 16 << 20;
const CANNOT_START: &str = "cannot start a slot";
const CANNOT_CONTINUE: &str = "cannot continue with the slot";

struct PostgresFeed {
    /// All hosts of the address, so that a failover shows.
    endpoint: Endpoint,
    slot: Slot,
    database: PostgresDatabase,
    instance: String,
    catalog_sum: String,
    positions: HashMap<TableName, usize>,
    /// Result of [`Feed::identity`], by the id of the table.
    identities: HashMap<u32, Vec<usize>>,
    /// Changes that have arrived before their rows were visible.
    early: Vec<Line>,
}

/// Creates a slot, and begins the transaction of the first state.
pub(crate) fn open(address: &str, options: &FeedOptions) -> Result<Box<dyn Feed>, SourceError> {
    let cannot = || failed(CANNOT_START);
    let mut source = PostgresSource::open_until(address, 0, &options.stop)?;
    if source.size_bytes.unwrap_or(0) < options.size_min_bytes {
        return Err(SourceError::Unsupported {
            what: "the database is small".to_owned(),
        });
    }
    let endpoint = Endpoint::from_url(address).map_err(cannot())?;
    // An export from a standby could lack a change that the slot has already reported.
    if endpoint.hosts.len() > 1
        && !matches!(endpoint.wanted, ServerKind::Primary | ServerKind::ReadWrite)
    {
        let problem = "an address with several hosts needs target_session_attrs=primary";
        return Err(cannot()(Failure::plain(problem)));
    }
    let stop = Stop(vec![options.stop.clone()]);
    let mut slot = session::connect(&mut source.endpoint, Some(&source.charset), &stop)
        .and_then(|client| Slot::prepare(client, options.idle_timeout))
        .map_err(cannot())?;
    // The sum comes before the slot, so that all its changes use today's names.
    let catalog_sum = state::catalog_sum(&mut slot.client).map_err(cannot())?;
    let instance = state::instance(&mut slot.client).map_err(cannot())?;
    slot.create().map_err(cannot())?;
    let mut database = PostgresDatabase::new(source)?;
    let names = database.tables.iter().map(|table| table.name.clone());
    let mut feed = PostgresFeed {
        endpoint,
        positions: names.zip(0..).collect(),
        identities: identities(&mut database).map_err(cannot())?,
        early: Vec::new(),
        slot,
        database,
        instance,
        catalog_sum,
    };
    feed.check_state().map_err(cannot())?;
    Ok(Box::new(feed))
}

impl Feed for PostgresFeed {
    fn database(&mut self) -> &mut dyn Database {
        &mut self.database
    }

    fn identity(&self, table: usize) -> Option<&[usize]> {
        self.identities
            .get(&self.database.tables[table].oid)
            .map(Vec::as_slice)
    }

    fn advance(
        &mut self,
        stop: &Arc<AtomicBool>,
        visit: &mut dyn FnMut(&Change<'_>),
    ) -> Result<(), SourceError> {
        self.begin(&Stop(vec![stop.clone()]))
            .and_then(|snapshot| self.read(&snapshot, visit))
            .map_err(failed(CANNOT_CONTINUE))
    }

    fn release(&mut self) -> Result<(), SourceError> {
        self.database
            .client
            .execute("ROLLBACK")
            .map_err(failed(CANNOT_CONTINUE))
    }
}

impl PostgresFeed {
    /// Connects again, because the address may lead elsewhere by now. The transaction takes no locks in advance: if a table is
    /// rewritten during it, the next one ends the feed.
    fn begin(&mut self, stop: &Stop) -> Result<Snapshot, Failure> {
        self.slot.client.set_stop(stop.clone());
        let charset = self.slot.client.charset();
        let mut client = session::connect(&mut self.endpoint.clone(), Some(charset), stop)?;
        session::begin(&mut client, Purpose::Export)?;
        client.execute(STABLE_ORDER)?;
        let snapshot = Snapshot::read(&mut client)?;
        self.database.client = client;
        self.check_state()?;
        Ok(snapshot)
    }

    fn check_state(&mut self) -> Result<(), Failure> {
        let client = &mut self.database.client;
        if state::instance(client)? != self.instance {
            return Err(Failure::plain("the server was restarted or replaced"));
        }
        if state::catalog_sum(client)? != self.catalog_sum {
            return Err(Failure::plain(
                "the schema has changed, or a table was truncated",
            ));
        }
        Ok(())
    }

    fn read(
        &mut self,
        snapshot: &Snapshot,
        visit: &mut dyn FnMut(&Change<'_>),
    ) -> Result<(), Failure> {
        let waiting = mem::take(&mut self.early);
        let mut early_bytes = 0;
        let mut pass = |line: Line| {
            if !snapshot.sees(line.xid) {
                early_bytes += line.text.len();
                if early_bytes > EARLY_BYTES_MAX {
                    return Err(Failure::plain(
                        "too many committed rows are not visible yet",
                    ));
                }
                self.early.push(line);
                return Ok(());
            }
            let (name, event) =
                event::parse(&line.text, line.is_cut).ok_or_else(slot::malformed)?;
            // Others are views, tables of extensions, or tables that were created and dropped since the last state.
            if let Some(&position) = self.positions.get(&name) {
                report(position, &self.database.tables[position], event, visit);
            }
            Ok(())
        };
        waiting.into_iter().try_for_each(&mut pass)?;
        self.slot.read(&snapshot.lsn, &mut pass)
    }
}

fn report(position: usize, table: &Table, event: Event, visit: &mut dyn FnMut(&Change<'_>)) {
    let row = |tuple| logged_row(table, tuple);
    let mut pass = |old: Option<&LoggedRow>, new: Option<&LoggedRow>| {
        visit(&Change {
            table: position,
            old,
            new,
        })
    };
    match event {
        Event::Insert(new) => pass(None, Some(&row(new))),
        Event::Delete(old) => pass(Some(&row(old)), None),
        Event::Update { old, new } => {
            let new = row(new);
            pass(Some(old.map(row).as_ref().unwrap_or(&new)), Some(&new));
        }
        // The sum of the catalog shows it.
        Event::Truncate => {}
    }
}

/// Writes a tuple in the text format of COPY.
fn logged_row(table: &Table, tuple: Tuple) -> LoggedRow {
    let by_name: HashMap<String, Field> = tuple.into_iter().collect();
    let mut line = Vec::new();
    let mut unknown = Vec::new();
    for (position, name) in table.head.columns.iter().enumerate() {
        line.extend((position > 0).then_some(b'\t'));
        let field = by_name.get(name).unwrap_or(&Field::Unknown);
        unknown.extend((*field == Field::Unknown).then_some(position));
        let Field::Text(text) = field else {
            line.extend(b"\\N");
            continue;
        };
        for byte in text.bytes() {
            match byte {
                b'\\' => line.extend(b"\\\\"),
                b'\t' => line.extend(b"\\t"),
                b'\n' => line.extend(b"\\n"),
                b'\r' => line.extend(b"\\r"),
                _ => line.push(byte),
            }
        }
    }
    line.push(b'\n');
    LoggedRow { line, unknown }
}

/// Returns the replica identity of each table that has WAL.
fn identities(database: &mut PostgresDatabase) -> Result<HashMap<u32, Vec<usize>>, Failure> {
    let tables: HashMap<u32, &Table> = database
        .tables
        .iter()
        .map(|table| (table.oid, table))
        .collect();
    let rows = database.client.query(&format!(
        "SELECT c.oid, to_json(ARRAY(
            SELECT attname FROM pg_index i JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
            WHERE indrelid = c.oid AND CASE relreplident WHEN 'f' THEN indisprimary
                ELSE indexrelid = pg_get_replica_identity_index(c.oid) END))
         FROM pg_class c JOIN pg_am ON pg_am.oid = relam
         WHERE c.oid = ANY({}) AND relpersistence = 'p' AND amname = 'heap'",
        oid_array(tables.keys().copied())
    ))?;
    let mut identities = HashMap::new();
    for row in rows {
        let table = tables
            .get(&row.get::<u32>(0)?)
            .ok_or_else(slot::malformed)?;
        let names: Vec<String> = row.get(1)?;
        // Rows lack generated columns. The rest of the key then names more rows.
        let columns = table.head.columns.iter().enumerate();
        let key = columns
            .filter(|(_, name)| names.contains(name))
            .map(|(position, _)| position);
        identities.insert(table.oid, key.collect());
    }
    Ok(identities)
}
