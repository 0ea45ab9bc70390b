//! Drops the user's objects for `--replace`. Extensions and schemas of an administrator stay: the role could not create them again.

use snapshot::target::TargetError;

use super::{
    failed,
    objects::{self, USER_SCHEMA},
};
use crate::postgres::{client::Client, failure::Failure};

/// Query for the extensions that the role cannot drop, and those that they need.
pub(super) const KEPT_EXTENSIONS: &str = "
    SELECT oid FROM pg_extension WHERE extname = 'plpgsql' OR NOT pg_has_role(extowner, 'USAGE')
    UNION SELECT refobjid FROM pg_depend JOIN pg_extension x ON x.tableoid = classid AND x.oid = objid
    WHERE refclassid = classid AND NOT pg_has_role(extowner, 'USAGE')";

/// Queries for statements that drop objects outside of schemas, and whether the role may run each.
pub(super) const EVENT_TRIGGERS: &str = "
    SELECT 'DROP EVENT TRIGGER ' || quote_ident(evtname), pg_has_role(evtowner, 'USAGE') FROM pg_event_trigger e
    WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = e.tableoid AND objid = e.oid AND deptype = 'e')";
pub(super) const LARGE_OBJECTS: &str = "SELECT 'SELECT lo_unlink(' || oid || ')', pg_has_role(lomowner, 'USAGE') FROM pg_largeobject_metadata";
const FOREIGN: &str = "
    SELECT format('DROP %s IF EXISTS %I CASCADE', kind, name), pg_has_role(owner, 'USAGE') FROM (
        SELECT tableoid, oid, 'SERVER', srvname, srvowner FROM pg_foreign_server
        UNION ALL SELECT tableoid, oid, 'FOREIGN DATA WRAPPER', fdwname, fdwowner FROM pg_foreign_data_wrapper
    ) f (class, id, kind, name, owner)
    WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = id AND deptype = 'e')";

/// Returns the condition for the schemas `n` that must stay: the role does not own them, or they have a part of one of the
/// extensions in the query `kept`.
pub(super) fn is_fixed(kept: &str) -> String {
    format!(
        "(NOT pg_has_role(n.nspowner, 'USAGE') OR n.oid IN (
            SELECT extnamespace FROM pg_extension WHERE oid IN ({kept})
            UNION SELECT CASE m.classid WHEN 'pg_namespace'::regclass THEN m.objid ELSE (SELECT s.refobjid FROM pg_depend s
                WHERE s.classid = m.classid AND s.objid = m.objid AND s.refclassid = 'pg_namespace'::regclass LIMIT 1) END
            FROM pg_depend m WHERE m.refclassid = 'pg_extension'::regclass AND m.deptype = 'e' AND m.refobjid IN ({kept})
        ) IS TRUE)"
    )
}

/// Returns the statements that drop all user objects, each with true if the role may run it.
fn drops(client: &mut Client) -> Result<Vec<(String, bool)>, Failure> {
    let is_fixed = is_fixed(KEPT_EXTENSIONS);
    let of_fixed = objects::drops(&format!(
        "SELECT oid FROM pg_namespace n WHERE {USER_SCHEMA} AND {is_fixed}"
    ));
    let rows = client.query(&format!(
        "{EVENT_TRIGGERS}; {of_fixed};
         SELECT format('DROP EXTENSION IF EXISTS %I CASCADE', extname), true FROM pg_extension
         WHERE oid NOT IN ({KEPT_EXTENSIONS});
         SELECT format('DROP SCHEMA IF EXISTS %I CASCADE', nspname), true FROM pg_namespace n
         WHERE {USER_SCHEMA} AND NOT {is_fixed};
         {FOREIGN}; {LARGE_OBJECTS}"
    ))?;
    rows.iter()
        .map(|row| Ok((row.get(0)?, row.get(1)?)))
        .collect()
}

/// Checks that the role may drop all user objects.
pub(super) fn check(client: &mut Client) -> Result<(), TargetError> {
    let drops = drops(client).map_err(failed("cannot list the contents of the target"))?;
    match drops.iter().find(|(_, may)| !may) {
        None => Ok(()),
        Some((statement, _)) => Err(failed("cannot empty the target")(Failure::new(
            format!("the role may not run {statement}"),
            "connect as the owner of all objects in the database",
        ))),
    }
}

/// Drops all user objects. The schema `public` is then empty, and has its previous owner and the privileges of PUBLIC.
pub(super) fn drop_all(client: &mut Client) -> Result<(), Failure> {
    let public = objects::schema_properties(client, "public", false)?;
    for (statement, _) in drops(client)? {
        client.execute(&statement)?;
    }
    match public.is_empty() || client.value("SELECT to_regnamespace('public') IS NOT NULL")? {
        true => Ok(()),
        false => client.execute(&format!("CREATE SCHEMA public; {public}")),
    }
}

/// Returns about as many locks as dropping all user objects takes.
pub(super) fn locks(client: &mut Client) -> Result<u64, Failure> {
    client.value("SELECT count(*) FROM (SELECT DISTINCT classid, objid FROM pg_depend WHERE objid >= 16384) objects")
}
