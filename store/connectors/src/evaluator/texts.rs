//! Functions of texts that all servers have.

use std::ops::Range;

use tables::{expression::Constant, rows::Failure};

use super::{
    VALUE_SIZE_MAX,
    collation::Casing,
    compiler::Compiler,
    row::Doubt,
    term::{Compiled, Kind, Term, count, integer, text},
};

const TOO_LONG: Failure = "it computes a text of more than 64 MiB";

pub(crate) fn call(compiler: Compiler<'_>, name: &str, arguments: &[Term]) -> Compiled {
    let kind = kind_of(arguments);
    let argument = |position: usize| compiler.convert(&arguments[position], &kind);
    Ok(match (name, arguments.len()) {
        ("char_length" | "character_length", 1) => {
            argument(0)?.map(Kind::Integer, |value| count(text(value).chars().count()))
        }
        ("octet_length", 1) => {
            let width = if kind == Kind::Bytes {
                Some(1)
            } else {
                arguments[0].collation.width
            };
            argument(0)?.map(Kind::Integer, move |value| {
                count(width.map_or(text(value).len(), |width| {
                    width * text(value).chars().count()
                }))
            })
        }
        ("lower" | "upper", 1) if kind == Kind::Bytes => argument(0)?,
        ("lower" | "upper", 1) => recase(
            argument(0)?,
            compiler.collation(arguments).casing,
            name == "upper",
        ),
        ("trim" | "btrim" | "ltrim" | "rtrim", 1) => trim(name, [argument(0)?, Term::literal(" ")]),
        ("trim" | "btrim" | "ltrim" | "rtrim", 2) => trim(name, [argument(0)?, argument(1)?]),
        ("replace", 3) => replace([argument(0)?, argument(1)?, argument(2)?]),
        _ => return Err(format!("it uses the function {name}")),
    })
}

/// Returns the type in which a function takes its texts.
pub(crate) fn kind_of(terms: &[Term]) -> Kind {
    if terms.iter().any(|term| term.kind == Kind::Bytes) {
        Kind::Bytes
    } else {
        Kind::Text
    }
}

/// Changes each letter on its own, as servers do.
pub(crate) fn lower(text: &str) -> String {
    text.chars()
        .filter_map(|letter| letter.to_lowercase().next())
        .collect()
}

/// Joins texts. With a separator as the first operand, it skips NULL. Otherwise any NULL is the result.
pub(crate) fn concatenate(separator: Option<Term>, parts: Vec<Term>) -> Term {
    let skips_null = separator.is_some();
    let operands = [vec![separator.unwrap_or_else(|| Term::literal(""))], parts].concat();
    Term::lazy(kind_of(&operands), operands, move |operands, row| {
        let separator = operands[0].value(row)?;
        let mut joined: Option<String> = None;
        for operand in &operands[1..] {
            match (&*operand.value(row)?, &mut joined) {
                (Constant::Null, _) if skips_null => {}
                (Constant::Null, _) => return Ok(Constant::Null),
                (part, Some(joined)) if joined.len() + text(part).len() > VALUE_SIZE_MAX => {
                    return Err(TOO_LONG);
                }
                (part, Some(joined)) => joined.extend([text(&separator), text(part)]),
                (part, None) => joined = Some(text(part).to_owned()),
            }
        }
        Ok(if *separator == Constant::Null {
            Constant::Null
        } else {
            Constant::Text(joined.unwrap_or_default())
        })
    })
}

/// Takes a part of a text. `range` gets its length and the other one or two arguments, and counts characters from 0.
pub(crate) fn part(
    compiler: Compiler<'_>,
    arguments: &[Term],
    range: fn(i64, [i64; 2]) -> Range<i64>,
) -> Compiled {
    const LIMIT: i64 = 1 << 40;
    let whole = compiler.text(&arguments[0])?;
    let second = arguments
        .get(2)
        .map_or(Ok(Term::integer(LIMIT)), |term| compiler.integer(term))?;
    Ok(Term::strict(
        whole.kind.clone(),
        [whole, compiler.integer(&arguments[1])?, second],
        move |[whole, first, second], _| {
            let letters = text(whole).chars();
            let numbers =
                [integer(first)?, integer(second)?].map(|number| number.clamp(-LIMIT, LIMIT));
            let Range { start, end } = range(letters.clone().count() as i64, numbers);
            Ok(Constant::Text(
                letters
                    .take(end.max(0) as usize)
                    .skip(start.max(0) as usize)
                    .collect(),
            ))
        },
    ))
}

/// Returns the position of the second text in the first, from 1, or 0.
pub(crate) fn position([whole, part]: [&str; 2]) -> usize {
    whole
        .find(part)
        .map_or(0, |at| whole[..at].chars().count() + 1)
}

fn recase(term: Term, casing: Casing, raises: bool) -> Term {
    let [ascii, simple, full]: [fn(&str) -> String; 3] = if raises {
        [str::to_ascii_uppercase, upper, str::to_uppercase]
    } else {
        [str::to_ascii_lowercase, lower, str::to_lowercase]
    };
    Term::strict(Kind::Text, [term], move |[value], row| {
        let text = text(value);
        Ok(Constant::Text(match casing {
            Casing::Turkish if raises => upper(&text.replace('i', "İ")),
            Casing::Turkish => lower(&text.replace('I', "ı")),
            _ if casing == Casing::Ascii || text.is_ascii() => ascii(text),
            Casing::Unknown => row.one_of(Doubt::Letters, [simple(text), full(text), full(text)]),
            _ => simple(text),
        }))
    })
}

fn upper(text: &str) -> String {
    let capital = |letter: char| {
        letter
            .to_uppercase()
            .next()
            .filter(|_| letter.to_uppercase().len() == 1)
            .unwrap_or(letter)
    };
    text.chars().map(capital).collect()
}

fn trim(name: &str, operands: [Term; 2]) -> Term {
    let trims_start = name != "rtrim";
    let trims_end = name != "ltrim";
    Term::strict(
        operands[0].kind.clone(),
        operands,
        move |[whole, letters], _| {
            let rest = text(whole)
                .trim_start_matches(|letter| trims_start && text(letters).contains(letter));
            Ok(Constant::Text(
                rest.trim_end_matches(|letter| trims_end && text(letters).contains(letter))
                    .to_owned(),
            ))
        },
    )
}

fn replace(operands: [Term; 3]) -> Term {
    Term::strict(
        operands[0].kind.clone(),
        operands,
        |values, _| match values.map(text) {
            [_, "", _] => Ok(values[0].clone()),
            [whole, old, new]
                if whole.matches(old).count().saturating_mul(new.len()) > VALUE_SIZE_MAX =>
            {
                Err(TOO_LONG)
            }
            [whole, old, new] => Ok(Constant::Text(whole.replace(old, new))),
        },
    )
}
