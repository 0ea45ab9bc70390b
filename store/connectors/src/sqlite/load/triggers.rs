//! Lets the triggers run that keep a search index current, on a connection whose triggers are off.

use std::collections::BTreeSet;

use rusqlite::Connection;
use tables::sql::lexer::unquoted;

use super::{catalog, rows};
use crate::sqlite::{quoted, script::significant};

/// Makes a temporary copy, which always runs, of each trigger that writes only to virtual tables. Returns the names of the other
/// triggers that emptying and filling `tables` would fire. The names of the tables are in lower case.
pub(crate) fn keep_indexing(
    connection: &Connection,
    tables: &BTreeSet<String>,
) -> rusqlite::Result<BTreeSet<String>> {
    let lowered = |kind| {
        catalog::names(connection, kind)
            .map(|all| BTreeSet::from_iter(all.keys().map(|name| name.to_ascii_lowercase())))
    };
    let mut indexes = lowered("virtual")?;
    // An index whose own tables are loaded needs no trigger.
    for shadow in lowered("shadow")?.intersection(tables) {
        indexes.remove(shadow.rsplit_once('_').unwrap_or_default().0);
    }
    let query = "SELECT name, lower(tbl_name), sql FROM main.sqlite_master WHERE type = 'trigger'";
    let triggers: Vec<[String; 3]> = rows(connection, query, |row| {
        Ok([row.get(0)?, row.get(1)?, row.get(2)?])
    })?;
    let mut skipped = BTreeSet::new();
    for [name, table, sql] in triggers {
        let words = Vec::from_iter(significant(&sql).map(str::to_ascii_lowercase));
        let words = Vec::from_iter(words.iter().map(String::as_str));
        let event = words
            .iter()
            .position(|word| matches!(*word, "insert" | "update" | "delete"));
        let Some(event) = event.filter(|&at| words[at] != "update" && tables.contains(&table))
        else {
            continue;
        };
        let written = written_tables(&words[event + 1..]);
        let is_indexing =
            !written.is_empty() && written.is_subset(&indexes) && !words.contains(&"raise");
        if let Some(rest) = sql.strip_prefix("CREATE ").filter(|_| is_indexing) {
            connection.execute(
                &format!("DROP TRIGGER IF EXISTS temp.{}", quoted(&name)),
                [],
            )?;
            connection.execute(&format!("CREATE TEMP {rest}"), [])?;
        } else {
            skipped.insert(name);
        }
    }
    Ok(skipped)
}

fn written_tables(words: &[&str]) -> BTreeSet<String> {
    let written = |at| match words[at..] {
        ["update", "or", _, name, ..]
        | ["into" | "update", name, ..]
        | ["delete", "from", name, ..] => Some(unquoted(name).unwrap_or_default().into_owned()),
        _ => None,
    };
    (0..words.len()).filter_map(written).collect()
}
