//! Tokens of SQL, and the only parser of the statements that define tables.
//!
//! Each result borrows its tokens, and so keeps its place in the source.

mod definition;
mod element;
mod key;
pub mod lexer;
mod precedence;

use std::ops::Range;

pub use self::{
    definition::{Change, Definition, Index, Name, Sequence, Table},
    element::{Clause, ClauseKind, Element, ElementKind, Grammar},
    key::{Action, Key, Part, Reference, ReferenceRules},
    precedence::Precedence,
};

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
    #[inline]
    pub fn is(&self, word: &str) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::Symbol)
            && self.text.eq_ignore_ascii_case(word)
    }

    /// Returns true if the token can be this name.
    #[must_use]
    #[inline]
    pub fn names(&self, name: &str) -> bool {
        self.is_name() && self.text.eq_ignore_ascii_case(name)
    }

    #[must_use]
    #[inline]
    pub fn is_name(&self) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::QuotedName)
    }

    #[must_use]
    #[inline]
    pub fn is_literal(&self) -> bool {
        self.kind == TokenKind::Literal
    }

    /// Returns true if the token is one of these keywords or symbols.
    #[must_use]
    pub fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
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
    #[inline]
    pub fn next(&mut self) -> Option<&'a Token> {
        self.0.split_off_first()
    }

    /// Skips keywords or symbols, which spaces separate, if they come next.
    pub fn take(&mut self, words: &str) -> bool {
        // Parsers try long lists of keywords, and most differ in their first letter.
        let initial = |text: &str| text.bytes().next().map(|byte| byte.to_ascii_lowercase());
        if self
            .0
            .first()
            .is_none_or(|first| initial(&first.text) != initial(words))
        {
            return false;
        }
        let mut after = *self;
        let is_next = words
            .split(' ')
            .all(|word| after.next().is_some_and(|token| token.is(word)));
        if is_next {
            *self = after;
        }
        is_next
    }

    /// Skips the first of some phrases that comes next.
    pub fn take_any(&mut self, phrases: &[&str]) -> bool {
        phrases.iter().any(|words| self.take(words))
    }

    /// Returns the tokens that were read since an earlier state.
    #[must_use]
    pub fn since(self, start: Self) -> &'a [Token] {
        &start.0[..start.0.len() - self.0.len()]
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
        Name::read(self).map(Name::plain)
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

/// Returns the part of a text from the first of some tokens to the last.
#[must_use]
pub fn span(tokens: &[Token]) -> Range<usize> {
    let ends = tokens.first().zip(tokens.last());
    ends.map_or(0..0, |(first, last)| first.span.start..last.span.end)
}
