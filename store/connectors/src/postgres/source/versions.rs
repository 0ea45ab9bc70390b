//! Derives the version of a row from its place in the table's file, and from the transaction that wrote it.

use std::{collections::HashMap, ops::ControlFlow};

use snapshot::source::SourceError;
use tables::database::{VersionScan, VersionVisitor, parse_version};

use super::{database::PostgresDatabase, error::failed};
use crate::postgres::{client::Client, failure::Failure, name::quote};

/// First version that can hash the place of a row.
const VERSION_MIN: u32 = 12;
/// Types whose equal values have the same text, under the default collation.
const EXACT_TYPES: [&str; 6] = [
    "smallint",
    "integer",
    "bigint",
    "uuid",
    "text",
    "character varying",
];
/// Number for the transaction that wrote a row. A cast through text takes twice as long. A reserved `xmin` has no real age.
const WRITER: &str =
    "coalesce(((SELECT age('3'::xid)::int8) - nullif(age(xmin), 2147483647)) & 4294967295, -1)";

/// Hashes for each table all that can change a row but keep its place and its transaction:
/// - a rewrite, and a column or a part of a composite type that is dropped and added again;
/// - a failover, a restore or a crash, after which transactions can get the same numbers again. A crash resets the statistics.
///
/// Other kinds of storage, and the distributed tables of Citus, promise nothing about these columns.
const SEEDS: &str = "SELECT c.oid, hashtextextended(concat_ws(' ', c.oid, pg_relation_filenode(c.oid), c.relnatts,
        (SELECT count(*) FROM pg_class t JOIN pg_attribute ON attrelid = t.oid WHERE t.relkind = 'c' AND attisdropped),
        pg_postmaster_start_time(), (SELECT stats_reset FROM pg_stat_get_archiver())) COLLATE \"C\", 0)
    FROM pg_class c JOIN pg_am a ON a.oid = c.relam
    WHERE c.relkind = 'r' AND a.amname = 'heap' AND has_table_privilege(c.oid, 'SELECT')
        AND NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'citus')";

impl PostgresDatabase {
    /// Returns `None` for a table whose rows have no versions.
    pub(super) fn versions(
        &mut self,
        scan: VersionScan<'_>,
        visit: &mut VersionVisitor<'_>,
    ) -> Option<Result<(), SourceError>> {
        let unreadable = failed(format!(
            "cannot read table {}",
            self.tables[scan.table].name
        ));
        if self.seeds.is_none() {
            match read_seeds(&mut self.client) {
                Ok(seeds) => self.seeds = Some(seeds),
                Err(failure) => return Some(Err(unreadable(failure))),
            }
        }
        let sql = self.select_versions(scan)?;
        let mut is_malformed = false;
        let mut read = self.copy(&sql, false, &mut |line| {
            let tab = line.iter().position(|&byte| byte == b'\t');
            if let Some(tab) = tab
                && let Some(version) = parse_version(&line[..tab])
            {
                return visit(&line[tab + 1..], version);
            }
            is_malformed = true;
            ControlFlow::Break(())
        });
        if is_malformed {
            read = Err(Failure::new(
                "the version of a row is no number",
                "check that the server is PostgreSQL",
            ));
        }
        Some(read.map_err(unreadable))
    }

    fn select_versions(&self, scan: VersionScan<'_>) -> Option<String> {
        let table = &self.tables[scan.table];
        let seed = self.seeds.as_ref()?.get(&table.oid)?;
        if table.condition.is_some() || table.head.columns.is_empty() {
            return None;
        }
        let is_exact = |&column: &usize| {
            let column = &table.columns[column];
            let name = column.native_type.split('(').next().unwrap_or_default();
            column.collation.is_none() && EXACT_TYPES.contains(&name)
        };
        let mut version = format!("hashtidextended(ctid, {WRITER} # '{seed}'::int8)");
        let mut groups = String::new();
        if scan.may_merge && scan.columns.iter().all(is_exact) {
            let names = scan
                .columns
                .iter()
                .map(|&column| quote(&table.head.columns[column]));
            version = format!("sum({version})");
            groups = format!(
                "GROUP BY ({}) HAVING count(*) > 0",
                Vec::from_iter(names).join(", ")
            );
        }
        Some(format!(
            "SET LOCAL jit = off; COPY (SELECT {version}, {} FROM ONLY {} {groups}) TO STDOUT",
            self.values(scan.rows()),
            table.name.quoted()
        ))
    }
}

/// Returns the seed of each table whose rows have versions, by its oid.
fn read_seeds(client: &mut Client) -> Result<HashMap<u32, i64>, Failure> {
    if client.major_version() < VERSION_MIN {
        return Ok(HashMap::new());
    }
    let rows = client.query(SEEDS)?;
    rows.iter()
        .map(|row| Ok((row.get(0)?, row.get(1)?)))
        .collect()
}
