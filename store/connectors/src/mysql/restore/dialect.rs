//! Adapts a schema to a server that can be the other of MySQL and MariaDB, or another version.

use std::collections::{BTreeSet, HashMap};

use tables::sql::{Cursor, ElementKind, Token, TokenKind, span};

use super::check_names::CheckNames;
use crate::mysql::{
    client::Client,
    column::Kind,
    definition::{Definition, Item, clause, word_after},
    failure::Failure,
    lexer::rewrite,
    literal::string,
    object::Object,
    script::SETTINGS,
};

/// Names of one collation in MySQL and in MariaDB.
const SAME: [[&str; 2]; 1] = [["utf8mb4_0900_bin", "utf8mb4_nopad_bin"]];
/// Types of MariaDB, with the type that keeps their text in MySQL.
const AS_TEXT: [(&str, &str); 3] = [
    ("uuid", "char(36)"),
    ("inet4", "varchar(15)"),
    ("inet6", "varchar(45)"),
];

pub(super) struct Dialect {
    is_mariadb: bool,
    /// The user's replacements for collations.
    replacements: Vec<(String, String)>,
    /// Results of the queries that have tested what the server knows.
    probes: HashMap<String, bool>,
    checks: CheckNames,
    pub(super) warnings: BTreeSet<String>,
}

impl Dialect {
    pub(super) fn new(client: &Client, replacements: &[(String, String)]) -> Self {
        Self {
            is_mariadb: client.is_mariadb(),
            replacements: replacements.to_vec(),
            probes: HashMap::new(),
            checks: CheckNames::default(),
            warnings: BTreeSet::new(),
        }
    }

    pub(super) fn table(
        &mut self,
        client: &mut Client,
        table: &mut Definition,
    ) -> Result<(), Failure> {
        let has_default = |item: &Item| {
            matches!(Kind::of(&item.sql), Kind::Text | Kind::Enum | Kind::Set)
                && !item.has("CHARACTER SET")
                && !item.has("COLLATE")
        };
        let is_used = table.all(ElementKind::Column).any(has_default);
        table.options = self.collations(client, &table.options, is_used)?;
        for item in &mut table.items {
            item.sql = self.collations(client, &item.sql, true)?;
            item.sql = match self.is_mariadb {
                true => self.for_mariadb(&table.name, item),
                false => self.for_mysql(&table.name, item),
            };
        }
        if self.is_mariadb {
            for check in table.items.extract_if(.., |item| item.has("NOT ENFORCED")) {
                let name = check.name.unwrap_or_default();
                self.warnings.insert(format!(
                    "the check {name} is left out: it is not enforced, which MariaDB does not offer"
                ));
            }
        } else {
            self.options_for_mysql(table);
            self.warnings.extend(self.checks.make_unique(table));
        }
        Ok(())
    }

    pub(super) fn object(
        &mut self,
        client: &mut Client,
        object: &Object,
    ) -> Result<Object, Failure> {
        let mut object = object.with_sql(&self.collations(client, &object.sql, false)?);
        let context = &mut object.context;
        context.collation = self.collation(client, &context.collation, false)?;
        let mut modes = Vec::new();
        for mode in context.sql_mode.split_terminator(',') {
            if self.knows(client, "sql_mode", mode)? {
                modes.push(mode);
            } else if mode != "NO_AUTO_CREATE_USER" {
                self.warnings.insert(format!("the server lacks the sql_mode {mode}: routines, triggers and events run without it"));
            }
        }
        context.sql_mode = modes.join(",");
        Ok(object)
    }

