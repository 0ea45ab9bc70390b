//! Takes foreign keys, triggers, indexes and policies out of the way of a load, and puts them back in the same transaction.
//!
//! The owner of a table can do all of this, and other sessions never see it. An object stays if it would not come back exactly.

use std::collections::BTreeSet;

use super::with_partitions;
use crate::postgres::{
    client::{Client, Row},
    failure::{Failure, code},
    name::{literal, oid_array},
};

/// Size of rows in bytes from which building indexes afterwards saves time.
pub(crate) const LARGE_SIZE: u64 = 2 << 20;

/// Most keys that are dropped. Each takes about eight locks, and they may use half of the server's room for locks.
const DROPS_MAX: &str = "current_setting('max_locks_per_transaction')::int8 * current_setting('max_connections')::int8 / 16";

/// Condition for the triggers `t` of users that fire in the table `c`. Each partition has a copy of those for rows.
pub(super) const IS_ACTIVE: &str =
    "t.tgenabled IN ('O', 'A') AND (NOT t.tgisinternal OR t.tgconstraint = 0)
    AND (c.relkind <> 'p' OR t.tgtype & 1 = 0)";
/// Bits of `tgtype`.
const ON_INSERT: u8 = 4;
pub(super) const ON_DELETE: u8 = 8;
const ON_TRUNCATE: u8 = 32;

/// Statements that restore the schema.
#[derive(Default)]
pub(crate) struct Suspension {
    indexes: Vec<String>,
    keys: Vec<String>,
    settings: Vec<String>,
}

