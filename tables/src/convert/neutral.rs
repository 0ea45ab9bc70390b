//! Parses the expressions of a source.

use crate::{
    expression::{Clock, Constant, Expression, Function, Operator, Wildcard},
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind},
    values::{CastBuffer, TypeKind, cast},
};

/// Maximum number of operators and parentheses around a value. The code that walks an expression is recursive.
const DEPTH_MAX: usize = 100;

/// Precedence of `=`, `IS`, `IN`, `LIKE` and `BETWEEN`.
pub(super) const EQUALITY: u8 = 4;
/// Operators with their precedence. Each comes before those that are its start.
const OPERATORS: [(&str, Operator, u8); 16] = [
    ("OR", Operator::Or, 1),
    ("AND", Operator::And, 2),
    ("= =", Operator::Equal, EQUALITY),
    ("=", Operator::Equal, EQUALITY),
    ("< >", Operator::NotEqual, EQUALITY),
    ("! =", Operator::NotEqual, EQUALITY),
    ("< =", Operator::LessOrEqual, 5),
    ("<", Operator::Less, 5),
    ("> =", Operator::GreaterOrEqual, 5),
    (">", Operator::Greater, 5),
    ("+", Operator::Add, 6),
    ("-", Operator::Subtract, 6),
    ("*", Operator::Multiply, 7),
    ("/", Operator::Divide, 7),
    ("%", Operator::Remainder, 7),
    ("| |", Operator::Concatenate, 8),
];

/// Parts of the SQL of a source in which engines differ.
pub trait SourceDialect {
    fn syntax(&self) -> RowSyntax;

    /// Returns the type that a column declares.
    fn kind(&self, sql: &str) -> TypeKind;

    /// Replaces the constants and operators of an expression that the parser would not know, or would misread.
    fn standard_form(&self, sql: &str) -> String {
        sql.to_owned()
    }

    /// Returns the value of `'text'::type`, or of a cast with that meaning.
    fn typed_literal(&self, text: &str, type_sql: &str) -> Option<Expression>;

    /// Returns the meaning of a function that is not in the standard. The name is in lower case, and can have a namespace.
    /// The functions `+` and `-` get the present moment and a span of time.
    fn call(&self, name: &str, arguments: Vec<Expression>) -> Option<Expression>;

    /// Reads an operator that compares a text with a pattern.
    fn pattern_operator(&self, cursor: &mut Cursor<'_>) -> Option<PatternSyntax>;

    /// Returns true if a name that no column has is a text.
    fn has_bare_texts(&self) -> bool;

    /// Returns true if a collation compares the bytes of texts.
    fn orders_bytes(&self, collation: &str) -> bool;
}

/// Meaning of an operator that compares a text with a pattern.
#[derive(Clone, Copy, Debug)]
pub struct PatternSyntax {
    pub any_character: char,
    pub any_text: char,
    pub escape: Option<char>,
    /// Start of a set of characters, which has no neutral form.
    pub set: Option<char>,
    pub ignores_case: bool,
    pub is_negated: bool,
}

/// Returns the expression for the name of a column.
pub(super) type Columns<'a> = dyn Fn(&Token) -> Option<Expression> + 'a;

/// Returns [`Expression::Unknown`] unless all of `sql` has a neutral form.
pub(super) fn parse(dialect: &dyn SourceDialect, sql: &str, columns: &Columns<'_>) -> Expression {
    let sql = &dialect.standard_form(sql);
    let tokens = significant(dialect.syntax(), sql);
    let mut parser = Parser {
        dialect,
        sql,
        columns,
        cursor: Cursor(&tokens),
        depth: 0,
    };
    let parsed = parser.expression(0).filter(|_| parser.cursor.0.is_empty());
    parsed.unwrap_or(Expression::Unknown)
}

/// Returns the tokens without comments.
pub fn significant(syntax: RowSyntax, sql: &str) -> Vec<Token> {
    let mut tokens = syntax.tokens(sql, 0..sql.len());
    tokens.retain(|token| token.kind != TokenKind::Comment);
    tokens
}

pub(super) struct Parser<'a> {
    pub(super) dialect: &'a dyn SourceDialect,
    pub(super) sql: &'a str,
    pub(super) columns: &'a Columns<'a>,
    pub(super) cursor: Cursor<'a>,
    depth: usize,
}

