//! Parses the constants, columns and calls in an expression.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

use super::neutral::{EQUALITY, Parser, converted, standard_function};
use crate::{
    expression::{Clock, Constant, Expression, Function, Operator},
    sql::{Token, TokenKind},
};

/// Words that continue the name of a type.
const TYPE_WORDS: [&str; 5] = [
    "varying",
    "precision",
    "with time zone",
    "without time zone",
    "[ ]",
];
const CLOCKS: [(&str, Clock); 5] = [
    ("CURRENT_TIMESTAMP", Clock::Timestamp),
    ("LOCALTIMESTAMP", Clock::Timestamp),
    ("CURRENT_DATE", Clock::Date),
    ("CURRENT_TIME", Clock::Time),
    ("LOCALTIME", Clock::Time),
];

impl Parser<'_> {
    pub(super) fn operand(&mut self) -> Option<Expression> {
        let first = self.cursor.0.first()?;
        if first.is(".") || first.kind == TokenKind::Word && first.text.starts_with(is_digit) {
            return self.number(first).map(Expression::Constant);
        }
        if let Some(&(_, clock)) = CLOCKS.iter().find(|(word, _)| first.is(word)) {
            self.cursor.next();
            self.cursor.group();
            return Some(Expression::Now(clock));
        }
        self.cursor.next();
        let constant = match first.kind {
            TokenKind::Literal if self.cursor.take(": :") => {
                let type_sql = self.type_name()?;
                return self.dialect.typed_literal(&first.text, &type_sql);
            }
            TokenKind::Literal => Constant::Text(first.text.clone()),
            _ if first.is("(") => {
                let inner = self.expression(0)?;
                return self.expect(")").map(|()| inner);
            }
            TokenKind::Symbol | TokenKind::Comment => return None,
            _ if first.is("NULL") => Constant::Null,
            _ if first.is("TRUE") || first.is("FALSE") => Constant::Boolean(first.is("TRUE")),
            _ if first.is("CASE") => return self.case(),
            _ if first.is("CAST") => return self.cast(),
            _ if first.is("ARRAY") && self.cursor.take("[ ] : :") => {
                let type_sql = self.type_name()?;
                return self.dialect.typed_literal("{}", &type_sql);
            }
            _ if first.is("ARRAY") && self.cursor.take("[") => json_array(&self.list("]")?)?,
            _ if first.is("X") && self.sql[first.span.end..].starts_with('\'') => {
                Constant::Binary(HEX.decode(self.cursor.next()?.text.as_bytes()).ok()?)
            }
            _ => return self.named(first),
        };
        Some(Expression::Constant(constant))
    }

    /// Reads a number, which the tokenizer splits at its point and at the sign of its exponent.
    fn number(&mut self, first: &Token) -> Option<Constant> {
        let rest = &self.sql[first.span.start..];
        let mut previous = ' ';
        let ends = |character: char| {
            let is_sign = matches!((previous, character), ('e' | 'E', '+' | '-'));
            previous = character;
            !(is_sign || character.is_ascii_alphanumeric() || character == '.')
        };
        let text = &rest[..rest.find(ends).unwrap_or(rest.len())];
        let end = first.span.start + text.len();
        while self
            .cursor
            .0
            .first()
            .is_some_and(|next| next.span.end <= end)
        {
            self.cursor.next();
        }
        if let Ok(integer) = text.parse() {
            return Some(Constant::Integer(integer));
        }
        text.parse::<f64>().ok()?;
        let (digits, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
        let digits = digits.trim_start_matches('0').trim_end_matches('.');
        let zero = if digits.starts_with(is_digit) {
            ""
        } else {
            "0"
        };
        Some(Constant::Decimal(format!("{zero}{digits}{exponent}")))
    }

    /// Reads the rest of a column or of a call.
    fn named(&mut self, first: &Token) -> Option<Expression> {
        let (mut last, mut name) = (first, first.text.to_ascii_lowercase());
        if self.cursor.take(".") {
            last = self.cursor.next()?;
            name = format!("{name}.{}", last.text);
        }
        if !self.cursor.take("(") {
            let text = || Expression::Constant(Constant::Text(last.text.clone()));
            // In other places than a default, such a word is the hidden number of the row, or a keyword.
            let is_text = last.kind == TokenKind::QuotedName || self.sql == last.text;
            let is_text = is_text && self.dialect.has_bare_texts();
            return (self.columns)(last).or_else(|| is_text.then(text));
        }
        match &*name {
            "trim" if self.cursor.take("BOTH FROM") => {}
            "trim" if self.cursor.take("LEADING FROM") => name = "ltrim".to_owned(),
            "trim" if self.cursor.take("TRAILING FROM") => name = "rtrim".to_owned(),
            "extract" if self.cursor.take("epoch FROM") => {
                let is_now = self.list(")")? == [Expression::Now(Clock::Timestamp)];
                return is_now.then_some(Expression::Now(Clock::Seconds));
            }
            "position" if first.kind == TokenKind::Word => {
                let part = self.expression(EQUALITY)?;
                self.expect("IN")?;
                let mut arguments = self.list(")")?;
                arguments.push(part);
                return Some(Expression::Call(Function::Position, arguments));
            }
            _ => {}
        }
        let arguments = self.list(")")?;
        match standard_function(&name) {
            Some(function) => Some(Expression::Call(function, arguments)),
            None => self.dialect.call(&name, arguments),
        }
    }

    fn case(&mut self) -> Option<Expression> {
        let subject = match self.cursor.0.first()?.is("WHEN") {
            true => None,
            // Each branch gets a copy, which must be small.
            false => Some((self.columns)(self.cursor.next()?)?),
        };
        let mut branches = Vec::new();
        while self.cursor.take("WHEN") {
            let mut condition = self.expression(0)?;
            if let Some(subject) = subject.clone() {
                condition = Expression::Binary(Operator::Equal, subject.into(), condition.into());
            }
            self.expect("THEN")?;
            branches.push((condition, self.expression(0)?));
        }
        let otherwise = match self.cursor.take("ELSE") {
            true => self.expression(0)?,
            false => Expression::Constant(Constant::Null),
        };
        self.expect("END").filter(|()| !branches.is_empty())?;
        Some(Expression::Case(branches, otherwise.into()))
    }

    fn cast(&mut self) -> Option<Expression> {
        self.expect("(")?;
        let value = self.expression(0)?;
        self.expect("AS")?;
        let type_sql = self.type_name()?;
        self.expect(")")?;
        converted(value, self.dialect.kind(&type_sql))
    }

    /// Reads the name of a type, and returns its SQL.
    pub(super) fn type_name(&mut self) -> Option<String> {
        let all = self.cursor.0;
        self.cursor.next()?;
        if self.cursor.take(".") {
            self.cursor.next()?;
        }
        while self.cursor.0.first().is_some_and(|next| next.is("("))
            && !self.cursor.skip().is_empty()
            || TYPE_WORDS.iter().any(|words| self.cursor.take(words))
        {}
        let last = &all[all.len() - self.cursor.0.len() - 1];
        Some(self.sql[all[0].span.start..last.span.end].to_owned())
    }
}

/// Returns the value of an array whose elements are constant texts, integers or booleans.
fn json_array(elements: &[Expression]) -> Option<Constant> {
    let element = |element: &Expression| match element {
        Expression::Constant(Constant::Text(text)) => serde_json::to_string(text).ok(),
        Expression::Constant(Constant::Integer(integer)) => Some(integer.to_string()),
        Expression::Constant(Constant::Boolean(truth)) => Some(truth.to_string()),
        _ => None,
    };
    let elements = elements.iter().map(element).collect::<Option<Vec<_>>>()?;
    Some(Constant::Json(format!("[{}]", elements.join(","))))
}

fn is_digit(character: char) -> bool {
    character.is_ascii_digit()
}
