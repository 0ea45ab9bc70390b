//! Parses the operators in an expression of any engine.

use super::{Constant, Expression, Native, Operator};
use crate::{
    rows::RowSyntax,
    sql::{Cursor, Precedence, TokenKind, span},
};

/// Maximum number of operators and parentheses around a value. The code that walks an expression is recursive.
const DEPTH_MAX: usize = 100;
/// Precedence of `NOT`.
const NEGATION: u8 = 3;

/// Each operator comes before those that are its start.
const OPERATORS: [(&str, Operator); 17] = [
    ("OR", Operator::Or),
    ("AND", Operator::And),
    ("= =", Operator::Equal),
    ("=", Operator::Equal),
    ("< >", Operator::NotEqual),
    ("! =", Operator::NotEqual),
    ("< =", Operator::LessOrEqual),
    ("<", Operator::Less),
    ("> =", Operator::GreaterOrEqual),
    (">", Operator::Greater),
    ("+", Operator::Add),
    ("-", Operator::Subtract),
    ("*", Operator::Multiply),
    ("/", Operator::Divide),
    ("%", Operator::Remainder),
    ("MOD", Operator::Remainder),
    ("| |", Operator::Concatenate),
];

/// Operators without a neutral form, as tokens and as text.
const NATIVE_OPERATORS: [(&str, &str); 5] = [
    ("- > >", "->>"),
    ("- >", "->"),
    ("< <", "<<"),
    ("> >", ">>"),
    ("|", "|"),
];

/// Operators that compare a text with a pattern, as tokens and by their usual name.
const PATTERNS: [(&str, &str); 10] = [
    ("~ ~ *", "ILIKE"),
    ("~ ~", "LIKE"),
    ("~ *", "~*"),
    ("~", "~"),
    ("LIKE", "LIKE"),
    ("ILIKE", "ILIKE"),
    ("GLOB", "GLOB"),
    ("MATCH", "MATCH"),
    ("REGEXP", "REGEXP"),
    ("RLIKE", "REGEXP"),
];

/// Reason why the parser has stopped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    #[error("it uses the operator {0}")]
    Operator(String),
    #[error("near \"{0}\": syntax error")]
    Near(String),
    #[error("it is incomplete")]
    Incomplete,
    #[error("it has more than {DEPTH_MAX} levels")]
    TooDeep,
}

impl Expression {
    /// Parses all of a text. Resolves no name, and converts no constant.
    pub fn parse(syntax: RowSyntax, sql: &str) -> Result<Self, SyntaxError> {
        let tokens = syntax.significant(sql);
        let mut parser = Parser {
            sql,
            cursor: Cursor(&tokens),
            ranks: syntax.features().precedence,
            is_strict: syntax.features().is_strict,
            depth: 0,
        };
        match (parser.expression(0), parser.cursor.0.first()) {
            // An operator after parentheses deepens all that is in them.
            (Some(parsed), None) if !parsed.is_within(2 * DEPTH_MAX) => Err(SyntaxError::TooDeep),
            (Some(parsed), None) => Ok(parsed),
            _ if parser.depth > DEPTH_MAX => Err(SyntaxError::TooDeep),
            (_, None) => Err(SyntaxError::Incomplete),
            (_, Some(next))
                if next.kind == TokenKind::Symbol && !"()<>=!+-*/%|,.".contains(&next.text) =>
            {
                Err(SyntaxError::Operator(next.text.clone()))
            }
            (_, Some(next)) => Err(SyntaxError::Near(sql[next.span.clone()].to_owned())),
        }
    }

    fn is_within(&self, levels: usize) -> bool {
        levels > 0
            && self
                .operands()
                .iter()
                .all(|operand| operand.is_within(levels - 1))
    }
}

pub(super) struct Parser<'a> {
    pub(super) sql: &'a str,
    pub(super) cursor: Cursor<'a>,
    pub(super) ranks: Precedence,
    /// `IS` takes a keyword, and no expression.
    is_strict: bool,
    depth: usize,
}

