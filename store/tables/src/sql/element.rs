//! Parses the columns and the constraints of a table.

use super::{Cursor, Key, Name, Reference, Token};

const CONSTRAINTS: [(&str, ElementKind); 4] = [
    ("PRIMARY", ElementKind::Primary),
    ("UNIQUE", ElementKind::Unique),
    ("FOREIGN", ElementKind::Foreign),
    ("CHECK", ElementKind::Check),
];
/// Starts of elements under [`Grammar::has_inline_indexes`]. Elsewhere, these are names of columns.
const INLINE: [(&str, ElementKind); 6] = [
    ("KEY", ElementKind::Index),
    ("INDEX", ElementKind::Index),
    ("FULLTEXT", ElementKind::SpecialIndex),
    ("SPATIAL", ElementKind::SpecialIndex),
    ("VECTOR", ElementKind::SpecialIndex),
    ("PERIOD", ElementKind::Other),
];
/// Clauses of the kind [`ClauseKind::Other`] with several words.
const PHRASES: [&str; 6] = [
    "NOT DEFERRABLE",
    "NOT NULL",
    "NO INHERIT",
    "ON CONFLICT ABORT",
    "SET NULL",
    "SET DEFAULT",
];

/// Differences between engines in the definition of a table.
#[derive(Debug)]
pub struct Grammar {
    /// Phrases that end the type or the default of a column.
    pub clauses: &'static [&'static str],
    /// Indexes are elements of their table, and a key can have only the start of a value.
    pub has_inline_indexes: bool,
}

/// Part of a table between two commas.
#[derive(Clone, Copy, Debug)]
pub struct Element<'a> {
    pub kind: ElementKind,
    /// Name of a column, or the name after `CONSTRAINT`.
    pub name: Option<&'a Token>,
    /// Tokens after that name.
    pub body: &'a [Token],
    pub tokens: &'a [Token],
    /// Comma after the element.
    pub comma: Option<&'a Token>,
    grammar: &'static Grammar,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElementKind {
    Column,
    Primary,
    Unique,
    Index,
    /// A full-text, spatial or vector index.
    SpecialIndex,
    Foreign,
    Check,
    /// A period, or another constraint.
    Other,
}

/// Property of a column, or a constraint.
#[derive(Clone, Debug)]
pub struct Clause<'a> {
    /// Name after `CONSTRAINT`.
    pub name: Option<&'a str>,
    pub kind: ClauseKind<'a>,
    /// Tokens after that name.
    pub tokens: &'a [Token],
}

