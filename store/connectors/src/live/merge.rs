//! Lets the target compare one of its tables with staged rows, and write the differences.
//!
//! In all statements, `t` is a row of the table, `s` a new row, and `g` a row that the delivery no longer has. No statement names
//! a temporary table twice, which not each engine allows.

use super::{
    LiveError, TableReport, lines,
    plan::Planned,
    schema,
    source::{Rows, Source},
    state::Record,
    target::Target,
};
use crate::load::{
    catalog::TableName,
    dialect::{Found, list},
};

/// All rows of the delivery, or the added ones.
const NEW: &str = "souverain_live_new";
const GONE: &str = "souverain_live_gone";
/// Fingerprints `h`, with the number `n` of the rows that the table lacks. It is negative for a surplus.
const BALANCE: &str = "souverain_live_balance";
const KEPT: &str = "souverain_live_kept";

pub(super) struct Merge<'a> {
    target: &'a mut Target,
    planned: &'a Planned,
    /// Record from before the update, with the columns that it has added.
    record: &'a Record,
    found: Found,
    /// The table in SQL, without those that inherit from it.
    table: String,
    temporary: Vec<&'static str>,
}

impl<'a> Merge<'a> {
    pub(super) fn new(
        target: &'a mut Target,
        planned: &'a Planned,
        record: &'a Record,
    ) -> Result<Self, LiveError> {
        let found = target.catalog.own(&planned.name).cloned();
        Ok(Self {
            found: found.ok_or_else(|| LiveError::Edited(planned.name.clone()))?,
            table: format!(
                "{}{}",
                target.dialect.words().only,
                target.table(&planned.name)
            ),
            temporary: Vec::new(),
            target,
            planned,
            record,
        })
    }

    /// Counts the rows that differ in a table that has its shape.
    pub(super) fn count(mut self, source: &mut Source<'_>) -> Result<TableReport, LiveError> {
        let key = &self.planned.shape.key;
        let table = self.table.clone();
        self.stage(source, NEW, Rows::All)?;
        if key.is_empty() {
            let report = self.balance(&table)?;
            return self.end(report);
        }
        let queries = [
            format!("{NEW} AS s WHERE {}", self.lacks(&table, ["t", "s"], key)),
            format!("{table} AS t, {NEW} AS s WHERE {}", self.differs(key)),
            format!("{table} AS t WHERE {}", self.lacks(NEW, ["s", "t"], key)),
        ];
        let [inserted, updated, deleted] =
            queries.map(|from| self.target.number(&format!("SELECT count(*) FROM {from}")));
        self.end(TableReport {
            inserted: inserted?,
            updated: updated?,
            deleted: deleted?,
            ..TableReport::default()
        })
    }

    /// Writes the differences. Fails with [`LiveError::Edited`] if a delta does not fit the rows of the table.
    pub(super) fn write(mut self, source: &mut Source<'_>) -> Result<TableReport, LiveError> {
        let report = if self.planned.has_delta {
            self.write_delta(source)?
        } else {
            self.write_all(source)?
        };
        self.end(report)
    }

    fn write_all(&mut self, source: &mut Source<'_>) -> Result<TableReport, LiveError> {
        let is_plain = self
            .planned
            .shape
            .columns
            .iter()
            .all(|column| column.generated.is_none());
        if is_plain && !self.target.exists(&self.table)? {
            let namespace = self.target.dialect.namespace().map(str::to_owned);
            let name = TableName {
                namespace,
                name: self.found.name.clone(),
            };
            let inserted = lines::load(self.target, source, self.planned, Rows::All, name)?;
            return Ok(TableReport {
                inserted,
                ..TableReport::default()
            });
        }
        self.stage(source, NEW, Rows::All)?;
        if let Some(key) = self.choose_key()? {
            let deleted = self.delete(&self.lacks(NEW, ["s", "t"], key))?;
            return Ok(TableReport {
                deleted,
                ..self.upsert(key)?
            });
        }
        if self.record.digests.shape.is_empty() {
            let objects = schema::filled_columns(self.target, &self.found, self.record)?;
            LiveError::unless_empty(
                objects,
                format!("replace the rows of table {}", self.found.name),
            )?;
        }
        let report = self.balance(&self.table.clone())?;
        self.settle(report, "")
    }

