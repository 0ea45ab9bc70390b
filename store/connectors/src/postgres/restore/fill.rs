//! Puts rows into tables that exist. No SQL of the snapshot runs: only the numbers in its statements are used.

use std::collections::{HashMap, HashSet};

use protocol::manifest::{Stream, StreamKind, StreamMeta};
use snapshot::target::{Conclusion, Content, StreamReport, TargetError};

use super::{
    Plan, Setup,
    encoding::Encodings,
    existing, failed,
    named_types::NamedTypes,
    read_statements,
    rows::{self, LoadError, Rows},
    statement::{Kind, Statement},
    transactions::Transactions,
};
use crate::{
    load::{
        engine::{NextValues, fired_triggers, skipped_triggers},
        order,
        session::Mode,
    },
    postgres::{
        client::Client,
        failure::{Failure, code},
        load::{
            clearing, counters,
            suspension::{self, LARGE_SIZE, Suspension},
        },
        name::{TableName, literal},
        session::{self, Purpose},
    },
};

/// Running import into existing tables.
pub(super) struct Fill {
    setup: Setup,
    encodings: Encodings,
    types: NamedTypes,
    /// Number of tables that the transaction has locked.
    tables: u64,
    sequences: Vec<Statement>,
    /// Large object whose content comes next. `None` while an existing one is skipped.
    large_object: Option<u32>,
    existing_objects: u64,
    suspension: Suspension,
    /// Names of the streams whose tables are ready, and the ids of the tables.
    prepared: HashSet<String>,
    ids: Vec<u32>,
    cautions: Vec<String>,
}

impl Fill {
    pub(super) fn begin(client: &mut Client, setup: Setup) -> Result<Self, Failure> {
        client.execute("SET CONSTRAINTS ALL DEFERRED")?;
        Ok(Self {
            setup,
            encodings: Encodings::read(b""),
            types: NamedTypes::default(),
            tables: 0,
            sequences: Vec::new(),
            large_object: None,
            existing_objects: 0,
            suspension: Suspension::default(),
            prepared: HashSet::new(),
            ids: Vec::new(),
            cautions: Vec::new(),
        })
    }

    /// Puts each table after those that a foreign key of the target makes it wait for.
    pub(super) fn arrange(client: &mut Client, streams: &mut [&Stream]) -> Result<(), Failure> {
        let keys = client.query(
            "SELECT DISTINCT cn.nspname, c.relname, pn.nspname, p.relname
             FROM pg_constraint k,
                LATERAL (SELECT k.conrelid UNION SELECT relid FROM pg_partition_tree(k.conrelid)) child (id),
                LATERAL (SELECT k.confrelid UNION SELECT relid FROM pg_partition_tree(k.confrelid)) parent (id),
                pg_class c, pg_namespace cn, pg_class p, pg_namespace pn
             WHERE k.contype = 'f' AND NOT k.condeferrable AND k.conparentid = 0
                AND c.oid = child.id AND cn.oid = c.relnamespace AND p.oid = parent.id AND pn.oid = p.relnamespace
             ORDER BY 1, 2, 3, 4",
        )?;
        // A table without rows waits for nothing, which breaks the cycles that it is in.
        let filled = streams
            .iter()
            .zip(0..)
            .filter(|(s, _)| s.meta.rows.is_some_and(|rows| rows > 0));
        let positions: HashMap<&str, usize> = filled.map(|(s, i)| (&*s.meta.name, i)).collect();
        let mut parents = vec![Vec::new(); streams.len()];
        for row in &keys {
            let position =
                |column| Ok::<_, Failure>(positions.get(&*TableName::at(row, column)?.to_string()));
            if let (Some(child), Some(parent)) = (position(0)?, position(2)?) {
                parents[*child].push(*parent);
            }
        }
        let order = order::parents_first(&parents);
        let arranged: Vec<&Stream> = order.into_iter().map(|i| streams[i]).collect();
        streams.copy_from_slice(&arranged);
        Ok(())
    }

    /// Suspends the foreign keys of the tables of some streams. If their rows are replaced, empties them together.
    pub(super) fn prepare(
        &mut self,
        client: &mut Client,
        streams: &[&StreamMeta],
    ) -> Result<(), TargetError> {
        let replaces = self.setup.plan == Plan::Refill;
        let changed = streams
            .iter()
            .copied()
            .filter(|meta| replaces || meta.rows != Some(0));
        let ids = existing::table_ids(client, &self.setup, changed)?;
        let cannot = || failed("cannot prepare the tables of the target");
        if replaces {
            existing::refuse_references(client, &ids)?;
        }
        // To leave out a table that breaks a key, the server must check each table by itself.
        if !self.setup.options.keeps_going {
            self.suspension.keys(client, &ids).map_err(cannot())?;
        }
        if replaces {
            let skipped = self.suspension.triggers(client, &ids).map_err(cannot())?;
            self.cautions.extend(skipped_triggers(&skipped));
            clearing::clear(client, &ids, Mode::Load).map_err(cannot())?;
        }
        let active = suspension::active_triggers(client, &ids).map_err(cannot())?;
        self.cautions.extend(fired_triggers(&active));
        self.prepared
            .extend(streams.iter().map(|meta| meta.name.clone()));
        self.ids.extend(ids);
        Ok(())
    }

