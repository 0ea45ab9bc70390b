//! Definitions of columns and of the types that they can have.

use std::ops::Range;

use super::{Edit, Fragment};
use crate::sql::{ClauseKind, Cursor, Element, Token, TokenKind, span};

#[derive(Debug)]
pub struct ColumnDefinition {
    pub name: String,
    pub collation: Option<String>,
    /// Expression of a generated column.
    pub expression: Option<Fragment>,
    /// All that follows the name.
    pub body: Fragment,
    pub(super) is_required: bool,
    /// Texts in the default.
    pub(super) default: Vec<Label>,
    pub(super) span: Range<usize>,
    /// Position of the comma after the definition.
    pub(super) comma: Option<Range<usize>>,
}

/// Type that adds rules to another one.
#[derive(Debug)]
pub struct DomainDefinition {
    /// The other type, in SQL.
    pub base: String,
    pub collation: Option<String>,
    pub is_required: bool,
    pub default: Option<Fragment>,
}

#[derive(Debug)]
pub struct DefaultValue {
    /// Name of a table or a domain.
    pub owner: String,
    pub column: Option<String>,
    pub value: Fragment,
    pub removal: Edit,
}

/// Value of an enumerated type.
#[derive(Debug)]
pub struct Label {
    pub text: String,
    pub(super) span: Range<usize>,
}

impl ColumnDefinition {
    /// Returns true if the column declares a counter that never goes back, in an engine that otherwise uses keys again.
    #[must_use]
    pub fn never_reuses_keys(&self) -> bool {
        self.body.cursor().find("AUTOINCREMENT")
    }

    /// Returns true if the engine can change the value by itself in an update.
    #[must_use]
    pub fn changes_on_update(&self) -> bool {
        self.body.cursor().find("ON UPDATE")
    }

    /// Returns true if the engine fills the column from its own clock.
    #[must_use]
    pub fn takes_present_time(&self) -> bool {
        self.body.cursor().find("CURRENT_TIMESTAMP")
    }

    /// Iterates over the texts in the type, the default and the expression of the column.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        let tokens = self.body.0.iter().take_while(|token| !token.is("COMMENT"));
        tokens
            .filter(|token| token.is_literal())
            .map(|token| token.text.as_str())
    }

    /// Returns a column without the properties of its clauses.
    pub(super) fn new(name: &str, element: Element<'_>) -> Self {
        Self {
            name: name.to_owned(),
            collation: None,
            expression: None,
            body: Fragment::of(element.body),
            is_required: false,
            default: Vec::new(),
            span: span(element.tokens),
            comma: element.comma.map(|comma| comma.span.clone()),
        }
    }

    pub(super) fn add(&mut self, clause: &ClauseKind<'_>) {
        match clause {
            ClauseKind::NotNull => self.is_required = true,
            ClauseKind::Collation(name) if self.collation.is_none() => {
                self.collation = Some(name.own.to_owned())
            }
            ClauseKind::Generated(value) => {
                self.expression = Cursor(value).group().map(Fragment::of)
            }
            ClauseKind::Default(value) => {
                self.default = Cursor(value)
                    .skip()
                    .iter()
                    .filter(|token| token.is_literal())
                    .map(Label::of)
                    .collect()
            }
            _ => {}
        }
    }

    /// Returns the labels of a type that lists them itself.
    pub(super) fn labels(&self) -> Option<Vec<Label>> {
        let mut cursor = self.body.cursor();
        let list = cursor
            .take_any(&["enum", "set"])
            .then(|| cursor.group())??;
        Some(
            list.iter()
                .filter(|token| token.is_literal())
                .map(Label::of)
                .collect(),
        )
    }
}

impl Label {
    pub(super) fn of(token: &Token) -> Self {
        Self {
            text: token.text.clone(),
            span: token.span.clone(),
        }
    }
}

pub(super) fn may_hold_data(default: &[Token]) -> bool {
    let is_data = |token: &Token| match token.kind {
        TokenKind::Literal | TokenKind::QuotedName => {
            token.text.contains(char::is_alphanumeric) && token.text != "now"
        }
        _ => token.text.len() > 6 && token.text.bytes().all(|byte| byte.is_ascii_digit()),
    };
    !Cursor(default).take("nextval") && default.iter().any(is_data)
}

/// Returns true if the default of a column is a short number or a zero date. Some engines write both in quotes.
pub(super) fn is_plain_default(definition: &[Token], value: &[Token]) -> bool {
    let is_text = |kind: &Token| ["char", "text"].iter().any(|end| kind.text.ends_with(end));
    let is_plain = |token: &Token| {
        token.kind == TokenKind::Literal
            && (token.text.starts_with("0000-00-00")
                || token
                    .text
                    .parse::<f64>()
                    .is_ok_and(|number| number.abs() < 1e6))
    };
    !definition.first().is_some_and(is_text) && value.last().is_some_and(is_plain)
}
