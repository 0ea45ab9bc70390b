//! Exports MySQL and MariaDB databases, through one connection and in one transaction.
//!
//! Sessions of these servers can only share a state while a lock stops all writers, so no second connection helps. The
//! concatenated streams are a script that the stock clients load into an empty database.

mod chosen;
mod database;
mod edit;
pub(crate) mod rewrite;
pub(crate) mod stable;
mod transaction;
mod versions;

use std::{collections::HashSet, ops::ControlFlow};

use protocol::{
    manifest::{SourceMeta, SourceWarning, StreamKind, TableKeys, WarningKind},
    selection::Selection,
};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, Stopped, StreamDecl, recovery_file},
};
use tables::{
    database::{Database, Scan},
    pattern::TableRules,
    rows::TableDescription,
};

pub(crate) use self::transaction::Transaction;
use super::{
    address::Endpoint,
    client::{Client, Stop},
    failure::failed,
    syntax::SYNTAX,
    table,
};

pub(crate) struct MysqlSource {
    endpoint: Endpoint,
    /// Position of the source in the snapshot.
    index: u32,
    size_bytes: Option<u64>,
    rules: TableRules,
    /// See [`Database::adopt_names`].
    pub(super) adopted_names: Vec<String>,
}

/// Connects to the database of a URL.
pub(crate) fn connect(url: &str) -> Result<(Client, Endpoint), SourceError> {
    let endpoint = Endpoint::from_url(url).map_err(failed("cannot use the address"))?;
    Ok((connect_to(&endpoint, &Stop::default())?, endpoint))
}

/// Begins a transaction that reads a whole database.
pub(crate) fn open_database(
    url: &str,
    options: &crate::SourceOptions,
) -> Result<Transaction, SourceError> {
    let endpoint = Endpoint::from_url(url).map_err(failed("cannot use the address"))?;
    let client = connect_to(&endpoint, &Stop(vec![options.stop.clone()]))?;
    let transaction = Transaction::begin(client, &endpoint, Transaction::READING)?;
    transaction.require_all_tables()?;
    transaction.require_all_code()?;
    Ok(transaction)
}

impl MysqlSource {
    /// Checks that the database can be reached. Keeps no connection, because other sources can take hours.
    pub(crate) fn open(url: &str, index: u32, rules: TableRules) -> Result<Self, SourceError> {
        let (mut client, endpoint) = connect(url)?;
        Ok(Self {
            size_bytes: size_bytes(&mut client),
            endpoint,
            index,
            rules,
            adopted_names: Vec::new(),
        })
    }

    fn export(&self, output: &SnapshotWriter, stop: &Stop) -> Result<SourceMeta, SourceError> {
        let client = connect_to(&self.endpoint, stop)?;
        let mut transaction = Transaction::begin(client, &self.endpoint, Transaction::READING)?;
        if self.rules.only.is_empty() {
            transaction.require_all_tables()?;
        }
        transaction.require_all_code()?;
        if !self.adopted_names.is_empty() {
            transaction.adopt_names(&self.adopted_names)?;
        }
        let mut meta = transaction.description.source.clone();
        let chosen = self.choose(&transaction.description.tables, &mut meta.warnings)?;
        self.script(
            output,
            0,
            StreamKind::Before,
            &transaction.description.before,
        )?;
        let mut position = 1;
        for table in chosen {
            self.table(output, position, &mut transaction, table)?;
            position += 1;
        }
        self.script(
            output,
            position,
            StreamKind::After,
            &transaction.description.after,
        )?;
        // All rows are read, so a lost connection does no harm.
        if transaction.has_schema_changed().unwrap_or(false) {
            let text = "another session has changed the schema during the export: the snapshot has the state before that change";
            meta.warnings.push(WarningKind::Other.with(text));
        }
        Ok(SourceMeta {
            selection: self.selection(),
            ..meta
        })
    }

    /// Returns the positions of the tables whose rows are exported.
    fn choose(
        &self,
        tables: &[TableDescription],
        warnings: &mut Vec<SourceWarning>,
    ) -> Result<Vec<usize>, SourceError> {
        let names = |t: &TableDescription| {
            vec![
                t.name.clone(),
                format!("{}.{}", self.endpoint.database, t.name),
            ]
        };
        let is_chosen = self
            .rules
            .choose(&Vec::from_iter(tables.iter().map(names)))?;
        let (chosen, others): (Vec<_>, Vec<_>) = (0..tables.len()).partition(|&at| is_chosen[at]);
        let others: HashSet<_> = others.into_iter().map(|at| &tables[at].name).collect();
        for table in chosen.iter().map(|&at| &tables[at]) {
            for key in table
                .keys
                .foreign
                .iter()
                .filter(|key| others.contains(&key.table))
            {
                let (child, columns, parent) = (&table.name, key.columns.join(", "), &key.table);
                let text = format!(
                    "the foreign key {child} ({columns}) refers to rows of {parent}, which are left out"
                );
                warnings.push(WarningKind::DanglingKey.with(text));
            }
        }
        Ok(chosen)
    }

    fn table(
        &self,
        output: &SnapshotWriter,
        position: u32,
        transaction: &mut Transaction,
        table: usize,
    ) -> Result<(), SourceError> {
        let TableDescription {
            name,
            columns,
            keys,
        } = transaction.description.tables[table].clone();
        let decl = self.decl(position, StreamKind::Table, name);
        let mut writer = output.stream(StreamDecl {
            columns,
            keys,
            ..decl
        });
        let mut written = writer.head(table::HEAD.as_bytes());
        transaction.read_rows(Scan::all(table), &mut |line| {
            if let Err(stopped) = writer.write(line) {
                written = Err(stopped);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        written?;
        Ok(writer.finish(table::TAIL.as_bytes())?)
    }

    fn script(
        &self,
        output: &SnapshotWriter,
        position: u32,
        kind: StreamKind,
        sql: &str,
    ) -> Result<(), Stopped> {
        let name = SYNTAX.script_name(kind, "").unwrap_or_default();
        let mut writer = output.stream(self.decl(position, kind, name));
        writer.write(sql.as_bytes())?;
        writer.finish(b"")
    }

    fn decl(&self, position: u32, kind: StreamKind, name: String) -> StreamDecl {
        StreamDecl {
            source: self.index,
            position,
            kind,
            name,
            file: recovery_file(self.index, &self.endpoint.database, "sql"),
            columns: Vec::new(),
            keys: TableKeys::default(),
        }
    }
}

impl Source for MysqlSource {
    fn identity(&self) -> Vec<u8> {
        self.endpoint.identity()
    }

    fn selection(&self) -> Selection {
        self.rules.selection()
    }

    fn size_hint(&self) -> Option<u64> {
        self.size_bytes
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let stop = Stop(vec![output.stop_flag()]);
        // A connection that gave up waiting is no error of the database.
        let explain = |error| if stop.is_set() { Stopped.into() } else { error };
        self.export(output, &stop).map_err(explain)
    }
}

fn connect_to(endpoint: &Endpoint, stop: &Stop) -> Result<Client, SourceError> {
    Client::connect(endpoint, stop).map_err(failed(format!("cannot connect to {endpoint}")))
}

/// Returns the server's estimate for the size of the rows.
fn size_bytes(client: &mut Client) -> Option<u64> {
    let query =
        "SELECT SUM(DATA_LENGTH) FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()";
    client.value(query).ok()
}
