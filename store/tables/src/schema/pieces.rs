//! Splits statements into the pieces that a copy can lose one by one, such as a trigger or the default of a column.

use std::{borrow::Cow, ops::Range};

use super::{
    Code, Content, Edit, Schema, Statement, mentions::plain, read::nulled,
    removals::comment_clauses,
};
use crate::sql::{Change, ClauseKind, Definition, Element, Token, TokenKind, span};

/// Words between `CREATE` and the kind of an object.
const MODIFIERS: [&str; 6] = [
    "OR REPLACE",
    "UNIQUE",
    "CONSTRAINT",
    "MATERIALIZED",
    "UNLOGGED",
    "AGGREGATE FUNCTION",
];
/// Kinds of the objects that give rows their form.
const STRUCTURES: [&str; 7] = [
    "table",
    "type",
    "domain",
    "sequence",
    "schema",
    "extension",
    "user",
];

#[derive(Clone)]
pub struct Piece<'a> {
    /// Word in lower case, such as `trigger`, `default` or `check`. It is empty for most changes of other objects.
    pub kind: String,
    /// Name of the object, after that of its table. The pieces of partitions have the names of those of their table.
    pub name: String,
    /// Table or domain of a default, a check or a generated column.
    pub owner: Option<String>,
    pub column: Option<String>,
    pub code: Code<'a>,
    /// The piece is no code but a table, a type, a key or the like.
    pub is_structure: bool,
    /// Edits that take the piece out of its statement. Without any, the piece is all the rest of the statement.
    pub edits: Vec<Edit>,
}

