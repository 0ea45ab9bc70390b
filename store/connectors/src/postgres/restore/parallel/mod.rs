//! Loads rows, builds indexes and checks foreign keys on several connections.
//!
//! Other connections see only what is committed, so the import is staged (see `staging/`), and these workers use the names of the
//! staging schemas. They take only work that looks up no other name. The leader does the rest, but never at the same time: neither
//! can wait for a lock of the other.

pub(crate) mod binary;
mod indexes;
mod load;
mod safety;
mod workers;

use std::{collections::HashMap, thread};

use protocol::manifest::{Stream, StreamMeta};
pub(super) use safety::role_of_all_data;
use snapshot::target::ImportOptions;
use workers::Workers;

use super::{
    setup::Setup,
    staging::{Staging, Watchdog},
    transactions::Transactions,
};
use crate::postgres::{
    client::{Client, Stop},
    endpoint::Endpoint,
    failure::Failure,
    name::TableName,
    session,
};

/// Size from which an import takes several connections by default. A conversion knows only its rows in advance.
const LARGE_SIZE: u64 = 32 << 20;
const LARGE_ROWS: u64 = 500_000;
/// Range of the default number of workers, which is that of the processors.
const DEFAULT_JOBS: (usize, usize) = (2, 8);

pub(super) struct Parallel {
    workers: Workers,
    watchdog: Watchdog,
    /// Tables that the workers can use, by their real names.
    tables: HashMap<TableName, SharedTable>,
    /// True if the workers have changed something that the transaction of the leader does not see.
    is_ahead: bool,
    /// True if the server runs on this machine, and has a worker for each processor.
    fills_processors: bool,
}

struct SharedTable {
    staged: TableName,
    /// Number of columns that are not generated.
    column_count: usize,
    rows: u64,
}

/// Returns the number of connections that should share the work.
pub(super) fn jobs(options: ImportOptions, streams: &[&Stream]) -> usize {
    let tables = streams.iter().filter(|stream| stream.meta.rows.is_some());
    let sum = |of: fn(&StreamMeta) -> u64| {
        (tables.clone().map(|stream| of(&stream.meta))).fold(0, u64::saturating_add)
    };
    let is_large = sum(|meta| meta.bytes) >= LARGE_SIZE
        || sum(|meta| meta.rows.unwrap_or_default()) >= LARGE_ROWS;
    let cores = thread::available_parallelism().map_or(1, usize::from);
    match options.jobs {
        Some(jobs) => jobs.into(),
        None if is_large => cores.clamp(DEFAULT_JOBS.0, DEFAULT_JOBS.1),
        None => 1,
    }
}

impl Parallel {
    /// Connects up to `jobs` workers. The inner error is the reason why the leader must work alone.
    pub(super) fn connect(
        leader: &mut Client,
        endpoint: &Endpoint,
        setup: &Setup,
        jobs: usize,
    ) -> Result<Result<Self, String>, Failure> {
        if let Some(obstacle) = safety::obstacle(leader, setup)? {
            return Ok(Err(obstacle));
        }
        let connect = |_| {
            session::connect(
                &mut endpoint.clone(),
                Some(leader.charset()),
                &Stop::default(),
            )
            .inspect_err(|error| tracing::debug!(%error, "importing with fewer connections"))
            .ok()
        };
        let mut clients: Vec<Client> = (0..=jobs).map_while(connect).collect();
        let (Some(spare), 2..) = (clients.pop(), clients.len()) else {
            return Ok(Err("the server has too few connections to spare".into()));
        };
        for client in &mut clients {
            if !safety::is_same_server(leader, client)? {
                return Ok(Err("the address leads to several servers".into()));
            }
        }
        // A loopback address, or a Unix socket at only one end, can be a tunnel.
        let is_local = endpoint.hosts.iter().all(|host| host.name.starts_with('/'))
            && leader.value::<bool>("SELECT inet_client_addr() IS NULL")?;
        let cores = thread::available_parallelism().map_or(1, usize::from);
        Ok(Ok(Self {
            fills_processors: is_local && clients.len() >= cores,
            workers: Workers::new(clients)?,
            watchdog: Watchdog::new(spare),
            tables: HashMap::new(),
            is_ahead: false,
        }))
    }

    pub(super) fn worker_count(&self) -> usize {
        self.workers.count()
    }

    /// Finds the tables that the workers can use, after the leader has created them.
    pub(super) fn begin(
        &mut self,
        transactions: &mut Transactions,
        staging: &mut Staging,
    ) -> Result<(), Failure> {
        self.watchdog.start(&mut transactions.client, staging)?;
        staging.share(transactions)?;
        self.workers.settings = transactions.settings.concat();
        let schemas = staging.shared_schemas();
        for (staged, column_count) in safety::independent_tables(&mut transactions.client)? {
            let real = schemas.get(&staged.schema).map(|schema| TableName {
                schema: schema.clone(),
                table: staged.table.clone(),
            });
            if let Some(real) = real.filter(|real| !staging.looks_up_names(real)) {
                let table = SharedTable {
                    staged,
                    column_count,
                    rows: 0,
                };
                self.tables.insert(real, table);
            }
        }
        Ok(())
    }

    /// Lets the leader see all that the workers have done.
    pub(super) fn hand_back(&mut self, transactions: &mut Transactions) -> Result<(), Failure> {
        match std::mem::take(&mut self.is_ahead) {
            true => transactions.renew(),
            false => Ok(()),
        }
    }

    /// Closes the connections of the workers, which frees their locks.
    pub(super) fn into_watchdog(self) -> Watchdog {
        self.watchdog
    }
}