impl Suspension {
    /// Suspends the foreign keys from and to some tables, and the policies that hide rows from their owner.
    ///
    /// Adding a key again checks all rows with one join, which is much faster than a query for each row. Keys that must stay are deferred.
    pub(crate) fn keys(&mut self, client: &mut Client, tables: &[u32]) -> Result<(), Failure> {
        let start = format!(
            "WITH family (id) AS ({} UNION SELECT relid::oid FROM unnest({}) leaf, pg_partition_ancestors(leaf)),
             keys AS (SELECT * FROM pg_constraint WHERE contype = 'f' AND conparentid = 0
                AND (conrelid IN (TABLE family) OR confrelid IN (TABLE family)))",
            with_partitions(tables),
            oid_array(tables.iter().copied())
        );
        let policies = format!(
            "{start} SELECT format('ALTER TABLE %s NO FORCE ROW LEVEL SECURITY', oid::regclass),
                format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', oid::regclass)
             FROM pg_class WHERE relforcerowsecurity AND row_security_active(oid) AND pg_has_role(relowner, 'USAGE')
                AND oid IN (TABLE family UNION SELECT conrelid FROM keys UNION SELECT confrelid FROM keys) ORDER BY oid"
        );
        suspend(client, &policies, &mut self.settings)?;
        // The copies of a key in partitions would get other names. A key that is not valid must check only new rows.
        let dropped = format!(
            "{start} SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname),
                format('ALTER TABLE %1$s ADD CONSTRAINT %2$I %3$s; COMMENT ON CONSTRAINT %2$I ON %1$s IS %4$L',
                    conrelid::regclass, conname, pg_get_constraintdef(k.oid), obj_description(k.oid, 'pg_constraint'))
             FROM keys k JOIN pg_class c ON c.oid = conrelid JOIN pg_class p ON p.oid = confrelid
             WHERE convalidated AND c.relkind = 'r' AND p.relkind = 'r'
                AND pg_has_role(c.relowner, 'USAGE') AND has_table_privilege(p.oid, 'REFERENCES') AND has_schema_privilege(p.relnamespace, 'USAGE')
                AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgconstraint = k.oid AND tgenabled <> 'O')
             ORDER BY k.oid LIMIT {DROPS_MAX}"
        );
        suspend(client, &dropped, &mut self.keys)?;
        let deferred = format!(
            "{start} SELECT change || ' DEFERRABLE', change || ' NOT DEFERRABLE'
             FROM keys k JOIN pg_class c ON c.oid = conrelid, format('ALTER TABLE %s ALTER CONSTRAINT %I', conrelid::regclass, conname) change
             WHERE NOT condeferrable AND pg_has_role(c.relowner, 'USAGE') ORDER BY k.oid"
        );
        suspend(client, &deferred, &mut self.keys)?;
        client.execute("SET CONSTRAINTS ALL DEFERRED")
    }

    /// Turns off the triggers that emptying and filling some tables would fire. Returns their names.
    pub(crate) fn triggers(
        &mut self,
        client: &mut Client,
        tables: &[u32],
    ) -> Result<BTreeSet<String>, Failure> {
        let query = format!(
            "SELECT format('ALTER TABLE ONLY %s DISABLE TRIGGER %I', tgrelid::regclass, tgname),
                format('ALTER TABLE ONLY %s ENABLE %s TRIGGER %I', tgrelid::regclass, CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname), tgname
             FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
             WHERE tgrelid IN ({}) AND {IS_ACTIVE} AND tgtype & {} <> 0 AND pg_has_role(relowner, 'USAGE') ORDER BY t.oid",
            with_partitions(tables),
            ON_INSERT | ON_DELETE | ON_TRUNCATE
        );
        suspend(client, &query, &mut self.settings)?
            .iter()
            .map(|row| row.get(2))
            .collect()
    }

    /// Drops the indexes of a table that have only columns, and no properties beside their definition. `table` is in SQL.
    pub(crate) fn indexes(&mut self, client: &mut Client, table: &str) -> Result<(), Failure> {
        let query = format!(
            "SELECT CASE WHEN k.oid IS NULL THEN format('DROP INDEX %s', indexrelid::regclass)
                    ELSE format('ALTER TABLE %s DROP CONSTRAINT %I', indrelid::regclass, conname) END,
                pg_get_indexdef(indexrelid) || CASE WHEN k.oid IS NULL THEN '' ELSE format('; ALTER TABLE ONLY %s ADD CONSTRAINT %I %s USING INDEX %I',
                    indrelid::regclass, conname, CASE contype WHEN 'p' THEN 'PRIMARY KEY' ELSE 'UNIQUE' END, i.relname) END
             FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_am a ON a.oid = i.relam
                LEFT JOIN pg_constraint k ON conindid = indexrelid AND contype IN ('p', 'u')
             WHERE indrelid = {}::regclass AND i.relkind = 'i' AND NOT i.relispartition AND amname IN ('btree', 'gin')
                AND indisvalid AND indimmediate AND NOT (indisexclusion OR indisclustered OR indisreplident)
                AND indexprs IS NULL AND indpred IS NULL AND i.reltablespace = 0 AND current_setting('default_tablespace') = ''
                AND pg_has_role(i.relowner, 'USAGE') AND has_schema_privilege(i.relnamespace, 'CREATE')
                AND obj_description(i.oid, 'pg_class') IS NULL AND obj_description(k.oid, 'pg_constraint') IS NULL
                AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = i.tableoid AND objid = i.oid AND deptype = 'x')
                AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = indrelid)
                AND NOT EXISTS (SELECT FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
                    WHERE {IS_ACTIVE} AND tgtype & {ON_INSERT} <> 0 AND tgrelid = indrelid)
             ORDER BY i.oid",
            literal(table)
        );
        suspend(client, &query, &mut self.indexes).map(drop)
    }

    /// Restores the indexes and keys, which checks the rows. No deferred check may be pending.
    pub(crate) fn restore_constraints(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.indexes
            .drain(..)
            .chain(self.keys.drain(..))
            .try_for_each(|sql| client.execute(&sql))
    }

    /// Restores all that is still suspended.
    pub(crate) fn restore(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.restore_constraints(client)?;
        self.settings
            .drain(..)
            .try_for_each(|sql| client.execute(&sql))
    }
}

/// Returns the names of the triggers that new rows of some tables fire.
pub(crate) fn active_triggers(
    client: &mut Client,
    tables: &[u32],
) -> Result<BTreeSet<String>, Failure> {
    let names = client.values::<String>(&format!(
        "SELECT tgname FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
         WHERE tgrelid IN ({}) AND {IS_ACTIVE} AND tgtype & {ON_INSERT} <> 0",
        with_partitions(tables)
    ))?;
    Ok(names.into_iter().collect())
}

/// Runs a statement that the server may refuse. Returns false if it does, unless another session is the reason.
pub(super) fn attempt(client: &mut Client, sql: &str) -> Result<bool, Failure> {
    match client.attempt(sql)? {
        Err(failure) if failure.is(&[code::LOCK_NOT_AVAILABLE, code::DEADLOCK]) => Err(failure),
        done => Ok(done.is_ok()),
    }
}

/// Runs the first statement in each row of a query, and adds the second one to `undo`. Returns the rows for which the server
/// agrees: it refuses to drop an index that a key or a view needs.
fn suspend(client: &mut Client, query: &str, undo: &mut Vec<String>) -> Result<Vec<Row>, Failure> {
    let mut done = Vec::new();
    for row in client.query(query)? {
        if attempt(client, &row.get::<String>(0)?)? {
            undo.push(row.get(1)?);
            done.push(row);
        }
    }
    Ok(done)
}
