//! Parts of a `CREATE TABLE` statement, in the form that `SHOW CREATE TABLE` prints.

use protocol::manifest::{Column, ForeignKey, TableKeys};
use tables::sql::{Cursor, Token, TokenKind};

use super::{
    column::{INVISIBLE, Kind},
    lexer::{span, tokens},
    literal::quote,
};

/// Words that end the type or the default of a column.
const CLAUSES: [&str; 21] = [
    "AS",
    "AUTO_INCREMENT",
    "CHARACTER",
    "CHECK",
    "COLLATE",
    "COLUMN_FORMAT",
    "COMMENT",
    "COMPRESSED",
    "DEFAULT",
    "GENERATED",
    "INVISIBLE",
    "NOT",
    "NULL",
    "ON",
    "PRIMARY",
    "REF_SYSTEM_ID",
    "SRID",
    "STORAGE",
    "UNIQUE",
    "WITH",
    "WITHOUT",
];
/// Engines whose rows are on another server, or in any file of this one.
const REMOTE_ENGINES: [&str; 6] = ["connect", "federated", "oqgraph", "s3", "sphinx", "spider"];

#[derive(Clone, Debug)]
pub(crate) struct Definition {
    pub(crate) name: String,
    pub(crate) items: Vec<Item>,
    /// SQL after the list of items: the engine, other options, and the partitions.
    pub(crate) options: String,
}

/// Column, key or constraint.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) kind: ItemKind,
    /// Name of a column or a constraint.
    pub(crate) name: Option<String>,
    /// SQL after that name. Of a key, all of its SQL.
    pub(crate) sql: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ItemKind {
    Column,
    Primary,
    Unique,
    Index,
    /// A full-text, spatial or vector index.
    SpecialIndex,
    Foreign,
    Check,
    Period,
}

impl Definition {
    /// Parses a statement without its `;`.
    pub(crate) fn parse(sql: &str) -> Option<Self> {
        let tokens = tokens(sql);
        let mut cursor = Cursor(&tokens);
        let name = cursor.take("CREATE TABLE").then(|| cursor.next())??;
        let items = Cursor(cursor.group()?).items().into_iter();
        Some(Self {
            name: name.text.clone(),
            items: items
                .map(|item| Item::parse(sql, item))
                .collect::<Option<_>>()?,
            options: sql[span(cursor.0)].to_owned(),
        })
    }

    /// Returns the statement without its `;`.
    pub(crate) fn sql(&self) -> String {
        let items = Vec::from_iter(self.items.iter().map(Item::to_string)).join(",\n  ");
        format!(
            "CREATE TABLE {} (\n  {items}\n) {}",
            quote(&self.name),
            self.options
        )
    }

    /// Returns the value of an option such as `ENGINE`, in lower case.
    pub(crate) fn option(&self, name: &str) -> Option<String> {
        word_after(&self.options, name)
    }

    /// Returns true if the options have these keywords, such as `PARTITION BY`.
    pub(crate) fn has(&self, words: &str) -> bool {
        Cursor(&tokens(&self.options)).find(words)
    }

    pub(crate) fn has_transactions(&self) -> bool {
        let engine = self.option("ENGINE");
        matches!(
            engine.as_deref(),
            None | Some("innodb" | "rocksdb" | "tokudb")
        )
    }

    /// Returns true if the table or a partition reaches beyond the database.
    pub(crate) fn is_remote(&self) -> bool {
        let mut tokens = tokens(&self.options);
        tokens.retain(|token| !token.is("="));
        let is_remote = |name: &Token| REMOTE_ENGINES.contains(&&*name.text.to_lowercase());
        tokens
            .windows(2)
            .any(|pair| pair[0].is("ENGINE") && is_remote(&pair[1]))
    }

    /// Returns true if the table only shows the rows of other tables.
    pub(crate) fn is_union(&self) -> bool {
        self.option("ENGINE").as_deref() == Some("mrg_myisam")
    }

    pub(crate) fn all(&self, kind: ItemKind) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(move |item| item.kind == kind)
    }

    /// Returns the columns without their collations. The generated ones come last.
    pub(crate) fn columns(&self) -> Vec<Column> {
        let mut columns = Vec::from_iter(self.all(ItemKind::Column).map(Item::column));
        columns.sort_by_key(|column| column.generated.is_some());
        columns
    }

    pub(crate) fn keys(&self) -> TableKeys {
        let keys = |kind| self.all(kind).filter_map(Item::key_columns);
        TableKeys {
            primary: keys(ItemKind::Primary).next().unwrap_or_default(),
            unique: keys(ItemKind::Unique).collect(),
            foreign: self.items.iter().filter_map(Item::foreign_key).collect(),
        }
    }
}

