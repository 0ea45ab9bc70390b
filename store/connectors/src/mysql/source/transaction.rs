//! Gets one consistent state of the schema and the rows, without a lock that stops writers.
//!
//! A transaction keeps the definition of each table that it has touched from changing. It first touches all tables, and then
//! reads its first row, which fixes the state that it sees.

use std::{io, ops::ControlFlow};

use protocol::manifest::{SourceMeta, WarningKind};
use snapshot::source::SourceError;
use tables::{
    database::{Description, LineVisitor, Scan},
    rows::memory,
};

use super::database::STORED_ORDER;
use crate::{
    fault::Fault,
    mysql::{
        ENGINE,
        address::Endpoint,
        catalog::{Catalog, Inventory, Rights, Table, listed},
        client::Client,
        failure::{Failure, code, failed},
        literal::{SUFFIX, quote},
        object::Object,
        projection::Projection,
        restore::schema::Schema,
        syntax::SYNTAX,
        table,
    },
};

/// Maximum number of attempts to read the schema while others change it.
const ATTEMPTS_MAX: u32 = 20;
/// Size of a row from which its memory is reserved in advance.
const LONG_ROW_LEN: usize = 1 << 20;

/// Open transaction, with the schema that it sees.
pub(crate) struct Transaction {
    pub(crate) client: Client,
    pub(crate) description: Description,
    /// Tables in the order of the description.
    pub(crate) tables: Vec<Table>,
    /// Views, routines, triggers and events that the account can read.
    pub(crate) objects: Vec<Object>,
    pub(crate) rights: Rights,
    sees_tables: bool,
    inventory: Inventory,
    /// Titles of the objects whose code the account may not read.
    pub(super) unreadable: Vec<String>,
}

impl Transaction {
    /// Properties of a transaction that only reads.
    pub(crate) const READING: &str = "ISOLATION LEVEL REPEATABLE READ, READ ONLY";

    /// Begins a transaction with these properties of `SET TRANSACTION`, and reads the schema.
    pub(crate) fn begin(
        mut client: Client,
        endpoint: &Endpoint,
        properties: &str,
    ) -> Result<Self, SourceError> {
        let (database, cannot) = (&endpoint.database, || failed("cannot read the schema"));
        let rights = Rights::read(&mut client).map_err(cannot())?;
        let sees_tables = rights
            .sees_tables(&mut client, database)
            .map_err(cannot())?;
        client
            .execute(format!("SET SESSION TRANSACTION {properties}"))
            .map_err(cannot())?;
        // With `lower_case_table_names`, the URL can spell the name in another way than the views do.
        let stored: String = client.value("SELECT DATABASE()").map_err(cannot())?;
        let (inventory, mut catalog) = read_schema(&mut client, &stored).map_err(cannot())?;
        warn_of_hidden(&rights, database, &mut catalog);
        let source = SourceMeta {
            version: Some(client.version.clone()),
            warnings: catalog.warnings,
            ..SourceMeta::new(ENGINE, database)
        };
        let description = Description {
            collation: None,
            renaming_hint: None,
            identity: endpoint.identity(),
            source,
            syntax: SYNTAX,
            before: catalog.before,
            after: catalog.after,
            tables: catalog
                .tables
                .iter()
                .map(|table| table.description.clone())
                .collect(),
            has_large_objects: false,
        };
        Ok(Self {
            client,
            description,
            tables: catalog.tables,
            objects: catalog.objects,
            rights,
            sees_tables,
            inventory,
            unreadable: catalog.unreadable,
        })
    }

    /// Fails if the account may not read all tables. The server does not even list the others.
    pub(crate) fn require_all_tables(&self) -> Result<(), SourceError> {
        let (database, account) = (&self.description.source.name, &self.rights.account);
        if self.sees_tables {
            return Ok(());
        }
        Err(failed("cannot list all tables")(Failure::new(
            format!(
                "{account} lacks the privilege SELECT on the whole database, so the server can hide tables{}",
                cause(&self.rights, &["SELECT"], database)
            ),
            format!(
                "run `GRANT SELECT ON {}.* TO …`; or export chosen tables with `--table`",
                quote(database)
            ),
        ).with_fault(Fault::PermissionDenied)))
    }

