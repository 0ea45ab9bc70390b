//! Conversions that MySQL makes without being asked.

use std::sync::LazyLock;

use regex::Regex;
use tables::{
    expression::Constant,
    rows::ValueKind,
    values::{self, Type, TypeKind},
};

use crate::evaluator::{
    casts::{self, parse},
    collation::Strength,
    compiler::Compiler,
    numbers,
    row::Doubt,
    term::{Compiled, Kind, OUT_OF_RANGE, Term, count, integer, text, truth},
    times,
};

pub(super) fn column(position: usize, domain: &Type) -> Term {
    let kind = match Kind::of(domain) {
        Kind::Truth => Kind::Integer,
        Kind::Instant => Kind::Timestamp,
        Kind::Json
            if domain
                .details
                .as_ref()
                .is_some_and(|details| details.keeps_json) =>
        {
            Kind::Text
        }
        _ if domain.is_set() => Kind::Text,
        kind => kind,
    };
    let stored = Term::input(kind.clone(), position, move |value| match kind {
        // A rule can write a truth value as a word.
        Kind::Integer => parse(&kind, &value.text).or_else(|_| parse(&Kind::Truth, &value.text)),
        Kind::Bytes => {
            parse(&kind, &value.text).or_else(|_| Ok(casts::bytes(value.text.as_bytes())))
        }
        Kind::Text if value.kind == ValueKind::Binary => {
            Err("a text is in a character set that only the server can read")
        }
        _ => parse(&kind, &value.text),
    });
    let Some(scale) = domain.scale.filter(|_| stored.kind.is_float()) else {
        return stored;
    };
    // Only some operations heed the decimals of `FLOAT(M,D)`.
    let mut term = Term::strict(stored.kind.clone(), [stored], move |[value], row| {
        let shown = numbers::round(value, scale.into())?;
        Ok(row.one_of(Doubt::Digits, [shown.clone(), shown, value.clone()]))
    });
    term.column = Some(position);
    term
}

/// Makes texts of the hexadecimal constants beside a text with a collation.
pub(super) fn without_hexadecimals(terms: &[Term]) -> Vec<Term> {
    let collation = terms
        .iter()
        .map(|term| term.collation)
        .find(|collation| collation.strength > Strength::Default);
    let decode = |term: &Term| {
        let bytes = text(
            term.constant()
                .filter(|constant| term.kind == Kind::Bytes && **constant != Constant::Null)?,
        );
        if collation?.width.is_some() {
            return Some(Term::literal(bytes));
        }
        Some(Term::literal(
            &String::from_utf8(bytes.chars().map(|byte| byte as u8).collect()).ok()?,
        ))
    };
    terms
        .iter()
        .map(|term| decode(term).unwrap_or_else(|| term.clone()))
        .collect()
}

/// Lets a number pass for one that is nearly equal. Some servers round a computed number before they compare it.
pub(super) fn with_tolerance([left, right]: [Term; 2]) -> [Term; 2] {
    const TOLERANCE: f64 = 0.000_05;
    let rounded = Term::lazy(left.kind.clone(), vec![left, right.clone()], |pair, row| {
        let own = pair[0].value(row)?.into_owned();
        let other = pair[1].value(row)?.into_owned();
        let is_near = (f64::MIN_POSITIVE..=TOLERANCE)
            .contains(&(numbers::float(&own) - numbers::float(&other)).abs());
        Ok(if is_near {
            row.one_of(Doubt::Digits, [own.clone(), own, other])
        } else {
            own
        })
    });
    [rounded, right]
}

