//! Splits the SQL of a schema into tokens.

pub mod lexer;

use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// A keyword, a name without quotes, or digits.
    Word,
    QuotedName,
    Literal,
    /// A single character.
    Symbol,
    Comment,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub kind: TokenKind,
    /// Text without quotes.
    pub text: String,
    /// Position in the script, in bytes.
    pub span: Range<usize>,
}

impl Token {
    /// Returns true if the token is this keyword or symbol.
    #[must_use]
    pub fn is(&self, word: &str) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::Symbol)
            && self.text.eq_ignore_ascii_case(word)
    }

    /// Returns true if the token can be this name.
    #[must_use]
    pub fn names(&self, name: &str) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::QuotedName)
            && self.text.eq_ignore_ascii_case(name)
    }
}

/// Tokens that a parser has not read yet.
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'a>(pub &'a [Token]);

impl<'a> Cursor<'a> {
    #[expect(
        clippy::should_implement_trait,
        reason = "an iterator would hide `take`, `find` and `skip`"
    )]
    pub fn next(&mut self) -> Option<&'a Token> {
        self.0.split_off_first()
    }

    /// Skips keywords or symbols, which spaces separate, if they come next.
    pub fn take(&mut self, words: &str) -> bool {
        let mut after = *self;
        let is_next = words
            .split(' ')
            .all(|word| after.next().is_some_and(|token| token.is(word)));
        if is_next {
            *self = after;
        }
        is_next
    }

    /// Skips to the end of the next occurrence of keywords outside of parentheses.
    pub fn find(&mut self, words: &str) -> bool {
        while !self.0.is_empty() {
            if self.take(words) {
                return true;
            }
            self.skip();
        }
        false
    }

    /// Skips a token, or a pair of parentheses or brackets with their content. Returns the skipped tokens.
    pub fn skip(&mut self) -> &'a [Token] {
        let mut depth = 0;
        let last = self.0.iter().position(|token| {
            depth += i32::from(token.is("(") || token.is("["))
                - i32::from(token.is(")") || token.is("]"));
            depth <= 0
        });
        self.0
            .split_off(..last.map_or(self.0.len(), |last| last + 1))
            .unwrap_or_default()
    }

    /// Returns the content of the parentheses that come next.
    pub fn group(&mut self) -> Option<&'a [Token]> {
        self.0.first().filter(|token| token.is("("))?;
        let group = self.skip();
        group.get(1..group.len() - 1)
    }

    /// Reads a name that can have a schema. Leaves out the schema `public`.
    pub fn name(&mut self) -> Option<String> {
        let first = &self.next()?.text;
        Some(match self.take(".") {
            true if first == "public" => self.next()?.text.clone(),
            true => format!("{first}.{}", self.next()?.text),
            false => first.clone(),
        })
    }

    /// Splits the rest at commas outside of parentheses.
    pub fn items(mut self) -> Vec<&'a [Token]> {
        let mut items = Vec::new();
        while !self.0.is_empty() {
            let start = self.0;
            let comma = usize::from(self.find(","));
            items.push(&start[..start.len() - self.0.len() - comma]);
        }
        items
    }
}

/// Kind, text and length in bytes of a token. White space has no kind.
pub type FirstToken = (Option<TokenKind>, String, usize);

/// Returns a text as a constant.
#[must_use]
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