#[derive(Clone, Debug)]
pub enum ClauseKind<'a> {
    NotNull,
    Default(&'a [Token]),
    Collation(Name<'a>),
    /// An expression with its parentheses, or words such as `ROW START`.
    Generated(&'a [Token]),
    Primary(Key<'a>),
    Unique(Key<'a>),
    Index(Key<'a>),
    Foreign(Reference<'a>),
    Check(&'a [Token]),
    Exclusion(&'a [Token]),
    /// Old rows can break the constraint before this clause.
    NotValid,
    /// A word, a fixed phrase, or parentheses with their content.
    Other,
}

impl Grammar {
    pub const STANDARD: Self = Self {
        clauses: &[
            "CONSTRAINT",
            "NOT NULL",
            "NULL",
            "PRIMARY",
            "UNIQUE",
            "CHECK",
            "REFERENCES",
            "COLLATE",
            "GENERATED ALWAYS",
            "AS",
            "DEFAULT",
            "DEFERRABLE",
            "NOT DEFERRABLE",
        ],
        has_inline_indexes: false,
    };

    /// Reads a type or a default, which has at least one token.
    pub fn value<'a>(&self, cursor: &mut Cursor<'a>) -> &'a [Token] {
        let start = *cursor;
        cursor.skip();
        self.skip_to_clause(cursor);
        cursor.since(start)
    }

    fn skip_to_clause(&self, cursor: &mut Cursor<'_>) {
        let is_clause = |at: Cursor<'_>| ({ at }).take_any(self.clauses) && !{ at }.take("NULL :");
        while !cursor.0.is_empty() && !is_clause(*cursor) {
            cursor.skip();
        }
    }
}

impl<'a> Element<'a> {
    /// Returns `None` if there is no token.
    #[must_use]
    pub fn parse(grammar: &'static Grammar, tokens: &'a [Token]) -> Option<Self> {
        let mut cursor = Cursor(tokens);
        let mut name = cursor.take("CONSTRAINT").then(|| cursor.next()).flatten();
        let inline = INLINE.iter().filter(|_| grammar.has_inline_indexes);
        let kind = match CONSTRAINTS
            .iter()
            .chain(inline)
            .find(|(word, _)| { cursor }.take(word))
        {
            Some((_, kind)) => *kind,
            None if name.is_some() || { cursor }.take("NOT NULL") => ElementKind::Other,
            None => {
                name = Some(cursor.next()?);
                ElementKind::Column
            }
        };
        Some(Self {
            kind,
            name,
            body: cursor.0,
            tokens,
            comma: None,
            grammar,
        })
    }

    /// Returns a column whose tokens begin with its type.
    #[must_use]
    pub fn unnamed_column(grammar: &'static Grammar, tokens: &'a [Token]) -> Self {
        Self {
            kind: ElementKind::Column,
            name: None,
            body: tokens,
            tokens,
            comma: None,
            grammar,
        }
    }

    /// Returns the name of a column, or `None` for a constraint.
    #[must_use]
    pub fn column(self) -> Option<&'a str> {
        (self.kind == ElementKind::Column).then(|| self.name.map_or("", |name| &name.text))
    }

    /// Returns the type of a column. It can be empty.
    #[must_use]
    pub fn declared_type(self) -> &'a [Token] {
        let mut cursor = Cursor(self.body);
        self.grammar.skip_to_clause(&mut cursor);
        cursor.since(Cursor(self.body))
    }

    /// Iterates over all that follows the type of a column, or over constraints. SQLite needs no commas between these.
    pub fn clauses(self) -> impl Iterator<Item = Clause<'a>> {
        let mut cursor = Cursor(match self.kind {
            ElementKind::Column => &self.body[self.declared_type().len()..],
            _ => self.tokens,
        });
        std::iter::from_fn(move || {
            let name = cursor.take("CONSTRAINT").then(|| cursor.next()).flatten();
            cursor.0.first()?;
            let start = cursor;
            let kind = self.clause(&mut cursor).unwrap_or_else(|| {
                cursor = start;
                if !cursor.take_any(&PHRASES) {
                    cursor.skip();
                }
                ClauseKind::Other
            });
            Some(Clause {
                name: name.map(|name| name.text.as_str()),
                kind,
                tokens: cursor.since(start),
            })
        })
    }

    /// Returns the columns of a key, an index or a foreign key that is an element of its own.
    #[must_use]
    pub fn key(self) -> Option<Key<'a>> {
        self.column().is_none().then_some(())?;
        match self.clauses().next()?.kind {
            ClauseKind::Primary(key) | ClauseKind::Unique(key) | ClauseKind::Index(key) => {
                Some(key)
            }
            ClauseKind::Foreign(reference) => Some(reference.key),
            _ => None,
        }
    }

    fn clause(self, cursor: &mut Cursor<'a>) -> Option<ClauseKind<'a>> {
        if cursor.take("PRIMARY KEY") {
            self.read_key(cursor).map(ClauseKind::Primary)
        } else if cursor.take("UNIQUE") {
            let has_equal_nulls = cursor.take("NULLS NOT DISTINCT");
            Some(ClauseKind::Unique(Key {
                has_equal_nulls,
                ..self.read_key(cursor)?
            }))
        } else if cursor.take("FOREIGN KEY") || { *cursor }.take("REFERENCES") {
            let key = self.read_key(cursor)?;
            Reference::read(self.grammar, key, cursor).map(ClauseKind::Foreign)
        } else if cursor.take("CHECK") {
            cursor.group().map(ClauseKind::Check)
        } else if cursor.take("NOT VALID") {
            Some(ClauseKind::NotValid)
        } else if self.kind == ElementKind::Column {
            self.property(cursor)
        } else if cursor.take("EXCLUDE") {
            Some(ClauseKind::Exclusion(std::mem::take(&mut cursor.0)))
        } else if matches!(self.kind, ElementKind::Index | ElementKind::SpecialIndex) {
            cursor.next();
            self.read_key(cursor).map(ClauseKind::Index)
        } else {
            None
        }
    }

    /// Reads a clause that only a column can have.
    fn property(self, cursor: &mut Cursor<'a>) -> Option<ClauseKind<'a>> {
        if cursor.take("NOT NULL") {
            Some(ClauseKind::NotNull)
        } else if cursor.take("DEFAULT") {
            Some(ClauseKind::Default(self.grammar.value(cursor)))
        } else if cursor.take("COLLATE") {
            Name::read(cursor).map(ClauseKind::Collation)
        } else if !cursor.take_any(&["GENERATED ALWAYS AS", "AS"]) {
            None
        } else if cursor.0.first()?.is("(") {
            Some(ClauseKind::Generated(cursor.skip()))
        } else {
            Some(ClauseKind::Generated(self.grammar.value(cursor)))
        }
    }

    fn read_key(self, cursor: &mut Cursor<'a>) -> Option<Key<'a>> {
        if self.kind == ElementKind::Column {
            return Key::of(self.grammar, std::slice::from_ref(self.name?));
        }
        let mut name = None;
        if self.grammar.has_inline_indexes {
            cursor.take_any(&["KEY", "INDEX"]);
            if !cursor.0.first()?.is_any(&["(", "USING"]) {
                name = Some(cursor.next()?.text.as_str());
            }
            cursor.take_any(&["USING BTREE", "USING HASH"]);
        }
        Some(Key {
            name,
            ..Key::read(self.grammar, cursor)?
        })
    }
}
