//! Reads the SQL of views, routines, triggers and events.

use std::collections::{HashMap, HashSet};

use tables::sql::{Token, TokenKind};

use super::{Inventory, show_as_stored};
use crate::mysql::{
    client::Client,
    failure::{Failure, code},
    lexer::{rewrite, tokens},
    literal::quote,
    name_case::NameCase,
    object::{Context, Object, ObjectKind},
};

/// Returns an object of the current database, or `None` if the account may not read its code.
pub(crate) fn read(
    client: &mut Client,
    database: &str,
    kind: ObjectKind,
    name: &str,
) -> Result<Option<Object>, Failure> {
    let show = format!("SHOW CREATE {} {}", kind.keyword(), quote(name));
    let row = match show_as_stored(client, &show) {
        Err(failure) if failure.is(code::DENIED) => return Ok(None),
        row => row?,
    };
    let text =
        |at: usize| String::from_utf8_lossy(row.get(at).map_or(&[], |value| value)).into_owned();
    let (at, sql_mode, time_zone) = match kind {
        ObjectKind::View => (1, String::new(), Context::default().time_zone),
        ObjectKind::Event => (3, text(1), text(2)),
        _ => (2, text(1), Context::default().time_zone),
    };
    let mut context = Context {
        sql_mode,
        time_zone,
        charset: text(at + 1),
        collation: text(at + 2),
    };
    // A library has no character set of its own.
    if kind == ObjectKind::Library {
        context = Context {
            sql_mode: context.sql_mode,
            ..Context::default()
        };
    }
    let mut sql = text(at);
    if sql.is_empty() {
        return Ok(None);
    }
    // The code keeps the bytes that its author has sent, unless a script in UTF-8 cannot contain them.
    if sql.as_bytes() != row[at] && context.charset.starts_with("utf8") {
        sql = super::tables::as_utf8(&row[at]);
    } else if sql.as_bytes() != row[at] {
        let converted = client.raw_rows(&show)?.into_iter().flatten().nth(at);
        sql = String::from_utf8_lossy(&converted.unwrap_or_default()).into_owned();
        context.charset = Context::default().charset;
    }
    if kind == ObjectKind::View {
        sql = without_database(&sql, database);
    } else if let Some(plain) = super::languages::normalise(&sql, &context.sql_mode, database) {
        sql = plain;
    }
    let object = Object::parse(&sql, context).ok_or_else(|| super::unknown_syntax(&show))?;
    Ok(Some(match object.is_qualified {
        true => object.renamed(name, object.table.as_deref()),
        false => object,
    }))
}

/// Spells the table of a trigger as the server stores it. The author's spelling can need `lower_case_table_names`.
pub(super) fn with_stored_table(object: Object, inventory: &Inventory) -> Object {
    let written = object
        .table
        .as_ref()
        .filter(|name| !inventory.has_table(name));
    let mut tables = inventory.tables.iter();
    match written.and_then(|name| tables.find(|table| NameCase::Ignored.is_same(table, name))) {
        Some(table) => object.renamed(&object.name, Some(table)),
        None => object,
    }
}

/// Returns true if a view needs a table, a column or a function that does not exist. No server can create it again.
pub(super) fn is_broken(client: &mut Client, view: &Object) -> Result<bool, Failure> {
    let outcome = client.execute(format!("SHOW CREATE VIEW {}", quote(&view.name)))?;
    if !client
        .warnings(outcome)?
        .iter()
        .any(|warning| warning.is(&[code::INVALID_VIEW]))
    {
        return Ok(false);
    }
    // The server gives the same warning if only the definer lacks a privilege.
    let start = tokens(&view.sql).into_iter().find(|token| token.is("AS"));
    let query = &view.sql[start.map_or(0, |token| token.span.end)..];
    let query = ["CASCADED", "LOCAL"].iter().fold(query, |query, scope| {
        query.trim_end_matches(&format!("WITH {scope} CHECK OPTION"))
    });
    match client.execute(format!(
        "PREPARE probe FROM {}",
        crate::mysql::literal::string(query)
    )) {
        Err(failure) if !failure.is_refusal() => Err(failure),
        tried => Ok(tried.is_err_and(|failure| !failure.is(code::DENIED))),
    }
}

/// Removes the name of the database from SQL that the server has printed, so that a copy refers to its own objects.
pub(super) fn without_database(sql: &str, database: &str) -> String {
    let is_own = |token: &Token| token.kind == TokenKind::QuotedName && token.text == database;
    rewrite(sql, |before, rest| {
        let [name, dot, _, after @ ..] = rest else {
            return None;
        };
        (is_own(name) && dot.is(".") && !before.last()?.is(".")).then_some(())?;
        // A table can have the name of its database, and `a`.`b` is then also a column.
        let is_long = after
            .first()
            .is_some_and(|next| next.is(".") || next.is("("));
        let lead = before.iter().rfind(|token| !token.is("("))?;
        let leads = [
            "from",
            "join",
            "straight_join",
            "nextval",
            "lastval",
            "setval",
        ];
        (is_long || leads.iter().any(|word| lead.is(word))).then(|| (2, String::new()))
    })
}

/// Puts each view after the views that it reads.
pub(super) fn sort(objects: &mut [Object]) {
    let views = || {
        objects
            .iter()
            .filter(|object| object.kind == ObjectKind::View)
    };
    let names: HashSet<&str> = views().map(|view| &*view.name).collect();
    let needs = |view: &Object| {
        let mut tokens = tokens(&view.sql);
        tokens.retain(|token| !token.is("("));
        let is_lead =
            |token: &Token| token.is("from") || token.is("join") || token.is("straight_join");
        let read = tokens
            .windows(2)
            .filter(|pair| is_lead(&pair[0]) && pair[1].text != view.name);
        Vec::from_iter(read.filter_map(|pair| names.get(&*pair[1].text).copied()))
    };
    let mut waiting = Vec::from_iter(views().map(|view| (&view.name, needs(view))));
    let mut ranks = HashMap::new();
    loop {
        let placed = ranks.len();
        waiting.retain(|(name, needed)| {
            let is_ready = needed.iter().all(|name| ranks.contains_key(*name));
            ranks.extend(is_ready.then(|| ((*name).clone(), placed)));
            !is_ready
        });
        if ranks.len() == placed {
            break;
        }
    }
    objects.sort_by_key(|object| match object.kind {
        ObjectKind::View => (
            object.kind,
            ranks.get(&object.name).copied().unwrap_or(usize::MAX),
        ),
        kind => (kind, 0),
    });
}
