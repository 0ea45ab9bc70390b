//! Writes the condition of a server for the database in memory. Refuses what could have another result there.

use data_encoding::HEXLOWER;
use jiff::Span;
use rusqlite::Connection;
use tables::{
    expression::{Clock, Constant, Expression, Native, Operator},
    rows::{Input, RowSyntax},
    sql::literal,
    values::TypeKind,
};

use super::quote;

/// SQL of SQLite, or the reason why only the server can evaluate an expression.
pub(crate) type Translation = Result<String, String>;

/// Parts of conditions in which servers differ.
pub(crate) trait Dialect: Sync {
    /// Returns the name of the engine in messages.
    fn title(&self) -> &'static str;

    /// Adds the functions and collations that the translations use.
    fn define(&self, connection: &Connection) -> rusqlite::Result<()>;

    /// See [`tables::convert::neutral::SourceDialect::standard_form`].
    fn standard_form(&self, sql: &str) -> String {
        sql.to_owned()
    }

    /// Returns the same text for all spellings of a time.
    fn time<'a>(&self, text: &'a str) -> &'a str {
        text
    }

    /// Translates a call, a cast, or a comparison with a pattern.
    fn native(
        &self,
        translator: Translator<'_>,
        native: &Native,
        operands: &[Expression],
    ) -> Translation;
}

#[derive(Clone, Copy)]
pub(crate) struct Translator<'a> {
    pub(super) dialect: &'a dyn Dialect,
    pub(crate) inputs: &'a [Input<'a>],
}

impl<'a> Translator<'a> {
    pub(super) fn condition(self, syntax: RowSyntax, sql: &str) -> Translation {
        let parsed = Expression::parse(syntax, &self.dialect.standard_form(sql));
        self.sql(&parsed.map_err(|error| error.to_string())?)
    }

    /// Returns SQL that needs no more parentheses.
    pub(crate) fn sql(self, expression: &Expression) -> Translation {
        Ok(match expression {
            Expression::Constant(constant) => self.constant(constant),
            Expression::Now(Clock::Timestamp) => "current_timestamp".to_owned(),
            Expression::Now(Clock::Date) => "current_date".to_owned(),
            Expression::Now(Clock::Time) => "current_time".to_owned(),
            Expression::Not(inner) => format!("(NOT {})", self.sql(inner)?),
            Expression::IsNull(inner) => format!("({} IS NULL)", self.sql(inner)?),
            Expression::Binary(operator, left, right) => self.binary(*operator, left, right)?,
            Expression::In(value, list) => {
                format!("({} IN {})", self.sql(value)?, self.join(list, ",")?)
            }
            Expression::Case(branches, otherwise) => self.case(
                "",
                branches.iter().map(|(when, then)| [when, then]),
                otherwise,
            )?,
            Expression::Native(native, operands) => self.native(native, operands)?,
            _ => return Err(self.refusal()),
        })
    }

    /// Returns operands in parentheses, with an operator or a comma between them.
    pub(crate) fn join(self, operands: &[Expression], operator: &str) -> Translation {
        let all: Result<Vec<_>, _> = operands.iter().map(|operand| self.sql(operand)).collect();
        Ok(format!("({})", all?.join(&format!(" {operator} "))))
    }

    pub(crate) fn call(self, function: &str, arguments: &[Expression]) -> Translation {
        Ok(quote(function) + &self.join(arguments, ",")?)
    }

    /// Compares a text with a pattern. [`super::functions`] defines the operators.
    pub(crate) fn pattern(self, operator: &str, operands: &[Expression]) -> Translation {
        match operands {
            [text, pattern, escape] => Ok(format!(
                "({} {operator} {} ESCAPE {})",
                self.sql(text)?,
                self.sql(pattern)?,
                self.sql(escape)?
            )),
            _ => self.join(operands, operator),
        }
    }

