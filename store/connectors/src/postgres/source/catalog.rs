//! Catalog of the source database: tables, sequences, and warnings about everything that is not exported.

use std::{collections::BTreeMap, fmt::Write as _};

use protocol::manifest::{SourceWarning, WarningKind};

use super::{
    locks::{RELATIONS, Relation},
    schema,
    tables::Table,
};
use crate::{
    load::order,
    postgres::{
        STAGING_PREFIX,
        client::Client,
        failure::Failure,
        name::{CopyHead, TableName, literal, oid_array, quote},
        session::{self, Purpose},
    },
};

/// Number of sequences to read in one statement.
const BATCH: usize = 100;
/// Extensions that keep tables in their own way, each with its name for people.
const UNTESTED_EXTENSIONS: [(&str, &str); 2] = [("timescaledb", "TimescaleDB"), ("citus", "Citus")];

/// Contents of the database, as of the snapshot of the export.
pub(super) struct Catalog {
    /// Tables with their own rows, sorted by name. Those of extensions follow their foreign keys.
    pub(super) tables: Vec<Table>,
    /// Statements that restore the values of the sequences.
    pub(super) sequences: String,
    /// Statements that create the missing roles that policies and user mappings refer to.
    pub(super) roles: String,
    /// Warnings about contents that are not exported.
    pub(super) warnings: Vec<SourceWarning>,
}

impl Catalog {
    pub(super) fn read(client: &mut Client, relations: &[Relation]) -> Result<Self, Failure> {
        let named = |kind: &'static str| relations.iter().filter(move |r| r.kind == kind);
        let oids = oid_array(named("r").map(|r| r.oid));
        let mut columns = schema::columns(client, &oids)?;
        let mut keys = schema::keys(client, &oids)?;
        let mut sizes = sizes(client, &oids)?;
        let mut roots = unsafe_hash_roots(client)?;
        let table = |relation: &Relation| {
            let columns = columns.remove(&relation.oid).unwrap_or_default();
            Table {
                oid: relation.oid,
                position: 0,
                size_bytes: sizes.remove(&relation.oid).unwrap_or_default(),
                head: CopyHead {
                    table: roots
                        .remove(&relation.oid)
                        .unwrap_or_else(|| relation.name.clone()),
                    columns: (columns.iter().filter(|c| c.generated.is_none()))
                        .map(|c| c.name.clone())
                        .collect(),
                },
                name: relation.name.clone(),
                columns,
                keys: keys.remove(&relation.oid).unwrap_or_default(),
                condition: relation.condition.clone(),
                is_unreadable: relation.is_unreadable,
            }
        };
        let sequences: Vec<&TableName> = named("S")
            .filter(|r| !r.is_unreadable)
            .map(|r| &r.name)
            .collect();
        Ok(Self {
            tables: in_load_order(named("r").map(table).collect()),
            sequences: sequence_values(client, &sequences)?,
            roles: roles(client)?,
            warnings: warnings(client, relations)?,
        })
    }

    /// Removes the tables that a standby cannot read, with a warning for each.
    pub(super) fn leave_out_unreadable(&mut self) {
        let unreadable = self.tables.extract_if(.., |table| table.is_unreadable);
        self.warnings.extend(unreadable.map(|Table { name, .. }| {
            WarningKind::MissingRows.with(format!(
                "rows of unlogged table {name} were left out, because a standby does not have them"
            ))
        }));
    }
}

/// Puts the tables of extensions after those that they refer to. Unlike others, they have their foreign keys before their rows.
fn in_load_order(tables: Vec<Table>) -> Vec<Table> {
    let of_extensions = tables
        .iter()
        .zip(0..)
        .filter(|(t, _)| t.condition.is_some());
    let positions: BTreeMap<String, usize> = of_extensions
        .map(|(t, i)| (t.name.to_string(), i))
        .collect();
    let parents = |table: &Table| {
        let keys = table
            .keys
            .foreign
            .iter()
            .filter(|_| table.condition.is_some());
        keys.filter_map(|key| positions.get(&key.table).copied())
            .collect()
    };
    let order = order::parents_first(&tables.iter().map(parents).collect::<Vec<_>>());
    let mut tables: Vec<Option<Table>> = tables.into_iter().map(Some).collect();
    order.into_iter().filter_map(|i| tables[i].take()).collect()
}

/// Returns the approximate size of all tables in bytes, or `None` if it is unknown or a table is locked.
pub(super) fn size_bytes(client: &mut Client) -> Option<u64> {
    session::begin(client, Purpose::Export).ok()?;
    let size = client.value(&format!(
        "SET LOCAL lock_timeout = '1s'; SELECT sum(pg_table_size(oid)) FROM ({RELATIONS}) r WHERE relkind = 'r'"
    ));
    client.execute("ROLLBACK").ok()?;
    size.ok()?
}

fn sizes(client: &mut Client, oids: &str) -> Result<BTreeMap<u32, u64>, Failure> {
    let sql = format!("SELECT oid, coalesce(pg_table_size(oid), 0) FROM unnest({oids}) oid");
    let rows = client.query(&sql)?;
    rows.iter()
        .map(|row| Ok((row.get(0)?, row.get(1)?)))
        .collect()
}

