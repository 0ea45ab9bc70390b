//! Reads the definition of a table, and corrects what `SHOW CREATE TABLE` prints inexactly.

use std::collections::HashMap;

use protocol::manifest::Column;
use tables::{
    rows::TableDescription,
    sql::{Cursor, ElementKind, TokenKind},
};

use super::{constants, objects::without_database, show_as_stored, unknown_syntax};
use crate::mysql::{
    client::Client,
    definition::{Definition, word_after},
    failure::Failure,
    lexer::{rewrite, with_comments},
    literal::{self, quote},
};

#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(crate) definition: Definition,
    pub(crate) description: TableDescription,
    /// Next value of `AUTO_INCREMENT`, unless it is 1.
    pub(crate) counter: Option<u64>,
}

/// Collation of each text column, by its table and its name.
pub(crate) type Collations = HashMap<[String; 2], String>;

pub(crate) fn collations(client: &mut Client) -> Result<Collations, Failure> {
    let rows = client.rows(
        "SELECT TABLE_NAME, COLUMN_NAME, COLLATION_NAME FROM information_schema.COLUMNS \
         WHERE TABLE_SCHEMA = DATABASE() AND COLLATION_NAME IS NOT NULL",
    )?;
    Ok(rows
        .into_iter()
        .map(|[table, column, name]| ([table, column], name))
        .collect())
}

/// Returns the definition of a table of the current database, as the server prints it.
pub(crate) fn definition(client: &mut Client, name: &str) -> Result<Definition, Failure> {
    let show = format!("SHOW CREATE TABLE {}", quote(name));
    let sql = show_as_stored(client, &show)?
        .into_iter()
        .nth(1)
        .unwrap_or_default();
    let mut sql = unwrapped(&as_utf8(&sql));
    if let Some(rest) = sql.strip_prefix("CREATE TEMPORARY ") {
        sql = format!("CREATE {rest}");
    }
    Definition::parse(&sql).ok_or_else(|| unknown_syntax(&show))
}

impl Table {
    pub(super) fn read(
        client: &mut Client,
        database: &str,
        name: &str,
        collations: &Collations,
    ) -> Result<Self, Failure> {
        let mut definition = definition(client, name)?;
        let counter = definition
            .option("AUTO_INCREMENT")
            .and_then(|next| next.parse().ok());
        definition.options = without_state(&definition.options);
        let (default, is_remote) = (definition.option("COLLATE"), definition.is_remote());
        for item in definition
            .items
            .iter_mut()
            .filter(|item| item.kind == ElementKind::Column)
        {
            item.sql = without_database(&item.sql, database);
            // MySQL prints the collation of the table for each column, and would then take it for the column's own.
            if !item.has("CHARACTER SET") && word_after(&item.sql, "COLLATE") == default {
                let clause = format!(" COLLATE {}", default.as_deref().unwrap_or("\0"));
                item.sql = item.sql.replacen(&clause, "", 1);
            }
            if !is_remote {
                constants::restore(client, name, item)?;
            }
        }
        let with_collation = |column: Column| Column {
            collation: collations
                .get(&[name.to_owned(), column.name.clone()])
                .cloned(),
            ..column
        };
        let description = TableDescription {
            name: name.to_owned(),
            columns: definition
                .columns()
                .into_iter()
                .map(with_collation)
                .collect(),
            keys: definition.keys(),
        };
        Ok(Self {
            definition,
            description,
            counter,
        })
    }
}

/// Writes the constants that are not UTF-8 in hexadecimal.
pub(super) fn as_utf8(mut sql: &[u8]) -> String {
    let mut out = String::new();
    while let Some(start) = memchr::memchr2(b'\'', b'`', sql)
        && let Some(len) = literal::quoted_len(&sql[start..])
    {
        let (plain, quoted) = sql[..start + len].split_at(start);
        out += &String::from_utf8_lossy(plain);
        match std::str::from_utf8(quoted) {
            Ok(text) => out += text,
            Err(_) => {
                let mut bytes = Vec::new();
                literal::put_unescaped(&quoted[1..len - 1], b'\'', &mut bytes);
                out.extend([" ", &literal::bytes(&bytes)]);
            }
        }
        sql = &sql[start + len..];
    }
    out + &String::from_utf8_lossy(sql)
}

/// Replaces `/*!50100 SQL */` by its SQL, and removes other comments.
fn unwrapped(mut sql: &str) -> String {
    let mut out = String::new();
    loop {
        let is_end = |at: usize| sql[at..].starts_with("*/");
        let found =
            with_comments(sql).find(|t| t.kind == TokenKind::Comment || is_end(t.span.start));
        let Some(token) = found else { return out + sql };
        let (before, rest) = sql.split_at(token.span.start);
        out += before.trim_end_matches(' ');
        sql = match rest.strip_prefix("/*!").or(rest.strip_prefix("/*M!")) {
            Some(inner) => inner.trim_start_matches(|letter: char| letter.is_ascii_digit()),
            None => rest.strip_prefix("*/").unwrap_or(&sql[token.span.end..]),
        };
    }
}

/// Removes the counter, which changes with the rows, and the places of the files, which belong to the server.
fn without_state(options: &str) -> String {
    rewrite(options, |_, rest| {
        let mut cursor = Cursor(rest);
        let names = [
            "AUTO_INCREMENT",
            "TABLESPACE",
            "DATA DIRECTORY",
            "INDEX DIRECTORY",
        ];
        names.iter().find(|name| cursor.take(name))?;
        cursor.take("=");
        cursor.next()?;
        Some((rest.len() - cursor.0.len(), String::new()))
    })
}
