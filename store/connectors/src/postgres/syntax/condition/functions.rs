//! Functions of PostgreSQL.

use std::cmp::Ordering;

use tables::{
    expression::Constant,
    rows::{Array, Failure},
};

use super::operators::with_padding;
use crate::evaluator::{
    casts::MALFORMED,
    compiler::Compiler,
    embedded, json, numbers,
    term::{Compiled, Kind, OUT_OF_RANGE, Outcome, Term, count, integer, text, truth},
    texts,
};

pub(super) fn call(compiler: Compiler<'_>, name: &str, arguments: &[Term]) -> Compiled {
    let first = |kind| compiler.convert(&arguments[0], &kind);
    Ok(match (name, arguments) {
        ("any" | "all", _) => return Err("it uses an array".to_owned()),
        ("abs", [value]) if value.kind.is_number() => numbers::absolute(value.clone()),
        ("round" | "sign", [value]) => {
            let kind = if value.kind == Kind::Decimal {
                Kind::Decimal
            } else {
                Kind::Double
            };
            let number = first(kind.clone())?;
            if name == "round" {
                numbers::rounded(number, Term::integer(0))
            } else {
                number.map(kind, sign)
            }
        }
        ("round", [_, scale]) => numbers::rounded(first(Kind::Decimal)?, compiler.integer(scale)?),
        ("num_nulls" | "num_nonnulls", _) => {
            let wanted = name == "num_nulls";
            Term::lazy(Kind::Integer, arguments.to_vec(), move |values, row| {
                count(
                    values
                        .iter()
                        .map(|value| Ok(usize::from(value.is_missing(row)? == wanted)))
                        .sum::<Result<_, Failure>>()?,
                )
            })
        }
        ("cardinality", [array]) => array.clone().map(Kind::Integer, |array| {
            count(lengths(array)?.into_iter().fold(1, usize::saturating_mul))
        }),
        ("array_length", [array, dimension]) => Term::strict(
            Kind::Integer,
            [array.clone(), compiler.integer(dimension)?],
            |[array, dimension], _| {
                let len = lengths(array)?
                    .get((integer(dimension)? as usize).wrapping_sub(1))
                    .copied();
                len.filter(|len| *len > 0).map_or(Ok(Constant::Null), count)
            },
        ),
        ("json_typeof" | "jsonb_typeof", [_]) => {
            first(Kind::Json)?.map_text(Kind::Text, |text| json::type_name(text).to_owned())
        }
        ("json_array_length" | "jsonb_array_length", [_]) => {
            first(Kind::Json)?.map(Kind::Integer, |value| {
                count(
                    json::elements(text(value))
                        .ok_or("a JSON value is no array")?
                        .len(),
                )
            })
        }
        // The server lacks these functions of SQLite. Saved rules can have them.
        ("min" | "max", [_, _, ..]) => compiler.extreme(
            if name == "min" {
                Ordering::Less
            } else {
                Ordering::Greater
            },
            compiler.unify(arguments)?,
        ),
        (
            "date" | "datetime" | "hex" | "json_extract" | "json_type" | "printf" | "strftime"
            | "time",
            _,
        ) => borrowed(compiler, name, Kind::Text, arguments)?,
        ("json_valid" | "julianday" | "unicode" | "unixepoch", _) => {
            borrowed(compiler, name, Kind::Double, arguments)?
        }
        _ => return of_texts(compiler, name, arguments),
    })
}

