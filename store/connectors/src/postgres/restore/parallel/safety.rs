//! Finds out which work has the same result on several connections as in one transaction.

use crate::postgres::{
    client::Client,
    failure::Failure,
    name::TableName,
    restore::{
        emptying::{self, KEPT_EXTENSIONS},
        objects::{IN_SCHEMA, USER_SCHEMA},
        setup::Setup,
        staging::GLOBAL_OBJECTS,
    },
};

/// Query for the tables that can be loaded under any name and in any order, with their numbers of columns.
///
/// An object is `bound` if it can look up a name: a function of the user, a type such as `regclass`, and all that uses one of these.
/// The types of the listed extensions are known to need nothing but their values.
const INDEPENDENT_TABLES: &str = "
    WITH RECURSIVE names AS (
        SELECT oid FROM pg_type WHERE oid < 16384 AND typname ~ '^_?reg'
    ), uses (class, id, used_class, used_id) AS MATERIALIZED (
        SELECT classid, objid, refclassid, refobjid FROM pg_depend WHERE objid >= 16384
        UNION ALL SELECT 'pg_class'::regclass, conrelid, tableoid, oid FROM pg_constraint WHERE conrelid >= 16384
        UNION ALL SELECT 'pg_type'::regclass, contypid, tableoid, oid FROM pg_constraint WHERE contypid >= 16384
        UNION ALL SELECT 'pg_type'::regclass, reltype, tableoid, oid FROM pg_class WHERE reltype >= 16384
        UNION ALL SELECT 'pg_class'::regclass, adrelid, d.tableoid, d.oid FROM pg_attrdef d
            JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE attgenerated <> ''
    ), bound (class, id) AS (
        SELECT tableoid, oid FROM pg_proc WHERE oid >= 16384 AND oid NOT IN (
            SELECT p.oid FROM pg_extension x JOIN pg_depend ON refclassid = x.tableoid AND refobjid = x.oid AND deptype = 'e'
            JOIN pg_proc p ON p.tableoid = classid AND p.oid = objid JOIN pg_language l ON l.oid = prolang
            WHERE extname IN ('citext', 'cube', 'hstore', 'isn', 'ltree', 'vector') AND lanname IN ('c', 'internal'))
        UNION SELECT 'pg_class'::regclass, attrelid FROM pg_attribute WHERE atttypid IN (TABLE names)
        UNION SELECT tableoid, oid FROM pg_type WHERE typbasetype IN (TABLE names)
        UNION SELECT u.class, u.id FROM bound b JOIN uses u ON used_class = b.class AND used_id = b.id
    )
    SELECT nspname, relname,
        (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '')
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE c.oid >= 16384 AND relkind = 'r' AND NOT (relhasindex OR relhastriggers OR relrowsecurity) AND c.oid NOT IN (
        SELECT id FROM bound WHERE class = 'pg_class'::regclass
        UNION SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')";

/// Returns the reason why an import must not share its work, if there is one.
pub(super) fn obstacle(leader: &mut Client, setup: &Setup) -> Result<Option<String>, Failure> {
    if setup.options.keeps_going {
        return Ok(Some("`--keep-going` tries one part at a time".into()));
    }
    // A pooler can let a worker wait for the connection of the leader.
    if leader.is_pooled()? {
        return Ok(Some("the connection goes through a pooler".into()));
    }
    let (replaces, is_fixed) = (setup.replaces_all(), emptying::is_fixed(KEPT_EXTENSIONS));
    leader.value(&format!(
        "SELECT CASE
            WHEN EXISTS (SELECT FROM pg_publication) OR EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database())
                THEN 'logical replication would see the tables under other names'
            WHEN EXISTS (SELECT FROM pg_event_trigger WHERE evtenabled <> 'D') THEN 'the target has event triggers'
            WHEN EXISTS (SELECT FROM pg_default_acl WHERE defaclobjtype = 'n') THEN 'the target has default privileges on schemas'
            WHEN NOT {replaces} THEN NULL
            WHEN EXISTS ({GLOBAL_OBJECTS} AND id NOT IN ({KEPT_EXTENSIONS}))
                THEN '`--replace` must first drop extensions or other objects that cannot exist twice'
            WHEN EXISTS (SELECT FROM pg_depend d
                    WHERE d.refobjid IN (SELECT oid FROM pg_namespace n WHERE {USER_SCHEMA} AND {is_fixed}) AND {IN_SCHEMA})
                THEN '`--replace` must first empty a schema that the role cannot drop' END"
    ))
}

/// Returns a role that needs no privilege to use the staging schemas, although row-level security applies to it.
pub(in crate::postgres::restore) fn role_of_all_data(
    leader: &mut Client,
) -> Result<Option<String>, Failure> {
    leader.optional(
        "SELECT r.rolname FROM pg_roles r, pg_roles everything
         WHERE everything.rolname IN ('pg_read_all_data', 'pg_write_all_data') AND pg_has_role(r.oid, everything.oid, 'MEMBER')
            AND r.rolcanlogin AND NOT (r.rolsuper OR r.rolbypassrls OR pg_has_role(r.oid, current_user, 'MEMBER'))
            AND has_database_privilege(r.oid, current_database(), 'CONNECT')
         ORDER BY 1 LIMIT 1",
    )
}

/// Returns false if a load balancer has sent two connections to different servers.
pub(super) fn is_same_server(leader: &mut Client, worker: &mut Client) -> Result<bool, Failure> {
    let sql = "SELECT extract(epoch FROM pg_catalog.pg_postmaster_start_time())";
    Ok(leader.value::<String>(sql)? == worker.value::<String>(sql)?)
}

/// Returns the rows of [`INDEPENDENT_TABLES`].
pub(super) fn independent_tables(leader: &mut Client) -> Result<Vec<(TableName, usize)>, Failure> {
    let rows = leader.query(INDEPENDENT_TABLES)?;
    rows.iter()
        .map(|row| Ok((TableName::at(row, 0)?, row.get(2)?)))
        .collect()
}