    fn write_delta(&mut self, source: &mut Source<'_>) -> Result<TableReport, LiveError> {
        let shape = &self.planned.shape;
        let added = self.stage(source, NEW, Rows::Added)?;
        let removed = self.stage(source, GONE, Rows::Removed)?;
        let key = &shape.key;
        if key.is_empty() {
            // One comparison spares most rows their fingerprint.
            let mut columns = shape.columns.iter();
            let column = columns.find(|column| self.target.dialect.can_index(&[column]));
            let filter = column.map(|column| {
                let name = self.target.quote(&column.name);
                format!("(t.{name} IS NULL OR t.{name} IN (SELECT g.{name} FROM {GONE} AS g)) AND ")
            });
            let report = self.balance(GONE)?;
            return self.settle(report, &filter.unwrap_or_default());
        }
        let is_missing = self.target.exists(&format!(
            "{GONE} AS g WHERE {}",
            self.lacks(&self.table, ["t", "g"], key)
        ))?;
        let is_unique = self.is_key(NEW, key)?;
        self.expect(!is_missing && is_unique)?;
        let [own, gone] = ["t.", "g."].map(|alias| self.target.columns(alias, key));
        let condition = format!(
            "({own}) IN (SELECT {gone} FROM {GONE} AS g WHERE {})",
            self.lacks(NEW, ["s", "g"], key)
        );
        let deleted = if removed > 0 {
            self.delete(&condition)?
        } else {
            0
        };
        let report = if added > 0 {
            self.upsert(key)?
        } else {
            TableReport::default()
        };
        // Otherwise a new key was there already. It can be that of another row, which the conversion has made equal.
        self.expect(report.inserted + removed == deleted + added)?;
        Ok(TableReport { deleted, ..report })
    }

    fn expect(&self, holds: bool) -> Result<(), LiveError> {
        holds
            .then_some(())
            .ok_or_else(|| LiveError::Edited(self.planned.name.clone()))
    }

    /// Loads rows into a temporary table, and returns their number.
    fn stage(
        &mut self,
        source: &mut Source<'_>,
        name: &'static str,
        rows: Rows,
    ) -> Result<u64, LiveError> {
        let shape = &self.planned.shape;
        let words = self.target.dialect.words();
        let items = list(shape.columns.iter().map(|column| {
            let formula = column
                .generated
                .as_ref()
                .map(|sql| format!("GENERATED ALWAYS AS ({sql}) {}", words.generated));
            format!(
                "{} {} {}",
                self.target.quote(&column.name),
                column.sql,
                formula.as_deref().unwrap_or("NULL")
            )
        }));
        let keys = schema::possible_keys(self.target, shape, self.record);
        let keys = Vec::from_iter(keys.into_iter().map(|key| self.target.columns("", key)));
        let into = TableName {
            namespace: words.temporary_namespace.map(str::to_owned),
            name: name.to_owned(),
        };
        let planned = self.planned;
        self.fill(name, &items, &keys, |target| {
            lines::load(target, source, planned, rows, into)
        })
    }

    fn fill(
        &mut self,
        name: &'static str,
        items: &str,
        keys: &[String],
        insert: impl FnOnce(&mut Target) -> Result<u64, LiveError>,
    ) -> Result<u64, LiveError> {
        let (create, after) = self.target.dialect.create_temporary(name, items, keys);
        self.target.execute(&create)?;
        self.temporary.push(name);
        let count = insert(self.target)?;
        for sql in after {
            self.target.execute(&sql)?;
        }
        Ok(count)
    }

    fn end(self, report: TableReport) -> Result<TableReport, LiveError> {
        for name in self.temporary {
            self.target.execute(&format!(
                "{}{name}",
                self.target.dialect.words().drop_temporary
            ))?;
        }
        Ok(report)
    }

