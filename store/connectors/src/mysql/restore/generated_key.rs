//! Tables without a primary key on a server that generates or requires one.
//!
//! An import never lifts `sql_require_primary_key`, even if its account may: the replicas of such a server need the keys.

use tables::sql::ElementKind;

use crate::mysql::{client::Client, definition::Definition, failure::Failure};

const COLUMN: &str = "my_row_id";
/// Errors for a table that has partitions, a column of that name, or another counter.
const CANNOT_GENERATE: [u16; 3] = [1235, 4108, 4109];

/// Returns a warning if the server has given a key to the new table at `path`.
pub(super) fn warning(
    client: &mut Client,
    table: &Definition,
    path: &str,
) -> Result<Option<String>, Failure> {
    let mut names = table
        .all(ElementKind::Column)
        .filter_map(|column| column.name.as_ref());
    if has_key(table) || names.any(|name| name.eq_ignore_ascii_case(COLUMN)) {
        return Ok(None);
    }
    // The catalog can hide the column.
    let is_added = client.attempt(&format!("SELECT {COLUMN} FROM {path} LIMIT 0"))?;
    Ok(is_added.then(|| {
        format!(
            "table {} has no primary key, so the server adds the invisible column {COLUMN} as one (sql_generate_invisible_primary_key)",
            table.name
        )
    }))
}

/// Adds a hint if the server has refused a table because it cannot generate its key.
pub(super) fn explain(client: &mut Client, table: &Definition, failure: Failure) -> Failure {
    if has_key(table)
        || !failure.is(&CANNOT_GENERATE)
        || !matches!(
            client.value("SELECT @@sql_generate_invisible_primary_key"),
            Ok(1_u8)
        )
    {
        return failure;
    }
    failure.or_hint("give the table a primary key in the source, or turn off sql_generate_invisible_primary_key and sql_require_primary_key on the server for the import")
}

fn has_key(table: &Definition) -> bool {
    table.all(ElementKind::Primary).next().is_some()
}
