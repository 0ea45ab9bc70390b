//! Finds the changes that triggers make to loaded tables. No session can turn triggers off, and dropping one would commit.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::Column;

use super::catalog::has_unknown_labels;
use crate::{
    load::{
        catalog::Table,
        engine::{fired_triggers, list},
        session::Remarks,
    },
    mysql::{
        client::Client,
        failure::Failure,
        literal::quote,
        restore::{
            readback::{Pair, Readback},
            triggers,
        },
    },
};

/// Expected state of the prepared tables.
#[derive(Default)]
pub(super) struct TriggerWatch {
    /// Triggers that new rows fire.
    names: BTreeSet<String>,
    /// Tables by the keys of their names.
    tables: BTreeMap<String, Watched>,
}

struct Watched {
    rows: u64,
    /// Query for a sum of hashes of the loaded values, with its result after the last insertion.
    digest: Option<(String, String)>,
    compared: Option<Compared>,
}

/// Columns whose values are read back.
pub(super) struct Compared {
    /// Positions in a row.
    pub(super) positions: Vec<usize>,
    pub(super) readback: Readback,
}

impl TriggerWatch {
    pub(super) fn add(
        &mut self,
        client: &mut Client,
        key: &str,
        table: &Table,
    ) -> Result<(), Failure> {
        let names = triggers::names(client, key, "EVENT_MANIPULATION = 'INSERT'")?;
        self.names.extend(names.into_iter().flatten());
        let watched = Watched {
            rows: count(client, &table.name.name)?,
            digest: None,
            compared: None,
        };
        self.tables.insert(key.to_owned(), watched);
        Ok(())
    }

    pub(super) fn note_cleared(&mut self, key: &str) {
        if let Some(table) = self.tables.get_mut(key) {
            table.rows = 0;
        }
    }

    /// Returns the record for those of `columns` that the server can change without a warning.
    pub(super) fn before_insert(
        &mut self,
        client: &mut Client,
        key: &str,
        columns: &[Column],
    ) -> Result<Option<&mut Compared>, Failure> {
        let Some(table) = self.tables.get_mut(key) else {
            return Ok(None);
        };
        if !self.names.is_empty() {
            table.check_count(client, key, &self.names)?;
        }
        if table.rows == 0 {
            let setters = triggers::setters(client, key)?;
            let pair = |(at, column): (usize, &Column)| {
                let trigger = setters.get(&column.name.to_lowercase()).cloned();
                let mut source = column.clone();
                if has_unknown_labels(column) {
                    "text".clone_into(&mut source.native_type);
                } else if trigger.is_none() {
                    return None;
                }
                Some((
                    at,
                    Pair {
                        source,
                        target: column.clone(),
                        is_padded: column.native_type.starts_with("char("),
                        trigger,
                    },
                ))
            };
            let (positions, pairs) = columns.iter().enumerate().filter_map(pair).unzip();
            table.compared = Some(Compared {
                positions,
                readback: Readback::new(key, pairs),
            });
        }
        Ok(table.compared.as_mut())
    }

    pub(super) fn after_insert(
        &mut self,
        client: &mut Client,
        key: &str,
        columns: &[Column],
        rows: u64,
    ) -> Result<(), Failure> {
        let Some(table) = self.tables.get_mut(key) else {
            return Ok(());
        };
        table.rows += rows;
        if !self.names.is_empty() {
            let hash = |column: &Column| {
                format!(
                    ", IFNULL(CRC32(CAST({} AS BINARY)), -1)",
                    quote(&column.name)
                )
            };
            let hashes = String::from_iter(columns.iter().map(hash));
            let query = format!(
                "SELECT SUM(CRC32(CONCAT_WS(',', 0{hashes}))) FROM {} LOCK IN SHARE MODE",
                quote(key)
            );
            let sum = client.value(&query)?;
            table.digest = Some((query, sum));
        }
        Ok(())
    }

    /// Fails if a table has another number of rows than was loaded, and warns of other values.
    pub(super) fn finish(self, client: &mut Client) -> Result<Remarks, Failure> {
        let mut remarks = Remarks::default();
        remarks.cautions.extend(fired_triggers(&self.names));
        for (name, table) in self.tables {
            // An account without the privilege TRIGGER does not see the triggers.
            table.check_count(client, &name, &self.names)?;
            if let Some(compared) = table.compared {
                remarks.warnings.extend(compared.readback.compare(client)?);
            }
            if let Some((query, sum)) = table.digest
                && client.value::<String>(&query)? != sum
            {
                remarks.warnings.push(format!(
                    "values of table {name} differ from the snapshot; a trigger of another table has changed them"
                ));
            }
        }
        Ok(remarks)
    }
}

impl Watched {
    fn check_count(
        &self,
        client: &mut Client,
        name: &str,
        triggers: &BTreeSet<String>,
    ) -> Result<(), Failure> {
        if count(client, name)? == self.rows {
            return Ok(());
        }
        let names = list(triggers)
            .map(|names| format!(" ({names})"))
            .unwrap_or_default();
        Err(Failure::new(
            format!(
                "a trigger{names} adds or deletes rows of table {name}, which would then differ from the snapshot"
            ),
            "drop the trigger for the import, and create it again afterwards",
        ))
    }
}

fn count(client: &mut Client, table: &str) -> Result<u64, Failure> {
    client.value(&format!(
        "SELECT COUNT(*) FROM {} LOCK IN SHARE MODE",
        quote(table)
    ))
}
