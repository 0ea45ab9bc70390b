//! Parses the constants, names and calls in an expression.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;

use super::{Clock, Constant, Expression, Native, parse::Parser};
use crate::sql::{Name, Token, TokenKind};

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
            return Some(self.number(first));
        }
        if let Some(&(_, clock)) = CLOCKS.iter().find(|(word, _)| self.cursor.take(word)) {
            self.cursor.group();
            return Some(Expression::Now(clock));
        }
        if let Some((len, constant)) = constant(self.cursor.0) {
            self.cursor.0 = &self.cursor.0[len..];
            return Some(constant);
        }
        if self.cursor.take("(") {
            let mut items = self.list(")")?;
            if items.len() > 1 {
                Some(Expression::Native(Native::Row, items))
            } else {
                items.pop()
            }
        } else if self.cursor.take("CASE") {
            self.case()
        } else if self.cursor.take("CAST (") {
            self.cast()
        } else if self.cursor.take("ARRAY [") {
            Some(Expression::Native(Native::Array, self.list("]")?))
        } else {
            first.is_name().then(|| self.named())?
        }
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

    /// Reads a number, which the tokenizer splits at its point and at the sign of its exponent.
    fn number(&mut self, first: &Token) -> Expression {
        let rest = &self.sql[first.span.start..];
        let mut previous = ' ';
        let ends = |character: char| {
            let is_sign = matches!((previous, character), ('e' | 'E', '+' | '-'));
            previous = character;
            !(is_sign || character.is_ascii_alphanumeric() || matches!(character, '.' | '_'))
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
            return Expression::Constant(Constant::Integer(integer));
        }
        if text.parse::<f64>().is_err() {
            return Expression::Native(Native::Number(text.to_owned()), Vec::new());
        }
        let (digits, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
        let digits = digits.trim_start_matches('0').trim_end_matches('.');
        let zero = if digits.starts_with(is_digit) {
            ""
        } else {
            "0"
        };
        Expression::Constant(Constant::Decimal(format!("{zero}{digits}{exponent}")))
    }

    /// Reads a column or a call.
    fn named(&mut self) -> Option<Expression> {
        let name = Name::read(&mut self.cursor)?;
        let is_quoted = name.tokens.last()?.kind == TokenKind::QuotedName;
        if !self.cursor.take("(") {
            let column = Native::Name {
                table: name.namespace.map(str::to_owned),
                name: name.own.to_owned(),
                is_quoted,
            };
            return Some(Expression::Native(column, Vec::new()));
        }
        let mut name = String::from_iter(name.tokens.iter().map(|token| token.text.as_str()));
        // An argument before a keyword becomes the last one.
        let mut last = None;
        match &*name.to_ascii_lowercase() {
            "trim" if self.cursor.take("BOTH FROM") => {}
            "trim" if self.cursor.take("LEADING FROM") => name = "ltrim".to_owned(),
            "trim" if self.cursor.take("TRAILING FROM") => name = "rtrim".to_owned(),
            "extract" => {
                last = Some(Expression::text(
                    self.cursor.next()?.text.to_ascii_lowercase(),
                ));
                self.expect("FROM")?;
            }
            "position" if !is_quoted => {
                last = Some(self.expression(self.ranks.predicate)?);
                self.cursor.take_any(&["IN", ","]).then_some(())?;
            }
            _ => {}
        }
        let mut arguments = self.list(")")?;
        arguments.extend(last);
        Some(Expression::Native(Native::Call(name), arguments))
    }

    fn case(&mut self) -> Option<Expression> {
        let subject = if self.cursor.0.first()?.is("WHEN") {
            None
        } else {
            Some(self.expression(0)?)
        };
        let mut branches = Vec::new();
        while self.cursor.take("WHEN") {
            let condition = self.expression(0)?;
            self.expect("THEN")?;
            branches.push((condition, self.expression(0)?));
        }
        let otherwise = if self.cursor.take("ELSE") {
            self.expression(0)?
        } else {
            Expression::Constant(Constant::Null)
        };
        self.expect("END").filter(|()| !branches.is_empty())?;
        let Some(subject) = subject else {
            return Some(Expression::Case(branches, otherwise.into()));
        };
        let pairs = branches.into_iter().flat_map(<[Expression; 2]>::from);
        Some(Expression::Native(
            Native::Switch,
            [subject]
                .into_iter()
                .chain(pairs)
                .chain([otherwise])
                .collect(),
        ))
    }

    fn cast(&mut self) -> Option<Expression> {
        let value = self.expression(0)?;
        self.expect("AS")?;
        let type_sql = self.type_name()?;
        // With options, such as a character set, it counts as an unknown function.
        let native = if self.cursor.take(")") {
            Native::Cast(type_sql)
        } else {
            self.cursor
                .find(")")
                .then(|| Native::Call("cast".to_owned()))?
        };
        Some(Expression::Native(native, vec![value]))
    }
}

/// Returns the number of tokens of a constant other than a number, and its value.
fn constant(tokens: &[Token]) -> Option<(usize, Expression)> {
    let typed = |word: &Token, text: &str| {
        Expression::Native(
            Native::Typed(word.text.to_ascii_lowercase()),
            vec![Expression::text(text)],
        )
    };
    let is_count = |token: &Token| token.text.parse::<i64>().is_ok();
    let names_type = |word: &Token| {
        word.is("interval") || word.kind == TokenKind::Word && word.text.starts_with('_')
    };
    Some(match tokens {
        [text, ..] if text.is_literal() => (1, Expression::text(&text.text)),
        [word, ..] if word.is("NULL") => (1, Expression::Constant(Constant::Null)),
        [word, ..] if word.is_any(&["TRUE", "FALSE"]) => {
            (1, Expression::Constant(Constant::Boolean(word.is("TRUE"))))
        }
        [word, digits, ..] if word.is("X") && digits.is_literal() => (
            2,
            Expression::Constant(Constant::Binary(HEX.decode(digits.text.as_bytes()).ok()?)),
        ),
        [word, count, unit, ..] if word.is("interval") && is_count(count) => (
            3,
            typed(
                word,
                &format!("{} {}", count.text, unit.text.to_ascii_lowercase()),
            ),
        ),
        [word, text, ..] if names_type(word) && text.is_literal() => (2, typed(word, &text.text)),
        _ => return None,
    })
}

fn is_digit(character: char) -> bool {
    character.is_ascii_digit()
}
