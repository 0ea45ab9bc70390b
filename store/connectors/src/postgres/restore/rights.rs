//! Checks the rights of the importing role: too many for untrusted SQL, or too few for the import.

use snapshot::target::TargetError;

use super::{Plan, existing, failed};
use crate::{
    fault::Fault,
    postgres::{
        client::Client,
        failure::Failure,
        name::{TableName, literal},
    },
};

/// Roles whose members can run programs on the server, directly or by reading and writing its files.
const POWERFUL_ROLES: [&str; 3] = [
    "pg_execute_server_program",
    "pg_write_server_files",
    "pg_read_server_files",
];

/// First server version in which a role with `CREATEROLE` cannot join the powerful roles.
const CREATEROLE_BOUNDED_SINCE: i32 = 160_000;

/// Refuses a role whose rights would let SQL reach beyond the database.
///
/// All memberships of the session's role count, inherited or not, because SQL of a snapshot can run `SET
/// ROLE` and `RESET ROLE`.
pub(super) fn refuse_powerful_role(client: &mut Client) -> Result<(), TargetError> {
    let powerful = POWERFUL_ROLES.map(literal).join(", ");
    let rows = client.query(&format!(
        "SELECT session_user::text, CASE
            WHEN rolsuper THEN 'a superuser'
            WHEN rolname IN ({powerful}) THEN rolname::text
            ELSE 'CREATEROLE' END
         FROM pg_roles
         WHERE pg_has_role(session_user, oid, 'MEMBER') AND (rolsuper OR rolname IN ({powerful})
            OR rolcreaterole AND current_setting('server_version_num')::int < {CREATEROLE_BOUNDED_SINCE})
         ORDER BY rolsuper DESC, rolname LIMIT 1"
    ));
    let found = rows.and_then(|rows| {
        rows.first()
            .map(|row| Ok((row.get(0)?, row.get(1)?)))
            .transpose()
    });
    match found.map_err(failed("cannot read the rights of the role"))? {
        None => Ok(()),
        Some((role, rights)) => Err(TargetError::PowerfulRole { role, rights }),
    }
}

/// Checks that the role can create a table. `is_replaced` is true if the schemas are dropped and created
/// again.
pub(super) fn check_create(
    client: &mut Client,
    table: &TableName,
    is_replaced: bool,
) -> Result<(), TargetError> {
    let may = client.value(&format!(
        "SELECT coalesce((SELECT has_schema_privilege(oid, 'CREATE') OR {is_replaced} AND may
            FROM pg_namespace WHERE nspname = {}), may)
         FROM has_database_privilege(current_database(), 'CREATE') may",
        literal(&table.schema)
    ));
    let hint = "connect as the owner of the database, or GRANT CREATE to the role";
    refuse_unless(may, || format!("cannot create table {table}"), hint)
}

/// Checks that the role can insert into an existing table, and truncate it if its rows are replaced.
pub(super) fn check_write(
    client: &mut Client,
    table: &TableName,
    plan: Plan,
) -> Result<(), TargetError> {
    let may = client.optional(&format!(
        "SELECT has_any_column_privilege(oid, 'INSERT') AND (has_table_privilege(oid, 'TRUNCATE') OR NOT {})
         FROM pg_class WHERE oid = {}",
        plan == Plan::Refill,
        existing::id(table)
    ));
    // Other checks report a missing table.
    let may = may.map(|may| may.unwrap_or(true));
    let hint = "connect as the owner of the table, or GRANT the missing privilege to the role";
    refuse_unless(may, || format!("cannot write to table {table}"), hint)
}

fn refuse_unless(
    may: Result<bool, Failure>,
    what: impl Fn() -> String,
    hint: &str,
) -> Result<(), TargetError> {
    if may.map_err(failed(what()))? {
        return Ok(());
    }
    let refusal =
        Failure::new("the role lacks the privilege", hint).with_fault(Fault::PermissionDenied);
    Err(failed(what())(refusal))
}