    /// Fails if the account may not read the code of a view or a routine, or if an import would refuse the SQL.
    pub(crate) fn require_all_code(&self) -> Result<(), SourceError> {
        if self.unreadable.is_empty() {
            let Description { before, after, .. } = &self.description;
            return Schema::default()
                .add(&format!("{before}{after}"))
                .map_err(|what| {
                    let hint = "report this as a bug, with the output of `mysqldump --no-data`";
                    failed("an import could not read the schema")(Failure::new(what, hint))
                });
        }
        let routines = if self.rights.has_table_of_routines {
            "SELECT ON mysql.proc"
        } else {
            "SHOW_ROUTINE ON *.*"
        };
        Err(failed("cannot export the schema")(Failure::new(
            format!(
                "{} may not read the code of {}",
                self.rights.account,
                listed(&self.unreadable)
            ),
            format!(
                "grant SHOW VIEW, TRIGGER and EVENT on the database, and `{routines}` for the routines of other accounts"
            ),
        )))
    }

    /// Returns true if another session has created, dropped or renamed an object since the start. Ends the transaction.
    pub(super) fn has_schema_changed(&mut self) -> Result<bool, Failure> {
        self.client.execute("ROLLBACK")?;
        Ok(Inventory::read(&mut self.client, &self.description.source.name)? != self.inventory)
    }

