//! Collations that an application registers, and which this program therefore lacks.
//!
//! Rows are stored with a *stand-in* that compares bytes. Texts that differ for the application also differ in their bytes, so
//! no key loses a row. But indexes have the wrong order until the application runs `REINDEX`. It must do so twice:
//! SQLite builds the other indexes of a `WITHOUT ROWID` table before it sorts the table itself.
//!
//! `sqlite3` refuses to create a table with an unknown collation. So a script has `COLLATE BINARY/*souverain(NAME)souverain*/`
//! for `COLLATE NAME`, and ends with [`RESTORE_NAMES`].

use std::{
    borrow::Cow,
    cmp::Ordering,
    collections::BTreeSet,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use rusqlite::Connection;
use tables::sql::lexer::{Kind, tokens, unquoted};

use super::script::significant;

/// Statement that turns the marks in a schema into the original names.
pub(crate) const RESTORE_NAMES: &str = "UPDATE sqlite_master SET \
     sql=replace(replace(sql,'BINARY/*souverain(',''),')souverain*/','') \
     WHERE instr(sql,'BINARY/*souverain(');";
/// Statement that tells the user of `sqlite3` what is left to do.
pub(crate) const ASK_FOR_REINDEX: &str = "SELECT 'Run REINDEX twice with the collations of your application before you use this database.';";

const BUILT_IN: [&str; 3] = ["BINARY", "NOCASE", "RTRIM"];
const MARK_START: &str = "BINARY/*souverain(";
const MARK_END: &str = ")souverain*/";

/// Returns the collations of the application that a statement names.
pub(crate) fn names(sql: &str) -> impl Iterator<Item = Cow<'_, str>> {
    let pairs = significant(sql).zip(significant(sql).skip(1));
    pairs
        .filter(|(keyword, _)| is_collate(keyword))
        .filter_map(|(_, name)| unquoted(name))
        .filter(|name| !is_built_in(name))
}

/// Replaces the collations of the application with marks. Leaves names that cannot be part of a comment.
pub(crate) fn mark(sql: &str) -> String {
    replace_names(sql, |rest| {
        let (_, name) = tokens(rest).next()?;
        let is_own = unquoted(name).is_some_and(|name| !is_built_in(&name));
        (is_own && fits_in_mark(name, &rest[name.len()..]))
            .then(|| (format!("{MARK_START}{name}{MARK_END}"), name.len()))
    })
}

/// Reverses [`mark`].
pub(crate) fn unmark(sql: &str) -> String {
    replace_names(sql, |rest| {
        parse_mark(rest).map(|(name, len)| (name.to_owned(), len))
    })
}

/// Returns the name in the mark at the start of `sql`, and the length of the mark.
pub(crate) fn parse_mark(sql: &str) -> Option<(&str, usize)> {
    let inner = sql.strip_prefix(MARK_START)?;
    let (_, name) = tokens(inner).next()?;
    let rest = inner[name.len()..].strip_prefix(MARK_END)?;
    fits_in_mark(name, rest).then_some((name, sql.len() - rest.len()))
}

/// Stand-ins of one connection.
///
/// Never write with them to a table that has rows of the application: the changes would corrupt its indexes.
#[derive(Debug, Default)]
pub(crate) struct StandIns {
    /// Names in lower case.
    names: BTreeSet<String>,
    has_compared: Arc<AtomicBool>,
}