    pub(super) fn stream(
        &mut self,
        client: &mut Client,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        match meta.kind {
            StreamKind::Table => return self.table(client, meta, content),
            StreamKind::Before => {
                self.encodings = Encodings::read(
                    content
                        .fill_buf()
                        .map_err(TargetError::unreadable(&meta.name))?,
                );
                (self.encodings.check(client.charset()))
                    .map_err(failed("cannot begin the import"))?;
                let read = read_statements(meta, content, &mut |sql| {
                    self.types
                        .add(&self.encodings.decode(sql, client.charset()));
                    Ok(())
                });
                // With `--skip-damaged`, existing tables are the way to save the rows of a damaged schema.
                if content.gaps().is_empty() {
                    read?;
                }
            }
            _ if self.setup.options.partial => {}
            _ => read_statements(meta, content, &mut |sql| {
                let sql = self.encodings.decode(sql, client.charset()).into_owned();
                let statement = Statement::parse(sql);
                if let Kind::SequenceValue { .. } = statement.kind {
                    self.sequences.push(statement);
                    return Ok(());
                }
                (self.large_object(client, &statement.sql))
                    .map_err(failed("cannot restore a large object"))
            })?,
        }
        Ok(StreamReport::default())
    }

    fn table(
        &mut self,
        client: &mut Client,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let rows = Rows::open(meta, content, &self.encodings, client.charset())?;
        let own = rows::head_from_manifest(meta)?.table;
        let cannot = || failed(format!("cannot empty table {own}"));
        if rows.head.table == own {
            existing::check_table(client, &self.setup, &own, meta)?;
        } else if self.setup.plan == Plan::Refill
            || !is_part_of(client, &own, &rows.head.table).map_err(cannot())?
        {
            return Err(rows::loaded_through_parent(&own));
        }
        if meta.rows != Some(0) {
            self.types.check(client, &own)?;
        }
        let is_of_extension = self.setup.extension_tables.contains_key(&own);
        if self.setup.plan == Plan::Refill && is_of_extension {
            existing::empty_extension_tables(client, &self.setup, std::slice::from_ref(&own))
                .map_err(cannot())?;
        }
        if !self.prepared.contains(&meta.name) {
            self.prepare(client, &[meta])?;
        }
        if meta.bytes >= LARGE_SIZE && !is_of_extension && !self.setup.options.keeps_going {
            self.suspension
                .indexes(client, &own.quoted())
                .map_err(failed(format!("cannot load table {own}")))?;
        }
        self.tables += 1;
        let loaded = match meta.rows {
            Some(0) => rows.skip(),
            _ if self.setup.options.keeps_going => load_or_report(client, rows, &self.encodings),
            _ => rows.load(client, &self.encodings, false),
        };
        loaded.map_err(|error| match error {
            LoadError::Server(failure) if failure.is(&[code::FOREIGN_KEY_VIOLATION]) => {
                let hint = "if the foreign keys of the target form a cycle, connect as the owner of the tables, and leave out `--keep-going`";
                LoadError::Server(failure.with_hint(hint)).of(meta)
            }
            error => error.of(meta),
        })
    }

    /// Runs a statement if it has exactly the form in which an export writes a large object that the target lacks.
    fn large_object(&mut self, client: &mut Client, sql: &str) -> Result<(), Failure> {
        let created = sql.strip_prefix("SELECT pg_catalog.lo_create(");
        if let Some(oid) = created.and_then(|rest| rest.strip_suffix(");")?.parse::<u32>().ok()) {
            self.large_object = client.optional(&format!(
                "SELECT lo_create('{oid}') WHERE NOT EXISTS (SELECT FROM pg_largeobject_metadata WHERE oid = '{oid}')"
            ))?;
            self.existing_objects += u64::from(self.large_object.is_none());
            return Ok(());
        }
        let Some(oid) = self.large_object else {
            return Ok(());
        };
        let is_data = |rest: &str| {
            let parts = rest
                .strip_suffix("');")
                .and_then(|rest| rest.split_once(", '\\x"));
            parts.is_some_and(|(offset, digits)| {
                offset.parse::<u64>().is_ok() && digits.bytes().all(|b| b.is_ascii_hexdigit())
            })
        };
        let put = sql.strip_prefix(&format!("SELECT pg_catalog.lo_put({oid}, "));
        match put.is_some_and(is_data)
            || sql.starts_with(&format!("COMMENT ON LARGE OBJECT {oid} IS "))
        {
            true => client.execute(sql),
            false => Ok(()),
        }
    }

