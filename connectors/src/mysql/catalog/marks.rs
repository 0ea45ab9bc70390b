//! Chooses the objects that earlier versions must skip: libraries, duality views, and all that cannot be created without them.

use tables::sql::Cursor;

use super::languages::without_libraries;
use crate::mysql::{
    lexer::tokens,
    object::{Object, ObjectKind},
    script,
};

/// Returns the script for objects in the order of their creation.
pub(super) fn script(objects: &[Object]) -> String {
    let (mut sql, mut marked) = (String::new(), Vec::new());
    for object in objects {
        let mut statement = object.statement();
        if is_recent(object) || needs_any(object, &marked) {
            statement = script::marked(&statement);
            marked.push(object);
        }
        sql += &format!("{};\n{statement}", object.context.sql());
    }
    sql
}

fn is_recent(object: &Object) -> bool {
    match object.kind {
        ObjectKind::View => Cursor(&tokens(&object.sql)).find("DUALITY VIEW"),
        kind => kind == ObjectKind::Library,
    }
}

fn needs_any(object: &Object, others: &[&Object]) -> bool {
    if others.is_empty() {
        return false;
    }
    let tokens = tokens(&object.sql);
    let is_view = object.kind == ObjectKind::View;
    let uses = |at: usize, kind| match kind {
        ObjectKind::Library => without_libraries(&object.sql) != object.sql,
        ObjectKind::Function => is_view && Cursor(&tokens[at + 1..]).take("("),
        ObjectKind::View if is_view => {
            let lead = tokens[..at].iter().rfind(|token| !token.is("("));
            lead.is_some_and(|lead| lead.is("from") || lead.is("join") || lead.is("straight_join"))
        }
        _ => false,
    };
    (tokens.iter().enumerate()).any(|(at, token)| {
        others
            .iter()
            .any(|other| token.names(&other.name) && uses(at, other.kind))
    })
}
