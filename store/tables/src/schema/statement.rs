//! Questions about single statements, also about those that the parser does not know.

use std::{collections::BTreeSet, ops::Range};

use super::{Edit, Fragment, MalformedSchema};
use crate::{
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind, span},
};

/// Kinds of the objects that have a definer.
const CODE_KINDS: [&str; 6] = [
    "VIEW",
    "TRIGGER",
    "FUNCTION",
    "PROCEDURE",
    "EVENT",
    "PACKAGE",
];

/// Keywords after `CREATE`.
const OBJECTS: [(&str, Object); 15] = [
    ("TABLE", Object::Table),
    ("UNLOGGED TABLE", Object::Table),
    ("INDEX", Object::PlainIndex),
    ("VIEW", Object::View),
    ("MATERIALIZED VIEW", Object::MaterializedView),
    ("FUNCTION", Object::Function),
    ("PROCEDURE", Object::Procedure),
    ("TRIGGER", Object::Trigger),
    ("EVENT", Object::Event),
    ("TYPE", Object::Type),
    ("DOMAIN", Object::Domain),
    ("SEQUENCE", Object::Sequence),
    ("POLICY", Object::Policy),
    ("SCHEMA", Object::Namespace),
    ("EXTENSION", Object::Extension),
];

#[derive(Debug)]
pub struct Statement {
    /// All but the comments, and the options before the kind of an object with a definer.
    pub body: Fragment,
    pub(super) span: Range<usize>,
    pub(super) comments: Vec<Token>,
    /// Position of the clause that names the account with whose rights the code runs.
    pub(super) definer: Option<Range<usize>>,
}

/// Kind of an object in a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Object {
    Table,
    /// An index that is not unique.
    PlainIndex,
    View,
    MaterializedView,
    Function,
    Procedure,
    Trigger,
    Event,
    Type,
    Domain,
    Sequence,
    Policy,
    Namespace,
    Extension,
}

/// Part of a statement in which a search can find data.
#[derive(Clone, Copy, Debug)]
pub struct Content<'a> {
    pub text: &'a str,
    /// The text is a constant or a comment. Otherwise it is code, such as a name.
    pub is_free_text: bool,
}

impl Statement {
    /// Parses the statements in a part of a script, one at a time. Tokens need many times the memory of their text.
    pub fn read_all(
        syntax: RowSyntax,
        text: &str,
        part: Range<usize>,
    ) -> Result<impl Iterator<Item = Self>, MalformedSchema> {
        let spans = syntax
            .statements(&text[part.clone()])
            .map_err(MalformedSchema)?;
        Ok(spans.into_iter().map(move |span| {
            let span = part.start + span.start..part.start + span.end;
            let mut tokens = syntax.tokens(text, span.clone());
            let is_comment = |token: &mut Token| token.kind == TokenKind::Comment;
            let mut comments: Vec<Token> = tokens.extract_if(.., is_comment).collect();
            let definer = take_definer(&mut tokens);
            tokens.shrink_to_fit();
            comments.shrink_to_fit();
            Self {
                body: Fragment(tokens),
                span,
                comments,
                definer,
            }
        }))
    }

    #[must_use]
    pub fn removal(&self) -> Edit {
        Edit::remove(self.span.clone())
    }

    #[must_use]
    pub fn creates(&self, object: Object) -> bool {
        self.after(object).is_some()
    }

    /// Returns the name of the object that the statement creates, if it is of this kind.
    #[must_use]
    pub fn created(&self, object: Object) -> Option<String> {
        self.after(object)?.name()
    }

    /// Returns the role that an export creates for the policies that name it.
    #[must_use]
    pub fn created_role(&self) -> Option<String> {
        let code = self.starts_with("DO").then(|| self.body.texts().next())??;
        let (_, rest) = code.split_once("THEN CREATE ROLE \"")?;
        let (role, _) = rest.rsplit_once("\"; END IF")?;
        Some(role.replace("\"\"", "\""))
    }

    /// Returns the name of a new table in which the engine keeps the old versions of rows.
    #[must_use]
    pub fn versioned_table(&self) -> Option<String> {
        let mut rest = self.after(Object::Table)?;
        rest.name().filter(|_| rest.find("WITH SYSTEM VERSIONING"))
    }

    #[must_use]
    pub fn is_creation(&self) -> bool {
        self.starts_with("CREATE")
    }

    #[must_use]
    pub fn is_change(&self) -> bool {
        self.starts_with("ALTER")
    }

    #[must_use]
    pub fn is_comment(&self) -> bool {
        self.starts_with("COMMENT")
    }

