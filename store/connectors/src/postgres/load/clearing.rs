//! Deletes all rows of some tables, and none of any other.

use super::{
    EMPTY_PATH, USUAL_PATH,
    suspension::{IS_ACTIVE, ON_DELETE, attempt},
    with_partitions,
};
use crate::{
    load::session::Mode,
    postgres::{client::Client, failure::Failure, name::oid_array},
};

/// SQL that names the rows of a table in `pg_class`, without those of tables that inherit from it.
pub(super) const OWN_ROWS: &str =
    "CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass::text";

pub(crate) fn clear(client: &mut Client, tables: &[u32], mode: Mode) -> Result<(), Failure> {
    let all = oid_array(tables.iter().copied());
    let mut filled = Vec::new();
    let mut names = Vec::new();
    for row in client.query(&format!(
        "SELECT oid, {OWN_ROWS} FROM pg_class WHERE oid = ANY({all}) ORDER BY oid"
    ))? {
        let name: String = row.get(1)?;
        if has_rows(client, &name)? {
            filled.push(row.get(0)?);
            names.push(name);
        }
    }
    // After TRUNCATE, a reader with an older snapshot sees no rows at all.
    if names.is_empty()
        || (mode == Mode::Load && attempt(client, &format!("TRUNCATE {}", names.join(", ")))?)
    {
        return Ok(());
    }
    refuse_cascades(client, &filled)?;
    if mode == Mode::Load {
        refuse_triggers(client, &filled)?;
    }
    // The server checks the remaining keys at the end of the statement.
    let steps = names
        .iter()
        .enumerate()
        .map(|(at, name)| format!("step{at} AS (DELETE FROM {name})"));
    let steps = Vec::from_iter(steps).join(", ");
    client
        .execute(&format!("{USUAL_PATH}; WITH {steps} SELECT; {EMPTY_PATH}"))
        .map_err(Failure::without_rows)?;
    for name in names {
        if has_rows(client, &name)? {
            return Err(Failure::new(
                format!(
                    "a rule or a trigger keeps rows in table {}",
                    name.trim_start_matches("ONLY ")
                ),
                "disable it for the import",
            ));
        }
    }
    Ok(())
}

/// Returns a query for the keys by which other tables refer to these: the parent, the child, the name and the action.
pub(crate) fn outside_keys(tables: &[u32]) -> String {
    format!(
        "WITH emptied AS ({}) SELECT confrelid::regclass::text, child::regclass::text, conname, confdeltype
         FROM pg_constraint, LATERAL (SELECT conrelid UNION SELECT relid::oid FROM pg_partition_tree(conrelid)) parts (child), pg_class c
         WHERE contype = 'f' AND c.oid = child AND relkind <> 'p' AND confrelid IN (TABLE emptied) AND child NOT IN (TABLE emptied)
         ORDER BY 1, 2, 3",
        with_partitions(tables)
    )
}

fn refuse_cascades(client: &mut Client, tables: &[u32]) -> Result<(), Failure> {
    for row in client.query(&outside_keys(tables))? {
        let [parent, child, key, action]: [String; 4] =
            [row.get(0)?, row.get(1)?, row.get(2)?, row.get(3)?];
        if !matches!(&*action, "a" | "r") && has_rows(client, &format!("ONLY {child}"))? {
            return Err(Failure::new(
                format!(
                    "emptying table {parent} would change rows of {child}, through the foreign key {key}"
                ),
                "load both tables together, or drop the foreign key for the import",
            ));
        }
    }
    Ok(())
}

fn refuse_triggers(client: &mut Client, tables: &[u32]) -> Result<(), Failure> {
    let trigger: Option<String> = client.optional(&format!(
        "SELECT format('%I of table %s', tgname, tgrelid::regclass) FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
         WHERE tgrelid IN ({}) AND {IS_ACTIVE} AND tgtype & {ON_DELETE} <> 0 ORDER BY 1 LIMIT 1",
        with_partitions(tables)
    ))?;
    trigger.map_or(Ok(()), |trigger| {
        Err(Failure::new(
            format!("the trigger {trigger} would fire, and can change other tables"),
            "connect as the owner of the table",
        ))
    })
}

fn has_rows(client: &mut Client, rows: &str) -> Result<bool, Failure> {
    client.value(&format!("SELECT EXISTS (SELECT FROM {rows})"))
}
