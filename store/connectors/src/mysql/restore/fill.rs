//! Loads rows into tables that exist, in one transaction.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, Existing, StreamReport, TargetError};

use super::{
    Import,
    batch::Insert,
    labels::Labels,
    pairing,
    readback::{Pair, Readback},
    rounding::Precision,
    triggers,
};
use crate::{
    load::engine::column_names,
    mysql::{
        catalog::tables,
        client::Client,
        definition::Definition,
        failure::{Failure, refused},
        literal::quote,
    },
};

/// Each column of the foreign keys from and to the current database.
const KEYS: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, CONSTRAINT_NAME, \
    COLUMN_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
    WHERE REFERENCED_TABLE_NAME IS NOT NULL AND DATABASE() IN (TABLE_SCHEMA, REFERENCED_TABLE_SCHEMA)";

/// Foreign keys by the database and the table of the child, those of the parent, and their name.
pub(super) type Keys = BTreeMap<[String; 5], Vec<[String; 2]>>;

pub(super) fn foreign_keys(client: &mut Client) -> Result<Keys, Failure> {
    let mut keys = Keys::new();
    for [key @ .., child, parent] in client.rows::<7>(KEYS)? {
        keys.entry(key)
            .or_default()
            .push([quote(&child), quote(&parent)]);
    }
    Ok(keys)
}

/// Checks the foreign keys from and to the tables that `is_filled` selects by their database and their name.
pub(crate) fn check_keys(
    client: &mut Client,
    is_filled: &dyn Fn(&str, &str) -> bool,
) -> Result<(), Failure> {
    for ([home, child, parent_home, parent, name], columns) in &foreign_keys(client)? {
        if !is_filled(home, child) && !is_filled(parent_home, parent) {
            continue;
        }
        let set = String::from_iter(
            columns
                .iter()
                .map(|[own, _]| format!("c.{own} IS NOT NULL AND ")),
        );
        let equal = Vec::from_iter(
            columns
                .iter()
                .map(|[own, other]| format!("c.{own} = p.{other}")),
        )
        .join(" AND ");
        let [from, to] = [(home, child), (parent_home, parent)]
            .map(|(home, name)| format!("{}.{}", quote(home), quote(name)));
        let query = format!(
            "SELECT 1 FROM {from} c WHERE {set} NOT EXISTS (SELECT 1 FROM {to} p WHERE {equal}) LIMIT 1 LOCK IN SHARE MODE"
        );
        if !client.raw_rows(&query)?.is_empty() {
            let columns = column_names(child, columns.iter().map(|[own, _]| own.trim_matches('`')));
            let message = format!(
                "rows of {child} would refer to rows that {parent} lacks (foreign key {name} in {columns})"
            );
            return Err(Failure::new(
                message,
                "restore both tables together, or into an empty database",
            ));
        }
    }
    Ok(())
}

/// Fails unless an existing table can take the rows of a stream.
pub(super) fn check(import: &mut Import, meta: &StreamMeta) -> Result<Destination, TargetError> {
    let name = &meta.name;
    let cannot = || refused(format!("cannot load rows into table {name}"));
    let table = tables::definition(&mut import.client, name).map_err(cannot())?;
    let pairs = pairing::pairs(import, meta, &table)?;
    require_transactions(&table).map_err(cannot())?;
    let destination = Destination {
        name: name.clone(),
        definition: table,
        precisions: pairs.iter().enumerate().filter_map(precision).collect(),
        readback: Readback::new(name, pairs),
    };
    let rows = import
        .client
        .raw_rows(&format!("SELECT 1 FROM {} LIMIT 1 FOR UPDATE", quote(name)));
    if rows.map_err(cannot())?.is_empty() {
        return Ok(destination);
    }
    if import.options.existing != Existing::Replace {
        return Err(TargetError::TableNotEmpty(format!("table {name}")));
    }
    refuse_delete_triggers(&mut import.client, &import.case.key(name)).map_err(cannot())?;
    Ok(destination)
}

pub(crate) fn require_transactions(table: &Definition) -> Result<(), Failure> {
    if table.has_transactions() {
        return Ok(());
    }
    Err(Failure::new(
        "it has no transactions, so a failure would leave it half filled",
        "change it with `ALTER TABLE … ENGINE=InnoDB`, or restore into an empty database",
    ))
}

/// Fails if emptying a table would fire a trigger. `table` is the key of its name.
pub(crate) fn refuse_delete_triggers(client: &mut Client, table: &str) -> Result<(), Failure> {
    match triggers::names(client, table, "EVENT_MANIPULATION = 'DELETE'")?.pop() {
        None => Ok(()),
        Some([trigger]) => Err(Failure::new(
            format!("emptying it would fire the trigger {trigger}, which can change other tables"),
            "drop the trigger for the import, or restore into an empty database",
        )),
    }
}