impl Parser<'_> {
    /// Reads an expression whose operators have a higher precedence than `above`.
    pub(super) fn expression(&mut self, above: u8) -> Option<Expression> {
        let outer = self.depth;
        let mut left = self.prefixed()?;
        loop {
            let is_next = |(words, ..): &&(&str, Operator, u8)| { self.cursor }.take(words);
            left = match OPERATORS.iter().find(is_next) {
                Some(&(words, operator, precedence)) if precedence > above => {
                    self.cursor.take(words);
                    self.operation(left, operator, precedence)?
                }
                None if above < EQUALITY && self.has_predicate() => self.predicate(left)?,
                _ => break,
            };
            self.descend()?;
        }
        self.depth = outer;
        Some(left)
    }

    fn descend(&mut self) -> Option<()> {
        self.depth += 1;
        (self.depth <= DEPTH_MAX).then_some(())
    }

    pub(super) fn expect(&mut self, words: &str) -> Option<()> {
        self.cursor.take(words).then_some(())
    }

    /// Reads expressions with commas between them, and the symbol after them.
    pub(super) fn list(&mut self, end: &str) -> Option<Vec<Expression>> {
        let mut items = Vec::new();
        while !self.cursor.take(end) {
            if !items.is_empty() {
                self.expect(",")?;
            }
            items.push(self.expression(0)?);
        }
        Some(items)
    }

    fn prefixed(&mut self) -> Option<Expression> {
        self.descend()?;
        if self.cursor.take("NOT") {
            return Some(Expression::Not(self.expression(EQUALITY - 1)?.into()));
        }
        if self.cursor.take("-") {
            return Some(negative(self.prefixed()?));
        }
        self.cursor.take("+");
        let mut value = self.operand()?;
        while self.cursor.take(": :") {
            self.descend()?;
            let type_sql = self.type_name()?;
            let kind = self.dialect.kind(&type_sql);
            let is_time = matches!(
                kind,
                TypeKind::Date | TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz
            );
            if is_time && value.as_text() == Some("now") {
                value = Expression::Now(Clock::Timestamp);
            }
            value = converted(value, kind)?;
        }
        if self.cursor.take("AT TIME ZONE") {
            let zone = self.prefixed()?;
            return self.dialect.call("timezone", vec![zone, value]);
        }
        Some(value)
    }

    fn operation(&mut self, left: Expression, operator: Operator, above: u8) -> Option<Expression> {
        match operator {
            Operator::Equal if self.cursor.take("ANY (") => {
                Some(Expression::In(left.into(), self.array()?))
            }
            Operator::NotEqual if self.cursor.take("ALL (") => {
                Some(negated(Expression::In(left.into(), self.array()?), true))
            }
            Operator::Add | Operator::Subtract if left == Expression::Now(Clock::Timestamp) => {
                let span = self.expression(above)?;
                self.dialect.call(operator.symbol(), vec![left, span])
            }
            _ => Some(binary(operator, left, self.expression(above)?)),
        }
    }

    /// Reads `ARRAY[…]` and a closing parenthesis. The array can be in parentheses, and be cast to text.
    fn array(&mut self) -> Option<Vec<Expression>> {
        let is_cast = self.cursor.take("(");
        self.expect("ARRAY [")?;
        let items = self.list("]")?;
        if is_cast {
            self.expect(") : : text [ ]")?;
        }
        self.expect(")").map(|()| items)
    }

    fn has_predicate(&self) -> bool {
        let starts = ["IS", "ISNULL", "NOTNULL", "NOT", "IN", "BETWEEN"];
        starts.iter().any(|word| { self.cursor }.take(word))
            || (self.dialect.pattern_operator(&mut { self.cursor })).is_some()
    }

    fn predicate(&mut self, left: Expression) -> Option<Expression> {
        if self.cursor.take("ISNULL") {
            return Some(Expression::IsNull(left.into()));
        }
        if self.cursor.take("NOTNULL") || self.cursor.take("NOT NULL") {
            return Some(negated(Expression::IsNull(left.into()), true));
        }
        if self.cursor.take("IS") {
            let is_negated = self.cursor.take("NOT") != self.cursor.take("DISTINCT FROM");
            let same = match self.expression(EQUALITY)? {
                Expression::Constant(Constant::Null) => Expression::IsNull(left.into()),
                right => binary(Operator::Same, left, right),
            };
            return Some(negated(same, is_negated));
        }
        let is_negated = self.cursor.take("NOT");
        let holds = if self.cursor.take("IN (") {
            Expression::In(left.into(), self.list(")")?)
        } else if self.cursor.take("BETWEEN") {
            // The value is copied, so that a chain of these operators would grow exponentially.
            let is_copied = |inner: &Expression| matches!(inner, Expression::Column(_));
            match &left {
                Expression::Call(_, arguments) => arguments.iter().all(is_copied),
                other => is_copied(other),
            }
            .then_some(())?;
            let low = self.expression(EQUALITY)?;
            self.expect("AND")?;
            let high = binary(
                Operator::LessOrEqual,
                left.clone(),
                self.expression(EQUALITY)?,
            );
            binary(
                Operator::And,
                binary(Operator::GreaterOrEqual, left, low),
                high,
            )
        } else {
            self.pattern(left)?
        };
        Some(negated(holds, is_negated))
    }

    fn pattern(&mut self, text: Expression) -> Option<Expression> {
        let mut syntax = self.dialect.pattern_operator(&mut self.cursor)?;
        let written = self.expression(EQUALITY)?;
        if self.cursor.take("ESCAPE") {
            syntax.escape = self.expression(EQUALITY)?.as_text()?.chars().next();
        }
        let (mut characters, mut pattern) = (written.as_text()?.chars(), Vec::new());
        while let Some(character) = characters.next() {
            pattern.push(match character {
                _ if syntax.escape == Some(character) => Wildcard::Exactly(characters.next()?),
                _ if syntax.set == Some(character) || character == '\0' => return None,
                _ if syntax.any_character == character => Wildcard::AnyCharacter,
                _ if syntax.any_text == character => Wildcard::AnyText,
                _ => Wildcard::Exactly(character),
            });
        }
        let like = Expression::Like {
            text: text.into(),
            pattern,
            ignores_case: syntax.ignores_case,
        };
        Some(negated(like, syntax.is_negated))
    }
}