pub(super) fn convert(compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled {
    let term = match kind {
        Kind::Text => return write(compiler, term),
        Kind::Bytes => {
            let is_utf8 = term.collation.width.is_none();
            return Ok(compiler.text(&term)?.map(Kind::Bytes, move |value| {
                (is_utf8 || text(value).is_ascii())
                    .then(|| casts::bytes(text(value).as_bytes()))
                    .ok_or("it needs the bytes of a text that is not in UTF-8")
            }));
        }
        _ if kind.is_number() => read_number(compiler, term, kind)?,
        _ if kind.is_date() && !term.kind.is_date() => read_date(compiler, term)?,
        // Servers differ on whether such a text is a time.
        Kind::Time if term.constant_text().is_none() => return Err(compiler.refusal()),
        _ => term,
    };
    casts::convert(compiler, term, kind)
}

/// Returns an operand as the comparison with another one reads it.
pub(super) fn beside(compiler: Compiler<'_>, term: &Term, other: &Term) -> Compiled {
    // A comparison with an exact number heeds the decimals of `FLOAT(M,D)`.
    if let Some(scale) = compiler.input(term).and_then(|input| input.domain.scale)
        && term.kind.is_float()
        && matches!(other.kind, Kind::Integer | Kind::Decimal)
    {
        return Ok(numbers::rounded(term.clone(), Term::integer(scale.into())));
    }
    let Some((constant, input)) = term.constant().zip(compiler.input(other)) else {
        return Ok(term.clone());
    };
    if input.domain.sql.starts_with("year") && (1.0..100.0).contains(&numbers::float(constant)) {
        return Err("it has a year of two digits".to_owned());
    }
    // The server would read `'t'` as 0. One file of rules serves all engines.
    let word = term
        .constant_text()
        .and_then(values::truth)
        .filter(|_| input.domain.kind == TypeKind::Boolean);
    Ok(word.map_or_else(|| term.clone(), |holds| Term::integer(holds.into())))
}

/// Returns the JSON value with which a document is compared. A text becomes a string.
pub(super) fn scalar(compiler: Compiler<'_>, term: &Term) -> Compiled {
    Ok(match term.kind {
        Kind::Json => term.clone(),
        Kind::Truth => term.clone().map(Kind::Json, |value| {
            Ok(Constant::Text((*value == truth(true)).to_string()))
        }),
        _ if term.kind.is_number() => {
            casts::convert(compiler, term.clone(), &Kind::Text)?.retyped(Kind::Json)
        }
        _ if term.kind.is_text() => term
            .clone()
            .map_text(Kind::Json, |text| serde_json::Value::from(text).to_string()),
        _ => return Err(compiler.refusal()),
    })
}

fn write(compiler: Compiler<'_>, term: Term) -> Compiled {
    let has = |test: fn(&Type) -> bool| {
        term.constant().is_none() && compiler.query.inputs.iter().any(|input| test(input.domain))
    };
    let has_fraction = |domain: &Type| {
        !domain.is_number()
            && domain
                .details
                .as_ref()
                .is_some_and(|details| details.fraction_len > 0)
    };
    let has_format = |domain: &Type| {
        domain.sql.contains("zerofill")
            || domain.sql.starts_with("bit")
            || domain.scale.is_some() && Kind::of(domain).is_float()
    };
    // The text of these depends on the declared sizes of all columns that they come from.
    match (&term.kind, term.column) {
        (kind, _) if kind.is_number() && has(has_format) => Err(compiler.refusal()),
        (Kind::Timestamp | Kind::Time, Some(position)) => {
            Ok(Term::input(Kind::Text, position, |value| {
                parse(&Kind::Text, &value.text)
            }))
        }
        (Kind::Timestamp | Kind::Instant | Kind::Time, _) if has(has_fraction) => {
            Err(compiler.refusal())
        }
        (Kind::Decimal, None) if term.constant().is_none() => Err(compiler.refusal()),
        (Kind::Instant, _) => write(compiler, term.retyped(Kind::Timestamp)),
        (Kind::Single, _) => casts::convert(
            compiler,
            casts::convert(compiler, term, &Kind::Decimal)?,
            &Kind::Text,
        ),
        (Kind::Json, _) => Ok(term
            .retyped(Kind::Text)
            .collated(super::operators::json_collation())),
        _ => casts::convert(compiler, term, &Kind::Text),
    }
}

/// Reads the number at the start of a text, the position of a label, or a hexadecimal constant.
fn read_number(compiler: Compiler<'_>, term: Term, wanted: &Kind) -> Compiled {
    static START: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?").expect("a valid pattern")
    });
    if term
        .constant_text()
        .is_some_and(|text| !text.is_empty() && !START.is_match(text.trim_start()))
    {
        return Err("the server would read a word as the number 0".to_owned());
    }
    let is_set = compiler
        .input(&term)
        .is_some_and(|input| input.domain.is_set());
    Ok(match (term.kind.clone(), term.constant()) {
        (Kind::Enum(labels), _) => term.map(Kind::Integer, move |value| {
            count(
                labels
                    .iter()
                    .position(|label| label == text(value))
                    .map_or(0, |at| at + 1),
            )
        }),
        (Kind::Bytes, Some(_)) if !compiler.query.condition.contains("0x") => {
            return Err("servers differ on the number that x'…' stands for; write 0x…".to_owned());
        }
        (Kind::Bytes, Some(bytes)) => {
            let number = text(bytes).chars().try_fold(0_i64, |number, byte| {
                Some(number.checked_mul(256)? + byte as i64)
            });
            Term::integer(number.ok_or(OUT_OF_RANGE)?)
        }
        // Servers differ on whether a label keeps its position through `NULLIF`.
        (Kind::Text, None)
            if term.column.is_none()
                && compiler
                    .query
                    .inputs
                    .iter()
                    .any(|input| !input.domain.labels().is_empty())
                && compiler
                    .query
                    .condition
                    .to_ascii_lowercase()
                    .contains("nullif") =>
        {
            return Err(compiler.refusal());
        }
        _ if is_set => return Err(compiler.refusal()),
        (kind, constant) if kind.is_text() || kind == Kind::Bytes => {
            let is_fixed = constant.is_some();
            let wanted = wanted.clone();
            Term::strict(Kind::Decimal, [term], move |[value], row| {
                let digits = START
                    .find(text(value).trim_start_matches([' ', '\t']))
                    .map_or("0", |found| found.as_str());
                let rough = parse(&Kind::Double, digits)?;
                let exact = parse(&Kind::Decimal, digits).unwrap_or_else(|_| rough.clone());
                Ok(match wanted {
                    Kind::Integer => Constant::Integer(integer(&exact)?),
                    _ if is_fixed || digits.len() <= f64::DIGITS as usize => exact,
                    _ => row.one_of(Doubt::Digits, [exact, rough.clone(), rough]),
                })
            })
        }
        _ => term,
    })
}

fn read_date(compiler: Compiler<'_>, term: Term) -> Compiled {
    const NO_DATE: &str = "a date is not in the calendar, or has a time zone";
    if term.constant() == Some(&Constant::Integer(0)) {
        return Ok(term.retyped(Kind::Timestamp));
    }
    let read = |value: &Constant| {
        let time = parse(&Kind::Timestamp, text(value))?;
        let is_real = integer(&time)? == 0 || times::date(integer(&time)?).is_some();
        (is_real && time == parse(&Kind::Instant, text(value))?)
            .then_some(time)
            .ok_or(NO_DATE)
    };
    let term = compiler.text(&term)?;
    Ok(
        match term
            .constant()
            .filter(|constant| **constant != Constant::Null)
        {
            Some(constant) => Term::fixed(Kind::Timestamp, read(constant)?),
            None => term.map(Kind::Timestamp, read),
        },
    )
}
