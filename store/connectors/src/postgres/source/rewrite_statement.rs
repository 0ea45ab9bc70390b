//! Writes all changes in one statement, and finds the rows that triggers and cascades have written besides.
//!
//! The server checks foreign keys and runs cascades at the end of the statement, when all rows have their new values.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use tables::database::{Shape, SideEffect, TableChange, Triggers, fields};

use super::{
    database::PostgresDatabase,
    rewrite::{NO_PATH, OWN_PATH, list, same_row},
};
use crate::postgres::{
    failure::Failure,
    name::{oid_array, quote},
};

/// Codes for a violated unique or exclusion constraint.
pub(super) const COLLISIONS: [&str; 2] = ["23505", "23P01"];

/// Condition for the rows of this transaction and its savepoints: no other uncommitted row is visible.
const IS_WRITTEN: &str = "CASE WHEN age(xmin) BETWEEN -10000000 AND 0 \
    THEN txid_status(txid_current() - age(xmin)) = 'in progress' ELSE false END";

/// Numbers of inserted, updated and deleted rows.
type Counts = [i64; 3];

/// Parts of the statement.
#[derive(Default)]
struct Steps {
    deletions: Vec<String>,
    updates: Vec<String>,
    insertions: Vec<String>,
    /// Rows that the steps write, by table.
    counts: Vec<(usize, Counts)>,
}