impl StandIns {
    /// Registers a stand-in for each collation of the application in the schema of a database.
    pub(crate) fn for_schema(connection: &Connection) -> rusqlite::Result<Self> {
        let mut stand_ins = Self::default();
        let query = "SELECT CAST(sql AS TEXT) FROM main.sqlite_master WHERE sql LIKE '%collate%'";
        let mut select = connection.prepare(query)?;
        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            stand_ins.add(
                connection,
                &String::from_utf8_lossy(row.get_ref(0)?.as_bytes()?),
            )?;
        }
        Ok(stand_ins)
    }

    /// Registers a stand-in for each collation of the application in a statement.
    pub(crate) fn add(&mut self, connection: &Connection, sql: &str) -> rusqlite::Result<()> {
        for name in names(sql) {
            if !self.names.insert(name.to_ascii_lowercase()) {
                continue;
            }
            let has_compared = self.has_compared.clone();
            connection.create_collation(&*name, move |one, other| {
                has_compared.store(true, Relaxed);
                compare(one, other)
            })?;
        }
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns true if a stand-in has compared texts. Reading a whole table compares none.
    pub(crate) fn has_compared(&self) -> bool {
        self.has_compared.load(Relaxed)
    }

    /// Returns the warning for a database whose indexes were built with the stand-ins.
    pub(crate) fn reindex_request(&self, path: &Path) -> String {
        format!(
            "the indexes of {} are not yet in the order of the collations of your application ({}): \
             run `REINDEX` twice with these collations before you use the database, or queries can miss rows",
            path.display(),
            self.list()
        )
    }

    /// Returns the names for a message.
    pub(crate) fn list(&self) -> String {
        Vec::from_iter(self.names.iter().map(String::as_str)).join(", ")
    }
}

fn compare(one: &str, other: &str) -> Ordering {
    match one.cmp(other) {
        // `rusqlite` replaces malformed bytes, so these texts can differ. A unique key must take both.
        Ordering::Equal if one.contains(char::REPLACEMENT_CHARACTER) => Ordering::Less,
        order => order,
    }
}

/// Calls `replace` with the text after each `COLLATE` and its white space. It returns a new start for that text, and the length
/// of the old start.
fn replace_names(sql: &str, replace: impl Fn(&str) -> Option<(String, usize)>) -> String {
    let (mut replaced, mut rest) = (String::with_capacity(sql.len()), sql);
    let mut follows_keyword = false;
    loop {
        let Some((kind, token)) = tokens(rest).next() else {
            return replaced;
        };
        replaced.push_str(token);
        rest = &rest[token.len()..];
        if follows_keyword
            && kind == Kind::Space
            && let Some((start, old_len)) = replace(rest)
        {
            replaced.push_str(&start);
            rest = &rest[old_len..];
        }
        follows_keyword = is_collate(token);
    }
}

/// Returns true if a token cannot end a comment, and if `sqlite3` sees the same tokens around it with and without the mark.
fn fits_in_mark(name: &str, rest: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || "_-.@= \"'`[]".contains(c);
    let next = tokens(rest).next();
    name.chars().all(is_plain)
        && name.chars().any(char::is_alphanumeric)
        && !matches!(next, Some((Kind::Word | Kind::Quoted, _)))
}

fn is_collate(token: &str) -> bool {
    token.eq_ignore_ascii_case("COLLATE")
}

fn is_built_in(name: &str) -> bool {
    BUILT_IN.iter().any(|own| name.eq_ignore_ascii_case(own))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_only_collations_of_the_application() {
        let sql = "t(a collate app, b COLLATE \"de-DE\" DEFAULT 'COLLATE x', c COLLATE NoCase, d COLLATE [a*/b])";
        let marked = mark(sql);
        assert_eq!(Vec::from_iter(names(sql)), ["app", "de-DE", "a*/b"]);
        assert_eq!(Vec::from_iter(names(&marked)), ["a*/b"]);
        assert!(marked.contains("'COLLATE x', c COLLATE NoCase"), "{marked}");
        assert_eq!(unmark(&marked), sql);
    }

    #[test]
    fn keeps_marks_that_would_change_other_tokens() {
        for (name, rest) in [
            ("'", ""),
            ("a b", ""),
            ("--", ""),
            ("a", "b"),
            ("x", "'00'"),
            ("", ""),
        ] {
            let sql = format!("COLLATE {MARK_START}{name}{MARK_END}{rest}");
            assert_eq!(unmark(&sql), sql);
        }
    }
}