    /// Returns the collation to use. If the server lacks it, only the user may replace it for a column, because it decides which
    /// values are equal.
    pub(super) fn collation(
        &mut self,
        client: &mut Client,
        name: &str,
        is_of_column: bool,
    ) -> Result<String, Failure> {
        let chosen = self.replacements.iter().find(|(old, _)| old == name);
        let (wanted, is_chosen) =
            chosen.map_or((name.to_owned(), false), |(_, new)| (new.clone(), true));
        let twins = SAME
            .iter()
            .filter(|pair| pair.contains(&&*wanted))
            .flatten();
        let spellings = [wanted.clone(), wanted.replace("utf8mb3_", "utf8_")];
        if let Some(known) = self.first_known(
            client,
            spellings
                .into_iter()
                .chain(twins.map(|&name| name.to_owned())),
        )? {
            return Ok(known);
        }
        match self.first_known(client, similar(name))? {
            Some(other) if !is_of_column && !is_chosen => {
                self.warnings.insert(format!("the server lacks the collation {name}, which no column has: defaults and code get {other}"));
                Ok(other)
            }
            other => Err(Failure::new(
                format!("the server lacks the collation {wanted}"),
                format!(
                    "use a server that has it; or add `replace-collation={name}:{}` to the parameters of the URL, which can change how texts compare",
                    other.as_deref().unwrap_or("OTHER")
                ),
            )),
        }
    }

    /// Replaces the collations in SQL, and the character sets that stand before them.
    fn collations(
        &mut self,
        client: &mut Client,
        sql: &str,
        is_of_column: bool,
    ) -> Result<String, Failure> {
        let mut failure = None;
        let sql = rewrite(sql, |_, rest| {
            let mut cursor = Cursor(rest);
            let has_charset =
                cursor.take("CHARACTER SET") || cursor.take("CHARSET =") || cursor.take("CHARSET");
            if has_charset {
                cursor.next();
            }
            (cursor.take("COLLATE =") || cursor.take("COLLATE")).then_some(())?;
            let old = cursor.next()?.text.to_lowercase();
            let new = self
                .collation(client, &old, is_of_column)
                .map_err(|f| failure = Some(f));
            let new = new.ok().filter(|new| *new != old)?;
            let charset = has_charset.then(|| format!("CHARACTER SET {} ", charset_of(&new)));
            Some((
                rest.len() - cursor.0.len(),
                format!("{}COLLATE {new}", charset.unwrap_or_default()),
            ))
        });
        failure.map_or(Ok(sql), Err)
    }

