//! Finds the values that a column would round or cut. The server then gives no warning, or only a note.

use protocol::manifest::Column;

use crate::mysql::column::Kind;

#[derive(Clone, Copy, Debug)]
pub(super) enum Precision {
    /// Number of digits after the point of a number.
    Scale(usize),
    /// Number of digits after the seconds.
    Seconds(usize),
    Day,
    Float,
    Double,
}

impl Precision {
    /// Returns `None` if the server warns of each change of a value.
    pub(super) fn of(column: &Column) -> Option<Self> {
        let numbers = column
            .native_type
            .split_once(')')
            .map_or("", |(start, _)| start);
        let last = numbers
            .rsplit(['(', ','])
            .next()
            .and_then(|digits| digits.parse().ok());
        match Kind::of(&column.native_type) {
            Kind::Integer | Kind::Bit | Kind::Year => Some(Self::Scale(0)),
            Kind::DateTime | Kind::Timestamp | Kind::Time => Some(Self::Seconds(last.unwrap_or(0))),
            Kind::Decimal => Some(Self::Scale(last.unwrap_or(0))),
            Kind::Date => Some(Self::Day),
            Kind::Float => Some(last.map_or(Self::Float, Self::Scale)),
            Kind::Double => Some(last.map_or(Self::Double, Self::Scale)),
            _ => None,
        }
    }

    /// Returns the precision of a column that has the same type as in the snapshot. Only an edited value can exceed it. Reals
    /// are left out: their shortest digits can differ from those of their scale.
    pub(super) fn for_edits((position, column): (usize, &Column)) -> Option<(usize, Self)> {
        let is_real = matches!(Kind::of(&column.native_type), Kind::Float | Kind::Double);
        Some((position, Self::of(column).filter(|_| !is_real)?))
    }

    /// Returns true if the column keeps all digits of a field. The server refuses what is no number or time.
    pub(super) fn keeps(self, field: &[u8]) -> bool {
        if matches!(self, Self::Scale(_) | Self::Seconds(_))
            && !field.iter().any(|b| matches!(b, b'.' | b'e' | b'E'))
        {
            return true;
        }
        let text = std::str::from_utf8(field)
            .unwrap_or_default()
            .trim_matches('\'');
        let fraction = |text: &str| digits(text.split_once('.').map_or("", |(_, rest)| rest)).len();
        let same = |shortest: String| significant(&shortest) == significant(text);
        match (self, text.parse::<f64>()) {
            (Self::Scale(scale), Ok(number)) if text.contains(['e', 'E']) => {
                fraction(&number.to_string()) <= scale
            }
            (Self::Scale(scale) | Self::Seconds(scale), _) => fraction(text) <= scale,
            (Self::Day, _) => text
                .bytes()
                .skip("2000-01-01".len())
                .all(|b| !matches!(b, b'1'..=b'9')),
            (Self::Float, Ok(number)) => {
                same((number as f32).to_string()) || same(f64::from(number as f32).to_string())
            }
            (Self::Double, Ok(number)) => same(number.to_string()),
            (_, Err(_)) => true,
        }
    }
}

/// Returns the digits at the start of a text, without the zeros at their end.
fn digits(text: &str) -> &str {
    let len = text.bytes().take_while(u8::is_ascii_digit).count();
    text[..len].trim_end_matches('0')
}

fn significant(number: &str) -> String {
    digits(number.replace(['-', '+', '.'], "").trim_start_matches('0')).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_kept_from_rounded_values() {
        for (native_type, kept, rounded) in [
            ("int(11)", "1.5e1", "'1.25'"),
            (
                "datetime(3)",
                "'2020-01-01 00:00:00.123000'",
                "'2020-01-01 00:00:00.1234'",
            ),
            ("date", "'2020-01-01 00:00:00'", "'2020-01-01 00:00:01'"),
            ("float", "0.10", "16777217"),
            ("float(7,2)", "1.25", "1e-3"),
            ("double", "1e300", "9007199254740993"),
        ] {
            let column = Column {
                native_type: native_type.into(),
                ..Column::default()
            };
            let precision = Precision::of(&column).unwrap();
            assert!(
                precision.keeps(kept.as_bytes()) && !precision.keeps(rounded.as_bytes()),
                "{native_type}"
            );
        }
    }
}
