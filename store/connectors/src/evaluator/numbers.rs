//! Arithmetic. Integers and decimals are exact, and a decimal keeps its number of digits after the point.

use std::cmp::Ordering;

use bigdecimal::{BigDecimal, RoundingMode, num_bigint::BigInt};
use tables::{
    expression::{Constant, Operator},
    rows::Failure,
};

use super::{
    casts::MALFORMED,
    term::{Kind, OUT_OF_RANGE, Outcome, Term, integer, text, truth},
};

/// Maximum number of digits of a decimal, and maximum size of its exponent.
const DIGITS_MAX: u64 = 2000;
/// Maximum length of a decimal whose sums and products fit in 128 bits.
const SHORT_LEN_MAX: usize = 18;
const ZERO: &Constant = &Constant::Integer(0);

pub(crate) fn parse(kind: &Kind, text: &str) -> Outcome {
    let float: f64 = text.parse().map_err(|_| MALFORMED)?;
    match (kind, text.parse()) {
        (Kind::Single, _) => Ok(Constant::Float((float as f32).into())),
        (Kind::Double, _) => Ok(Constant::Float(float)),
        (_, Ok(integer)) => Ok(Constant::Integer(integer)),
        _ if is_plain(text) => Ok(Constant::Decimal(text.to_owned())),
        // NaN, or an infinity.
        _ if text.ends_with(char::is_alphabetic) => Ok(Constant::Float(float)),
        _ if text.len() as u64 > DIGITS_MAX => Err(OUT_OF_RANGE),
        _ => exact(&text.parse().map_err(|_| MALFORMED)?),
    }
}

pub(crate) fn exact(number: &BigDecimal) -> Outcome {
    if number
        .digits()
        .max(number.fractional_digit_count().unsigned_abs())
        > DIGITS_MAX
    {
        return Err(OUT_OF_RANGE);
    }
    let text = number.to_plain_string();
    Ok(text
        .parse()
        .map_or(Constant::Decimal(text), Constant::Integer))
}

/// Returns `None` for a floating-point number.
pub(crate) fn decimal(value: &Constant) -> Option<BigDecimal> {
    match value {
        Constant::Integer(integer) => Some(integer.into()),
        _ => text(value).parse().ok(),
    }
}

pub(crate) fn float(value: &Constant) -> f64 {
    match value {
        Constant::Integer(integer) => *integer as f64,
        Constant::Float(float) => *float,
        _ => text(value).parse().unwrap_or(f64::NAN),
    }
}

pub(crate) fn sign(value: &Constant) -> Ordering {
    order([value, ZERO])
}

/// NaN equals itself, and is greater than all else.
pub(super) fn order(pair: [&Constant; 2]) -> Ordering {
    if let [Constant::Integer(left), Constant::Integer(right)] = pair {
        return left.cmp(right);
    }
    let [left, right] = pair.map(float);
    let rough = left
        .partial_cmp(&right)
        .unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()));
    // A double keeps short numbers apart.
    if pair
        .iter()
        .all(|value| text(value).len() <= f64::DIGITS as usize)
        && left.abs() < 1e15
    {
        return rough;
    }
    rough.then_with(|| match pair.map(decimal) {
        [Some(left), Some(right)] => left.cmp(&right),
        _ => Ordering::Equal,
    })
}

/// Applies an operator. The divisor must not be zero, and the quotient of exact numbers loses its fraction.
pub(crate) fn compute(operator: Operator, pair: [&Constant; 2]) -> Outcome {
    if let [Constant::Integer(left), Constant::Integer(right)] = pair
        && let Ok(result) = apply(operator, i128::from(*left), i128::from(*right)).try_into()
    {
        return Ok(Constant::Integer(result));
    }
    if let Some(result) = compute_short(operator, pair) {
        return Ok(result);
    }
    let [Some(left), Some(right)] = pair.map(decimal) else {
        return Ok(Constant::Float(apply(
            operator,
            float(pair[0]),
            float(pair[1]),
        )));
    };
    let scales = [&left, &right].map(BigDecimal::fractional_digit_count);
    exact(&match operator {
        Operator::Divide => quotient([&left, &right], 0),
        Operator::Multiply => (left * right).with_scale(scales[0] + scales[1]),
        _ => apply(operator, left, right).with_scale(scales[0].max(scales[1])),
    })
}

/// Divides, and cuts the result after some decimals.
pub(crate) fn quotient([left, right]: [&BigDecimal; 2], scale: i64) -> BigDecimal {
    let (divisor, shift) = right.as_bigint_and_exponent();
    let dividend: BigInt = left.with_scale(scale + shift).into_bigint_and_exponent().0;
    BigDecimal::new(dividend / divisor, scale)
}

/// Rounds a half away from zero. In a floating-point number, it goes to the even neighbour.
pub(crate) fn round(value: &Constant, scale: i64) -> Outcome {
    if scale.unsigned_abs() > DIGITS_MAX {
        return Err(OUT_OF_RANGE);
    }
    if let Some(number) = decimal(value) {
        return exact(&number.with_scale_round(scale, RoundingMode::HalfUp));
    }
    let unit = 10_f64.powi(scale.abs() as i32);
    let number = float(value);
    let rounded = if scale < 0 {
        (number / unit).round_ties_even() * unit
    } else {
        (number * unit).round_ties_even() / unit
    };
    Ok(Constant::Float(if rounded.is_finite() {
        rounded
    } else {
        number
    }))
}