impl PostgresDatabase {
    pub(super) fn apply(
        &mut self,
        changes: &[TableChange<'_>],
        triggers: Triggers,
    ) -> Result<Vec<SideEffect>, Failure> {
        let sql = "SELECT current_setting('track_counts')::bool";
        if !self.client.value::<bool>(sql)? {
            return Err(Failure::new(
                "cannot see what triggers write, because track_counts is off",
                "the database is unchanged; set track_counts = on",
            ));
        }
        // The server checks unique values row by row. So if rows swap them, these rows are deleted and inserted again.
        match self.try_steps(changes, triggers, false)? {
            Err(failure) if failure.is(&COLLISIONS) => self.try_steps(changes, triggers, true)?,
            outcome => outcome,
        }
    }

    /// Runs the statement. After an error in the inner result, the transaction continues.
    fn try_steps(
        &mut self,
        changes: &[TableChange<'_>],
        triggers: Triggers,
        frees_unique_values: bool,
    ) -> Result<Result<Vec<SideEffect>, Failure>, Failure> {
        let mut steps = Steps::default();
        for change in changes {
            self.add_steps(change, frees_unique_values, &mut steps)?;
        }
        let all = [steps.deletions, steps.updates, steps.insertions].concat();
        // The server runs such steps from the last to the first.
        let numbered = all.iter().enumerate().rev();
        let (skip, resume) = match triggers {
            Triggers::Run => ("", ""),
            Triggers::Skip => (
                "SET LOCAL session_replication_role = replica;",
                "SET LOCAL session_replication_role TO DEFAULT;",
            ),
        };
        let sql = format!(
            "{OWN_PATH}; {skip} SET CONSTRAINTS ALL DEFERRED; WITH {} SELECT; SET CONSTRAINTS ALL IMMEDIATE; {resume} {NO_PATH}",
            list(numbered.map(|(number, step)| format!("step{number} AS ({step})")))
        );
        let (before, uncounted) = (self.counts()?, self.uncounted_state()?);
        if let Err(failure) = self.client.attempt(&sql)? {
            return Ok(Err(failure));
        }
        self.refuse_uncounted_changes(&uncounted)?;
        let mut counts = self.counts()?;
        for ((_, now), (_, earlier)) in counts.iter_mut().zip(before) {
            *now = [0, 1, 2].map(|kind| now[kind] - earlier[kind]);
        }
        self.side_effects(&counts, &steps.counts).map(Ok)
    }

    fn add_steps(
        &mut self,
        change: &TableChange<'_>,
        frees_unique_values: bool,
        steps: &mut Steps,
    ) -> Result<(), Failure> {
        let (shape, name) = (change.shape, self.name(change.shape.table));
        let fixed = self.fixed_columns(change, frees_unique_values)?;
        let needs_new_row = |[old, new]: &[&[u8]; 2]| {
            let mut pairs = fields(old).zip(fields(new)).enumerate();
            pairs.any(|(at, (old, new))| old != new && fixed.contains(&at))
        };
        let (replaced, updated): (Vec<_>, Vec<_>) =
            change.updated.iter().copied().partition(needs_new_row);
        let mut deleted = change.deleted.clone();
        deleted.extend(replaced.iter().map(|[old, _]| *old));
        let inserted = change.inserted.len() + replaced.len();
        let counts = [inserted, updated.len(), deleted.len()].map(|count| count as i64);
        steps.counts.push((shape.table, counts));
        if !deleted.is_empty() {
            let staged = self.stage(shape.table, shape.columns, &deleted)?;
            steps.deletions.push(deletion(shape, &name, &staged));
        }
        if !updated.is_empty() {
            let rows = Vec::from_iter(updated.iter().map(|[_, new]| *new));
            let staged = self.stage(shape.table, shape.columns, &rows)?;
            let changed = change.changed_columns().into_iter();
            let assignment = |at: usize| format!("{} = k.c{at}", quote(&shape.columns[at]));
            steps.updates.push(format!(
                "UPDATE ONLY {name} t SET {} FROM {staged} k WHERE {}",
                list(changed.filter(|at| !fixed.contains(at)).map(assignment)),
                same_row(shape)
            ));
        }
        let replacements = Vec::from_iter(replaced.iter().map(|[_, new]| *new));
        for (columns, rows) in [
            (shape.columns, &replacements),
            (&shape.columns[..change.inserted_columns], &change.inserted),
        ] {
            if !rows.is_empty() {
                let staged = self.stage(shape.table, columns, rows)?;
                steps.insertions.push(format!(
                    "INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE SELECT {} FROM {staged}",
                    self.root(shape.table)?,
                    list(columns.iter().map(|name| quote(name))),
                    list((0..columns.len()).map(|at| format!("c{at}")))
                ));
            }
        }
        Ok(())
    }

    /// Returns the positions of the columns that no UPDATE may set: identities and, if asked for, those of unique indexes.
    fn fixed_columns(
        &mut self,
        change: &TableChange<'_>,
        with_unique: bool,
    ) -> Result<Vec<usize>, Failure> {
        if change.updated.is_empty() {
            return Ok(Vec::new());
        }
        let oid = self.tables[change.shape.table].oid;
        let names: Vec<String> = self.client.values(&format!(
            "SELECT attname FROM pg_attribute a WHERE attrelid = {oid} AND (attidentity = 'a' OR {with_unique} AND EXISTS (
                SELECT FROM pg_index i WHERE indrelid = {oid} AND (indisunique OR indisexclusion) AND (attnum = ANY(indkey)
                    OR EXISTS (SELECT FROM pg_depend WHERE (classid, objid, refobjid, refobjsubid)
                        = ('pg_class'::regclass, indexrelid, indrelid, attnum))
                    OR EXISTS (SELECT FROM pg_attribute g
                        WHERE g.attrelid = {oid} AND g.attgenerated <> '' AND g.attnum = ANY(indkey)))))"
        ))?;
        let columns = change.shape.columns;
        Ok(Vec::from_iter(
            (0..columns.len()).filter(|&at| names.contains(&columns[at])),
        ))
    }

    /// Returns for each table the root of its partitions, and the rows that this session has written.
    fn counts(&mut self) -> Result<Vec<(u32, Counts)>, Failure> {
        let oids = oid_array(self.tables.iter().map(|table| table.oid));
        let rows = self.client.query(&format!(
            "SELECT coalesce(pg_partition_root(id)::oid, id), pg_stat_get_xact_tuples_inserted(id),
                pg_stat_get_xact_tuples_updated(id), pg_stat_get_xact_tuples_deleted(id)
             FROM unnest({oids}) WITH ORDINALITY t (id, position) ORDER BY position"
        ))?;
        rows.iter()
            .map(|row| Ok((row.get(0)?, [row.get(1)?, row.get(2)?, row.get(3)?])))
            .collect()
    }

