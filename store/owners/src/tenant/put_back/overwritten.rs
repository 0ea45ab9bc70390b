//! Finds the values with which erasures have overwritten the blanks of a delivery. They can be any text, and look like real secrets.

use std::collections::{BTreeMap, BTreeSet};

use snapshot::progress::Progress;
use tables::{
    database::{Database, Scan},
    schema::{Schema, Table},
};

use super::{scanned::Scanned, wanted::Wanted};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    tenant::secrets::Finding,
};

/// Lines of the tables in which a delivery has blanked columns, by the index of the table.
#[derive(Debug, Default)]
pub struct BlankedTables(BTreeMap<usize, BTreeSet<Vec<u8>>>);

impl BlankedTables {
    /// Reads no row of a snapshot of a whole database.
    pub fn read(
        database: Box<dyn Database + '_>,
        size_bytes: u64,
        map: &Map,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let mut tables = Self::default();
        let description = database.description();
        if description.source.tenant.is_none() {
            return Ok(tables);
        }
        let schema = Schema::read(description)?;
        let listed = map
            .secret
            .iter()
            .flat_map(|name| schema.columns_named(name));
        let mut blanked = BTreeSet::from_iter(listed.map(|(table, _)| table.index));
        for table in schema.user_tables() {
            if (0..table.columns.len()).any(|column| {
                description
                    .source
                    .omissions
                    .contains(&Finding::Column.omission(table.label(column)))
            }) {
                blanked.insert(table.index);
            }
        }
        let mut input = Input::new(
            Box::new(Scanned {
                database,
                size_bytes,
            }),
            progress,
        );
        for table in blanked {
            let lines = tables.0.entry(table).or_default();
            input.lines(Scan::all(table), |_, line| {
                lines.insert(line.to_vec());
                Ok(())
            })?;
        }
        Ok(tables)
    }
}

impl Wanted {
    /// Takes the tables as they were before and after the erasures were applied.
    pub fn compare_erased(
        &mut self,
        before: &BlankedTables,
        after: &BlankedTables,
    ) -> Result<(), PrivacyError> {
        let may_be_blank = |text: &str| {
            ["{}", "[]"].contains(&text) || text.bytes().all(|byte| byte.is_ascii_hexdigit())
        };
        for ((&index, old), new) in before.0.iter().zip(after.0.values()) {
            let table = &self.schema.tables[index];
            for column in 0..table.columns.len() {
                if texts(table, column, old.difference(new))?
                    .iter()
                    .any(|text| may_be_blank(text))
                {
                    self.overwritten
                        .insert((index, column), texts(table, column, new.difference(old))?);
                }
            }
        }
        Ok(())
    }
}

/// Returns the values of a column without padding, and an empty text for NULL.
fn texts<'a>(
    table: &Table,
    column: usize,
    lines: impl Iterator<Item = &'a Vec<u8>>,
) -> Result<BTreeSet<String>, PrivacyError> {
    let (mut texts, mut fields) = (BTreeSet::new(), Vec::new());
    for line in lines {
        let row = Row::split(table, 0, line, &mut fields)?;
        texts.insert(
            row.value(column)?
                .map(|value| value.text.trim_end().to_owned())
                .unwrap_or_default(),
        );
    }
    Ok(texts)
}
