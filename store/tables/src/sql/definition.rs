//! Parses the statements that define tables, indexes, types and sequences.

use std::ops::Range;

use super::{Cursor, Element, Grammar, Key, Token, span};

/// Meaning of a statement.
#[derive(Clone, Debug)]
pub enum Definition<'a> {
    Table(Table<'a>),
    Change {
        table: Name<'a>,
        change: Change<'a>,
    },
    Index(Index<'a>),
    Enum {
        name: Name<'a>,
        labels: Vec<&'a Token>,
    },
    Range {
        name: Name<'a>,
        options: &'a [Token],
    },
    /// A type with the clauses of a column.
    Domain {
        name: Name<'a>,
        base: Element<'a>,
    },
    Sequence(Sequence<'a>),
    SequenceOwner {
        sequence: Name<'a>,
        table: Name<'a>,
        column: &'a Token,
    },
    /// Any other statement. It stays text.
    Opaque,
}

/// Name that can have a namespace.
#[derive(Clone, Copy, Debug)]
pub struct Name<'a> {
    pub namespace: Option<&'a str>,
    pub own: &'a str,
    pub tokens: &'a [Token],
}

#[derive(Clone, Copy, Debug)]
pub struct Table<'a> {
    pub name: Name<'a>,
    /// Tokens after the list of elements.
    pub options: &'a [Token],
    body: &'a [Token],
    grammar: &'static Grammar,
}

/// Action of `ALTER TABLE`.
#[derive(Clone, Debug)]
pub enum Change<'a> {
    Add(Element<'a>),
    Attach {
        partition: Name<'a>,
        bound: &'a [Token],
    },
    SetDefault {
        column: &'a str,
        value: &'a [Token],
    },
    SetNotNull {
        column: &'a str,
    },
    AddIdentity {
        column: &'a str,
        is_always: bool,
        sequence: Option<Sequence<'a>>,
    },
}

#[derive(Clone, Debug)]
pub struct Index<'a> {
    pub name: Name<'a>,
    pub table: Name<'a>,
    pub is_unique: bool,
    pub method: Option<&'a Token>,
    pub key: Key<'a>,
    pub condition: Option<&'a [Token]>,
}

#[derive(Clone, Copy, Debug)]
pub struct Sequence<'a> {
    pub name: Name<'a>,
    pub options: &'a [Token],
}

impl<'a> Definition<'a> {
    /// Parses the tokens of one statement, which have no comments.
    #[must_use]
    pub fn parse(grammar: &'static Grammar, tokens: &'a [Token]) -> Self {
        let tokens = match tokens {
            [rest @ .., last] if last.is(";") => rest,
            all => all,
        };
        let mut cursor = Cursor(tokens);
        let parsed = if cursor.take("CREATE") {
            Self::creation(grammar, cursor)
        } else {
            Self::alteration(grammar, cursor)
        };
        parsed.unwrap_or(Self::Opaque)
    }

    fn creation(grammar: &'static Grammar, mut cursor: Cursor<'a>) -> Option<Self> {
        cursor.take("UNLOGGED");
        let is_unique = cursor.take("UNIQUE");
        let kind = cursor.next()?;
        cursor.take("IF NOT EXISTS");
        let name = Name::read(&mut cursor)?;
        if kind.is("INDEX") && cursor.take("ON") {
            let table = table_name(&mut cursor)?;
            let method = cursor.take("USING").then(|| cursor.next()).flatten();
            let mut key = Key::read(grammar, &mut cursor)?;
            key.has_equal_nulls = { cursor }.find("NULLS NOT DISTINCT");
            let condition = cursor.find("WHERE").then_some(cursor.0);
            Some(Self::Index(Index {
                name,
                table,
                is_unique,
                method,
                key,
                condition,
            }))
        } else if kind.is("TABLE") {
            let body = cursor.group()?;
            Some(Self::Table(Table {
                name,
                options: cursor.0,
                body,
                grammar,
            }))
        } else if kind.is("SEQUENCE") {
            Some(Self::Sequence(Sequence {
                name,
                options: cursor.0,
            }))
        } else if kind.is("DOMAIN") {
            cursor.take("AS");
            Some(Self::Domain {
                name,
                base: Element::unnamed_column(grammar, cursor.0),
            })
        } else if kind.is("TYPE") && cursor.take("AS ENUM") {
            let labels = cursor
                .group()?
                .iter()
                .filter(|token| token.is_literal())
                .collect();
            Some(Self::Enum { name, labels })
        } else if kind.is("TYPE") && cursor.take("AS RANGE") {
            Some(Self::Range {
                name,
                options: cursor.group()?,
            })
        } else {
            None
        }
    }