fn of_texts(compiler: Compiler<'_>, name: &str, arguments: &[Term]) -> Compiled {
    let argument =
        |position: usize| compiler.convert(&arguments[position], &texts::kind_of(arguments));
    let is_caseless = arguments
        .first()
        .is_some_and(|first| first.kind == Kind::Caseless);
    let has_letters = |term: &Term| {
        term.constant_text()
            .is_none_or(|text| text.contains(char::is_alphabetic))
    };
    match (name, arguments) {
        ("concat" | "concat_ws", [_, ..]) => {
            let mut parts = arguments
                .iter()
                .map(|term| output(compiler, term))
                .collect::<Result<Vec<_>, _>>()?;
            let separator = if name == "concat" {
                Term::literal("")
            } else {
                parts.remove(0)
            };
            Ok(texts::concatenate(Some(separator), parts))
        }
        // Such types have functions with the same names, as `lower` of a range.
        _ if arguments
            .iter()
            .any(|term| matches!(term.kind, Kind::Other(_))) =>
        {
            Err(compiler.refusal())
        }
        ("strpos" | "replace" | "split_part", [_, part, ..])
            if is_caseless && has_letters(part) =>
        {
            Err(format!(
                "{name} of a citext depends on the search path; convert it with ::text"
            ))
        }
        ("length", [_]) => texts::call(compiler, "char_length", arguments),
        ("octet_length", [value]) => texts::call(compiler, name, &[with_padding(value)]),
        ("left", [_, _]) => texts::part(compiler, arguments, |len, [count, _]| {
            0..if count < 0 { len + count } else { count }
        }),
        ("right", [_, _]) => texts::part(compiler, arguments, |len, [count, _]| {
            (if count < 0 { -count } else { len - count })..len
        }),
        // With a text, `substring` would search for a pattern.
        ("substr" | "substring", [_, start] | [_, start, _]) if start.kind.is_number() => {
            texts::part(compiler, arguments, |_, [start, len]| {
                start - 1..start - 1 + len
            })
        }
        ("strpos" | "position" | "instr", [_, _]) => Ok(Term::strict(
            Kind::Integer,
            [argument(0)?, argument(1)?],
            |pair, _| count(texts::position(pair.map(text))),
        )),
        ("starts_with", [_, _]) => Ok(Term::strict(
            Kind::Truth,
            [argument(0)?, argument(1)?],
            |[whole, start], _| Ok(truth(text(whole).starts_with(text(start)))),
        )),
        ("split_part", [_, _, number]) => Ok(Term::strict(
            Kind::Text,
            [argument(0)?, argument(1)?, compiler.integer(number)?],
            |values, _| split_part(values),
        )),
        _ => texts::call(compiler, name, arguments),
    }
}

/// Returns a value as the server prints it, which is not always its conversion to text.
fn output(compiler: Compiler<'_>, term: &Term) -> Compiled {
    match term.kind {
        Kind::Truth => Ok(compiler
            .text(term)?
            .map_text(Kind::Text, |word| word[..1].to_owned())),
        Kind::Padded | Kind::Other(_) => Ok(term.clone().retyped(Kind::Text)),
        _ => compiler.convert(term, &Kind::Text),
    }
}

fn borrowed(compiler: Compiler<'_>, name: &str, kind: Kind, arguments: &[Term]) -> Compiled {
    let arguments = arguments.iter().map(|term| match term.kind {
        _ if term.kind.is_number() => Ok(term.clone()),
        Kind::Instant => compiler.text(&term.clone().retyped(Kind::Timestamp)),
        _ => compiler.convert(term, &Kind::Text),
    });
    Ok(embedded::call(
        name,
        kind,
        arguments.collect::<Result<_, _>>()?,
    ))
}

fn sign(value: &Constant) -> Outcome {
    match value {
        Constant::Float(number) if number.is_nan() => Err(OUT_OF_RANGE),
        Constant::Float(_) => Ok(Constant::Float((numbers::sign(value) as i8).into())),
        _ => Ok(Constant::Integer(numbers::sign(value) as i64)),
    }
}

fn lengths(array: &Constant) -> Result<Vec<usize>, Failure> {
    Ok(Array::parse(text(array)).ok_or(MALFORMED)?.lengths())
}

fn split_part([whole, separator, number]: [&Constant; 3]) -> Outcome {
    let mut parts = match text(separator) {
        "" => vec![text(whole)],
        separator => text(whole).split(separator).collect(),
    };
    let number = integer(number)?;
    if number < 0 {
        parts.reverse();
    }
    let position = number.unsigned_abs().checked_sub(1).ok_or(OUT_OF_RANGE)?;
    Ok(Constant::Text(
        parts
            .get(position as usize)
            .copied()
            .unwrap_or_default()
            .to_owned(),
    ))
}
