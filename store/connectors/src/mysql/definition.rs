//! A table in the form that `SHOW CREATE TABLE` prints, as parts that an export or an import can change.

use protocol::manifest::{Column, ForeignKey, TableKeys};
use tables::sql::{self, ClauseKind, Cursor, Element, ElementKind, Grammar, Token, span};

use super::{
    column::{INVISIBLE, Kind},
    lexer::tokens,
    literal::quote,
};

pub(crate) const GRAMMAR: Grammar = Grammar {
    clauses: &[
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
    ],
    has_inline_indexes: true,
};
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
    pub(crate) kind: ElementKind,
    /// Name of a column or a constraint.
    pub(crate) name: Option<String>,
    /// SQL after that name. Of a key, all of its SQL.
    pub(crate) sql: String,
}

impl Definition {
    /// Parses a statement without its `;`.
    pub(crate) fn parse(sql: &str) -> Option<Self> {
        Self::of(&tokens(sql), |part| &sql[span(part)])
    }

    /// Reads the tokens of a statement. `text` returns the SQL of some of them.
    pub(crate) fn of<'a>(tokens: &[Token], text: impl Fn(&[Token]) -> &'a str) -> Option<Self> {
        let sql::Definition::Table(table) = sql::Definition::parse(&GRAMMAR, tokens) else {
            return None;
        };
        // A name with a database would reach beyond the target.
        if table.name.namespace.is_some() {
            return None;
        }
        let item = |element: Element<'_>| Item {
            kind: element.kind,
            name: element.name.map(|name| name.text.clone()),
            sql: text(element.body).to_owned(),
        };
        Some(Self {
            name: table.name.own.to_owned(),
            items: table.elements()?.into_iter().map(item).collect(),
            options: text(table.options).to_owned(),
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

    pub(crate) fn all(&self, kind: ElementKind) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(move |item| item.kind == kind)
    }

    /// Returns the columns without their collations. The generated ones come last.
    pub(crate) fn columns(&self) -> Vec<Column> {
        let mut columns = Vec::from_iter(self.all(ElementKind::Column).map(Item::column));
        columns.sort_by_key(|column| column.generated.is_some());
        columns
    }

    pub(crate) fn keys(&self) -> TableKeys {
        let keys = |kind| self.all(kind).filter_map(Item::key_columns);
        TableKeys {
            primary: keys(ElementKind::Primary).next().unwrap_or_default(),
            unique: keys(ElementKind::Unique).collect(),
            foreign: self.items.iter().filter_map(Item::foreign_key).collect(),
        }
    }
}

impl Item {
    /// Returns true if the item has these keywords outside of parentheses, such as `ON UPDATE`.
    pub(crate) fn has(&self, words: &str) -> bool {
        // Most items lack even the letters, and need not be split.
        let has_letters = |word: &str| {
            self.sql
                .as_bytes()
                .windows(word.len())
                .any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
        };
        words.split(' ').all(has_letters) && Cursor(&tokens(&self.sql)).find(words)
    }

    /// Describes a column, without its collation.
    pub(crate) fn column(&self) -> Column {
        let tokens = tokens(&self.sql);
        let text = |tokens: &[Token]| self.sql[span(tokens)].to_owned();
        let element = Element::unnamed_column(&GRAMMAR, &tokens);
        let declared = element.declared_type();
        let mut column = Column {
            name: self.name.clone().unwrap_or_default(),
            native_type: text(declared),
            ..Column::default()
        };
        if Kind::of(&column.native_type) == Kind::Enum {
            let labels = declared.iter().filter(|token| token.is_literal());
            column.labels = labels.map(|label| label.text.clone()).collect();
        }
        let mut is_invisible = false;
        for clause in element.clauses() {
            match clause.kind {
                ClauseKind::NotNull => column.required = true,
                ClauseKind::Default(value) => {
                    column.default = Some(text(value)).filter(|sql| sql != "NULL")
                }
                ClauseKind::Generated(value) => {
                    column.generated = Some(text(Cursor(value).group().unwrap_or(value)))
                }
                // MariaDB stores JSON as text.
                ClauseKind::Check([call, _, _, _])
                    if call.is("json_valid") && column.native_type == "longtext" =>
                {
                    column.native_type = "json".to_owned()
                }
                _ if clause.tokens[0].is("AUTO_INCREMENT") => {
                    column.identity = Some("by default".to_owned())
                }
                _ => is_invisible |= clause.tokens[0].is("INVISIBLE"),
            }
        }
        column.native_type.extend(is_invisible.then_some(INVISIBLE));
        column
    }

    /// Returns the columns of a key, or `None` if it has an expression or a period.
    pub(crate) fn key_columns(&self) -> Option<Vec<String>> {
        let tokens = tokens(&self.sql);
        let key = Element::parse(&GRAMMAR, &tokens)?.key()?;
        key.columns().filter(|_| !key.is_temporal())
    }

    /// Returns a foreign key, unless it refers to another database.
    pub(crate) fn foreign_key(&self) -> Option<ForeignKey> {
        let tokens = (self.kind == ElementKind::Foreign).then(|| tokens(&self.sql))?;
        let ClauseKind::Foreign(reference) =
            Element::parse(&GRAMMAR, &tokens)?.clauses().next()?.kind
        else {
            return None;
        };
        reference.table.namespace.is_none().then_some(ForeignKey {
            columns: reference.key.columns()?,
            table: reference.table.own.to_owned(),
            references: reference.target?.columns()?,
        })
    }
}

impl std::fmt::Display for Item {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (&self.name, self.kind) {
            (None, _) => f.write_str(&self.sql),
            (Some(name), ElementKind::Column) => write!(f, "{} {}", quote(name), self.sql),
            (Some(name), _) => write!(f, "CONSTRAINT {} {}", quote(name), self.sql),
        }
    }
}

/// Returns the type or the default with which the tokens of a column begin.
pub(crate) fn clause(tokens: &[Token]) -> &[Token] {
    GRAMMAR.value(&mut Cursor(tokens))
}

/// Returns the word that follows some keywords outside of parentheses, in lower case. Skips `=`.
pub(crate) fn word_after(sql: &str, words: &str) -> Option<String> {
    let tokens = tokens(sql);
    let mut cursor = Cursor(&tokens);
    cursor.find(words);
    cursor.take("=");
    Some(cursor.next()?.text.to_lowercase())
}
