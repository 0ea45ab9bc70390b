//! Checks that rows consist of constants, and inserts them with large statements. Each warning is an error.

use protocol::manifest::Column;
use snapshot::target::TargetError;
use tables::sql::ElementKind;

use super::MysqlSession;
use crate::{
    load::{
        catalog::Table,
        engine::{REFUSED_ROW, column_names, line_len, malformed_row},
        session::Batches,
    },
    mysql::{
        catalog::tables::definition,
        definition::{Definition, Item},
        failure::{Failure, refused},
        lexer::tokens,
        literal::{self, quote},
        restore::{
            batch::{Batch, error_value},
            labels::Labels,
        },
    },
};

/// Errors that name a unique key or a check, but not its columns.
const BROKEN_CONSTRAINT: [u16; 4] = [1062, 1586, 3819, 4025];

impl MysqlSession {
    pub(super) fn insert_all(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: &mut Batches<'_>,
    ) -> Result<u64, TargetError> {
        let name = &table.name.name;
        let key = self.case.key(name);
        let cannot = || refused(format!("cannot load rows into table {name}"));
        let client = &mut self.client;
        let definition = match self.prepared.get(&key) {
            Some(known) => known.clone(),
            None => definition(client, name).map_err(cannot())?,
        };
        let declared = definition.columns();
        let describe = |&at: &usize| {
            let found = declared
                .iter()
                .find(|column| column.name == table.columns[at].name);
            found.cloned().unwrap_or_default()
        };
        let described: Vec<Column> = columns.iter().map(describe).collect();
        let labels = Labels::new(&definition, described.iter());
        let mut compared = self
            .triggers
            .before_insert(client, &key, &described)
            .map_err(cannot())?;
        let start = format!(
            "INSERT INTO {} ({}) VALUES",
            quote(name),
            table.list(columns, quote)
        );
        let has_generated = declared.iter().any(|column| column.generated.is_some());
        let unfit = |failure| cannot()(explain(failure, &definition));

        let mut batch = Batch::new(&start, has_generated);
        let mut fields = Vec::new();
        // Only a live copy gets such values, and leaves strict mode for them.
        let error_values = Vec::from_iter(described.iter().enumerate().filter_map(error_value));
        let mut count = 0;
        while let Some(lines) = rows()? {
            let mut rest = str::from_utf8(&lines)
                .map_err(|_| malformed_row(table))?
                .as_bytes();
            while !rest.is_empty() {
                let line = &rest[..line_len(rest, table)?];
                rest = &rest[line.len() + 1..];
                fields.clear();
                if literal::split_fields(b"", line, &mut fields).is_none()
                    || fields.len() != columns.len()
                {
                    return Err(malformed_row(table));
                }
                if let Some(compared) = &mut compared {
                    let chosen = compared.positions.iter().map(|&at| fields[at].clone());
                    compared.readback.add(line, &Vec::from_iter(chosen));
                }
                let numbered = labels
                    .replace(line, &fields)
                    .map(|fields| fields.join(&b','));
                let row = numbered.as_deref().unwrap_or(line);
                if batch.is_full(row, client.query_len_max) {
                    batch.try_run(client).map_err(unfit)?;
                    batch = Batch::new(&start, has_generated);
                }
                batch.push(row, client.query_len_max);
                batch.expect_warnings(&error_values, line, &fields);
                count += 1;
            }
        }
        if count > 0 {
            batch.try_run(client).map_err(unfit)?;
        }
        self.triggers
            .after_insert(client, &key, &described, count)
            .map_err(cannot())?;
        Ok(count)
    }
}

/// Removes the value from an error, and adds the columns of the constraint that it names.
fn explain(failure: Failure, table: &Definition) -> Failure {
    let failure = failure.without_value().or_hint(REFUSED_ROW);
    let message = failure.to_string();
    let is_named = |item: &&Item| {
        let name = match item.kind {
            ElementKind::Column => None,
            ElementKind::Primary => Some("PRIMARY".to_owned()),
            // The item begins with `UNIQUE KEY name`.
            ElementKind::Unique => tokens(&item.sql).get(2).map(|name| name.text.clone()),
            _ => item.name.clone(),
        };
        name.is_some_and(|name| message.split(['\'', '`', '.']).any(|part| part == name))
    };
    let Some(item) = table
        .items
        .iter()
        .find(is_named)
        .filter(|_| failure.is(&BROKEN_CONSTRAINT))
    else {
        return failure;
    };
    let names = table.columns().into_iter().map(|column| column.name);
    let columns = names.filter(|name| item.sql.contains(&quote(name)));
    failure.within(&column_names(&table.name, columns))
}
