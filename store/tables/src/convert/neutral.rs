//! Replaces the native parts of an expression by neutral ones.

use crate::{
    expression::{Clock, Constant, Expression, Function, Native, Operator, Wildcard},
    rows::RowSyntax,
    values::{CastBuffer, TypeKind, cast},
};

/// Maximum number of operators that chains put above a value, when they become trees.
const CHAIN_LEN_MAX: usize = 100;

/// Parts of the SQL of a source in which engines differ.
pub trait SourceDialect {
    fn syntax(&self) -> RowSyntax;

    /// Returns the type that a column declares.
    fn kind(&self, sql: &str) -> TypeKind;

    /// Replaces the constants and operators of an expression that the parser would not know, or would misread.
    fn standard_form(&self, sql: &str) -> String {
        sql.to_owned()
    }

    /// Returns the value of `'text'::type`, or of a constant with a prefix such as `interval` or `0x`.
    fn typed_literal(&self, text: &str, type_sql: &str) -> Option<Expression>;

    /// Returns the meaning of a function that is not in the standard. The name is in lower case, and can have a namespace.
    /// The functions `+` and `-` get the present moment and a span of time.
    fn call(&self, name: &str, arguments: Vec<Expression>) -> Option<Expression>;

    /// Returns the meaning of an operator that compares a text with a pattern.
    fn pattern_operator(&self, operator: &str) -> Option<PatternSyntax>;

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
}

/// Returns the expression for the name of a column, which is in quotes if the flag is set.
pub(super) type Columns<'a> = dyn Fn(&str, bool) -> Option<Expression> + 'a;

/// Returns [`Expression::Unknown`] unless all of `sql` has a neutral form.
pub(super) fn parse(dialect: &dyn SourceDialect, sql: &str, columns: &Columns<'_>) -> Expression {
    let parsed = Expression::parse(dialect.syntax(), &dialect.standard_form(sql)).ok();
    let resolver = Resolver {
        dialect,
        sql,
        columns,
        chained: 0,
    };
    parsed
        .and_then(|parsed| resolver.neutral(&parsed))
        .unwrap_or(Expression::Unknown)
}

#[derive(Clone, Copy)]
struct Resolver<'a> {
    dialect: &'a dyn SourceDialect,
    sql: &'a str,
    columns: &'a Columns<'a>,
    chained: usize,
}