impl Schema {
    /// Returns the pieces of a statement. Each of its tokens and comments is in at most one of them.
    #[must_use]
    pub fn pieces<'a>(&self, statement: &'a Statement) -> Vec<Piece<'a>> {
        if statement.is_of_export(self.syntax) {
            return Vec::new();
        }

        let mut whole = self.whole(statement);
        let mut parts = Vec::new();
        match self.syntax.parse(statement.tokens()) {
            Definition::Table(table) => {
                for element in table.elements().into_iter().flatten() {
                    self.add_clauses(&table.name.plain(), element, &mut parts);
                }
                parts.extend(self.remarks(&table.name.plain(), statement));
            }
            Definition::Domain { name, base } => self.add_clauses(&name.plain(), base, &mut parts),
            Definition::Change { table, change } => match change {
                Change::SetDefault { column, value } => {
                    let edits = vec![nulled(value)];
                    parts.push(self.part("default", &table.plain(), Some(column), value, edits));
                }
                Change::Add(element) => self.add_clauses(&table.plain(), element, &mut parts),
                _ => {}
            },
            // A foreign key can need a unique index on plain columns.
            Definition::Index(index) => {
                whole.is_structure =
                    index.is_unique && index.condition.is_none() && index.key.columns().is_some();
            }
            _ => {}
        }

        if !parts.is_empty() {
            let edits = parts.iter().flat_map(|part| &part.edits);
            let taken: Vec<&Range<usize>> = edits.map(|edit| &edit.span).collect();
            let stays = |token: &Token| !taken.iter().any(|span| span.contains(&token.span.start));
            whole.code.tokens.to_mut().retain(stays);
            whole.code.comments.to_mut().retain(stays);
        }
        parts.push(whole);
        parts
    }

    /// Returns the names under which other pieces can use the object of a statement. See [`Schema::uses`].
    #[must_use]
    pub fn provides(&self, statement: &Statement, piece: &Piece<'_>) -> Vec<String> {
        if !piece.edits.is_empty() {
            let column = piece.column.iter().filter(|_| piece.kind == "generated");
            return column.map(|name| piece.sibling(name)).collect();
        }

        let mut names = self.mentions(statement).defines;
        // A function or a trigger can have the name of a table.
        names.retain(|name| self.named(name).is_empty());
        let short = piece.name.rsplit('.').next().unwrap_or_default();
        if piece.is_routine() {
            names.extend([&piece.name, short].map(call));
        } else if piece.kind == "view" {
            names.push(unqualified(short));
        }
        names
    }

    /// Returns the names of all objects that a piece may need.
    #[must_use]
    pub fn uses(&self, statement: &Statement, piece: &Piece<'_>) -> Vec<String> {
        let has_schemas = self.syntax.features().has_schemas;
        // Elsewhere, an export writes the schema before each name.
        let has_bare_names = piece.is_routine() || !(has_schemas || piece.is_structure);
        let tokens = &piece.code.tokens;
        let mut names = Vec::new();
        for (at, token) in tokens.iter().enumerate() {
            // SQLite also takes a text for the name of a table.
            if token.is_literal() && !self.syntax.features().is_strict && piece.edits.is_empty() {
                names.push(unqualified(&token.text));
            }
            if !token.is_name() {
                continue;
            }

            let (before, name) = match &tokens[..at] {
                [before @ .., home, dot] if has_schemas && dot.is(".") => {
                    names.push(plain(&home.text, &token.text));
                    (before, plain(&home.text, &token.text))
                }
                before => (before, token.text.clone()),
            };
            let follows = |words: &[&str]| before.last().is_some_and(|last| last.is_any(words));
            let has_list = tokens.get(at + 1).is_some_and(|next| next.is("("));
            let is_call = has_list && !follows(&["INTO", "TABLE", "REFERENCES"]);
            if (is_call || follows(&["CALL"])) && (has_schemas || !piece.is_structure) {
                names.push(call(&name));
            }
            if piece.owner.is_some() {
                names.push(piece.sibling(&token.text));
            } else if has_bare_names {
                names.push(unqualified(&token.text));
            }
        }

        if has_schemas && piece.edits.is_empty() && !piece.is_split(statement) {
            names.extend(self.mentions(statement).needs);
        }
        names
    }

    fn whole<'a>(&self, statement: &'a Statement) -> Piece<'a> {
        let (kind, name) = self.heading(statement).unwrap_or_default();
        let is_comment_of_export = statement.starts_with("COMMENT ON EXTENSION");
        let mut piece = Piece {
            is_structure: kind.is_empty() || STRUCTURES.contains(&&*kind) || is_comment_of_export,
            kind,
            name,
            owner: None,
            column: None,
            code: Code {
                tokens: statement.tokens().into(),
                comments: statement.comments[..].into(),
            },
            edits: Vec::new(),
        };
        if piece.is_routine() {
            piece.code = self.routine(statement);
        }
        piece
    }

    /// Returns the kind and the name of the object of a statement.
    fn heading(&self, statement: &Statement) -> Option<(String, String)> {
        let mut cursor = statement.body.cursor();
        if cursor.take("COMMENT ON") {
            // An export writes keywords, and no other words, in upper case.
            let is_name = |token: &&Token| {
                token.kind == TokenKind::QuotedName || token.text.contains(char::is_lowercase)
            };
            let heading = (cursor.0.iter()).take_while(|token| !token.is_any(&["IS", "("]));
            let names = heading.filter(is_name).map(|token| &*token.text);
            let names: Vec<&str> = names.filter(|name| *name != "public").collect();
            return Some(("comment".to_owned(), names.join(".")));
        }
        if cursor.take("ALTER DOMAIN") || cursor.take("ALTER TABLE") {
            cursor.take("ONLY");
            let owner = cursor.name().filter(|_| cursor.take("ADD CONSTRAINT"))?;
            let name = format!("{}.{}", self.root(&owner), cursor.name()?);
            let is_code = cursor.take("EXCLUDE") || statement.starts_with("ALTER DOMAIN");
            return is_code.then(|| ("check".to_owned(), name));
        }
        if !cursor.take("CREATE") {
            return None;
        }

        while cursor.take_any(&MODIFIERS) {}
        let kind = cursor.next()?.text.to_lowercase();
        // Here the name comes after a second keyword.
        cursor.take_any(&["IF NOT EXISTS", "TRIGGER", "TABLE"]);
        let mut name = cursor.name()?;
        if matches!(&*kind, "trigger" | "policy" | "rule" | "index")
            && cursor.find(if kind == "rule" { "TO" } else { "ON" })
        {
            cursor.take("ONLY");
            name = format!("{}.{name}", self.root(&cursor.name()?));
        }
        Some((kind, name))
    }

    /// Returns the tokens of a function or a procedure, with those of its body in place of that text.
    fn routine(&self, statement: &Statement) -> Code<'static> {
        let tokens = statement.tokens();
        let mut rest = statement.body.cursor();
        let is_sql = !rest.find("LANGUAGE") || rest.take_any(&["sql", "plpgsql"]);

        let mut all = statement.comments.clone();
        for pair in tokens.windows(2) {
            let [before, token] = pair else { continue };
            if !(before.is("AS") && token.is_literal()) {
                all.push(token.clone());
                continue;
            }
            for mut inner in self.syntax.tokens(&token.text, 0..token.text.len()) {
                // Other languages have texts in double quotes.
                if !is_sql && inner.kind == TokenKind::QuotedName {
                    inner.kind = TokenKind::Literal;
                }
                all.push(inner);
            }
        }

        let is_comment = |token: &mut Token| token.kind == TokenKind::Comment;
        Code {
            comments: all.extract_if(.., is_comment).collect(),
            tokens: all.into(),
        }
    }

    fn add_clauses<'a>(&self, owner: &str, element: Element<'a>, parts: &mut Vec<Piece<'a>>) {
        let column = element.column().filter(|name| !name.is_empty());
        for clause in element.clauses() {
            let piece = match clause.kind {
                ClauseKind::Default(value) => {
                    // An engine with inline definitions refuses the default NULL in a column that refuses NULL.
                    let edit = if self.syntax.features().has_inline_definitions {
                        Edit::remove(span(clause.tokens))
                    } else {
                        nulled(value)
                    };
                    self.part("default", owner, column, value, vec![edit])
                }
                ClauseKind::Check(condition) => {
                    let name = clause.name.or(element.name.map(|name| &*name.text));
                    let edits = vec![Edit::new(span(condition), "1 = 1")];
                    Piece {
                        column: None,
                        ..self.part("check", owner, name, condition, edits)
                    }
                }
                // Rows have no field for this column, so it must stay a generated one.
                ClauseKind::Generated([open, value @ .., _]) if open.is("(") => {
                    let required = (element.clauses())
                        .filter(|other| matches!(other.kind, ClauseKind::NotNull))
                        .map(|other| nulled(other.tokens));
                    let edits = required.chain([nulled(value)]).collect();
                    self.part("generated", owner, column, value, edits)
                }
                ClauseKind::Index(key) | ClauseKind::Unique(key)
                    if self.syntax.features().has_inline_definitions
                        && key.name.is_some()
                        && key.parts.iter().any(|part| part.column().is_none()) =>
                {
                    let edits = vec![Edit::remove(span(element.tokens))];
                    Piece {
                        column: None,
                        ..self.part("index", owner, key.name, key.tokens, edits)
                    }
                }
                _ => continue,
            };
            parts.push(piece);
        }
    }

    /// Returns all comments inside the statement of a table as one piece.
    fn remarks<'a>(&self, table: &str, statement: &'a Statement) -> Option<Piece<'a>> {
        let clauses = comment_clauses(statement);
        let in_clause = |token: &&Token| {
            token.is_literal() && (clauses.iter()).any(|clause| clause.contains(&token.span.start))
        };
        let texts = statement.tokens().iter().filter(in_clause);
        let comments: Vec<Token> = texts.chain(&statement.comments).cloned().collect();
        if comments.is_empty() {
            return None;
        }

        let blanks = (statement.comments.iter()).map(|token| Edit::new(token.span.clone(), "/**/"));
        let edits = clauses.into_iter().map(Edit::remove).chain(blanks);
        let mut piece = self.part("comment", table, None, &[], edits.collect());
        piece.code.comments = comments.into();
        Some(piece)
    }

    fn part<'a>(
        &self,
        kind: &str,
        owner: &str,
        column: Option<&str>,
        tokens: &'a [Token],
        edits: Vec<Edit>,
    ) -> Piece<'a> {
        let root = self.root(owner);
        Piece {
            kind: kind.to_owned(),
            name: column.map_or_else(|| root.clone(), |column| format!("{root}.{column}")),
            owner: Some(owner.to_owned()),
            column: column.map(str::to_owned),
            code: Code {
                tokens: tokens.into(),
                comments: Cow::default(),
            },
            is_structure: false,
            edits,
        }
    }

    fn root(&self, table: &str) -> String {
        self.with_partitioned(table).pop().unwrap_or_default()
    }
}

impl Piece<'_> {
    /// Returns a name such as `trigger orders.audit`. Overloaded functions have the same.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{} {}", self.kind, self.name)
    }

    #[must_use]
    pub fn is_routine(&self) -> bool {
        matches!(&*self.kind, "function" | "procedure" | "aggregate")
    }

    /// Iterates over the tokens and then the comments. A table comes without its partitions, which can have keys as bounds.
    pub fn contents(&self) -> impl Iterator<Item = Content<'_>> {
        let is_table = self.kind == "table";
        let tokens = self.code.tokens.iter();
        let tokens = tokens.take_while(move |token| !(is_table && token.is("PARTITION")));
        tokens.chain(&*self.code.comments).map(Content::of)
    }

    /// Returns true if other pieces have taken tokens from the statement of this one.
    fn is_split(&self, statement: &Statement) -> bool {
        self.is_structure && self.code.tokens.len() < statement.tokens().len()
    }

    fn sibling(&self, column: &str) -> String {
        let owner = self.owner.as_deref().unwrap_or_default();
        format!("{owner} {column}").to_lowercase()
    }
}

fn call(name: &str) -> String {
    format!("{name}(").to_lowercase()
}

fn unqualified(name: &str) -> String {
    format!(" {name}").to_lowercase()
}
