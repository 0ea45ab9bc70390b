//! Operators of PostgreSQL other than comparisons.

use bigdecimal::{BigDecimal, RoundingMode, Zero};
use tables::expression::{Constant, Operator};

use crate::evaluator::{
    collation::Casing,
    compiler::Compiler,
    json, numbers,
    patterns::{Flavor, Search, like},
    term::{Compiled, Kind, OUT_OF_RANGE, Outcome, Term, integer, text},
    texts,
    times::{self, Interval},
};

/// Returns the type in which an operator takes two numbers.
pub(super) fn number_kind(left: &Kind, right: &Kind) -> Option<Kind> {
    let kind = match (left, right) {
        (text, known) | (known, text) if text.is_text() => known.clone(),
        _ => match left.wider(right)? {
            Kind::Single if left != right => Kind::Double,
            Kind::Truth => Kind::Integer,
            kind => kind,
        },
    };
    kind.is_number().then_some(kind)
}

pub(super) fn compute(compiler: Compiler<'_>, operator: Operator, operands: [Term; 2]) -> Compiled {
    let kinds = operands.each_ref().map(|term| term.kind.clone());
    if operator == Operator::Concatenate {
        // Between arrays, documents and the like, the operator means something else.
        let has_text = kinds
            .iter()
            .any(|kind| kind.is_text() && *kind != Kind::Literal);
        if kinds.iter().any(|kind| {
            matches!(kind, Kind::Array(_))
                || !has_text && matches!(kind, Kind::Json | Kind::Other(_))
        }) {
            return Err(compiler.refusal());
        }
        let kind = if has_text {
            Kind::Text
        } else {
            texts::kind_of(&operands)
        };
        return Ok(texts::concatenate(None, compiler.each(&operands, &kind)?));
    }
    if kinds[0].is_date() && matches!(operator, Operator::Add | Operator::Subtract) {
        return shift(operator, operands).ok_or_else(|| compiler.refusal());
    }
    let kind = number_kind(&kinds[0], &kinds[1]).ok_or_else(|| compiler.refusal())?;
    Ok(Term::strict(
        kind.clone(),
        compiler.both(&operands, &kind)?,
        move |pair, _| match (operator, &kind) {
            (Operator::Divide | Operator::Remainder, _) if numbers::sign(pair[1]).is_eq() => {
                Err("it divides by zero")
            }
            (Operator::Divide, Kind::Decimal) => divide(pair),
            (_, Kind::Single) => {
                numbers::convert(&numbers::compute(operator, pair)?, &Kind::Double, &kind)
            }
            _ => numbers::compute(operator, pair),
        },
    ))
}

pub(super) fn infix(
    compiler: Compiler<'_>,
    operator: &'static str,
    operands: [Term; 2],
) -> Compiled {
    if !operator.starts_with('-') {
        // A shift to the left wraps around at the width of the type.
        let of_column = compiler
            .input(&operands[0])
            .map(|input| input.domain.integer_max());
        let of_any = compiler
            .query
            .inputs
            .iter()
            .map(|input| input.domain.integer_max())
            .fold(i32::MAX.into(), i64::min);
        return Ok(numbers::bits(
            operator,
            compiler.both(&operands, &Kind::Integer)?,
            i64::MIN..=of_column.unwrap_or(of_any),
        ));
    }
    let [document, key] = operands;
    if key
        .constant_text()
        .is_some_and(|key| key.starts_with("$.") || key.starts_with("$["))
    {
        return Err(format!(
            "in PostgreSQL, {operator} takes a key such as 'name', not a path"
        ));
    }
    let key = if key.kind == Kind::Integer {
        key
    } else {
        compiler.text(&key)?
    };
    let kind = if operator == "->" {
        Kind::Json
    } else {
        Kind::Text
    };
    Ok(Term::strict(
        kind,
        [compiler.convert(&document, &Kind::Json)?, key],
        move |[document, key], row| {
            let document = text(document);
            let part = match key {
                // Only `jsonb` takes a single value for an array.
                Constant::Integer(-1 | 0) if !document.trim_start().starts_with(['[', '{']) => {
                    row.guess(None, "it takes an element of a JSON value that is no array")?
                }
                Constant::Integer(at) => json::elements(document).and_then(|all| {
                    all.get(
                        usize::try_from(if *at < 0 { at + all.len() as i64 } else { *at }).ok()?,
                    )
                    .copied()
                }),
                _ => json::member(document, text(key)),
            };
            Ok(match part {
                Some(part) if operator == "->" => Constant::Text(part.to_owned()),
                None | Some("null") => Constant::Null,
                Some(part) => json::unquoted(part),
            })
        },
    ))
}

