//! Describes the state that a transaction sees: its server, its schema, and the transactions before it.

use crate::postgres::{client::Client, failure::Failure};

/// Catalogs that a schema is made of, each with a condition that leaves out temporary objects.
const CATALOGS: &[(&str, &str)] = &[
    ("pg_namespace", "oid IN (TABLE spaces)"),
    (
        "pg_class",
        "oid IN (TABLE relations) AND relkind NOT IN ('m', 'i')",
    ),
    (
        "pg_attribute",
        "attrelid IN (TABLE relations) AND attnum > 0",
    ),
    ("pg_attrdef", "adrelid IN (TABLE relations)"),
    ("pg_index", "indrelid IN (TABLE relations)"),
    ("pg_inherits", "inhrelid IN (TABLE relations)"),
    ("pg_rewrite", "ev_class IN (TABLE relations)"),
    ("pg_sequence", "seqrelid IN (TABLE relations)"),
    ("pg_trigger", "tgrelid IN (TABLE relations)"),
    (
        "pg_depend",
        "deptype IN ('e', 'x') OR (classid = 'pg_class'::regclass AND objid IN (TABLE relations))",
    ),
    ("pg_constraint", "connamespace IN (TABLE spaces)"),
    ("pg_proc", "pronamespace IN (TABLE spaces)"),
    ("pg_type", "typnamespace IN (TABLE spaces)"),
];
/// Further catalogs, of which all rows count.
const WHOLE_CATALOGS: &[&str] = &[
    "pg_aggregate",
    "pg_am",
    "pg_amop",
    "pg_amproc",
    "pg_cast",
    "pg_collation",
    "pg_conversion",
    "pg_description",
    "pg_enum",
    "pg_event_trigger",
    "pg_extension",
    "pg_foreign_data_wrapper",
    "pg_foreign_server",
    "pg_foreign_table",
    "pg_language",
    "pg_opclass",
    "pg_operator",
    "pg_opfamily",
    "pg_policy",
    "pg_publication",
    "pg_seclabel",
    "pg_statistic_ext",
    "pg_transform",
    "pg_ts_config",
    "pg_ts_config_map",
    "pg_ts_dict",
    "pg_ts_parser",
    "pg_ts_template",
];

/// Snapshot of a transaction.
pub(super) struct Snapshot {
    /// Position in the WAL that is behind the commit of each visible transaction.
    pub(super) lsn: String,
    /// Id from which on no transaction is visible.
    xmax: u32,
    running: Vec<u32>,
}

impl Snapshot {
    pub(super) fn read(client: &mut Client) -> Result<Self, Failure> {
        Ok(Self {
            xmax: client.value("SELECT pg_snapshot_xmax(pg_current_snapshot())::xid")?,
            running: client.values("SELECT pg_snapshot_xip(pg_current_snapshot())::xid")?,
            lsn: client.value("SELECT pg_current_wal_insert_lsn()")?,
        })
    }

    /// Returns true if the rows of a committed transaction are visible. Ids wrap around.
    pub(super) fn sees(&self, xid: u32) -> bool {
        xid.wrapping_sub(self.xmax) > u32::MAX / 2 && !self.running.contains(&xid)
    }
}

pub(in crate::postgres::source) fn basis(client: &mut Client) -> Result<String, Failure> {
    Ok(format!("{} {}", instance(client)?, catalog_sum(client)?))
}

/// Returns a text that differs for another server or database, and after a restart.
pub(super) fn instance(client: &mut Client) -> Result<String, Failure> {
    client.value(
        "SELECT concat_ws(' ', oid, pg_postmaster_start_time(), pg_is_in_recovery())
         FROM pg_database WHERE datname = current_database()",
    )
}

/// Returns a sum that changes with the schema, and when a table is truncated or rewritten. `VACUUM`, `ANALYZE`, temporary tables
/// and refreshed views do not change it.
pub(super) fn catalog_sum(client: &mut Client) -> Result<String, Failure> {
    let whole = WHOLE_CATALOGS.iter().map(|&name| (name, "true"));
    let versions = CATALOGS.iter().copied().chain(whole).map(|(name, condition)| {
        format!("SELECT hashtidextended(ctid, xmin::text::int8 * 65536 + tableoid::int8) FROM {name} WHERE {condition}")
    });
    client.value(&format!(
        "WITH spaces AS (SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'),
            relations AS (SELECT oid FROM pg_class WHERE relnamespace IN (TABLE spaces))
         SELECT sum(hash) FROM (
            SELECT hashtextextended((oid, relname, relnamespace, reloptions, relispopulated)::text, 0) AS hash
            FROM pg_class WHERE oid IN (TABLE relations)
            UNION ALL SELECT hashtextextended(polroles::regrole[]::text, 0) FROM pg_policy
            UNION ALL SELECT hashtextextended(m::text, 0) FROM pg_user_mappings m
            UNION ALL SELECT 1 WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
            UNION ALL SELECT 2 WHERE EXISTS (SELECT FROM pg_subscription_rel)
            UNION ALL {}) hashes",
        Vec::from_iter(versions).join(" UNION ALL ")
    ))
}
