//! Deletes and overwrites rows of MySQL and MariaDB.
//!
//! No rollback restores a table without transactions. Its statements wait until the others are committed, and passes over it
//! show their result in advance.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use snapshot::source::SourceError;
use tables::{
    database::{Database, Edit, LineVisitor, Scan},
    rows::{RowCodec, Value},
    sql::ElementKind,
};

use super::{Transaction, chosen::Chosen, rewrite::Rewriter};
use crate::mysql::{
    catalog::Table,
    failure::{Failure, failed},
    literal::quote,
    syntax::SYNTAX,
};

pub(super) const SETTINGS: &str =
    "SET sql_mode='STRICT_ALL_TABLES,ALLOW_INVALID_DATES', innodb_lock_wait_timeout=60";
const UNCHANGED: &str = "the database is unchanged; check the constraints and triggers of the table, and the `replacements` in the map";
const BINARY_LOG: &str = "the binary logs of the server and its replicas contain the old rows until they expire; \
    `FLUSH BINARY LOGS` and `PURGE BINARY LOGS` delete them, and with them the recovery to earlier times";

/// New values of a row, or `None` if it is deleted.
type Change = Option<Vec<(usize, Option<Value<'static>>)>>;

#[derive(Default)]
pub(super) struct Deferred {
    rows: BTreeMap<u64, Change>,
    statements: Vec<String>,
}

impl Rewriter {
    /// Reads a table with the changes that wait for the commit.
    pub(super) fn read_edited(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let Some(Deferred { rows, .. }) = self.deferred.get(&scan.table) else {
            return self.database.read_rows(scan, visit);
        };
        let codec = RowCodec::new(SYNTAX, &self.description().tables[scan.table]);
        let limit = scan.limit.map(|limit| limit + rows.len() as u64);
        let mut changes = (0..).map(|position| rows.get(&position));
        self.database.read_rows(
            Scan { limit, ..scan },
            &mut |line| match changes.next().flatten() {
                None => visit(line),
                Some(None) => ControlFlow::Continue(()),
                Some(Some(values)) => visit(&with_values(&codec, line, values)),
            },
        )
    }

    pub(super) fn edit_rows(&mut self, edits: &[Edit]) -> Result<(), SourceError> {
        // Find all rows first, because each change moves the rows behind it.
        let mut positions = BTreeMap::<usize, BTreeSet<u64>>::new();
        for edit in edits {
            positions.entry(edit.table).or_default().extend(&edit.rows);
        }
        let mut chosen = BTreeMap::new();
        for (table, rows) in positions {
            chosen.insert(
                table,
                self.choose(table, &rows).map_err(self.refusal(table))?,
            );
            self.database.check(table)?;
        }
        for edit in edits {
            self.apply_edit(edit, &chosen[&edit.table])
                .map_err(self.refusal(edit.table))?;
        }
        for edit in edits.iter().filter(|edit| edit.values.is_none()) {
            let checked = chosen[&edit.table]
                .check_children(&mut self.database.transaction.client, &edit.rows);
            checked.map_err(self.refusal(edit.table))?;
        }
        self.deferred
            .keys()
            .try_for_each(|&table| self.database.check(table))?;
        // Triggers can have added rows to any table, and the next search must see them.
        self.database.states.clear();
        self.has_changes |= !edits.is_empty();
        Ok(())
    }

    pub(super) fn commit_erasure(&mut self) -> Result<Vec<String>, SourceError> {
        let Transaction { client, tables, .. } = &mut self.database.transaction;
        let cannot = || failed("cannot commit the changes");
        let has_log = client
            .value::<u8>("SELECT @@log_bin + 0")
            .map_err(cannot())?
            == 1;
        client.execute("COMMIT").map_err(cannot())?;
        for (table, Deferred { statements, .. }) in &self.deferred {
            let what = format!(
                "cannot change table {}, after the tables with transactions were changed",
                tables[*table].description.name
            );
            let done = statements
                .iter()
                .try_for_each(|sql| client.execute(sql).map(drop));
            let hint = "remove the cause, and erase the person again";
            done.map_err(|failure| failed(what)(failure.without_value().or_hint(hint)))?;
        }
        Ok(Vec::from_iter(
            (has_log && self.has_changes).then(|| BINARY_LOG.to_owned()),
        ))
    }

    fn choose(&mut self, index: usize, rows: &BTreeSet<u64>) -> Result<Chosen, Failure> {
        let Transaction {
            client,
            tables,
            objects,
            ..
        } = &mut self.database.transaction;
        let Table {
            definition,
            description,
            ..
        } = &tables[index];
        let has_trigger = objects
            .iter()
            .any(|object| object.table.as_ref() == Some(&description.name));
        if (has_trigger && !definition.has_transactions()) || self.deferred.contains_key(&index) {
            return Err(Failure::new(
                "it has no transactions, so the effects of triggers cannot be checked",
                "nothing was erased; convert the table with `ALTER TABLE … ENGINE=InnoDB`",
            ));
        }
        let chosen = Chosen::read(client, description, rows)?;
        chosen.lock(client).map(|()| chosen)
    }

    fn apply_edit(&mut self, edit: &Edit, chosen: &Chosen) -> Result<(), Failure> {
        let Transaction { client, tables, .. } = &mut self.database.transaction;
        let table = &tables[edit.table];
        let statements = chosen.statements(&action(table, &edit.values), &edit.rows);
        if !table.definition.has_transactions() {
            let deferred = self.deferred.entry(edit.table).or_default();
            deferred
                .rows
                .extend(edit.rows.iter().map(|&row| (row, edit.values.clone())));
            deferred.statements.extend(statements);
            return Ok(());
        }
        // The server checks each row at once, which no cycle passes, and its cascades would reach rows that no search has seen.
        client.execute(format!(
            "SET foreign_key_checks={}",
            u8::from(edit.values.is_some())
        ))?;
        statements
            .iter()
            .try_for_each(|sql| client.execute(sql).map(drop))
    }

    fn refusal(&self, table: usize) -> impl FnOnce(Failure) -> SourceError + use<> {
        let what = format!(
            "cannot change table {}",
            self.description().tables[table].name
        );
        |failure| failed(what)(failure.without_value().or_hint(UNCHANGED))
    }
}

/// Returns a statement without its condition.
fn action(
    Table {
        definition,
        description,
        ..
    }: &Table,
    change: &Change,
) -> String {
    let Some(values) = change else {
        return format!("DELETE FROM {}", quote(&description.name));
    };
    // An assignment keeps the server from setting the current time, so the row equals that in a restore.
    let stamps = definition
        .all(ElementKind::Column)
        .filter(|item| item.has("ON UPDATE"));
    let stamps = stamps.filter_map(|item| item.name.as_ref());
    let mut assignments = BTreeMap::from_iter(stamps.map(|name| (name, quote(name))));
    for (column, value) in values {
        let mut field = Vec::new();
        SYNTAX.encode(value.as_ref(), &mut field);
        assignments.insert(
            &description.columns[*column].name,
            String::from_utf8_lossy(&field).into_owned(),
        );
    }
    let assignments = assignments
        .iter()
        .map(|(name, value)| format!("{} = {value}", quote(name)));
    format!(
        "UPDATE {} SET {}",
        quote(&description.name),
        Vec::from_iter(assignments).join(", ")
    )
}

fn with_values(codec: &RowCodec, line: &[u8], values: &[(usize, Option<Value<'_>>)]) -> Vec<u8> {
    let (mut fields, mut new) = (Vec::new(), Vec::new());
    if codec.split(line, &mut fields).is_err() {
        // The caller reports the malformed row.
        return line.to_vec();
    }
    codec.begin_row(&mut new);
    for (column, field) in fields.into_iter().enumerate() {
        match values.iter().find(|(own, _)| *own == column) {
            Some((_, value)) => codec.write_value(column, value.as_ref(), &mut new),
            None => codec.write_field(column, &line[field], &mut new),
        }
    }
    codec.end_row(&mut new);
    new
}
