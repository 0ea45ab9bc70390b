//! Removes the `;` that MySQL stores at the end of a body unless its statement is the last one of a query.
//!
//! The `;` does not change what the code does, but `mysqldump` then writes a trigger that cannot be loaded.

use tables::sql::Cursor;

use super::session;
use crate::mysql::{
    client::Client, failure::Failure, lexer::rewrite, literal::quote, object::Object,
};

/// Kind and name of each such object, and the trigger that fires next.
const QUERIES: [&str; 3] = [
    "SELECT ROUTINE_TYPE, ROUTINE_NAME, '' FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_DEFINITION LIKE '%;'",
    "SELECT 'EVENT', EVENT_NAME, '' FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE() AND EVENT_DEFINITION LIKE '%;'",
    "SELECT 'TRIGGER', a.TRIGGER_NAME, b.TRIGGER_NAME FROM information_schema.TRIGGERS a LEFT JOIN information_schema.TRIGGERS b \
     ON b.TRIGGER_SCHEMA = DATABASE() AND b.EVENT_OBJECT_TABLE = a.EVENT_OBJECT_TABLE AND b.EVENT_MANIPULATION = a.EVENT_MANIPULATION \
     AND b.ACTION_TIMING = a.ACTION_TIMING AND b.ACTION_ORDER = a.ACTION_ORDER + 1 \
     WHERE a.TRIGGER_SCHEMA = DATABASE() AND a.ACTION_STATEMENT LIKE '%;'",
];

/// Creates each affected object again. One query drops and creates it, so a kill does no harm.
pub(super) fn remove(client: &mut Client, objects: &[Object]) -> Result<(), Failure> {
    if client.is_mariadb() || objects.is_empty() {
        return Ok(());
    }
    for query in QUERIES {
        for [kind, name, next] in client.rows(query)? {
            let Some(object) = objects
                .iter()
                .find(|o| o.name == name && o.kind.keyword() == kind)
            else {
                continue;
            };
            // No row may be written while its trigger is missing. The account may lack this privilege.
            if let Some(table) = &object.table {
                client.attempt(&format!("LOCK TABLES {} WRITE", quote(table)))?;
            }
            let mut next = Some(next).filter(|name| !name.is_empty());
            let create = rewrite(&object.sql, |_, rest| {
                let next = next.take_if(|_| Cursor(rest).take("FOR EACH ROW"))?;
                Some((3, format!("FOR EACH ROW PRECEDES {}", quote(&next))))
            });
            let done =
                client.execute_all(&[&object.kind.drop_sql(&name), &object.context.sql(), &create]);
            client.execute("UNLOCK TABLES")?;
            client.execute(session::reset())?;
            // If only the DROP has failed, the object stays as it is.
            if let Err((1.., failure)) = done {
                return Err(failure.within(&object.to_string()));
            }
        }
    }
    Ok(())
}