/// Returns the leaves of hash partitions over enums, with their roots. The hash of an enum value differs
/// between databases, so the import must insert these rows through the root.
fn unsafe_hash_roots(client: &mut Client) -> Result<BTreeMap<u32, TableName>, Failure> {
    let sql = "
        WITH RECURSIVE tree AS (
            SELECT c.oid AS root, c.oid, n.nspname, c.relname FROM pg_class c
            JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE c.relkind = 'p' AND NOT c.relispartition
            UNION ALL
            SELECT tree.root, i.inhrelid, tree.nspname, tree.relname FROM tree
            JOIN pg_inherits i ON i.inhparent = tree.oid
        )
        SELECT oid, nspname, relname FROM tree WHERE root IN (
            SELECT tree.root FROM tree JOIN pg_partitioned_table p ON p.partrelid = tree.oid
            WHERE p.partstrat = 'h' AND EXISTS (
                SELECT FROM pg_opclass o WHERE o.oid = ANY(p.partclass) AND o.opcname = 'enum_ops'))";
    let rows = client.query(sql)?;
    rows.iter()
        .map(|row| Ok((row.get(0)?, TableName::at(row, 1)?)))
        .collect()
}

/// Returns statements that restore the current values of sequences. Sequences ignore snapshots, but their
/// values only increase.
fn sequence_values(client: &mut Client, sequences: &[&TableName]) -> Result<String, Failure> {
    let mut out = String::new();
    for batch in sequences.chunks(BATCH) {
        let select =
            |name: &&TableName| format!("SELECT last_value, is_called FROM {};", name.quoted());
        let selects: String = batch.iter().map(select).collect();
        // The rollback frees the locks, of which the server has a limited number.
        let rows = client.query(&format!("SAVEPOINT s; {selects} ROLLBACK TO s; RELEASE s"))?;
        for (name, row) in batch.iter().zip(&rows) {
            let (name, last, is_called) = (
                literal(&name.quoted()),
                row.get::<i64>(0)?,
                row.get::<bool>(1)?,
            );
            writeln!(
                out,
                "SELECT pg_catalog.setval({name}, {last}, {is_called});"
            )
            .expect("writing to a string");
        }
    }
    Ok(out)
}

fn roles(client: &mut Client) -> Result<String, Failure> {
    let sql = "
        SELECT rolname FROM pg_roles WHERE oid IN (
            SELECT unnest(polroles) FROM pg_policy UNION SELECT umuser FROM pg_user_mappings)
        AND rolname !~ '^pg_' ORDER BY rolname COLLATE \"C\"";
    let mut out = String::new();
    for role in client.values::<String>(sql)? {
        let body = format!(
            "BEGIN IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = {}) THEN CREATE ROLE {}; END IF; END",
            literal(&role),
            quote(&role)
        );
        writeln!(out, "DO {};", literal(&body)).expect("writing to a string");
    }
    Ok(out)
}

fn warnings(client: &mut Client, relations: &[Relation]) -> Result<Vec<SourceWarning>, Failure> {
    let foreign = relations.iter().filter(|r| r.kind == "f");
    let mut warnings: Vec<SourceWarning> = foreign
        .map(|r| {
            WarningKind::MissingRows.with(format!("rows of foreign table {} were left out", r.name))
        })
        .collect();
    let sql = "
        SELECT 'publication ' || pubname || ' was left out' FROM pg_publication
        UNION ALL
        SELECT 'subscriptions were left out' WHERE EXISTS (
            SELECT FROM pg_stat_subscription s JOIN pg_database d ON d.datname = current_database()
            WHERE s.subid IS NOT NULL)";
    let left_out: Vec<String> = client.values(sql)?;
    warnings.extend(
        left_out
            .into_iter()
            .map(|text| WarningKind::Other.with(text)),
    );
    if !(client.values::<String>("SELECT provider FROM pg_seclabel LIMIT 1")?).is_empty() {
        warnings.push(WarningKind::Access.with("security labels were left out"));
    }
    let staged: Vec<String> = client.values(&format!(
        "SELECT nspname FROM pg_namespace WHERE nspname ~ '^{STAGING_PREFIX}[0-9a-f]{{16}}$'
            AND obj_description(oid, 'pg_namespace') LIKE '%\"id\":' || oid || ',%' ORDER BY 1"
    ))?;
    warnings.extend(staged.iter().map(|name| {
        WarningKind::Other.with(format!(
            "an import into this database is running or was interrupted, so tables can be in the schemas {name}… instead of \
             their own; if it was interrupted, run it again"
        ))
    }));
    let installed: Vec<String> = client.values("SELECT extname FROM pg_extension")?;
    for (extension, name) in UNTESTED_EXTENSIONS {
        if installed.iter().any(|found| found == extension) {
            warnings.push(WarningKind::UntestedExtension.with(format!(
                "the database uses {name} (extension {extension}), with which restores are not tested: \
                 try one, and also keep a backup made with the tools of {name}"
            )));
        }
    }
    Ok(warnings)
}