impl Resolver<'_> {
    fn neutral(self, parsed: &Expression) -> Option<Expression> {
        Some(match parsed {
            Expression::Not(inner) => Expression::Not(self.neutral(inner)?.into()),
            Expression::IsNull(inner) => Expression::IsNull(self.neutral(inner)?.into()),
            Expression::In(value, list) => {
                Expression::In(self.neutral(value)?.into(), self.all(list)?)
            }
            Expression::Binary(operator, left, right) => match (operator, self.neutral(left)?) {
                (Operator::Add | Operator::Subtract, now @ Expression::Now(Clock::Timestamp)) => {
                    self.dialect
                        .call(operator.symbol(), vec![now, self.neutral(right)?])?
                }
                (_, left) => Expression::binary(*operator, left, self.neutral(right)?),
            },
            Expression::Case(branches, otherwise) => {
                let branches = branches
                    .iter()
                    .map(|(when, then)| self.neutral(when).zip(self.neutral(then)));
                Expression::Case(
                    branches.collect::<Option<_>>()?,
                    self.neutral(otherwise)?.into(),
                )
            }
            Expression::Native(native, operands) => self.native(native, operands)?,
            leaf => leaf.clone(),
        })
    }

    fn all(self, list: &[Expression]) -> Option<Vec<Expression>> {
        list.iter().map(|item| self.neutral(item)).collect()
    }

    fn native(mut self, native: &Native, operands: &[Expression]) -> Option<Expression> {
        match (native, operands) {
            (
                Native::Name {
                    name, is_quoted, ..
                },
                _,
            ) => {
                // In other places than a default, such a word is the hidden number of the row, or a keyword.
                let is_text = (*is_quoted || self.sql == name) && self.dialect.has_bare_texts();
                (self.columns)(name, *is_quoted).or_else(|| is_text.then(|| Expression::text(name)))
            }
            (Native::Call(name), _) => {
                let name = name.to_ascii_lowercase();
                match standard_function(&name) {
                    Some(function) => Some(Expression::Call(function, self.all(operands)?)),
                    None => self.dialect.call(&name, self.all(operands)?),
                }
            }
            (Native::Chain(operator), _) if self.chained + operands.len() <= CHAIN_LEN_MAX => {
                self.chained += operands.len() - 1;
                self.all(operands)?
                    .into_iter()
                    .reduce(|left, right| Expression::binary(*operator, left, right))
            }
            (Native::Number(digits), _) => {
                self.dialect.typed_literal(digits.strip_prefix("0x")?, "0x")
            }
            (Native::Member { element }, [value, items @ ..])
                if element.as_ref().is_none_or(|name| name == "text") =>
            {
                Some(Expression::In(
                    self.neutral(value)?.into(),
                    self.all(items)?,
                ))
            }
            (Native::Minus, [value]) => self.neutral(value).map(negative),
            (Native::Typed(type_sql), [value]) => self.typed(value, type_sql),
            (Native::Cast(type_sql), [value]) => {
                converted(self.neutral(value)?, self.dialect.kind(type_sql))
            }
            (Native::Array, _) => json_array(&self.all(operands)?).map(Expression::Constant),
            (Native::Pattern(operator), _) => like(
                self.dialect.pattern_operator(operator)?,
                self.all(operands)?,
            ),
            (Native::Between, _) => between(self.all(operands)?.try_into().ok()?),
            // Each branch gets a copy of the subject, which must be small.
            (
                Native::Switch,
                [
                    subject @ Expression::Native(Native::Name { .. }, _),
                    pairs @ ..,
                    otherwise,
                ],
            ) => {
                let branch = |[value, result]: &[Expression; 2]| {
                    Some((
                        Expression::binary(
                            Operator::Equal,
                            self.neutral(subject)?,
                            self.neutral(value)?,
                        ),
                        self.neutral(result)?,
                    ))
                };
                Some(Expression::Case(
                    pairs
                        .as_chunks()
                        .0
                        .iter()
                        .map(branch)
                        .collect::<Option<_>>()?,
                    self.neutral(otherwise)?.into(),
                ))
            }
            _ => None,
        }
    }

    fn typed(self, value: &Expression, type_sql: &str) -> Option<Expression> {
        let is_empty_array = *value == Expression::Native(Native::Array, Vec::new());
        if let Some(text) = value.as_text().or(is_empty_array.then_some("{}")) {
            return self.dialect.typed_literal(text, type_sql);
        }
        let mut value = self.neutral(value)?;
        let kind = self.dialect.kind(type_sql);
        let is_time = matches!(
            kind,
            TypeKind::Date | TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz
        );
        if is_time && value.as_text() == Some("now") {
            value = Expression::Now(Clock::Timestamp);
        }
        converted(value, kind)
    }
}

fn between([value, low, high]: [Expression; 3]) -> Option<Expression> {
    // The value is copied, so that a chain of these operators would grow exponentially.
    let is_column = |inner: &Expression| matches!(inner, Expression::Column(_));
    let is_small = match &value {
        Expression::Call(_, arguments) => arguments.iter().all(is_column),
        other => is_column(other),
    };
    is_small.then(|| {
        Expression::binary(
            Operator::And,
            Expression::binary(Operator::GreaterOrEqual, value.clone(), low),
            Expression::binary(Operator::LessOrEqual, value, high),
        )
    })
}

fn like(mut syntax: PatternSyntax, mut operands: Vec<Expression>) -> Option<Expression> {
    if let Some(escape) = operands.get(2) {
        syntax.escape = escape.as_text()?.chars().next();
    }
    let mut characters = operands.get(1)?.as_text()?.chars();
    let mut pattern = Vec::new();
    while let Some(character) = characters.next() {
        pattern.push(match character {
            _ if syntax.escape == Some(character) => Wildcard::Exactly(characters.next()?),
            _ if syntax.set == Some(character) || character == '\0' => return None,
            _ if syntax.any_character == character => Wildcard::AnyCharacter,
            _ if syntax.any_text == character => Wildcard::AnyText,
            _ => Wildcard::Exactly(character),
        });
    }
    Some(Expression::Like {
        text: operands.swap_remove(0).into(),
        pattern,
        ignores_case: syntax.ignores_case,
    })
}

/// Returns the meaning of a function that all engines have.
fn standard_function(name: &str) -> Option<Function> {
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
fn converted(value: Expression, kind: TypeKind) -> Option<Expression> {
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
        _ => Expression::binary(
            Operator::Subtract,
            Expression::Constant(Constant::Integer(0)),
            value,
        ),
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