pub(super) fn search(compiler: Compiler<'_>, operator: &str, operands: &[Term]) -> Compiled {
    let kind = texts::kind_of(operands);
    let subject = compiler.convert(&with_padding(&operands[0]), &kind)?;
    let pair = [subject, compiler.convert(&operands[1], &kind)?];
    let collation = compiler.collation(&pair);
    let ignores_case = operands[0].kind == Kind::Caseless || ["ILIKE", "~*"].contains(&operator);
    match operator {
        "LIKE" | "ILIKE" if ignores_case => {
            if operands
                .get(2)
                .and_then(Term::constant_text)
                .is_some_and(|escape| escape.contains(char::is_alphabetic))
            {
                return Err("its ESCAPE is a letter".to_owned());
            }
            let [subject, pattern] =
                pair.map(|term| texts::call(compiler, "lower", &[term.collated(collation)]));
            like([subject?, pattern?], operands.get(2), collation)
        }
        "LIKE" => like(pair, operands.get(2), collation),
        "~" | "~*" | "REGEXP" => Ok(Search {
            flavor: Flavor::Advanced,
            ignores_case,
            is_ascii: collation.casing == Casing::Ascii,
        }
        .term(pair)),
        _ => Err(format!("it uses the operator {operator}")),
    }
}

/// Compiles an operator with a namespace. For texts, these are the operators of `citext`.
pub(super) fn of_extension(compiler: Compiler<'_>, symbol: &str, operands: &[Term; 2]) -> Compiled {
    let are_texts = operands.iter().all(|term| term.kind.is_text());
    let pair = if are_texts && !compiler.query.condition.contains("(pg_catalog.") {
        &compiler.both(operands, &Kind::Caseless)?
    } else {
        operands
    };
    let term = match symbol.trim_start_matches('!') {
        "=" => compiler.compare(Operator::Equal, &pair[0], &pair[1]),
        "<>" => compiler.compare(Operator::NotEqual, &pair[0], &pair[1]),
        "~~" if are_texts => search(compiler, "LIKE", pair),
        "~~*" if are_texts => search(compiler, "ILIKE", pair),
        operator @ ("~" | "~*") if are_texts => search(compiler, operator, pair),
        _ => Err(format!("it uses the operator {symbol}")),
    }?;
    Ok(if symbol.starts_with('!') {
        term.negated()
    } else {
        term
    })
}

/// Returns a term whose spaces survive the conversion to text.
pub(super) fn with_padding(term: &Term) -> Term {
    if term.kind == Kind::Padded {
        term.clone().retyped(Kind::Text)
    } else {
        term.clone()
    }
}

fn shift(operator: Operator, operands: [Term; 2]) -> Option<Term> {
    let kind = match (&operands[0].kind, &operands[1].kind) {
        (Kind::Date, Kind::Date) if operator == Operator::Subtract => {
            return Some(Term::strict(Kind::Integer, operands, |[end, start], _| {
                times::days_since(integer(end)?, integer(start)?)
            }));
        }
        (Kind::Date, Kind::Integer) => Kind::Date,
        (own, Kind::Interval) => own.wider(&Kind::Timestamp)?,
        _ => return None,
    };
    let interval = move |value: &Constant| match value {
        Constant::Integer(days) => Ok(Interval::days(*days)),
        _ => Interval::parse(text(value)),
    };
    let fixed = operands[1].constant().map(interval);
    Some(Term::strict(kind, operands, move |[time, step], _| {
        let step = fixed.unwrap_or_else(|| interval(step))?.signed(operator);
        step.after(integer(time)?)
            .map(Constant::Integer)
            .ok_or(OUT_OF_RANGE)
    }))
}

/// Divides decimals. The quotient has at least 16 digits, which the server estimates from groups of four.
fn divide(pair: [&Constant; 2]) -> Outcome {
    let [Some(left), Some(right)] = pair.map(numbers::decimal) else {
        return numbers::compute(Operator::Divide, pair);
    };
    let [(left_weight, left_group), (right_weight, right_group)] = [&left, &right].map(|number| {
        let weight = if number.is_zero() {
            0
        } else {
            (number.digits() as i64 - number.fractional_digit_count() - 1).div_euclid(4)
        };
        (
            weight,
            number
                .abs()
                .with_scale(-4 * weight)
                .into_bigint_and_exponent()
                .0,
        )
    });
    let weight = left_weight - right_weight - i64::from(left_group <= right_group);
    let scale = [&left, &right]
        .map(BigDecimal::fractional_digit_count)
        .into_iter()
        .fold(16 - 4 * weight, i64::max)
        .clamp(0, 1000);
    numbers::exact(
        &numbers::quotient([&left, &right], scale + 1)
            .with_scale_round(scale, RoundingMode::HalfUp),
    )
}