    fn alteration(grammar: &'static Grammar, mut cursor: Cursor<'a>) -> Option<Self> {
        if cursor.take("ALTER TABLE") {
            let table = table_name(&mut cursor)?;
            return Some(Self::Change {
                table,
                change: Change::read(grammar, cursor)?,
            });
        }
        let sequence = cursor
            .take("ALTER SEQUENCE")
            .then(|| Name::read(&mut cursor))??;
        let [table @ .., _, column] = cursor.take("OWNED BY").then_some(cursor.0)? else {
            return None;
        };
        Some(Self::SequenceOwner {
            sequence,
            table: Name::read(&mut Cursor(table))?,
            column,
        })
    }
}

impl<'a> Name<'a> {
    pub fn read(cursor: &mut Cursor<'a>) -> Option<Self> {
        let start = *cursor;
        let mut own = cursor.next()?.text.as_str();
        let mut namespace = None;
        if cursor.take(".") {
            namespace = Some(own);
            own = &cursor.next()?.text;
        }
        Some(Self {
            namespace,
            own,
            tokens: cursor.since(start),
        })
    }

    /// Returns the name without quotes, and without the namespace `public`.
    #[must_use]
    pub fn plain(self) -> String {
        match self.namespace {
            None | Some("public") => self.own.to_owned(),
            Some(namespace) => format!("{namespace}.{}", self.own),
        }
    }
}

impl<'a> Table<'a> {
    /// Returns the columns and the constraints, or `None` if one is empty.
    #[must_use]
    pub fn elements(self) -> Option<Vec<Element<'a>>> {
        let mut elements = Vec::new();
        let mut end = 0;
        for tokens in Cursor(self.body).items() {
            end += tokens.len() + 1;
            let mut element = Element::parse(self.grammar, tokens)?;
            element.comma = self.body.get(end - 1);
            elements.push(element);
        }
        Some(elements)
    }

    /// Returns the tables from which it inherits.
    #[must_use]
    pub fn parents(self) -> Vec<Name<'a>> {
        let mut cursor = Cursor(self.options);
        let list = cursor.take("INHERITS").then(|| cursor.group()).flatten();
        let items = Cursor(list.unwrap_or_default()).items().into_iter();
        items
            .filter_map(|item| Name::read(&mut Cursor(item)))
            .collect()
    }
}

impl<'a> Change<'a> {
    fn read(grammar: &'static Grammar, mut cursor: Cursor<'a>) -> Option<Self> {
        if cursor.take("ADD") {
            return Element::parse(grammar, cursor.0).map(Self::Add);
        }
        if cursor.take("ATTACH PARTITION") {
            let partition = Name::read(&mut cursor)?;
            return Some(Self::Attach {
                partition,
                bound: cursor.0,
            });
        }
        let column = &cursor.take("ALTER COLUMN").then(|| cursor.next())??.text;
        if cursor.take("SET DEFAULT") {
            return Some(Self::SetDefault {
                column,
                value: cursor.0,
            });
        }
        if cursor.take("SET NOT NULL") {
            return Some(Self::SetNotNull { column });
        }
        let is_always = cursor.take("ADD GENERATED ALWAYS");
        cursor.find("AS IDENTITY").then_some(())?;
        let mut options = Cursor(cursor.group().unwrap_or_default());
        let name = options
            .take("SEQUENCE NAME")
            .then(|| Name::read(&mut options))
            .flatten();
        let sequence = name.map(|name| Sequence {
            name,
            options: options.0,
        });
        Some(Self::AddIdentity {
            column,
            is_always,
            sequence,
        })
    }
}

impl Sequence<'_> {
    /// Returns the number after some keywords, such as `START WITH`, and its position.
    #[must_use]
    pub fn number(self, words: &str) -> Option<(i64, Range<usize>)> {
        let mut cursor = Cursor(self.options);
        cursor.find(words);
        let start = cursor;
        let sign = if cursor.take("-") { "-" } else { "" };
        let number = [sign, &cursor.next()?.text].concat().parse().ok()?;
        Some((number, span(cursor.since(start))))
    }
}

fn table_name<'a>(cursor: &mut Cursor<'a>) -> Option<Name<'a>> {
    // In SQLite, this word can be the name.
    if !{ *cursor }.take("ONLY (") {
        cursor.take("ONLY");
    }
    Name::read(cursor)
}