fn precision(
    (position, Pair { source, target, .. }): (usize, &Pair),
) -> Option<(usize, Precision)> {
    if source.native_type == target.native_type {
        return Precision::for_edits((position, target));
    }
    Some((position, Precision::of(target)?))
}

/// Existing table that takes rows.
pub(super) struct Destination {
    /// Name in the snapshot.
    name: String,
    definition: Definition,
    /// Positions of the columns that can round a value.
    precisions: Vec<(usize, Precision)>,
    readback: Readback,
}

#[derive(Default)]
pub(super) struct Fill {
    /// Table that takes rows now. A conversion has a stream for each partition, and these follow each other.
    current: Option<Destination>,
    /// Keys of the names of the filled tables.
    tables: BTreeSet<String>,
    pub(super) warnings: Vec<String>,
    /// Triggers that the rows fire.
    pub(super) triggers: BTreeSet<String>,
}

impl Fill {
    pub(super) fn table(
        &mut self,
        import: &mut Import,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let cannot = || refused(format!("cannot load rows into table {}", meta.name));
        if self.tables.is_empty() {
            import
                .client
                .execute("START TRANSACTION")
                .map_err(cannot())?;
        }
        if self
            .current
            .as_ref()
            .is_none_or(|table| table.name != meta.name)
        {
            // The triggers of the next table may change the last one.
            self.end_table(&mut import.client)?;
            if !self.tables.insert(import.case.key(&meta.name)) {
                return Err(TargetError::hostile(&meta.name, "the table appears twice"));
            }
            let table = self.current.insert(check(import, meta)?);
            self.warnings
                .extend(pairing::uncomputed(meta, &table.definition));
            let fired = triggers::names(
                &mut import.client,
                &import.case.key(&meta.name),
                "EVENT_MANIPULATION = 'INSERT'",
            );
            self.triggers
                .extend(fired.map_err(cannot())?.into_iter().flatten());
            if import.options.existing == Existing::Replace {
                let emptied = import
                    .client
                    .execute(format!("DELETE FROM {}", quote(&meta.name)));
                emptied.map_err(cannot())?;
            }
        }
        let table = self.current.as_mut().expect("it was just set");
        let client = &mut import.client;
        let insert = Insert {
            table: &meta.name,
            query_len_max: client.query_len_max,
            labels: Labels::new(&table.definition, meta.row_columns()),
            precisions: table.precisions.clone(),
            readback: Some(&mut table.readback),
        };
        insert.read(meta, content, &mut |batch| batch.run(client, &meta.name))
    }

    /// Fails if the server has changed a value of the current table.
    pub(super) fn end_table(&mut self, client: &mut Client) -> Result<(), TargetError> {
        if let Some(Destination { name, readback, .. }) = self.current.take() {
            let cannot = refused(format!("cannot load rows into table {name}"));
            self.warnings
                .extend(readback.compare(client).map_err(cannot)?);
        }
        Ok(())
    }

    /// Checks the foreign keys from and to the tables. The server has not, because keys can form a cycle.
    pub(super) fn check_keys(&self, import: &mut Import) -> Result<(), Failure> {
        let is_filled = |database: &str, table: &str| {
            import.case.is_same(database, &import.endpoint.database)
                && self.tables.contains(&import.case.key(table))
        };
        check_keys(&mut import.client, &is_filled)
    }

    pub(super) fn commit(&self, import: &mut Import) -> Result<(), Failure> {
        import.client.execute("COMMIT")?;
        // This is DDL, which would have ended the transaction. The counters are behind the rows already.
        if let Err(error) = self.advance_counters(import) {
            tracing::warn!(%error, "the rows are restored, but not the counters and sequences");
        }
        Ok(())
    }

    fn advance_counters(&self, import: &mut Import) -> Result<(), Failure> {
        let Import {
            client,
            schema,
            existing,
            case,
            ..
        } = import;
        for (name, position) in schema
            .positions
            .iter()
            .filter(|(name, _)| case.contains(&existing.sequences, name))
        {
            client.execute(format!("DO SETVAL({}, {position})", quote(name)))?;
        }
        for (name, next) in schema
            .counters
            .iter()
            .filter(|(name, _)| self.tables.contains(&case.key(name)))
        {
            let present = tables::definition(client, name)?.option("AUTO_INCREMENT");
            if present.and_then(|text| text.parse().ok()).unwrap_or(1_u64) < *next {
                client.execute(format!("ALTER TABLE {} AUTO_INCREMENT={next}", quote(name)))?;
            }
        }
        Ok(())
    }
}