impl Item {
    fn parse(sql: &str, tokens: &[Token]) -> Option<Self> {
        let (mut cursor, mut name) = (Cursor(tokens), None);
        if cursor.take("CONSTRAINT") {
            name = cursor.next();
        }
        let first = cursor.0.first()?;
        let word = (first.kind == TokenKind::Word).then(|| first.text.to_ascii_uppercase());
        let kind = match word.as_deref().unwrap_or_default() {
            "PRIMARY" => ItemKind::Primary,
            "UNIQUE" => ItemKind::Unique,
            "KEY" | "INDEX" => ItemKind::Index,
            "FULLTEXT" | "SPATIAL" | "VECTOR" => ItemKind::SpecialIndex,
            "FOREIGN" => ItemKind::Foreign,
            "CHECK" => ItemKind::Check,
            "PERIOD" => ItemKind::Period,
            _ => {
                name = cursor.next();
                ItemKind::Column
            }
        };
        Some(Self {
            kind,
            name: name.map(|name| name.text.clone()),
            sql: sql[span(cursor.0)].to_owned(),
        })
    }

    /// Returns true if the item has these keywords outside of parentheses, such as `ON UPDATE`.
    pub(crate) fn has(&self, words: &str) -> bool {
        Cursor(&tokens(&self.sql)).find(words)
    }

    /// Describes a column, without its collation.
    pub(crate) fn column(&self) -> Column {
        let tokens = tokens(&self.sql);
        let text = |tokens: &[Token]| self.sql[span(tokens)].to_owned();
        let after = |words: &str| {
            let mut cursor = Cursor(&tokens);
            cursor.find(words).then_some(cursor)
        };
        let declared = clause(&tokens);
        let mut native_type = text(declared);
        let is_label = |token: &&Token| token.kind == TokenKind::Literal;
        let labels = declared.iter().filter(is_label).map(|t| t.text.clone());
        let labels = (Kind::of(&native_type) == Kind::Enum).then(|| labels.collect());
        // MariaDB stores JSON as text.
        if native_type == "longtext"
            && after("CHECK ( json_valid (").is_some_and(|c| c.0.len() == 3)
        {
            native_type = "json".to_owned();
        }
        native_type.extend(after("INVISIBLE").map(|_| INVISIBLE));
        let default = after("DEFAULT").map(|cursor| text(clause(cursor.0)));
        Column {
            name: self.name.clone().unwrap_or_default(),
            native_type,
            required: after("NOT NULL").is_some(),
            default: default.filter(|default| default != "NULL"),
            generated: after("AS").map(|mut c| text(c.group().unwrap_or_else(|| clause(c.0)))),
            identity: after("AUTO_INCREMENT").map(|_| "by default".to_owned()),
            collation: None,
            labels: labels.unwrap_or_default(),
        }
    }

    /// Returns the columns of a key, or `None` if it has an expression or a period.
    pub(crate) fn key_columns(&self) -> Option<Vec<String>> {
        let tokens = tokens(&self.sql);
        let start = tokens.iter().position(|token| token.is("("))?;
        names(&mut Cursor(&tokens[start..]))
    }

    /// Returns a foreign key, unless it refers to another database.
    pub(crate) fn foreign_key(&self) -> Option<ForeignKey> {
        let tokens = (self.kind == ItemKind::Foreign).then(|| tokens(&self.sql))?;
        let mut cursor = Cursor(&tokens);
        cursor.find("REFERENCES");
        Some(ForeignKey {
            columns: self.key_columns()?,
            table: cursor.next()?.text.clone(),
            references: names(&mut cursor)?,
        })
    }
}

impl std::fmt::Display for Item {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (&self.name, self.kind) {
            (None, _) => f.write_str(&self.sql),
            (Some(name), ItemKind::Column) => write!(f, "{} {}", quote(name), self.sql),
            (Some(name), _) => write!(f, "CONSTRAINT {} {}", quote(name), self.sql),
        }
    }
}

/// Returns the type or the default with which the tokens of a column begin.
pub(crate) fn clause(tokens: &[Token]) -> &[Token] {
    let mut cursor = Cursor(tokens);
    cursor.skip();
    while (cursor.0.first()).is_some_and(|token| !CLAUSES.iter().any(|word| token.is(word))) {
        cursor.skip();
    }
    &tokens[..tokens.len() - cursor.0.len()]
}

/// Returns the word that follows some keywords outside of parentheses, in lower case. Skips `=`.
pub(crate) fn word_after(sql: &str, words: &str) -> Option<String> {
    let tokens = tokens(sql);
    let mut cursor = Cursor(&tokens);
    cursor.find(words);
    cursor.take("=");
    Some(cursor.next()?.text.to_lowercase())
}

fn names(cursor: &mut Cursor<'_>) -> Option<Vec<String>> {
    let name = |part: &[Token]| {
        let first = part.first()?;
        (!first.is("(") && !Cursor(part).find("WITHOUT")).then(|| first.text.clone())
    };
    Cursor(cursor.group()?)
        .items()
        .into_iter()
        .map(name)
        .collect()
}
