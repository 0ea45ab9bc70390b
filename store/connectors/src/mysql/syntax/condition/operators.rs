//! Operators of MySQL other than comparisons.

use std::sync::LazyLock;

use bigdecimal::RoundingMode;
use regex::Regex;
use tables::expression::{Constant, Operator};

use super::Conditions;
use crate::evaluator::{
    collation::{Collation, Strength},
    compiler::{Compiler, Dialect},
    json, numbers,
    patterns::{Flavor, Search, like},
    row::{Doubt, Row},
    term::{Compiled, Kind, Outcome, Term, integer, text},
    texts,
    times::{DAY_US, Interval},
};

/// Part of a JSON path.
enum Step {
    Member(String),
    Element(usize),
}

/// Returns the type in which arithmetic takes its operands.
pub(super) fn number_kind(operands: &[Term]) -> Kind {
    let kinds = operands.iter().map(|term| match term.kind {
        Kind::Truth | Kind::Integer => Kind::Integer,
        Kind::Bytes if term.constant().is_some() => Kind::Integer,
        Kind::Decimal => Kind::Decimal,
        _ => Kind::Double,
    });
    kinds.fold(Kind::Integer, |all, kind| all.wider(&kind).unwrap_or(kind))
}

pub(super) fn compute(compiler: Compiler<'_>, operator: Operator, operands: [Term; 2]) -> Compiled {
    if let (Operator::Add | Operator::Subtract, Kind::Interval, Some(step)) =
        (operator, &operands[1].kind, operands[1].constant())
    {
        let has_time = Interval::parse(text(step))?.rest_us % DAY_US != 0;
        let step = Interval::parse(text(step))?.signed(operator);
        let kind = if operands[0].kind == Kind::Date && !has_time {
            Kind::Date
        } else {
            Kind::Timestamp
        };
        return Ok(compiler
            .convert(&operands[0], &kind)?
            .map(kind, move |time| {
                Ok(step
                    .after(integer(time)?)
                    .map_or(Constant::Null, Constant::Integer))
            }));
    }
    let kind = match number_kind(&operands) {
        Kind::Integer if operator == Operator::Divide => Kind::Decimal,
        kind => kind,
    };
    Ok(Term::strict(
        kind.clone(),
        compiler.both(&operands, &kind)?,
        move |pair, row| match operator {
            Operator::Divide | Operator::Remainder if numbers::sign(pair[1]).is_eq() => {
                Ok(Constant::Null)
            }
            Operator::Divide => divide(pair, row),
            _ => numbers::compute(operator, pair),
        },
    ))
}

pub(super) fn infix(
    compiler: Compiler<'_>,
    operator: &'static str,
    operands: &[Term; 2],
) -> Compiled {
    if !operator.starts_with('-') {
        if number_kind(operands) != Kind::Integer {
            return Err(compiler.refusal());
        }
        return Ok(numbers::bits(
            operator,
            compiler.both(operands, &Kind::Integer)?,
            0..=i64::MAX,
        ));
    }
    let steps = operands[1]
        .constant_text()
        .and_then(path)
        .ok_or("its JSON path does not have a form such as '$.name[0]'")?;
    let part = compiler
        .convert(&operands[0], &Kind::Json)?
        .map(Kind::Json, move |document| {
            let found = steps
                .iter()
                .try_fold(text(document), |part, step| match step {
                    Step::Member(key) => json::member(part, key),
                    // A single value counts as an array.
                    Step::Element(at) => json::elements(part)
                        .unwrap_or_else(|| vec![part])
                        .get(*at)
                        .copied(),
                });
            Ok(found.map_or(Constant::Null, |part| Constant::Text(part.to_owned())))
        });
    Ok(if operator == "->" {
        part
    } else {
        unquoted(part)
    })
}

pub(super) fn unquoted(json: Term) -> Term {
    json.map(Kind::Text, |part| Ok(json::unquoted(text(part))))
        .collated(json_collation())
}

pub(super) fn json_collation() -> Collation {
    Collation {
        strength: Strength::Column,
        ..Conditions.collation(Some("utf8mb4_bin"))
    }
}

/// Compares a text with a pattern. The collation decides if case counts.
pub(super) fn search(compiler: Compiler<'_>, operator: &str, operands: &[Term]) -> Compiled {
    let kind = texts::kind_of(operands);
    let pair = compiler.both(&[operands[0].clone(), operands[1].clone()], &kind)?;
    let collation = compiler.collation(&pair);
    match operator {
        _ if operands.get(2).and_then(Term::constant_text) == Some("") => {
            Err("servers differ on an empty ESCAPE".to_owned())
        }
        "LIKE" => like(pair, operands.get(2), collation),
        "ILIKE" => like(
            pair.map(|term| term.map_text(Kind::Text, texts::lower)),
            operands.get(2),
            collation,
        ),
        "REGEXP" => Ok(Search {
            flavor: Flavor::Perl,
            ignores_case: collation.folding.is_some(),
            is_ascii: kind == Kind::Bytes,
        }
        .term(pair)),
        _ => Err(format!("it uses the operator {operator}")),
    }
}

/// Divides. A quotient shows four more decimals than its dividend, but some servers go on with the digits after them.
fn divide(pair: [&Constant; 2], row: &Row<'_>) -> Outcome {
    let [Some(left), Some(right)] = pair.map(numbers::decimal) else {
        return numbers::compute(Operator::Divide, pair);
    };
    let scale = left.fractional_digit_count() + 4;
    let long = numbers::quotient([&left, &right], scale + 18);
    let [rounded, above] = [(scale, RoundingMode::HalfUp), (scale + 9, RoundingMode::Up)]
        .map(|(scale, mode)| long.with_scale_round(scale, mode));
    if rounded == long {
        return numbers::exact(&rounded);
    }
    numbers::exact(&row.one_of(Doubt::Digits, [long, rounded, above]))
}

fn path(text: &str) -> Option<Vec<Step>> {
    static STEP: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"^(?:\.([\w$]+)|\."([^"\\]*)"|\[([0-9]+)\])"#).expect("a valid pattern")
    });
    let Some(mut rest) = text.strip_prefix('$') else {
        return Some(vec![Step::Member(text.to_owned())]);
    };
    let mut steps = Vec::new();
    while !rest.is_empty() {
        let (all, [part]) = STEP.captures(rest)?.extract();
        steps.push(if all.starts_with('[') {
            Step::Element(part.parse().ok()?)
        } else {
            Step::Member(part.to_owned())
        });
        rest = &rest[all.len()..];
    }
    Some(steps)
}