    /// Returns columns that identify both the old rows and the new ones.
    fn choose_key(&mut self) -> Result<Option<&'a [String]>, LiveError> {
        let table = self.table.clone();
        for key in schema::possible_keys(self.target, &self.planned.shape, self.record) {
            if self.found.primary.columns == key
                || (self.is_key(&table, key)? && self.is_key(NEW, key)?)
            {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    fn is_key(&mut self, table: &str, key: &[String]) -> Result<bool, LiveError> {
        let nulls = Vec::from_iter(
            key.iter()
                .map(|name| format!("count({}) = 0", self.target.quote(name))),
        )
        .join(" OR ");
        let columns = self.target.columns("", key);
        Ok(!self.target.exists(&format!(
            "{table} GROUP BY {columns} HAVING count(*) > 1 OR {nulls}"
        ))?)
    }

    fn same_key(&self, [one, other]: [&str; 2], key: &[String]) -> String {
        let names = key.iter().map(|name| self.target.quote(name));
        Vec::from_iter(names.map(|name| format!("{one}.{name} = {other}.{name}"))).join(" AND ")
    }

    /// Returns the condition that `table`, with the first alias, lacks the key of the row with the second.
    fn lacks(&self, table: &str, aliases: [&str; 2], key: &[String]) -> String {
        format!(
            "NOT EXISTS (SELECT 1 FROM {table} AS {} WHERE {})",
            aliases[0],
            self.same_key(aliases, key)
        )
    }

    fn differs(&self, key: &[String]) -> String {
        format!(
            "{} AND {} <> {}",
            self.same_key(["t", "s"], key),
            self.fingerprint("t"),
            self.fingerprint("s")
        )
    }

    fn fingerprint(&self, alias: &str) -> String {
        self.target
            .dialect
            .fingerprint(alias, &self.planned.shape.columns)
    }

    /// Deletes rows, unless a row of the tenant refers to one of them.
    fn delete(&mut self, condition: &str) -> Result<u64, LiveError> {
        let table = &self.table;
        let mut objects = Vec::new();
        for reference in self.target.references(&self.found.name)? {
            let pairs = reference.columns.iter().map(|[own, other]| {
                format!(
                    "t.{} = c.{}",
                    self.target.quote(other),
                    self.target.quote(own)
                )
            });
            let pairs = Vec::from_iter(pairs).join(" AND ");
            if self.target.exists(&format!(
                "{table} AS t, {} AS c WHERE {pairs} AND {condition}",
                reference.child
            ))? {
                objects.push(reference.title());
            }
        }
        LiveError::unless_empty(objects, format!("delete rows of table {}", self.found.name))?;
        let delete = self.target.dialect.words().delete;
        Ok(self
            .target
            .execute(&format!("{delete} {table} AS t WHERE {condition}"))?)
    }

    fn insert(&mut self, columns: &[String], from: &str) -> Result<u64, LiveError> {
        let table = self.target.table(&self.found.name);
        let [names, values] = ["", "s."].map(|alias| self.target.columns(alias, columns));
        Ok(self.target.execute(&format!(
            "INSERT INTO {table} ({names}) SELECT {values} FROM {from}"
        ))?)
    }

    /// Updates the rows that differ, and inserts those that are missing.
    fn upsert(&mut self, key: &[String]) -> Result<TableReport, LiveError> {
        let names = self.planned.shape.names();
        let quoted = Vec::from_iter(names.iter().map(|name| self.target.quote(name)));
        let update = self
            .target
            .dialect
            .update([&self.table, NEW], &quoted, &self.differs(key));
        let updated = if !self.found.indexes.iter().any(|index| index.is_unique) {
            self.target.execute(&update)?
        } else if let Some(count) = self
            .target
            .dialect
            .attempt(&mut *self.target.session, &update)?
        {
            count
        } else {
            // Rows can swap their values in a unique index of the tenant, which the engines check after each row.
            let differs = self.differs(key);
            let values = list(self.stored_columns().iter().map(|name| {
                let alias = if names.contains(name) { "s" } else { "t" };
                format!("{alias}.{0} AS {0}", self.target.quote(name))
            }));
            let kept = format!(
                "SELECT {values} FROM {} AS t, {NEW} AS s WHERE {differs}",
                self.table
            );
            self.replace(
                &format!("EXISTS (SELECT 1 FROM {NEW} AS s WHERE {differs})"),
                &kept,
            )?[1]
        };
        let inserted = self.insert(
            &names,
            &format!(
                "{NEW} AS s WHERE {}",
                self.lacks(&self.table, ["t", "s"], key)
            ),
        )?;
        Ok(TableReport {
            inserted,
            updated,
            ..TableReport::default()
        })
    }

    /// Returns our columns and those of the tenant.
    fn stored_columns(&self) -> Vec<String> {
        let stored = self
            .found
            .columns
            .iter()
            .filter(|column| !column.is_generated);
        stored.map(|column| column.name.clone()).collect()
    }

    /// Replaces some rows by the result of a query that has run before. Returns the numbers of both.
    fn replace(&mut self, condition: &str, query: &str) -> Result<[u64; 2], LiveError> {
        self.target
            .execute(&format!("CREATE TEMPORARY TABLE {KEPT} AS {query}"))?;
        self.temporary.push(KEPT);
        Ok([
            self.delete(condition)?,
            self.insert(&self.stored_columns(), &format!("{KEPT} AS s"))?,
        ])
    }

    /// Fills [`BALANCE`] from the new rows and those of `old`, and returns its sums.
    fn balance(&mut self, old: &str) -> Result<TableReport, LiveError> {
        let row = self.fingerprint("s");
        let sql = format!(
            "INSERT INTO {BALANCE} (h, n) SELECT h, sum(n) FROM \
             (SELECT {row} AS h, 1 AS n FROM {NEW} AS s UNION ALL SELECT {row}, -1 FROM {old} AS s) AS b \
             GROUP BY h HAVING sum(n) <> 0"
        );
        let items = format!(
            "h {} PRIMARY KEY, n bigint",
            self.target.dialect.words().fingerprint_type
        );
        self.fill(BALANCE, &items, &[], |target| Ok(target.execute(&sql)?))?;
        let mut sum = |sign| {
            self.target.number(&format!(
                "SELECT coalesce(sum(abs(n)), 0) FROM {BALANCE} WHERE n {sign} 0"
            ))
        };
        Ok(TableReport {
            inserted: sum('>')?,
            deleted: sum('<')?,
            ..TableReport::default()
        })
    }

    /// Deletes and inserts as many copies of each row as [`BALANCE`] says. `filter` begins a condition for the rows to delete.
    fn settle(&mut self, report: TableReport, filter: &str) -> Result<TableReport, LiveError> {
        let row = self.fingerprint("t");
        // The number is at most 0 for the copies of a row that the balance asks for.
        let number = format!("{BALANCE}_number");
        let numbered = |columns: &str, table: &str, condition: &str| {
            format!(
                "(SELECT {columns}, row_number() OVER (PARTITION BY b.h) + 0.0 - abs(b.n) AS {number} \
                 FROM {table} AS t CROSS JOIN {BALANCE} AS b WHERE {condition} AND b.h = {row}) AS s WHERE {number}"
            )
        };
        if report.deleted > 0 {
            let is_surplus = format!("{filter}b.n < 0");
            let deleted = if let Some(id) = self.target.dialect.row_id(&self.found) {
                let rows = numbered(&format!("t.{id} AS id"), &self.table, &is_surplus);
                self.delete(&format!("t.{id} IN (SELECT s.id FROM {rows} <= 0)"))?
            } else {
                let rows = numbered(
                    &self.target.columns("t.", &self.stored_columns()),
                    &self.table,
                    &is_surplus,
                );
                let condition =
                    format!("{filter}{row} IN (SELECT b.h FROM {BALANCE} AS b WHERE b.n < 0)");
                let [deleted, kept] =
                    self.replace(&condition, &format!("SELECT * FROM {rows} > 0"))?;
                deleted.saturating_sub(kept)
            };
            self.expect(deleted == report.deleted)?;
        }
        if report.inserted > 0 {
            let names = self.planned.shape.names();
            let rows = numbered(&self.target.columns("t.", &names), NEW, "b.n > 0");
            let inserted = self.insert(&names, &format!("{rows} <= 0"))?;
            self.expect(inserted == report.inserted)?;
        }
        Ok(report)
    }
}