    /// Returns the names of some tables, each with a number that changes if this session empties the table or, unless the
    /// description has it, writes to it. Such are the tables of extensions, and that of the large objects.
    fn uncounted_state(&mut self) -> Result<BTreeSet<(String, i64)>, Failure> {
        let oids = oid_array(self.tables.iter().map(|table| table.oid));
        let rows = self.client.query(&format!(
            "SELECT oid::regclass::text, -pg_relation_filenode(oid)::bigint FROM pg_class
             WHERE relkind = 'r' AND relpersistence <> 't' AND oid IN (SELECT relation FROM pg_locks
                WHERE pid = pg_backend_pid() AND mode = 'AccessExclusiveLock')
             UNION ALL SELECT oid::regclass::text, written FROM pg_class, LATERAL (SELECT pg_stat_get_xact_tuples_inserted(oid)
                + pg_stat_get_xact_tuples_updated(oid) + pg_stat_get_xact_tuples_deleted(oid)) counted (written)
             WHERE relkind = 'r' AND relpersistence <> 't' AND oid <> ALL({oids}) AND written > 0
                AND (relnamespace <> 'pg_catalog'::regnamespace OR relname LIKE 'pg_largeobject%')"
        ))?;
        (rows.iter().map(|row| Ok((row.get(0)?, row.get(1)?)))).collect()
    }

    fn refuse_uncounted_changes(
        &mut self,
        before: &BTreeSet<(String, i64)>,
    ) -> Result<(), Failure> {
        let now = self.uncounted_state()?;
        let names = BTreeSet::from_iter(now.difference(before).map(|(name, _)| name.clone()));
        match names.is_empty() {
            true => Ok(()),
            false => Err(Failure::new(
                format!(
                    "triggers would empty or change tables that are not the tenant's alone: {}",
                    list(names.into_iter())
                ),
                "the database is unchanged; `--without-triggers` writes only the rows of the tenant",
            )),
        }
    }

    /// Reads the written rows of the tables whose counts differ from the planned ones.
    fn side_effects(
        &mut self,
        counts: &[(u32, Counts)],
        planned: &[(usize, Counts)],
    ) -> Result<Vec<SideEffect>, Failure> {
        let mut surplus = BTreeMap::<u32, Counts>::new();
        let planned = (planned.iter()).map(|(table, rows)| (counts[*table].0, rows.map(|n| -n)));
        for (root, rows) in counts.iter().copied().chain(planned) {
            let sum = surplus.entry(root).or_default();
            *sum = [0, 1, 2].map(|kind| sum[kind] + rows[kind]);
        }
        let mut effects = Vec::new();
        for (table, (root, [inserted, updated, deleted])) in counts.iter().enumerate() {
            if surplus[root] == [0; 3] {
                continue;
            }
            let mut written = Vec::new();
            if inserted + updated > 0 {
                let columns = self.tables[table].head.columns.iter();
                let sql = format!(
                    "COPY (SELECT {} FROM ONLY {} WHERE {IS_WRITTEN}) TO STDOUT",
                    list(columns.map(|name| quote(name))),
                    self.name(table)
                );
                self.copy(&sql, false, &mut |line| {
                    written.push(line.to_vec());
                    ControlFlow::Continue(())
                })?;
            }
            effects.push(SideEffect {
                table,
                written,
                growth: inserted - deleted,
            });
        }
        Ok(effects)
    }
}

/// Returns the step that deletes one row of a table for each row of a temporary table.
fn deletion(shape: Shape<'_>, name: &str, staged: &str) -> String {
    let same = same_row(shape);
    if shape.is_unique {
        return format!("DELETE FROM ONLY {name} t USING {staged} k WHERE {same}");
    }
    let values = list((0..shape.columns.len()).map(|at| format!("c{at}")));
    format!(
        "DELETE FROM ONLY {name} WHERE ctid = ANY(ARRAY(SELECT address FROM (
            SELECT t.ctid AS address, copies, row_number() OVER (PARTITION BY k.n) AS copy FROM ONLY {name} t JOIN (
                SELECT *, count(*) OVER equal AS copies, min(n) OVER equal AS earliest FROM {staged}
                WINDOW equal AS (PARTITION BY ROW({values})::pg_catalog.text COLLATE \"C\")
            ) k ON k.n = k.earliest AND {same}) found WHERE copy <= copies))"
    )
}