impl Parser<'_> {
    /// Reads an expression whose operators have a higher precedence than `above`.
    pub(super) fn expression(&mut self, above: u8) -> Option<Expression> {
        let outer = self.depth;
        let mut left = self.prefixed()?;
        loop {
            let is_next = |words: &str| { self.cursor }.take(words);
            let native = NATIVE_OPERATORS
                .iter()
                .find(|(words, ..)| is_next(words) && !is_next("| |"));
            left = match (native, OPERATORS.iter().find(|(words, ..)| is_next(words))) {
                (Some(&(words, symbol)), _) if self.ranks.of_native(symbol) > above => {
                    self.cursor.take(words);
                    Expression::Native(
                        Native::Infix(symbol),
                        vec![left, self.expression(self.ranks.of_native(symbol))?],
                    )
                }
                (None, Some(&(words, operator))) if self.ranks.of(operator) > above => {
                    self.cursor.take(words);
                    self.operation(left, operator, self.ranks.of(operator))?
                }
                (None, None) if self.predicate_rank() > above => self.predicate(left)?,
                _ => break,
            };
            self.descend()?;
        }
        self.depth = outer;
        Some(left)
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

    fn descend(&mut self) -> Option<()> {
        self.depth += 1;
        (self.depth <= DEPTH_MAX).then_some(())
    }

    fn prefixed(&mut self) -> Option<Expression> {
        self.descend()?;
        if self.cursor.take("NOT") {
            return Some(Expression::Not(self.expression(NEGATION)?.into()));
        }
        if self.cursor.take("-") {
            return Some(Expression::Native(Native::Minus, vec![self.prefixed()?]));
        }
        self.cursor.take("+");
        let mut value = self.operand()?;
        while self.cursor.take(": :") {
            self.descend()?;
            value = Expression::Native(Native::Typed(self.type_name()?), vec![value]);
        }
        if self.cursor.take("COLLATE") {
            value = Expression::Native(Native::Collate(self.cursor.name()?), vec![value]);
        }
        if self.cursor.take("AT TIME ZONE") {
            value = Expression::Native(
                Native::Call("timezone".to_owned()),
                vec![self.prefixed()?, value],
            );
        }
        Some(value)
    }

    fn operation(&mut self, left: Expression, operator: Operator, above: u8) -> Option<Expression> {
        match operator {
            Operator::Equal if self.cursor.take("ANY (") => self.member(left),
            Operator::NotEqual if self.cursor.take("ALL (") => {
                Some(negated(self.member(left)?, true))
            }
            Operator::And | Operator::Or => {
                let mut operands = vec![left, self.expression(above)?];
                while self.cursor.take(operator.symbol()) {
                    operands.push(self.expression(above)?);
                }
                Some(Expression::Native(Native::Chain(operator), operands))
            }
            _ => Some(Expression::binary(operator, left, self.expression(above)?)),
        }
    }

    /// Reads an array and a closing parenthesis. Returns the test whether the array has a value.
    fn member(&mut self, value: Expression) -> Option<Expression> {
        let (array, element) = match self.expression(0)? {
            Expression::Native(Native::Typed(name), mut inner) => (
                inner.pop()?,
                Some(name.trim_end_matches(['[', ']', ' ']).to_owned()),
            ),
            array => (array, None),
        };
        self.expect(")")?;
        Some(match array {
            Expression::Native(Native::Array, items) => {
                Expression::Native(Native::Member { element }, [vec![value], items].concat())
            }
            other => Expression::Native(Native::Call("ANY".to_owned()), vec![value, other]),
        })
    }

    /// Returns the precedence of the predicate that comes next, or 0.
    fn predicate_rank(&self) -> u8 {
        let mut cursor = self.cursor;
        if cursor.take_any(&["IS", "ISNULL", "NOTNULL"]) {
            self.ranks.is
        } else if cursor.take_any(&["~", "! ~", "OPERATOR"]) {
            self.ranks.symbol
        } else if cursor.take_any(&["NOT", "IN", "BETWEEN"])
            || PATTERNS.iter().any(|(words, _)| cursor.take(words))
        {
            self.ranks.predicate
        } else {
            0
        }
    }

    fn predicate(&mut self, left: Expression) -> Option<Expression> {
        let rank = self.predicate_rank();
        if self.cursor.take("ISNULL") {
            return Some(Expression::IsNull(left.into()));
        }
        if self.cursor.take_any(&["NOTNULL", "NOT NULL"]) {
            return Some(negated(Expression::IsNull(left.into()), true));
        }
        if self.cursor.take("IS") {
            let has_not = self.cursor.take("NOT");
            let is_distinct = self.cursor.take("DISTINCT FROM");
            let right = if self.is_strict && !is_distinct {
                self.prefixed()?
            } else {
                self.expression(rank)?
            };
            let same = match right {
                Expression::Constant(Constant::Null) => Expression::IsNull(left.into()),
                right => Expression::binary(Operator::Same, left, right),
            };
            return Some(negated(same, has_not != is_distinct));
        }
        let is_negated = self.cursor.take_any(&["NOT", "!"]);
        let holds = if self.cursor.take("IN (") {
            Expression::In(left.into(), self.list(")")?)
        } else {
            self.comparison(left, rank)?
        };
        Some(negated(holds, is_negated))
    }

    /// Reads `BETWEEN`, the operator of an extension, or that of a pattern.
    fn comparison(&mut self, left: Expression, rank: u8) -> Option<Expression> {
        let native = if self.cursor.take("BETWEEN") {
            Native::Between
        } else if self.cursor.take("OPERATOR") {
            Native::Extension(self.sql[span(self.cursor.group()?.get(2..)?)].to_owned())
        } else {
            Native::Pattern(
                PATTERNS
                    .iter()
                    .find(|(words, _)| self.cursor.take(words))?
                    .1,
            )
        };
        let mut operands = vec![left, self.expression(rank)?];
        if native == Native::Between {
            self.expect("AND")?;
            // In a server, the upper bound can be a predicate itself.
            operands.push(self.expression(rank - u8::from(self.is_strict))?);
        } else if self.cursor.take("ESCAPE") {
            operands.push(self.expression(rank)?);
        }
        Some(Expression::Native(native, operands))
    }
}

fn negated(expression: Expression, is_negated: bool) -> Expression {
    if is_negated {
        Expression::Not(expression.into())
    } else {
        expression
    }
}

impl Precedence {
    fn of(self, operator: Operator) -> u8 {
        match operator {
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Same => self.is,
            Operator::Equal | Operator::NotEqual => self.equality,
            Operator::Less
            | Operator::LessOrEqual
            | Operator::Greater
            | Operator::GreaterOrEqual => self.order,
            Operator::Add | Operator::Subtract => 9,
            Operator::Multiply | Operator::Divide | Operator::Remainder => 10,
            Operator::Concatenate => self.concatenation,
        }
    }

    fn of_native(self, symbol: &str) -> u8 {
        match symbol {
            "->" | "->>" => self.concatenation,
            "<<" | ">>" => self.shift,
            _ => self.symbol,
        }
    }
}