pub(crate) fn rounded(number: Term, scale: Term) -> Term {
    Term::strict(
        number.kind.clone(),
        [number, scale],
        |[number, scale], _| round(number, integer(scale)?),
    )
}

pub(crate) fn absolute(number: Term) -> Term {
    let kind = number.kind.clone();
    number.map(kind, |value| {
        compute(
            if sign(value).is_lt() {
                Operator::Subtract
            } else {
                Operator::Add
            },
            [ZERO, value],
        )
    })
}

/// Applies `|`, `<<` or `>>`. Fails where the width of the type could matter.
pub(crate) fn bits(
    operator: &'static str,
    operands: [Term; 2],
    range: std::ops::RangeInclusive<i64>,
) -> Term {
    Term::strict(Kind::Integer, operands, move |[left, right], _| {
        let left = integer(left)?;
        let right = integer(right)?;
        let is_short = (0..=i64::from(range.end().ilog2())).contains(&right);
        let result = match operator {
            "|" => Some(left | right).filter(|result| result >= range.start()),
            ">>" if is_short && left >= *range.start() => Some(left >> right),
            "<<" if is_short => left.checked_mul(1 << right).filter(|result| {
                range.contains(&result.saturating_abs()) && result >= range.start()
            }),
            _ => None,
        };
        result.map(Constant::Integer).ok_or(OUT_OF_RANGE)
    })
}

pub(crate) fn convert(value: &Constant, from: &Kind, to: &Kind) -> Outcome {
    let number = float(value);
    match to {
        Kind::Truth => Ok(truth(sign(value).is_ne())),
        Kind::Single => Ok(Constant::Float((number as f32).into())),
        Kind::Double => Ok(Constant::Float(number)),
        Kind::Integer if !number.is_finite() => Err(OUT_OF_RANGE),
        Kind::Integer if from.is_float() => parse(to, &format!("{:.0}", number.round_ties_even())),
        Kind::Integer => round(value, 0),
        _ if !number.is_finite() => Ok(value.clone()),
        _ => {
            let digits = format!("{number:.*e}", safe_digits(from) - 1);
            exact(
                &digits
                    .parse::<BigDecimal>()
                    .map_err(|_| MALFORMED)?
                    .normalized(),
            )
        }
    }
}

pub(super) fn write(kind: &Kind, value: &Constant) -> Result<String, Failure> {
    let plain = 1e-4..10_f64.powi(safe_digits(kind) as i32);
    match value {
        Constant::Float(number)
            if *number != 0.0 && !plain.contains(&number.abs()) && !number.is_nan() =>
        {
            Err("only the server can write a very large or small number as text")
        }
        Constant::Float(number) if *kind == Kind::Single => Ok((*number as f32).to_string()),
        Constant::Float(number) => Ok(number.to_string()),
        _ => Ok(value.value().text(&mut Vec::new()).to_owned()),
    }
}

/// Returns true for a short number without a sign that [`exact`] would write in the same way.
fn is_plain(text: &str) -> bool {
    text.len() <= SHORT_LEN_MAX
        && !text.contains(['e', 'E'])
        && matches!(
            text.as_bytes(),
            [b'1'..=b'9', .., b'0'..=b'9'] | [b'0', b'.', .., b'0'..=b'9']
        )
}

/// Computes with short decimals as integers, which is several times faster.
fn compute_short(operator: Operator, pair: [&Constant; 2]) -> Option<Constant> {
    let scaled = |value: &Constant| match value {
        Constant::Integer(integer) => Some((i128::from(*integer), 0)),
        Constant::Decimal(text) if text.len() <= SHORT_LEN_MAX => {
            let units = text
                .bytes()
                .filter(u8::is_ascii_digit)
                .fold(0, |units, digit| 10 * units + i128::from(digit - b'0'));
            Some((
                if text.starts_with('-') { -units } else { units },
                text.split_once('.')?.1.len() as u32,
            ))
        }
        _ => None,
    };
    let (left, left_scale) = scaled(pair[0])?;
    let (right, right_scale) = scaled(pair[1])?;
    let scale = left_scale.max(right_scale);
    let (units, scale) = match operator {
        _ if operator == Operator::Divide || scale == 0 => return None,
        Operator::Multiply => (left * right, left_scale + right_scale),
        _ => (
            apply(
                operator,
                left * 10_i128.pow(scale - left_scale),
                right * 10_i128.pow(scale - right_scale),
            ),
            scale,
        ),
    };
    let width = scale as usize + 1 + usize::from(units < 0);
    let mut digits = format!("{units:0width$}");
    digits.insert(digits.len() - scale as usize, '.');
    Some(Constant::Decimal(digits))
}

/// Returns the number of digits that a floating-point type always keeps.
fn safe_digits(kind: &Kind) -> usize {
    (if *kind == Kind::Single {
        f32::DIGITS
    } else {
        f64::DIGITS
    }) as usize
}

fn apply<N: bigdecimal::Num>(operator: Operator, left: N, right: N) -> N {
    match operator {
        Operator::Add => left + right,
        Operator::Subtract => left - right,
        Operator::Multiply => left * right,
        Operator::Divide => left / right,
        _ => left % right,
    }
}