    /// Checks the deferred constraints, and advances as many sequences as the transaction has locks for.
    pub(super) fn finish(
        &mut self,
        transactions: &mut Transactions,
    ) -> Result<Conclusion, TargetError> {
        let client = &mut transactions.client;
        (client.execute("SET CONSTRAINTS ALL IMMEDIATE"))
            .map_err(failed("cannot commit the import"))?;
        let cannot = || failed("cannot load the rows");
        self.suspension
            .restore_constraints(client)
            .map_err(Failure::without_rows)
            .map_err(cannot())?;
        // The statements of the snapshot miss sequences with other names, and a partial import does not read them.
        let remarks =
            counters::advance(client, &self.ids, &NextValues::default()).map_err(cannot())?;
        self.cautions.extend(remarks);
        self.suspension.restore(client).map_err(cannot())?;
        let room = usize::try_from(transactions.capacity.saturating_sub(self.tables))
            .unwrap_or(usize::MAX);
        let first = self.sequences.len().saturating_sub(room);
        let mut warnings = advance(client, &self.sequences.split_off(first))
            .map_err(failed("cannot advance the sequences"))?;
        if self.existing_objects > 0 {
            warnings.push(format!(
                "the target already has large objects with the ids of {} in the snapshot; they keep their content",
                self.existing_objects
            ));
        }
        Ok(Conclusion {
            warnings,
            cautions: std::mem::take(&mut self.cautions),
            ..Conclusion::default()
        })
    }

    /// Advances the remaining sequences, after the commit.
    pub(super) fn clean_up(&self, transactions: &mut Transactions) -> Result<(), Failure> {
        let size = usize::try_from(transactions.capacity / 4).unwrap_or(usize::MAX);
        for batch in self.sequences.chunks(size.max(1)) {
            session::begin(&mut transactions.client, Purpose::Import)?;
            for warning in advance(&mut transactions.client, batch)? {
                tracing::warn!("{warning}");
            }
            transactions.client.execute("COMMIT")?;
        }
        Ok(())
    }
}

/// Loads rows. If the server refuses them, the transaction continues, and the report says so.
pub(super) fn load_or_report(
    client: &mut Client,
    rows: Rows<'_>,
    encodings: &Encodings,
) -> Result<StreamReport, LoadError> {
    let meta = rows.meta;
    client.execute("SAVEPOINT load")?;
    let report = match rows.load(client, encodings, false) {
        Err(LoadError::Server(failure)) if client.is_usable() => {
            client.execute("ROLLBACK TO load")?;
            let count = meta.rows.unwrap_or_default();
            StreamReport {
                skipped: vec![format!(
                    "all rows of table {} ({count}): {failure}",
                    meta.name
                )],
                ..StreamReport::default()
            }
        }
        loaded => loaded?,
    };
    client.execute("RELEASE load")?;
    Ok(report)
}

fn is_part_of(client: &mut Client, table: &TableName, root: &TableName) -> Result<bool, Failure> {
    let (table, root) = (existing::id(table), existing::id(root));
    client.value(&format!(
        "SELECT (pg_partition_root({table})::oid = {root}) IS TRUE"
    ))
}

/// Gives sequences the values of the snapshot, unless they are past them. Returns warnings.
fn advance(client: &mut Client, sequences: &[Statement]) -> Result<Vec<String>, Failure> {
    let mut warnings = Vec::new();
    for statement in sequences {
        let (Kind::SequenceValue { value, is_called }, Some(name)) =
            (&statement.kind, &statement.object)
        else {
            continue;
        };
        let (quoted, text) = (name.quoted(), literal(&name.quoted()));
        let sql = format!(
            "SELECT setval(seqrelid, '{value}', {is_called}) FROM {quoted}, pg_sequence
             WHERE seqrelid = {text}::regclass AND (('{value}'::numeric - last_value) * seqincrement > 0
                OR last_value = '{value}' AND {is_called} AND NOT is_called)"
        );
        match client.attempt(&sql)? {
            Err(failure) if *is_called && !failure.is_missing_table() => warnings.push(format!(
                "sequence {name} was not advanced to {value}, so new rows can get ids that are in use: {failure}"
            )),
            _ => {}
        }
    }
    Ok(warnings)
}
