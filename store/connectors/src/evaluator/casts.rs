//! Conversions between types that all servers make in the same way.

use data_encoding::HEXLOWER_PERMISSIVE;
use tables::{
    expression::Constant,
    rows::{Array, Failure},
};

use super::{
    compiler::Compiler,
    json, numbers,
    term::{Compiled, Kind, Outcome, Term, integer, text, truth},
    times::{self, DAY_US, Interval},
};

pub(crate) const MALFORMED: Failure = "a text does not fit the type to which it is converted";

pub(crate) fn convert(compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled {
    let from = term.kind.clone();
    let to = kind.clone();
    Ok(match kind {
        _ if from == *kind => term,
        _ if from.is_text() && kind.is_text() => term.retyped(to),
        _ if kind.is_text() => return write(compiler, term, to),
        _ if from.is_text() => {
            if let Some(text) = term.constant_text() {
                return Ok(Term::fixed(to, parse(kind, text)?));
            }
            term.map(kind.clone(), move |value| parse(&to, text(value)))
        }
        Kind::Integer | Kind::Decimal if matches!(from, Kind::Truth | Kind::Integer) => {
            term.retyped(to)
        }
        _ if from.is_number() && kind.is_number() => term.map(kind.clone(), move |value| {
            numbers::convert(value, &from, &to)
        }),
        Kind::Timestamp | Kind::Instant if from.is_date() => term.retyped(to),
        Kind::Date if from.is_date() => term.map(to, |value| Ok(times::midnight(integer(value)?))),
        Kind::Time if from.is_date() => term.map(to, |value| {
            Ok(Constant::Integer(integer(value)?.rem_euclid(DAY_US)))
        }),
        _ => return Err(compiler.refusal()),
    })
}

/// Reads a value as a server or a user writes it.
pub(crate) fn parse(kind: &Kind, text: &str) -> Outcome {
    let unchanged = || Constant::Text(text.to_owned());
    match kind {
        Kind::Truth => match &*text.trim().to_ascii_lowercase() {
            "t" | "true" | "y" | "yes" | "on" | "1" => Ok(truth(true)),
            "f" | "false" | "n" | "no" | "off" | "0" => Ok(truth(false)),
            _ => Err(MALFORMED),
        },
        Kind::Integer | Kind::Decimal | Kind::Single | Kind::Double => {
            numbers::parse(kind, text.trim())
        }
        Kind::Date | Kind::Timestamp | Kind::Instant | Kind::Time => {
            times::parse(kind, text.trim())
        }
        Kind::Bytes => match text.strip_prefix("\\x") {
            Some(digits) => hexadecimal(digits),
            None if text.contains('\\') => Err(MALFORMED),
            None => Ok(bytes(text.as_bytes())),
        },
        Kind::Uuid => uuid(text).map(Constant::Text).ok_or(MALFORMED),
        Kind::Interval => Interval::parse(text).map(|_| unchanged()),
        // The server would trim these elements, or take them for NULL.
        Kind::Array(_)
            if !text.contains("\\\"")
                && text
                    .split('"')
                    .step_by(2)
                    .any(|bare| bare.split(['{', ',', '}']).any(is_unusual)) =>
        {
            Err("an array does not have a form such as {a,\"b c\",NULL}")
        }
        Kind::Json if !json::is_valid(text) => Err(MALFORMED),
        _ => Ok(unchanged()),
    }
}

pub(crate) fn bytes(bytes: &[u8]) -> Constant {
    Constant::Text(bytes.iter().copied().map(char::from).collect())
}

pub(crate) fn hexadecimal(digits: &str) -> Outcome {
    Ok(bytes(
        &HEXLOWER_PERMISSIVE
            .decode(digits.as_bytes())
            .map_err(|_| MALFORMED)?,
    ))
}

/// Returns the bounds, braces and NULLs of an array, and its other elements.
pub(super) fn elements(kind: &Kind, text: &str) -> Result<(String, Vec<Constant>), Failure> {
    let array = Array::parse(text).ok_or(MALFORMED)?;
    let elements = array.elements().map(|element| match kind {
        Kind::Caseless => parse(kind, &element.to_lowercase()),
        Kind::Padded => parse(kind, element.trim_end_matches(' ')),
        _ => parse(kind, element),
    });
    let shape = array.map(|_| Ok::<_, Failure>(Some("_".into())))?;
    Ok((shape, elements.collect::<Result<_, _>>()?))
}

fn write(compiler: Compiler<'_>, term: Term, to: Kind) -> Compiled {
    let from = term.kind.clone();
    Ok(match from {
        _ if from.is_number() => term.map(to, move |value| {
            numbers::write(&from, value).map(Constant::Text)
        }),
        _ if from.is_date() || from == Kind::Time => term.map(to, move |value| {
            Ok(Constant::Text(times::write(&from, integer(value)?)))
        }),
        Kind::Uuid | Kind::Enum(_) => term.retyped(to),
        // These keep their text, which is the server's own only if it comes from a row.
        Kind::Json | Kind::Interval | Kind::Array(_) | Kind::Other(_)
            if term.constant().is_none() =>
        {
            term.retyped(to)
        }
        _ => return Err(compiler.refusal()),
    })
}

fn uuid(text: &str) -> Option<String> {
    let mut digits = text.replace(['-', '{', '}'], "").to_ascii_lowercase();
    (digits.len() == 32 && digits.is_ascii()).then_some(())?;
    for at in [20, 16, 12, 8] {
        digits.insert(at, '-');
    }
    tables::values::is_uuid(&digits).then_some(digits)
}

fn is_unusual(element: &str) -> bool {
    element.trim_ascii() != element
        || element.contains('\\')
        || element != "NULL" && element.eq_ignore_ascii_case("null")
}
