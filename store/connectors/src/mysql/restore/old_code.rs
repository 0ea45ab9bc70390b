//! Adapts the code of an older server to the default collation of MySQL 8, or says what changes.

use std::collections::BTreeSet;

use tables::sql::{Cursor, Token, TokenKind, span};

use crate::mysql::{
    client::Client,
    failure::Failure,
    lexer::{rewrite, tokens},
    literal::{quote, string},
    object::{Object, ObjectKind},
    old_collation::NAME,
};

/// Errors "Illegal mix of collations" for two, three and more operands.
const ILLEGAL_MIX: [u16; 3] = [1267, 1270, 1271];
/// Functions whose result has, in a view, the collation of the session that reads it.
const OF_SESSION: &str =
    "conv date_format dayname format hex md5 monthname sha sha2 time_format to_base64";

pub(super) fn adapt(object: &Object, warnings: &mut BTreeSet<String>) -> Object {
    let object = without_prefixes(object, warnings);
    let (sql, collation) = (&object.sql, &object.context.collation);
    let is_word = collation
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if object.kind != ObjectKind::View || !is_rival(collation) || !is_word {
        return object;
    }
    object.with_sql(&rewrite(sql, |_, rest| {
        let len = session_comparison_len(rest)?;
        Some((
            len,
            format!("{} COLLATE {collation}", &sql[span(&rest[..len])]),
        ))
    }))
}

/// If such a function is compared with constants only, counts the tokens up to the end of the first constant.
fn session_comparison_len(tokens: &[Token]) -> Option<usize> {
    let is_constant = |token: &Token| token.kind == TokenKind::Literal;
    let mut cursor = Cursor(tokens);
    OF_SESSION.split(' ').find(|name| cursor.take(name))?;
    cursor.group()?;
    cursor.take("NOT");
    let signs = [
        "< = >", "< =", "> =", "< >", "=", "<", ">", "LIKE", "BETWEEN", "IN (",
    ];
    let sign = signs.into_iter().find(|sign| cursor.take(sign))?;
    cursor.next().filter(|token| is_constant(token))?;
    let len = tokens.len() - cursor.0.len();
    if sign == "BETWEEN" && cursor.take("AND") {
        cursor.next().filter(|token| is_constant(token))?;
    }
    while sign == "IN (" && cursor.take(",") {
        cursor.next().filter(|token| is_constant(token))?;
    }
    (!cursor.take("COLLATE")).then_some(len)
}

/// Removes `_utf8mb4` before constants, which then get the collation of their object. Warns if that is not the old default.
fn without_prefixes(object: &Object, warnings: &mut BTreeSet<String>) -> Object {
    let context = &object.context;
    object.with_sql(&rewrite(&object.sql, |_, rest| {
        let mut cursor = Cursor(rest);
        cursor.take("_utf8mb4").then_some(())?;
        let is_hex = cursor.take("X");
        let constant = cursor.next().filter(|_| !cursor.take("COLLATE"))?;
        let is_text = !is_hex && constant.kind == TokenKind::Literal;
        if is_text && context.collation == NAME && (context.charset == "utf8mb4" || constant.text.is_ascii()) {
            return Some((1, String::new()));
        }
        warnings.insert(format!(
            "constants with _utf8mb4 in {object} get the default collation of the server: add `COLLATE {NAME}` where they are compared with no column"
        ));
        None
    }))
}

/// Returns true if a session with the default collation cannot compare a result of an existing object with a constant.
pub(super) fn clashes(client: &mut Client, object: &Object) -> Result<bool, Failure> {
    match object.kind {
        ObjectKind::Function => {
            Ok(result_collation(&object.sql).is_some_and(|name| is_rival(&name)))
        }
        ObjectKind::View => match compare_columns(client, &quote(&object.name)) {
            Err(failure) if failure.is_refusal() => Ok(failure.is(&ILLEGAL_MIX)),
            done => done.map(|()| false),
        },
        _ => Ok(false),
    }
}

pub(super) fn clash_warning(titles: &[String]) -> Option<String> {
    (!titles.is_empty()).then(|| {
        format!(
            "the results of {} keep their old collation: a query or a view that compares one with a constant fails with \"Illegal mix of collations\", unless its client connects with that collation, as with `SET NAMES utf8mb4 COLLATE {NAME}`",
            titles.join(", ")
        )
    })
}

fn result_collation(function: &str) -> Option<String> {
    let tokens = tokens(function);
    let mut cursor = Cursor(&tokens);
    cursor.find("RETURNS");
    cursor.next();
    cursor.group();
    cursor.take("CHARSET utf8mb4 COLLATE").then_some(())?;
    Some(cursor.next()?.text.to_lowercase())
}

/// Only prepares the query, so that no rows are read.
fn compare_columns(client: &mut Client, view: &str) -> Result<(), Failure> {
    let mut query = "SELECT 1".to_owned();
    for [name, _, collation] in client.rows(&format!("SHOW FULL COLUMNS FROM {view}"))? {
        if is_rival(&collation) {
            query += &format!(", {} = ''", quote(&name));
        }
    }
    let query = string(&format!("{query} FROM {view}"));
    client.execute(format!("PREPARE comparison FROM {query}"))?;
    client.execute("DEALLOCATE PREPARE comparison").map(drop)
}

/// Returns true if a collation neither yields to the default nor overrides it.
fn is_rival(name: &str) -> bool {
    name.starts_with("utf8mb4_") && !name.ends_with("_bin") && name != "utf8mb4_0900_ai_ci"
}