    fn first_known(
        &mut self,
        client: &mut Client,
        names: impl Iterator<Item = String>,
    ) -> Result<Option<String>, Failure> {
        for name in names {
            if self.knows(client, "collation_connection", &name)? {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    fn knows(&mut self, client: &mut Client, variable: &str, value: &str) -> Result<bool, Failure> {
        let probe = format!("SET {variable}={}", string(value));
        if let Some(&is_known) = self.probes.get(&probe) {
            return Ok(is_known);
        }
        let is_known = client.attempt(&probe)?;
        client.execute("SET NAMES utf8mb4")?;
        client.execute(SETTINGS)?;
        self.probes.insert(probe, is_known);
        Ok(is_known)
    }

    fn for_mariadb(&mut self, table: &str, item: &Item) -> String {
        let column = format!("{table}.{}", item.name.as_deref().unwrap_or_default());
        rewrite(&item.sql, |before, rest| {
            let mut call = Cursor(rest);
            if call.take("regexp_like")
                && let [text, pattern] = Cursor(call.group()?).items()[..]
            {
                let [text, pattern] =
                    [text, pattern].map(|part| item.sql[span(part)].trim_start_matches("_utf8mb4"));
                return Some((
                    rest.len() - call.0.len(),
                    format!("({text} REGEXP {pattern})"),
                ));
            }
            let is_next = |words| Cursor(rest).take(words);
            let is_computed = before
                .last()
                .is_some_and(|word| word.is("VIRTUAL") || word.is("STORED"));
            let (count, text) = match item.kind {
                // After such a prefix, MariaDB stores a text without its escapes.
                _ if (is_next("_utf8mb4") || is_next("_utf8mb3"))
                    && rest
                        .get(1)
                        .is_some_and(|text| text.text.contains(['\'', '\\'])) =>
                {
                    (1, "")
                }
                // This is the default, but `ALTER TABLE` would turn it into NO ACTION.
                ElementKind::Foreign
                    if is_next("ON DELETE RESTRICT") || is_next("ON UPDATE RESTRICT") =>
                {
                    (3, "")
                }
                ElementKind::Column if before.is_empty() && is_next("geomcollection") => {
                    (1, "geometrycollection")
                }
                ElementKind::Column if is_next("SRID") && rest.len() > 1 && !is_next("SRID (") => {
                    self.warnings
                        .insert(format!("MariaDB does not limit {column} to one SRID, and its functions put longitude before latitude"));
                    (2, "")
                }
                ElementKind::Column if is_computed && is_next("NOT NULL") => {
                    self.warnings.insert(format!(
                        "MariaDB allows NULL in the generated column {column}"
                    ));
                    (2, "")
                }
                ElementKind::Column if is_computed && is_next("NULL") => (1, ""),
                kind if kind != ElementKind::Column && is_next("INVISIBLE") => (1, "IGNORED"),
                _ => return None,
            };
            Some((count, text.to_owned()))
        })
    }

    fn for_mysql(&mut self, table: &str, item: &Item) -> String {
        let column = format!("{table}.{}", item.name.as_deref().unwrap_or_default());
        rewrite(&item.sql, |before, rest| match before.last() {
            _ if item.kind != ElementKind::Column => {
                rest[0].is("IGNORED").then(|| (1, "INVISIBLE".to_owned()))
            }
            None => {
                let (old, new) = AS_TEXT.iter().find(|(name, _)| rest[0].is(name))?;
                self.warnings.insert(format!(
                    "MySQL lacks the type {old}: {column} becomes {new}"
                ));
                Some((1, format!("{new} CHARACTER SET ascii")))
            }
            Some(word) if word.is("DEFAULT") => {
                let value = clause(rest);
                needs_parentheses(item, value)
                    .then(|| (value.len(), format!("({})", &item.sql[span(value)])))
            }
            _ => rest[0].is("COMPRESSED").then(|| (1, String::new())),
        })
    }

    fn options_for_mysql(&mut self, table: &mut Definition) {
        if word_after(&table.options, "ENGINE").as_deref() != Some("aria") {
            return;
        }
        self.warnings.insert(format!(
            "MySQL lacks the engine Aria: {} gets InnoDB",
            table.name
        ));
        table.options = rewrite(&table.options, |_, rest| match rest {
            [name, ..] if name.is("Aria") => Some((1, "InnoDB".to_owned())),
            [name, _, _, ..]
                if ["PAGE_CHECKSUM", "TRANSACTIONAL", "ROW_FORMAT"]
                    .iter()
                    .any(|w| name.is(w)) =>
            {
                Some((3, String::new()))
            }
            _ => None,
        });
    }
}

/// MySQL wants parentheses around each expression, and around any default of a long value.
fn needs_parentheses(column: &Item, default: &[Token]) -> bool {
    let (kind, first) = (Kind::of(&column.sql), &default[0]);
    let name = column.sql.split(' ').next().unwrap_or_default();
    let is_long = name.ends_with("text")
        || name.ends_with("blob")
        || matches!(kind, Kind::Json | Kind::Spatial);
    let is_now = first.is("current_timestamp") && matches!(kind, Kind::DateTime | Kind::Timestamp);
    let is_expression = default
        .iter()
        .any(|token| token.is("(") || token.kind == TokenKind::QuotedName);
    !first.is("(") && !first.is("NULL") && !is_now && (is_long || is_expression)
}

fn charset_of(collation: &str) -> &str {
    collation.split('_').next().unwrap_or_default()
}

/// Iterates over collations that compare almost as one does, the closest first.
fn similar(name: &str) -> impl Iterator<Item = String> {
    let endings = match name.ends_with("_ci") {
        true => &["unicode_520_ci", "general_ci"][..],
        false => &["bin"],
    };
    let counterparts = [
        name.replace("_0900_", "_uca1400_nopad_"),
        name.replace("_nopad", "").replace("_uca1400_", "_0900_"),
    ];
    counterparts.into_iter().chain(
        endings
            .iter()
            .map(|ending| format!("{}_{ending}", charset_of(name))),
    )
}
