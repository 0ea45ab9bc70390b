//! SQL of a schema as statements of tokens, and changes to it.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    ops::Range,
    sync::OnceLock,
};

use tables::{
    database::Description,
    rows::RowSyntax,
    sql::{Token, TokenKind},
};

pub(crate) use tables::sql::Cursor;

use super::inline;
use crate::Problem;

#[derive(Debug)]
pub(crate) struct Script {
    pub(crate) syntax: RowSyntax,
    /// SQL before the rows, followed by that after them.
    pub(crate) text: String,
    before_len: usize,
    pub(crate) statements: Vec<Statement>,
    /// Positions of the statements that mention each name, in lower case. Few rules need them.
    mentions: OnceLock<HashMap<String, Vec<usize>>>,
}

#[derive(Debug)]
pub(crate) struct Statement {
    pub(crate) span: Range<usize>,
    /// Tokens without comments, and without the options before the kind of an object with a definer.
    pub(crate) tokens: Vec<Token>,
    pub(crate) comments: Vec<Token>,
    /// Position of the clause that names the account with whose rights the code runs.
    pub(super) definer: Option<Range<usize>>,
}

/// Replacement of a part of a statement, or of a whole one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) span: Range<usize>,
    pub(crate) text: String,
}

impl Edit {
    pub(crate) fn new(span: Range<usize>, text: impl Into<String>) -> Self {
        Self {
            span,
            text: text.into(),
        }
    }

    pub(crate) fn remove(span: Range<usize>) -> Self {
        Self::new(span, "")
    }
}

impl Script {
    pub(crate) fn parse(database: &Description) -> Result<Self, Problem> {
        let Description {
            syntax,
            before,
            after,
            ..
        } = database;
        let (text, mut statements) = ([before.as_str(), after].concat(), Vec::new());
        for part in [0..before.len(), before.len()..text.len()] {
            statements.extend(Statement::read_all(*syntax, &text, part)?);
        }
        Ok(Self {
            syntax: *syntax,
            text,
            before_len: before.len(),
            statements,
            mentions: OnceLock::new(),
        })
    }

    pub(super) fn clear(&mut self) {
        (self.text, self.statements, self.mentions) = Default::default();
    }

    /// Returns the statements that mention a name, in their order. Of a name with a schema, they mention both parts.
    pub(crate) fn mentioning(&self, name: &str) -> impl Iterator<Item = &Statement> + use<'_> {
        let mentions = self.mentions.get_or_init(|| {
            let mut mentions = HashMap::<_, Vec<usize>>::new();
            for (position, statement) in self.statements.iter().enumerate() {
                for name in statement.names() {
                    mentions.entry(name).or_default().push(position);
                }
            }
            mentions
        });
        let of = |name: &str| {
            mentions
                .get(&name.to_ascii_lowercase())
                .map_or(&[][..], Vec::as_slice)
        };
        let mut parts = match (of(name), name.split_once('.')) {
            ([], Some((schema, name))) => [of(schema), of(name)],
            (whole, _) => [whole; 2],
        };
        // Thousands of schemas can have the same names.
        parts.sort_by_key(|positions| positions.len());
        let [few, many] = parts;
        let positions = few
            .iter()
            .filter(move |position| many.binary_search(position).is_ok());
        positions.map(|&position| &self.statements[position])
    }

    /// Returns the SQL before and after the rows, without comments between statements. Ignores edits inside others.
    pub(crate) fn edited(&self, mut edits: Vec<Edit>) -> [String; 2] {
        edits.sort_by_key(|edit| (edit.span.start, Reverse(edit.span.end)));
        let mut edits = edits.into_iter().peekable();
        let mut parts = [String::new(), String::new()];
        for statement @ Statement { span, .. } in &self.statements {
            let (out, mut at) = (
                &mut parts[usize::from(span.start >= self.before_len)],
                span.start,
            );
            let start = out.len();
            while let Some(edit) = edits.next_if(|edit| edit.span.start < span.end) {
                if edit.span.start >= at {
                    out.extend([&self.text[at..edit.span.start], &edit.text]);
                    at = edit.span.end;
                }
            }
            out.push_str(&self.text[at..span.end]);
            if at > span.start
                && self.syntax.features().has_inline_definitions
                && statement.starts_with("CREATE TABLE")
            {
                inline::remove_stray_commas(self.syntax, out, start);
            }
            if out.ends_with(';') {
                out.push('\n');
            }
        }
        parts
    }
}

impl Statement {
    /// Parses the statements in a part of a script, one at a time. Tokens need many times the memory of their text.
    pub(crate) fn read_all(
        syntax: RowSyntax,
        text: &str,
        part: Range<usize>,
    ) -> Result<impl Iterator<Item = Self>, Problem> {
        let spans = syntax.statements(&text[part.clone()]).map_err(|what| {
            Problem::new(
                format!("cannot read the schema: {what}"),
                "export the database again",
            )
        })?;
        Ok(spans.into_iter().map(move |span| {
            let span = part.start + span.start..part.start + span.end;
            let mut tokens = syntax.tokens(text, span.clone());
            let is_comment = |token: &mut Token| token.kind == TokenKind::Comment;
            let mut comments: Vec<Token> = tokens.extract_if(.., is_comment).collect();
            let definer = inline::take_definer(&mut tokens);
            tokens.shrink_to_fit();
            comments.shrink_to_fit();
            Self {
                span,
                tokens,
                comments,
                definer,
            }
        }))
    }

    /// Returns each name that the statement mentions, in lower case.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let is_name =
            |token: &&Token| matches!(token.kind, TokenKind::Word | TokenKind::QuotedName);
        let names = self.tokens.iter().filter(is_name);
        names.map(|token| token.text.to_ascii_lowercase()).collect()
    }

    pub(crate) fn starts_with(&self, words: &str) -> bool {
        Cursor(&self.tokens).take(words)
    }
}

/// Returns the position of consecutive tokens in their script.
pub(crate) fn span(tokens: &[Token]) -> Option<Range<usize>> {
    Some(tokens.first()?.span.start..tokens.last()?.span.end)
}

/// Returns the tokens of an expression without the names of functions and types.
pub(super) fn operands(expression: &[Token]) -> Vec<&Token> {
    let has = |position: usize, symbol| {
        expression
            .get(position)
            .is_some_and(|token| token.is(symbol))
    };
    let is_operand =
        |position: &usize| !has(position + 1, "(") && !has(position.wrapping_sub(1), ":");
    (0..expression.len())
        .filter(is_operand)
        .map(|position| &expression[position])
        .collect()
}
