//! Begins the transaction of an export, and locks the tables so that their definitions cannot change until it ends.
//!
//! The locks come before the snapshot: a table that is rewritten or truncated after a snapshot looks empty in it.

use std::collections::HashSet;

use crate::{
    fault::Fault,
    postgres::{
        client::{Client, Row},
        failure::{Failure, code},
        name::{TableName, oid_array},
        session::{self, Purpose},
    },
};

/// Number of tables to lock in one statement.
const BATCH: usize = 100;

/// Query for the user's relations. Excludes system schemas, temporary relations, and relations of extensions,
/// except configuration tables whose rows belong to the user.
pub(super) const RELATIONS: &str = "
    SELECT c.oid, n.nspname, c.relname, c.relkind::text, cfg.condition,
        c.relpersistence = 'u' AND pg_is_in_recovery() AS is_unreadable
    FROM pg_class c
    JOIN pg_namespace n ON n.oid = c.relnamespace
    LEFT JOIN (
        SELECT unnest(extconfig) AS oid, unnest(extcondition) AS condition FROM pg_extension
    ) cfg ON cfg.oid = c.oid
    WHERE c.relkind IN ('r', 'p', 'S', 'f')
        AND c.relpersistence <> 't'
        AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
        AND (cfg.oid IS NOT NULL OR NOT EXISTS (
            SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid
                AND d.refclassid = 'pg_extension'::regclass AND d.deptype = 'e'))
    ORDER BY n.nspname COLLATE \"C\", c.relname COLLATE \"C\"";

/// Row of [`RELATIONS`].
pub(super) struct Relation {
    pub(super) oid: u32,
    pub(super) name: TableName,
    pub(super) kind: String,
    /// For a table of an extension: the `WHERE …` condition for the user's rows, which can be empty.
    pub(super) condition: Option<String>,
    /// True for an unlogged relation on a standby.
    pub(super) is_unreadable: bool,
}

/// Begins the transaction, and returns the relations in its snapshot. Returns `None` if another session has replaced one of them
/// before it was locked. Like `pg_dump`, this waits as long as another session holds a lock.
pub(super) fn begin(client: &mut Client) -> Result<Option<Vec<Relation>>, Failure> {
    session::begin(client, Purpose::Export)?;
    check_privileges(client)?;
    let earlier = relations(client)?;
    client.execute("ROLLBACK")?;
    session::begin(client, Purpose::Export)?;
    let locked = lock(client, earlier.iter().filter(|r| r.is_table()).collect())?;
    let now = relations(client)?;
    let is_late = |r: &&Relation| r.is_table() && !locked.contains(&(r.oid, &r.name));
    let late: Vec<&Relation> = now.iter().filter(is_late).collect();
    let oids = oid_array(late.iter().map(|relation| relation.oid));
    lock(client, late)?;
    // The functions see the present, and the tables see the snapshot.
    let is_replaced: bool = client.value(&format!(
        "SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
         WHERE c.oid = ANY({oids}) AND (coalesce(pg_relation_filenode(c.oid), 0) <> relfilenode
            OR to_regclass(format('%I.%I', nspname, relname)) IS DISTINCT FROM c.oid))"
    ))?;
    Ok((!is_replaced).then_some(now))
}

/// Returns true if a change of the schema by another session can explain an error, so that another attempt may succeed.
pub(super) fn may_be_race(failure: &Failure) -> bool {
    let of_objects = [code::UNDEFINED_OBJECT, code::UNDEFINED_FUNCTION];
    failure.is_missing_table()
        || failure.is(&of_objects)
        || failure.is(&[code::DEADLOCK, code::INTERNAL_ERROR])
}

impl Relation {
    fn is_table(&self) -> bool {
        self.kind == "r" || self.kind == "p"
    }
}

fn relations(client: &mut Client) -> Result<Vec<Relation>, Failure> {
    let relation = |row: &Row| {
        Ok(Relation {
            oid: row.get(0)?,
            name: TableName::at(row, 1)?,
            kind: row.get(3)?,
            condition: row.get(4)?,
            is_unreadable: row.get(5)?,
        })
    };
    client.query(RELATIONS)?.iter().map(relation).collect()
}

/// Returns an error for the first table that the role cannot read. Errors of COPY and LOCK would not contain
/// its schema.
fn check_privileges(client: &mut Client) -> Result<(), Failure> {
    let sql = format!(
        "SELECT nspname, relname FROM ({RELATIONS}) r
         WHERE CASE relkind WHEN 'S' THEN NOT has_sequence_privilege(oid, 'SELECT')
                            WHEN 'f' THEN false
                            ELSE NOT has_table_privilege(oid, 'SELECT') END LIMIT 1"
    );
    match client.query(&sql)?.first() {
        None => Ok(()),
        Some(row) => Err(Failure::new(
            format!("permission denied for {}", TableName::at(row, 0)?),
            "grant SELECT on it to the role, or export as its owner",
        )
        .with_fault(Fault::PermissionDenied)),
    }
}

/// Locks the tables that still exist, and returns them.
fn lock<'a>(
    client: &mut Client,
    tables: Vec<&'a Relation>,
) -> Result<HashSet<(u32, &'a TableName)>, Failure> {
    let mut locked = HashSet::new();
    let mut batches: Vec<&[&Relation]> = tables.chunks(BATCH).rev().collect();
    while let Some(batch) = batches.pop() {
        let names = batch.iter().map(|r| format!("ONLY {}", r.name.quoted()));
        let names = names.collect::<Vec<_>>().join(", ");
        match client.attempt(&format!("LOCK TABLE {names} IN ACCESS SHARE MODE"))? {
            Ok(()) => locked.extend(batch.iter().map(|r| (r.oid, &r.name))),
            Err(failure) if !failure.is_missing_table() => return Err(failure),
            Err(_) if batch.len() > 1 => batches.extend(batch.chunks(1).rev()),
            Err(_) => {}
        }
    }
    Ok(locked)
}
