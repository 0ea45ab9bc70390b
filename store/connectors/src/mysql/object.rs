//! Views, routines, libraries, triggers and events: the objects of a database that consist of code.

use std::{fmt, ops::Range};

use tables::sql::{Cursor, span};

use super::{
    lexer::{rewrite, tokens},
    literal::{quote, string},
    script,
};

/// Kinds in the order in which they are created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ObjectKind {
    Library,
    Package,
    PackageBody,
    Function,
    Procedure,
    View,
    Trigger,
    Event,
}

const KEYWORDS: [(&str, ObjectKind); 8] = [
    ("LIBRARY", ObjectKind::Library),
    ("PACKAGE BODY", ObjectKind::PackageBody),
    ("PACKAGE", ObjectKind::Package),
    ("FUNCTION", ObjectKind::Function),
    ("PROCEDURE", ObjectKind::Procedure),
    ("VIEW", ObjectKind::View),
    ("TRIGGER", ObjectKind::Trigger),
    ("EVENT", ObjectKind::Event),
];

#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) kind: ObjectKind,
    pub(crate) name: String,
    /// Table of a trigger.
    pub(crate) table: Option<String>,
    /// User and host of the account with whose rights the code runs. A role has no host.
    pub(crate) definer: Option<(String, String)>,
    pub(crate) context: Context,
    /// Statement that creates the object, without its `;`.
    pub(crate) sql: String,
    definer_span: Range<usize>,
    name_span: Range<usize>,
    table_span: Range<usize>,
    /// The name of the object or of its table begins with a database.
    pub(crate) is_qualified: bool,
}

/// Settings that the server stores with an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Context {
    pub(crate) sql_mode: String,
    pub(crate) charset: String,
    pub(crate) collation: String,
    pub(crate) time_zone: String,
}

impl ObjectKind {
    pub(crate) fn named(keyword: &str) -> Option<Self> {
        let found = KEYWORDS.iter().find(|(word, _)| *word == keyword);
        found.map(|(_, kind)| *kind)
    }

    pub(crate) fn keyword(self) -> &'static str {
        let found = KEYWORDS.iter().find(|(_, kind)| *kind == self);
        found.expect("the list has all kinds").0
    }

    pub(crate) fn drop_sql(self, name: &str) -> String {
        let sql = format!("DROP {} IF EXISTS {}", self.keyword(), quote(name));
        match self {
            // MariaDB knows packages only in this mode.
            Self::Package | Self::PackageBody => format!(
                "SET STATEMENT sql_mode=ORACLE FOR EXECUTE IMMEDIATE {}",
                string(&sql)
            ),
            _ => sql,
        }
    }

    /// Names an object in a message.
    pub(crate) fn title(self, name: &str) -> String {
        format!("{} {name}", self.keyword().to_lowercase())
    }
}

impl Object {
    /// Reads the head of a statement without its `;`.
    pub(crate) fn parse(sql: &str, context: Context) -> Option<Self> {
        // MySQL stores the `;` after a body if another statement has followed in the same query.
        let sql =
            sql.trim_end_matches(|letter: char| letter == ';' || letter.is_ascii_whitespace());
        let tokens = tokens(sql);
        let mut cursor = Cursor(&tokens);
        cursor.take("CREATE").then_some(())?;
        if cursor.take("ALGORITHM =") {
            cursor.next();
        }
        let (start, mut definer) = (cursor.0, None);
        if cursor.take("DEFINER =") {
            let user = cursor.next()?.text.clone();
            let host = cursor.take("@").then(|| cursor.next()).flatten();
            definer = Some((user, host.map(|host| host.text.clone()).unwrap_or_default()));
        }
        let definer_span = span(&start[..start.len() - cursor.0.len()]);
        if cursor.take("SQL SECURITY") {
            cursor.next();
        }
        cursor.take("AGGREGATE");
        cursor.take("JSON RELATIONAL DUALITY");
        let (_, kind) = *KEYWORDS.iter().find(|(word, _)| cursor.take(word))?;
        cursor.take("IF NOT EXISTS");
        let mut is_qualified = false;
        let (name, name_span) = read_name(&mut cursor, &mut is_qualified)?;
        let table = match kind {
            ObjectKind::Trigger => Some(
                cursor
                    .find("ON")
                    .then(|| read_name(&mut cursor, &mut is_qualified))??,
            ),
            _ => None,
        };
        let (table, table_span) = table.unzip();
        // The server would run such a comment, and so could read another head.
        let head = &sql[..cursor.0.first()?.span.start];
        let is_loadable =
            kind == ObjectKind::Function && !cursor.take("(") && !cursor.take("RETURN");
        (!head.contains("/*!") && !head.contains("/*M!") && !is_loadable).then(|| Self {
            kind,
            name,
            table,
            definer,
            context,
            sql: sql.to_owned(),
            definer_span,
            name_span,
            table_span: table_span.unwrap_or_default(),
            is_qualified,
        })
    }

    /// Returns the object with another statement, which must have a valid head.
    pub(crate) fn with_sql(&self, sql: &str) -> Self {
        Self::parse(sql, self.context.clone()).unwrap_or_else(|| self.clone())
    }

    pub(crate) fn without_definer(&self) -> Self {
        let Range { start, end } = self.definer_span;
        self.with_sql(&[&self.sql[..start], self.sql[end..].trim_start()].concat())
    }

    /// Returns the object with another name, and a trigger also with another table.
    pub(crate) fn renamed(&self, name: &str, table: Option<&str>) -> Self {
        let mut sql = self.sql.clone();
        if let Some(table) = table {
            sql.replace_range(self.table_span.clone(), &quote(table));
        }
        sql.replace_range(self.name_span.clone(), &quote(name));
        self.with_sql(&sql)
    }

    /// Returns an event that does not run, and any other object as it is.
    pub(crate) fn disabled(&self) -> Self {
        let mut is_done = self.kind != ObjectKind::Event;
        self.with_sql(&rewrite(&self.sql, |_, rest| {
            let text = match &rest[0] {
                _ if is_done => return None,
                word if word.is("ENABLE") || word.is("DISABLE") => "DISABLE".to_owned(),
                word if word.is("COMMENT") || word.is("DO") => format!("DISABLE {}", word.text),
                _ => return None,
            };
            is_done = true;
            Some((1, text))
        }))
    }

    /// Returns the statement or the block that creates the object in a script.
    pub(crate) fn statement(&self) -> String {
        match self.kind {
            ObjectKind::View => format!("{};\n", self.sql),
            _ => script::block(&self.sql),
        }
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind.title(&self.name))
    }
}

impl Default for Context {
    fn default() -> Self {
        Self {
            sql_mode: String::new(),
            charset: "utf8mb4".to_owned(),
            collation: "utf8mb4_general_ci".to_owned(),
            time_zone: "+00:00".to_owned(),
        }
    }
}

impl Context {
    pub(crate) fn sql(&self) -> String {
        let [mode, charset, collation, zone] = [
            &self.sql_mode,
            &self.charset,
            &self.collation,
            &self.time_zone,
        ]
        .map(|value| string(value));
        format!(
            "SET sql_mode={mode}, character_set_client={charset}, collation_connection={collation}, time_zone={zone}"
        )
    }
}

/// Reads a name without its database, and returns the position of both.
fn read_name(cursor: &mut Cursor<'_>, is_qualified: &mut bool) -> Option<(String, Range<usize>)> {
    let first = cursor.next()?;
    let has_database = cursor.take(".");
    *is_qualified |= has_database;
    let last = if has_database { cursor.next()? } else { first };
    Some((last.text.clone(), first.span.start..last.span.end))
}
