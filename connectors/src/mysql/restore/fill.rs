//! Loads rows into tables that exist, in one transaction.

use std::collections::BTreeMap;

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, Existing, StreamReport, TargetError};

use super::{Import, batch::Insert, labels::Labels, rounding::Precision};
use crate::mysql::{
    catalog::tables,
    client::Client,
    failure::{Failure, refused},
    literal::{quote, string},
};

/// Each column of the foreign keys from and to the current database.
const KEYS: &str = "SELECT TABLE_SCHEMA, TABLE_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, CONSTRAINT_NAME, \
    COLUMN_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
    WHERE REFERENCED_TABLE_NAME IS NOT NULL AND DATABASE() IN (TABLE_SCHEMA, REFERENCED_TABLE_SCHEMA)";

const DELETE_TRIGGERS: &str = "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS \
    WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND EVENT_MANIPULATION = 'DELETE'";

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

/// Fails unless an existing table can take the rows of a stream. Returns the columns that can round a value.
pub(super) fn check(
    import: &mut Import,
    meta: &StreamMeta,
) -> Result<Vec<(usize, Precision)>, TargetError> {
    let (name, client) = (&meta.name, &mut import.client);
    let cannot = || refused(format!("cannot load rows into table {name}"));
    let table = tables::definition(client, name).map_err(cannot())?;
    let columns = table.columns().into_iter();
    let columns = BTreeMap::from_iter(columns.map(|column| (column.name.to_lowercase(), column)));
    let mut precisions = Vec::new();
    for (position, column) in meta.row_columns().enumerate() {
        let missing =
            || TargetError::OtherSchema(format!("table {name} has no column {}", column.name));
        let present = columns
            .get(&column.name.to_lowercase())
            .ok_or_else(missing)?;
        precisions.extend(match present.native_type == column.native_type {
            true => Precision::for_edits((position, present)),
            false => Precision::of(present).map(|precision| (position, precision)),
        });
    }
    if !table.has_transactions() {
        let hint =
            "change it with `ALTER TABLE … ENGINE=InnoDB`, or restore into an empty database";
        return Err(cannot()(Failure::new(
            "it has no transactions, so a failure would leave it half filled",
            hint,
        )));
    }
    let rows = client.raw_rows(&format!("SELECT 1 FROM {} LIMIT 1 FOR UPDATE", quote(name)));
    if rows.map_err(cannot())?.is_empty() {
        return Ok(precisions);
    }
    if import.options.existing != Existing::Replace {
        return Err(TargetError::TableNotEmpty(format!("table {name}")));
    }
    let triggers = client.rows(&format!(
        "{DELETE_TRIGGERS} AND EVENT_OBJECT_TABLE = {}",
        string(name)
    ));
    match triggers.map_err(cannot())?.pop() {
        None => Ok(precisions),
        Some([trigger]) => Err(cannot()(Failure::new(
            format!("emptying it would fire the trigger {trigger}, which can change other tables"),
            "drop the trigger for the import, or restore into an empty database",
        ))),
    }
}

#[derive(Default)]
pub(super) struct Fill {
    /// Filled tables, with their columns that can round a value.
    tables: BTreeMap<String, Vec<(usize, Precision)>>,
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
        // A conversion has a stream for each partition of a table.
        if !self.tables.contains_key(&meta.name) {
            self.tables.insert(meta.name.clone(), check(import, meta)?);
            if import.options.existing == Existing::Replace {
                let emptied = import
                    .client
                    .execute(format!("DELETE FROM {}", quote(&meta.name)));
                emptied.map_err(cannot())?;
            }
        }
        let (client, precisions) = (&mut import.client, self.tables[&meta.name].clone());
        let insert = Insert {
            table: &meta.name,
            query_len_max: client.query_len_max,
            labels: Labels::new(
                &tables::definition(client, &meta.name).map_err(cannot())?,
                meta.row_columns(),
            ),
            precisions,
        };
        insert.read(meta, content, &mut |batch| batch.run(client, &meta.name))
    }

    /// Checks the foreign keys from and to the tables. The server has not, because keys can form a cycle.
    pub(super) fn check_keys(&self, import: &mut Import) -> Result<(), Failure> {
        let is_filled = |database: &str, table| {
            database == import.endpoint.database && self.tables.contains_key(table)
        };
        for ([home, child, parent_home, parent, name], columns) in
            &foreign_keys(&mut import.client)?
        {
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
            if !import.client.raw_rows(&query)?.is_empty() {
                let message = format!(
                    "rows of {child} would refer to rows that {parent} lacks (foreign key {name})"
                );
                return Err(Failure::new(
                    message,
                    "restore both tables together, or into an empty database",
                ));
            }
        }
        Ok(())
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
            ..
        } = import;
        for (name, position) in schema
            .positions
            .iter()
            .filter(|(name, _)| existing.sequences.contains(name))
        {
            client.execute(format!("DO SETVAL({}, {position})", quote(name)))?;
        }
        for (name, next) in schema
            .counters
            .iter()
            .filter(|(name, _)| self.tables.contains_key(*name))
        {
            let present = tables::definition(client, name)?.option("AUTO_INCREMENT");
            if present.and_then(|text| text.parse().ok()).unwrap_or(1_u64) < *next {
                client.execute(format!("ALTER TABLE {} AUTO_INCREMENT={next}", quote(name)))?;
            }
        }
        Ok(())
    }
}