impl Expression {
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Constant(Constant::Text(text)) => Some(text),
            _ => None,
        }
    }
}

/// Returns the meaning of a function that all engines have.
pub(super) fn standard_function(name: &str) -> Option<Function> {
    Some(match name {
        "abs" => Function::Abs,
        "coalesce" => Function::Coalesce,
        "nullif" => Function::NullIf,
        "char_length" | "character_length" => Function::Length,
        "lower" => Function::Lower,
        "upper" => Function::Upper,
        "trim" => Function::Trim,
        "ltrim" => Function::TrimStart,
        "round" => Function::Round,
        "rtrim" => Function::TrimEnd,
        "replace" => Function::Replace,
        "substr" | "substring" => Function::Substring,
        _ => return None,
    })
}

/// Returns a cast. That of a constant is computed at once, and must not change the value.
pub(super) fn converted(value: Expression, kind: TypeKind) -> Option<Expression> {
    Some(match (value, kind) {
        (Expression::Constant(constant), kind) => {
            let mut buffer = CastBuffer::default();
            let is_known = kind != TypeKind::Other || constant == Constant::Null;
            let value = cast(constant.value(), &kind, &mut buffer).filter(|_| is_known)?;
            Expression::Constant(Constant::new(value)?)
        }
        (Expression::Now(Clock::Timestamp), TypeKind::Date) => Expression::Now(Clock::Date),
        (Expression::Now(Clock::Timestamp), TypeKind::Time) => Expression::Now(Clock::Time),
        (
            now @ (Expression::Now(Clock::Timestamp) | Expression::Moment { format: None, .. }),
            TypeKind::Timestamp | TypeKind::TimestampTz,
        )
        | (now @ Expression::Now(Clock::Seconds), TypeKind::Integer { .. }) => now,
        (Expression::RandomUuid, TypeKind::Text { len_max: None }) => Expression::RandomUuid,
        (value, kind) => Expression::Cast(value.into(), kind),
    })
}

fn negative(value: Expression) -> Expression {
    match value {
        Expression::Constant(Constant::Integer(integer)) if integer != i64::MIN => {
            Expression::Constant(Constant::Integer(-integer))
        }
        Expression::Constant(Constant::Decimal(text)) if text.starts_with(char::is_numeric) => {
            Expression::Constant(Constant::Decimal(format!("-{text}")))
        }
        _ => binary(
            Operator::Subtract,
            Expression::Constant(Constant::Integer(0)),
            value,
        ),
    }
}

fn binary(operator: Operator, left: Expression, right: Expression) -> Expression {
    Expression::Binary(operator, left.into(), right.into())
}

fn negated(expression: Expression, is_negated: bool) -> Expression {
    match is_negated {
        true => Expression::Not(expression.into()),
        false => expression,
    }
}
