//! Changes a table by copying it, which is the only way for types and keys.

use snapshot::target::TargetError;
use tables::sql::{Cursor, literal, span};

use super::tokens;
use crate::{
    load::{
        dialect::{Alteration, Column, Found, list, rows, unique_name},
        session::Session,
    },
    sqlite::quoted,
};

pub(super) fn definition(column: &Column) -> String {
    format!("{} {} NULL", quoted(&column.name), column.sql)
}

/// Applies a change, and adds a primary key with the columns in `key`. All else keeps the SQL that the target has for it.
pub(super) fn run(
    session: &mut dyn Session,
    found: &Found,
    change: &Alteration<'_>,
    key: Option<&str>,
) -> Result<(), TargetError> {
    let query = format!(
        "SELECT sql FROM main.sqlite_master WHERE tbl_name = {} COLLATE NOCASE AND sql IS NOT NULL ORDER BY type <> 'table', rowid",
        literal(&found.name)
    );
    let objects = rows::<1>(session, &query)?.into_flattened();
    let unknown = || {
        TargetError::Unsuitable(format!(
            "cannot read the definition of table {}",
            found.name
        ))
    };
    let (create, others) = objects.split_first().ok_or_else(unknown)?;
    let tokens = tokens(create);
    let start = tokens
        .iter()
        .position(|token| token.is("("))
        .ok_or_else(unknown)?;
    let old = Cursor(Cursor(&tokens[start..]).group().ok_or_else(unknown)?).items();
    let (columns, constraints) = old
        .split_at_checked(found.columns.len())
        .ok_or_else(unknown)?;

    let mut items = Vec::new();
    let mut copied = Vec::new();
    for (column, item) in found
        .columns
        .iter()
        .zip(columns)
        .filter(|(column, _)| !change.dropped.contains(&column.name))
    {
        let new = change
            .retyped
            .iter()
            .chain(&change.freed)
            .find(|new| new.name == column.name);
        items.push(new.map_or_else(|| create[span(item)].to_owned(), |new| definition(new)));
        copied.extend((!column.is_generated).then(|| quoted(&column.name)));
    }
    items.extend(change.added.iter().map(|column| definition(column)));
    let kept = constraints
        .iter()
        .filter(|item| !(change.drops_key && Cursor(item).find("PRIMARY KEY")));
    items.extend(kept.map(|item| create[span(item)].to_owned()));
    items.extend(key.map(|columns| format!("PRIMARY KEY ({columns})")));

    let table = quoted(&found.name);
    let new = unique_name();
    session.execute(&format!("CREATE TABLE {new} ({})", list(items)))?;
    if !copied.is_empty() {
        let copied = list(copied);
        session.execute(&format!(
            "INSERT INTO {new} ({copied}) SELECT {copied} FROM {table}"
        ))?;
    }
    session.execute(&format!("DROP TABLE {table}"))?;
    session.execute(&format!("ALTER TABLE {new} RENAME TO {table}"))?;
    others
        .iter()
        .try_for_each(|sql| session.execute(sql).map(drop))
}