    /// Returns true if an export writes the statement itself, so that it contains nothing of the user.
    #[must_use]
    pub fn is_of_export(&self, syntax: RowSyntax) -> bool {
        self.body
            .cursor()
            .take_any(syntax.features().own_statements)
    }

    #[must_use]
    pub fn defines_columns(&self) -> bool {
        self.creates(Object::Table) || self.alters_table("ALTER COLUMN")
    }

    #[must_use]
    pub fn changes_sequence(&self) -> bool {
        self.starts_with("ALTER SEQUENCE")
    }

    /// Returns true if the statement sets the counter that is part of a table.
    #[must_use]
    pub fn sets_counter(&self) -> bool {
        self.alters_table("AUTO_INCREMENT =")
    }

    /// Returns true if the statement can make a change of one row change others.
    #[must_use]
    pub fn may_create_trigger(&self) -> bool {
        self.is_creation()
            && self
                .tokens()
                .iter()
                .take(4)
                .any(|token| token.is_any(&["TRIGGER", "RULE"]))
    }

    /// Returns true for a key that takes NULL only once.
    #[must_use]
    pub fn has_equal_nulls(&self) -> bool {
        self.body.cursor().find("NULLS NOT DISTINCT")
    }

    /// Returns each name that the statement mentions, in lower case.
    #[must_use]
    pub fn names(&self) -> BTreeSet<String> {
        let names = self.tokens().iter().filter(|token| token.is_name());
        names.map(|token| token.text.to_ascii_lowercase()).collect()
    }

    /// Iterates over the words that say what the statement is about, for messages.
    pub fn heading(&self) -> impl Iterator<Item = &str> {
        let words = self
            .tokens()
            .iter()
            .take_while(|token| !token.is_literal() && !token.is_any(&["(", "AS", "IS", ";"]));
        words.map(|token| token.text.as_str())
    }

    /// Iterates over all of the statement, with its comments at the end.
    pub fn contents(&self) -> impl Iterator<Item = Content<'_>> {
        self.tokens().iter().chain(&self.comments).map(Content::of)
    }

    /// Iterates over the contents that remain if some tables lose their partitions.
    pub fn contents_without_partitions(
        &self,
        tables: &BTreeSet<String>,
    ) -> impl Iterator<Item = Content<'_>> + use<'_> {
        let is_cut = self
            .created(Object::Table)
            .is_some_and(|name| tables.contains(&name));
        let tokens = self
            .tokens()
            .iter()
            .take_while(move |token| !(is_cut && token.is("PARTITION")));
        tokens.chain(&self.comments).map(Content::of)
    }

    /// Returns true for a view that reads single partitions of one of some tables.
    #[must_use]
    pub fn reads_partitions_of(&self, tables: &BTreeSet<String>) -> bool {
        self.creates(Object::View)
            && self
                .tokens()
                .windows(2)
                .any(|pair| pair[1].is("PARTITION") && tables.contains(&pair[0].text))
    }

    pub(super) fn tokens(&self) -> &[Token] {
        &self.body.0
    }

    pub(super) fn starts_with(&self, words: &str) -> bool {
        self.body.cursor().take(words)
    }

    /// Returns the tokens after the keywords that create an object of this kind.
    pub(super) fn after(&self, object: Object) -> Option<Cursor<'_>> {
        let mut cursor = self.body.cursor();
        let is_found = cursor.take("CREATE")
            && OBJECTS
                .iter()
                .any(|(words, kind)| *kind == object && cursor.take(words));
        is_found.then_some(cursor)
    }

    fn alters_table(&self, words: &str) -> bool {
        let mut cursor = self.body.cursor();
        cursor.take("ALTER TABLE") && cursor.find(words)
    }
}

impl<'a> Content<'a> {
    pub(super) fn of(token: &'a Token) -> Self {
        Self {
            text: &token.text,
            is_free_text: matches!(token.kind, TokenKind::Literal | TokenKind::Comment),
        }
    }
}

/// Removes the tokens between `CREATE` and the kind of a view or of code. Returns the position of the definer among them.
fn take_definer(tokens: &mut Vec<Token>) -> Option<Range<usize>> {
    let starts = ["CREATE ALGORITHM", "CREATE DEFINER", "CREATE SQL SECURITY"];
    starts.iter().find(|words| Cursor(tokens).take(words))?;
    let kind = tokens
        .iter()
        .position(|token| CODE_KINDS.iter().any(|kind| token.is(kind)))?;
    let options: Vec<Token> = tokens.drain(1..kind).collect();
    let start = (0..options.len()).find(|&at| Cursor(&options[at..]).take("DEFINER ="))?;
    options[start..]
        .split(|token| token.is("SQL") || token.is("AGGREGATE"))
        .next()
        .map(span)
}
