//! Parses the columns of keys and indexes, and the targets of foreign keys.

use super::{Cursor, Grammar, Name, Token, TokenKind};

/// Phrases that end the value in a part of a key.
const OPTIONS: [&str; 6] = [
    "COLLATE",
    "ASC",
    "DESC",
    "NULLS FIRST",
    "NULLS LAST",
    "AUTOINCREMENT",
];
const ACTIONS: [(&str, Action); 5] = [
    ("NO ACTION", Action::Refuse),
    ("RESTRICT", Action::Restrict),
    ("CASCADE", Action::Cascade),
    ("SET NULL", Action::SetNull),
    ("SET DEFAULT", Action::SetDefault),
];

/// List of columns or expressions. It is not empty.
#[derive(Clone, Debug)]
pub struct Key<'a> {
    /// Name of an index that is an element of its table.
    pub name: Option<&'a str>,
    pub parts: Vec<Part<'a>>,
    /// All parts, with commas between them.
    pub tokens: &'a [Token],
    pub has_equal_nulls: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Part<'a> {
    /// Column or expression, without its options.
    pub value: &'a [Token],
    /// Length of the start of a value, if only that counts.
    pub prefix: Option<usize>,
    pub collation: Option<Name<'a>>,
    pub is_descending: bool,
    pub tokens: &'a [Token],
}

/// Foreign key.
#[derive(Clone, Debug)]
pub struct Reference<'a> {
    pub key: Key<'a>,
    pub table: Name<'a>,
    /// `None` for the primary key.
    pub target: Option<Key<'a>>,
    pub rules: ReferenceRules,
    /// An action sets only some of the columns.
    pub has_partial_action: bool,
}

/// Behaviour of a foreign key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReferenceRules {
    pub on_delete: Action,
    pub on_update: Action,
    /// A transaction can postpone the check to its end.
    pub is_deferrable: bool,
    /// The check is at the end of a transaction by default.
    pub is_deferred: bool,
    /// A reference must not be partly NULL.
    pub is_complete: bool,
}

/// Effect on a row whose referenced row changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Action {
    #[default]
    Refuse,
    /// Refuses at once, even if the key is deferred.
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

impl<'a> Key<'a> {
    /// Reads a list in parentheses.
    pub(super) fn read(grammar: &Grammar, cursor: &mut Cursor<'a>) -> Option<Self> {
        Self::of(grammar, cursor.group()?)
    }

    pub(super) fn of(grammar: &Grammar, tokens: &'a [Token]) -> Option<Self> {
        tokens.first()?;
        let parts = Cursor(tokens)
            .items()
            .into_iter()
            .map(|part| Part::parse(grammar, part));
        Some(Self {
            name: None,
            parts: parts.collect::<Option<_>>()?,
            tokens,
            has_equal_nulls: false,
        })
    }

    /// Returns the names of the columns, or `None` if an expression is among them.
    #[must_use]
    pub fn columns(&self) -> Option<Vec<String>> {
        self.parts
            .iter()
            .map(|part| part.column().map(str::to_owned))
            .collect()
    }

    /// Returns true if rows can have the same key at different times.
    #[must_use]
    pub fn is_temporal(&self) -> bool {
        Cursor(self.tokens).find("WITHOUT OVERLAPS")
    }
}

impl<'a> Part<'a> {
    /// Returns the name of a column or of a period, or `None` for an expression.
    #[must_use]
    pub fn column(self) -> Option<&'a str> {
        let is_word = |token: &Token| token.kind != TokenKind::Symbol;
        match self.value {
            [word, column] if word.text == "PERIOD" => Some(&column.text),
            // A class of operators can follow.
            [first, rest @ ..]
                if is_word(first) && rest.iter().all(|next| is_word(next) || next.is(".")) =>
            {
                Some(&first.text)
            }
            _ => None,
        }
    }

    fn parse(grammar: &Grammar, tokens: &'a [Token]) -> Option<Self> {
        let mut cursor = Cursor(tokens);
        cursor.skip().first()?;
        while !cursor.0.is_empty() && !{ cursor }.take_any(&OPTIONS) {
            cursor.skip();
        }
        let mut value = cursor.since(Cursor(tokens));
        let mut prefix = None;
        match value {
            [name, open, len, _]
                if grammar.has_inline_indexes && name.is_name() && open.is("(") =>
            {
                prefix = len.text.parse().ok();
                value = &value[..1];
            }
            // A class of operators only changes which queries can use the index.
            [.., before, class]
                if class.text.ends_with("_ops")
                    && (before.kind != TokenKind::Symbol || before.is(")")) =>
            {
                value = &value[..value.len() - 1]
            }
            _ => {}
        }
        let collation = cursor
            .take("COLLATE")
            .then(|| Name::read(&mut cursor))
            .flatten();
        Some(Self {
            value,
            prefix,
            collation,
            is_descending: cursor.find("DESC"),
            tokens,
        })
    }
}

impl<'a> Reference<'a> {
    /// Reads from the word `REFERENCES` on.
    pub(super) fn read(grammar: &Grammar, key: Key<'a>, cursor: &mut Cursor<'a>) -> Option<Self> {
        let table = cursor.take("REFERENCES").then(|| Name::read(cursor))??;
        let target = Key::read(grammar, cursor);
        let mut rules = ReferenceRules::default();
        let mut has_partial_action = false;
        let mut action = |cursor: &mut Cursor<'_>| {
            let (_, action) = ACTIONS.iter().find(|(words, _)| cursor.take(words))?;
            has_partial_action |= cursor.group().is_some();
            Some(*action)
        };
        loop {
            if cursor.take("ON DELETE") {
                rules.on_delete = action(cursor)?;
            } else if cursor.take("ON UPDATE") {
                rules.on_update = action(cursor)?;
            } else if cursor.take("DEFERRABLE") {
                rules.is_deferrable = true;
            } else if cursor.take("INITIALLY DEFERRED") {
                rules.is_deferred = rules.is_deferrable;
            } else if cursor.take("MATCH FULL") {
                rules.is_complete = true;
            } else if !cursor.take_any(&["NOT DEFERRABLE", "INITIALLY IMMEDIATE", "MATCH SIMPLE"]) {
                return Some(Self {
                    key,
                    table,
                    target,
                    rules,
                    has_partial_action,
                });
            }
        }
    }
}