    /// Returns the column that an expression consists of.
    pub(crate) fn input(self, expression: &Expression) -> Option<&'a Input<'a>> {
        let Expression::Native(Native::Name { name, .. }, _) = expression else {
            return None;
        };
        self.inputs
            .iter()
            .find(|input| input.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn refusal(self) -> String {
        format!("it computes with a type of {}", self.dialect.title())
    }

    fn constant(self, constant: &Constant) -> String {
        match constant {
            Constant::Null => "NULL".to_owned(),
            Constant::Boolean(truth) => truth.to_string(),
            Constant::Integer(integer) => integer.to_string(),
            Constant::Decimal(digits) => format!("({digits}*1.0)"),
            Constant::Binary(bytes) => format!("X'{}'", HEXLOWER.encode(bytes)),
            Constant::Text(text) if self.has_date() => literal(self.dialect.time(text)),
            other => literal(other.value().text(&mut Vec::new())),
        }
    }

    fn binary(self, operator: Operator, left: &Expression, right: &Expression) -> Translation {
        let is_sum = matches!(operator, Operator::Add | Operator::Subtract);
        if is_sum && let Some(span) = interval(right) {
            let span = if operator == Operator::Add {
                span
            } else {
                -span
            };
            return Ok(format!("add_interval({}, '{span}')", self.sql(left)?));
        }
        // As text, dates have no arithmetic.
        let orders = matches!(
            operator,
            Operator::Less | Operator::LessOrEqual | Operator::Greater | Operator::GreaterOrEqual
        );
        if is_sum && self.has_date()
            || orders && (self.has_own_order(left) || self.has_own_order(right))
        {
            return Err(self.refusal());
        }
        Ok(format!(
            "({} {} {})",
            self.sql(left)?,
            operator.symbol(),
            self.sql(right)?
        ))
    }

    fn native(self, native: &Native, operands: &[Expression]) -> Translation {
        match (native, operands) {
            (
                Native::Name {
                    table: Some(table),
                    name,
                    ..
                },
                _,
            ) => Ok(format!("{}.{}", quote(table), quote(name))),
            (Native::Name { name, .. }, _) => Ok(quote(name)),
            (Native::Number(digits), _) => Ok(digits.clone()),
            (Native::Infix("<<" | ">>"), _)
                if operands.iter().any(|one| self.has_own_order(one)) =>
            {
                Err(self.refusal())
            }
            (Native::Infix(operator), _) => self.join(operands, operator),
            (Native::Chain(operator), _) => self.join(operands, operator.symbol()),
            (Native::Row, _) => self.join(operands, ","),
            (Native::Array, _) => Err("it uses the operator [".to_owned()),
            (Native::Minus, [value]) => Ok(format!("(- {})", self.sql(value)?)),
            (Native::Collate(name), [value]) => {
                Ok(format!("({} COLLATE {})", self.sql(value)?, quote(name)))
            }
            (Native::Between, [value, low, high]) => Ok(format!(
                "({} BETWEEN {} AND {})",
                self.sql(value)?,
                self.sql(low)?,
                self.sql(high)?
            )),
            (Native::Switch, [subject, pairs @ .., otherwise]) => self.case(
                &self.sql(subject)?,
                pairs.as_chunks().0.iter().map(<[_; 2]>::each_ref),
                otherwise,
            ),
            _ => self.dialect.native(self, native, operands),
        }
    }

    fn case<'e>(
        self,
        subject: &str,
        branches: impl Iterator<Item = [&'e Expression; 2]>,
        otherwise: &Expression,
    ) -> Translation {
        let mut sql = format!("CASE {subject}");
        for [when, then] in branches {
            sql += &format!(" WHEN {} THEN {}", self.sql(when)?, self.sql(then)?);
        }
        Ok(format!("{sql} ELSE {} END", self.sql(otherwise)?))
    }

    fn has_date(self) -> bool {
        self.inputs.iter().any(|input| input.domain.is_date())
    }

    /// Returns true if the result can have another order than its text.
    fn has_own_order(self, expression: &Expression) -> bool {
        if let Some(input) = self.input(expression) {
            return matches!(
                input.domain.kind,
                TypeKind::Enum { .. } | TypeKind::Time | TypeKind::Other | TypeKind::Array(_)
            );
        }
        match expression {
            Expression::Native(Native::Call(name), _)
                if matches!(&*name.to_ascii_lowercase(), "cardinality" | "array_length") =>
            {
                false
            }
            Expression::Native(_, operands) => operands.iter().any(|one| self.has_own_order(one)),
            Expression::Binary(_, left, right) => {
                self.has_own_order(left) || self.has_own_order(right)
            }
            Expression::Case(branches, otherwise) => {
                self.has_own_order(otherwise)
                    || branches.iter().any(|(_, then)| self.has_own_order(then))
            }
            _ => false,
        }
    }
}

fn interval(expression: &Expression) -> Option<Span> {
    let Expression::Native(Native::Typed(name), operands) = expression else {
        return None;
    };
    let text = operands
        .first()?
        .as_text()
        .filter(|_| name.eq_ignore_ascii_case("interval"))?;
    text.replace("month", "mon")
        .replace("mon", "month")
        .parse()
        .ok()
}
