//! Compares values, rows of values, and lists.

use std::cmp::Ordering;

use tables::{
    expression::{Constant, Expression, Native, Operator},
    rows::Failure,
};

use super::{
    casts,
    collation::Collation,
    compiler::{Compiler, List, chain},
    json, numbers,
    row::Row,
    term::{Compiled, Kind, Term, text, truth},
    times::Interval,
};

/// Maximum number of values in a row. Each adds a level to a comparison.
const FIELDS_MAX: usize = 32;

impl Compiler<'_> {
    pub(crate) fn compare(self, operator: Operator, left: &Term, right: &Term) -> Compiled {
        let orders = !matches!(
            operator,
            Operator::Equal | Operator::NotEqual | Operator::Same
        );
        let operands = self
            .dialect
            .comparable(self, [left.clone(), right.clone()], orders)?;
        let kind = operands[0].kind.clone();
        if orders && matches!(kind, Kind::Enum(_) | Kind::Array(_) | Kind::Other(_)) {
            return Err(self.refusal());
        }
        let collation = self.collation(&operands);
        Ok(Term::lazy(
            Kind::Truth,
            operands.into(),
            move |operands, row| {
                let pair = [&*operands[0].value(row)?, &*operands[1].value(row)?];
                if pair.contains(&&Constant::Null) {
                    return Ok(if operator == Operator::Same {
                        truth(pair[0] == pair[1])
                    } else {
                        Constant::Null
                    });
                }
                Ok(truth(match operator {
                    Operator::Less => order(&kind, &collation, pair, row)?.is_lt(),
                    Operator::LessOrEqual => order(&kind, &collation, pair, row)?.is_le(),
                    Operator::Greater => order(&kind, &collation, pair, row)?.is_gt(),
                    Operator::GreaterOrEqual => order(&kind, &collation, pair, row)?.is_ge(),
                    _ => {
                        are_equal(&kind, &collation, pair, row)? != (operator == Operator::NotEqual)
                    }
                }))
            },
        ))
    }

    /// Returns the least or the greatest of values that have the same type, or NULL if any is NULL.
    pub(crate) fn extreme(self, wanted: Ordering, values: Vec<Term>) -> Term {
        let collation = self.collation(&values);
        Term::lazy(values[0].kind.clone(), values, move |values, row| {
            let mut best = values[0].value(row)?;
            for term in &values[1..] {
                let value = term.value(row)?;
                if *best == Constant::Null || *value == Constant::Null {
                    return Ok(Constant::Null);
                }
                if order(&term.kind, &collation, [&value, &best], row)? == wanted {
                    best = value;
                }
            }
            Ok(best.into_owned())
        })
    }

    /// Returns the values of a row, or a single value.
    pub(super) fn fields(self, expression: &Expression) -> Result<Vec<Term>, String> {
        match expression {
            Expression::Native(Native::Row, fields) if fields.len() > FIELDS_MAX => {
                Err(format!("it has a row of more than {FIELDS_MAX} values"))
            }
            Expression::Native(Native::Row, fields) => self.terms(fields),
            _ => self.terms([expression]),
        }
    }

    pub(super) fn compare_rows(
        self,
        operator: Operator,
        left: &[Term],
        right: &[Term],
    ) -> Compiled {
        if left.len() != right.len() {
            return Err("it compares rows of different lengths".to_owned());
        }
        let first = |operator| self.compare(operator, &left[0], &right[0]);
        if left.len() == 1 {
            return first(operator);
        }
        let rest = self.compare_rows(operator, &left[1..], &right[1..])?;
        let strict = match operator {
            Operator::Less | Operator::LessOrEqual => Operator::Less,
            Operator::Greater | Operator::GreaterOrEqual => Operator::Greater,
            Operator::NotEqual => return Ok(chain(Operator::Or, vec![first(operator)?, rest])),
            _ => return Ok(chain(Operator::And, vec![first(operator)?, rest])),
        };
        self.choose(&[first(Operator::Equal)?], &[rest], &first(strict)?)
    }

    pub(super) fn member(self, list: List, value: &Expression, items: &[Expression]) -> Compiled {
        let tests: Result<_, _> = match &self.fields(value)?[..] {
            [value] => {
                let items = self.dialect.align(self, list, value, self.terms(items)?)?;
                items
                    .iter()
                    .map(|item| self.compare(Operator::Equal, value, item))
                    .collect()
            }
            row => items
                .iter()
                .map(|item| self.compare_rows(Operator::Equal, row, &self.fields(item)?))
                .collect(),
        };
        Ok(chain(Operator::Or, tests?))
    }

    pub(super) fn between(self, value: &Term, bounds: &[Term]) -> Compiled {
        let bounds = self
            .dialect
            .align(self, List::Bounds, value, bounds.to_vec())?;
        let above = self.compare(Operator::GreaterOrEqual, value, &bounds[0])?;
        let below = self.compare(Operator::LessOrEqual, value, &bounds[1])?;
        Ok(chain(Operator::And, vec![above, below]))
    }
}

fn are_equal(
    kind: &Kind,
    collation: &Collation,
    pair: [&Constant; 2],
    row: &Row<'_>,
) -> Result<bool, Failure> {
    let texts = pair.map(text);
    Ok(match kind {
        _ if pair[0] == pair[1] => true,
        _ if kind.is_text() => collation.are_equal(texts, row),
        Kind::Json => json::are_equal(texts)?,
        Kind::Array(element) => {
            let (shape, left) = casts::elements(element, texts[0])?;
            let (other_shape, right) = casts::elements(element, texts[1])?;
            let mut results = left.iter().zip(&right).map(|pair| are_equal(element, collation, pair.into(), row));
            shape == other_shape && results.find(|result| *result != Ok(true)).unwrap_or(Ok(true))?
        }
        Kind::Other(_) if texts.iter().any(|text| ["", "empty", "{}"].contains(text)) => false,
        Kind::Other(_) => row.guess(false, "only the server knows all spellings of a value of this type; convert the column to text")?,
        _ => order(kind, collation, pair, row)?.is_eq(),
    })
}

fn order(
    kind: &Kind,
    collation: &Collation,
    pair: [&Constant; 2],
    row: &Row<'_>,
) -> Result<Ordering, Failure> {
    let texts = pair.map(text);
    match kind {
        _ if kind.is_text() => collation.order(texts, row),
        _ if kind.is_number() || kind.is_date() || *kind == Kind::Time => Ok(numbers::order(pair)),
        Kind::Json => json::order(texts),
        Kind::Interval => Ok(Interval::parse(texts[0])?
            .length()
            .cmp(&Interval::parse(texts[1])?.length())),
        _ => Ok(texts[0].cmp(texts[1])),
    }
}