    /// Passes the rows of a table to `visit`, as lines of its stream. `clauses` follow the name of the table in the query.
    ///
    /// If `visit` ends a pass without a limit, the session is no longer usable.
    pub(crate) fn read_lines(
        &mut self,
        scan: Scan<'_>,
        clauses: &str,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let table = &self.description.tables[scan.table];
        let is_needed = |at| scan.columns.is_none_or(|needed| needed.contains(&at));
        let columns = table.row_columns().enumerate();
        let projection =
            Projection::new(columns.map(|(at, column)| is_needed(at).then_some(column)));
        let mut sql = format!(
            "SELECT {} FROM {} {clauses}",
            projection.sql,
            quote(&table.name)
        );
        sql.extend(scan.limit.map(|limit| format!(" LIMIT {limit}")));
        let mut line = table::prefix(&table.name, &table.columns).into_bytes();
        if line.contains(&b'\n') {
            return Err(failed(format!("cannot read table {:?}", table.name))(
                Failure::new(
                    "its name, or that of a column, has a line break",
                    "rename it, or leave the table out with `--exclude-table`",
                ),
            ));
        }
        let prefix_len = line.len();
        let mut is_done = false;
        let mut end_line = |line: &mut Vec<u8>| {
            line.extend_from_slice(SUFFIX);
            is_done = is_done || visit(line).is_break();
            if is_done && scan.limit.is_none() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        // Preparing takes a round trip, which a few rows are not worth.
        let prepared = if clauses == STORED_ORDER && scan.limit.is_none() {
            self.client.prepare(&sql)
        } else {
            Ok(None)
        };
        let read = prepared.and_then(|prepared| match prepared {
            Some(statement) => self.client.for_each_binary_row(statement, |row| {
                begin_line(&mut line, prefix_len, row.unread_len())?;
                projection.write_binary(row, b',', &mut line)?;
                Ok(end_line(&mut line))
            }),
            None => self
                .client
                .for_each_row(sql, &mut |mut row| {
                    begin_line(&mut line, prefix_len, row.0.len())?;
                    projection.write(&mut row, b',', &mut line)?;
                    Ok(end_line(&mut line))
                })
                .map(drop),
        });
        let failed = failed(format!("cannot read table {}", table.name));
        read.map_err(Failure::without_value).map_err(failed)
    }
}

/// Cuts a line back to its prefix. For a long row, it fails if there is too little memory, instead of aborting later.
#[inline]
pub(super) fn begin_line(line: &mut Vec<u8>, prefix_len: usize, row_len: usize) -> io::Result<()> {
    line.truncate(prefix_len);
    if row_len > LONG_ROW_LEN {
        memory::reserve(line, 2 * row_len + LONG_ROW_LEN)?;
    }
    Ok(())
}

/// Begins the transaction, and begins again if other sessions change the schema before it is read.
fn read_schema(client: &mut Client, database: &str) -> Result<(Inventory, Catalog), Failure> {
    let hint = "if other sessions keep changing the schema, run again at a quieter time";
    let mut last = Failure::new("other sessions keep creating and dropping objects", hint);
    for _ in 0..ATTEMPTS_MAX {
        match try_read_schema(client, database) {
            Ok(Some(read)) => return Ok(read),
            Ok(None) => {}
            Err(race)
                if race.is(code::MISSING)
                    || race.is(&[code::DEADLOCK, code::DEFINITION_CHANGED]) =>
            {
                last = race
            }
            Err(failure) => return Err(failure),
        }
        client.execute("ROLLBACK")?;
    }
    Err(last.or_hint(hint))
}

fn try_read_schema(
    client: &mut Client,
    database: &str,
) -> Result<Option<(Inventory, Catalog)>, Failure> {
    let inventory = Inventory::read(client, database)?;
    let engines = client.rows(
        "SELECT MIN(TABLE_NAME) FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE <> 'SEQUENCE' \
         AND ENGINE IN ('InnoDB', 'RocksDB', 'TokuDB') AND TABLE_NAME NOT LIKE 'souverain\\_import\\_%' GROUP BY ENGINE",
    )?;
    // Otherwise MariaDB would not show a view that uses a sequence.
    if !inventory.sequences.is_empty() && !inventory.objects.is_empty() {
        client.execute("SET TRANSACTION READ WRITE")?;
    }
    client.execute("START TRANSACTION")?;
    for name in &inventory.tables {
        client.execute(format!("SELECT * FROM {} LIMIT 0", quote(name)))?;
    }
    for [name] in engines {
        client.execute(format!("SELECT 1 FROM {} LIMIT 1", quote(&name)))?;
    }
    if Inventory::read(client, database)? != inventory {
        return Ok(None);
    }
    let catalog = Catalog::read(client, database, &inventory)?;
    Ok(Some((inventory, catalog)))
}

/// Without a privilege, the server lists no objects of a kind, and gives no error.
fn warn_of_hidden(rights: &Rights, database: &str, catalog: &mut Catalog) {
    let kinds = [
        ("triggers (TRIGGER)", rights.has("TRIGGER", database)),
        ("events (EVENT)", rights.has("EVENT", database)),
        ("routines (EXECUTE)", rights.sees_routines(database)),
    ];
    let hidden = Vec::from_iter(
        kinds
            .iter()
            .filter(|(_, is_seen)| !is_seen)
            .map(|(kind, _)| *kind),
    );
    if !hidden.is_empty() {
        catalog.warnings.push(WarningKind::HiddenObjects.with(format!(
            "the account lacks the privileges to see {}: if the database has any, they are not exported{}",
            hidden.join(", "),
            cause(rights, &["TRIGGER", "EVENT", "EXECUTE"], database),
        )));
    }
}

/// Returns the end of a message about missing privileges, if `SHOW GRANTS` lists one of them all the same.
fn cause(rights: &Rights, privileges: &[&str], database: &str) -> &'static str {
    let is_overridden =
        |name: &&str| rights.is_granted(name, database) && !rights.has(name, database);
    if privileges.iter().any(is_overridden) {
        "; a partial revoke or another grant for this database overrides a wider grant, see `SHOW GRANTS`"
    } else {
        ""
    }
}
