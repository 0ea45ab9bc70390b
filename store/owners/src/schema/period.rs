//! Ranges and multiranges of PostgreSQL, as a foreign key with `PERIOD` compares them.

use std::{cmp::Reverse, ops::Range};

/// Place just before or after a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bound {
    value: Point,
    is_after: bool,
}

/// Value in the order of the server. A number has its exponent, and its significant digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Point {
    NoStart,
    NegativeInfinity,
    Negative(Reverse<(i64, String)>),
    Zero,
    Positive((i64, String)),
    /// The year, and the remaining fields, which have fixed widths.
    Time(i64, String),
    Infinity,
    NotANumber,
    NoEnd,
}

/// Periods of the rows that have the same key otherwise. They do not overlap.
#[derive(Debug, Default)]
pub struct Timeline {
    /// Ranges in ascending order, each with the position of its period.
    ranges: Vec<(Range<Bound>, usize)>,
}

impl Timeline {
    /// Returns `None` if a text is no period of numbers or times.
    pub fn new(periods: impl IntoIterator<Item = impl AsRef<str>>) -> Option<Self> {
        let mut ranges = Vec::new();
        for (position, text) in periods.into_iter().enumerate() {
            ranges.extend(
                parse(text.as_ref())?
                    .into_iter()
                    .map(|range| (range, position)),
            );
        }
        ranges.sort_by(|(a, _), (b, _)| a.start.cmp(&b.start));
        Some(Self { ranges })
    }

    /// Returns the positions of the periods that overlap one, and true if they cover it together.
    #[must_use]
    pub fn overlapping(&self, period: &str) -> Option<(Vec<usize>, bool)> {
        let wanted = parse(period)?;
        let mut found = Vec::new();
        let mut is_covered = !wanted.is_empty();
        for range in &wanted {
            let first = self
                .ranges
                .partition_point(|(own, _)| own.end <= range.start);
            let mut reached = &range.start;
            for (own, position) in self.ranges[first..]
                .iter()
                .take_while(|(own, _)| own.start < range.end)
            {
                is_covered &= own.start <= *reached;
                reached = &own.end;
                found.push(*position);
            }
            is_covered &= *reached >= range.end;
        }
        found.sort_unstable();
        found.dedup();
        Some((found, is_covered))
    }
}

/// Reads a range or a multirange as the server writes it. No number or time has a comma or a bracket.
fn parse(text: &str) -> Option<Vec<Range<Bound>>> {
    let list = match text.strip_prefix('{') {
        Some(rest) => rest.strip_suffix('}')?,
        None if text == "empty" => "",
        None => text,
    };
    let mut ends = list.split_terminator(',');
    let mut ranges = Vec::new();
    while let Some(lower) = ends.next() {
        let upper = ends.next()?;
        let start = Bound {
            value: point(lower.strip_prefix(['[', '('])?, Point::NoStart)?,
            is_after: lower.starts_with('('),
        };
        let end = Bound {
            value: point(upper.strip_suffix([']', ')'])?, Point::NoEnd)?,
            is_after: upper.ends_with(']'),
        };
        ranges.push((start < end).then_some(start..end)?);
    }
    Some(ranges)
}

fn point(text: &str, unbounded: Point) -> Option<Point> {
    match text.trim_matches('"') {
        "" => Some(unbounded),
        "-infinity" | "-Infinity" => Some(Point::NegativeInfinity),
        "infinity" | "Infinity" => Some(Point::Infinity),
        "NaN" => Some(Point::NotANumber),
        text => number(text).or_else(|| time(text)),
    }
}

fn number(text: &str) -> Option<Point> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once('e').unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    if whole.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = digits.trim_start_matches('0');
    let exponent =
        i64::from(exponent.parse::<i32>().ok()?) + digits.len() as i64 - fraction.len() as i64;
    let size = (exponent, digits.trim_end_matches('0').to_owned());
    Some(match digits {
        "" => Point::Zero,
        _ if text.starts_with('-') => Point::Negative(Reverse(size)),
        _ => Point::Positive(size),
    })
}

/// Reads a date, a time of day, or both. Each session of this program has the style ISO and the zone UTC.
fn time(text: &str) -> Option<Point> {
    let (text, sign) = text
        .strip_suffix(" BC")
        .map_or((text, 1), |text| (text, -1));
    let text = text.strip_suffix("+00").unwrap_or(text);
    let (year, rest) = text.split_once('-').unwrap_or(("0", text));
    let year = i64::from(year.parse::<u32>().ok()?);
    let shape = rest.replace(|letter: char| letter.is_ascii_digit(), "0");
    let is_plain =
        "00-00 00:00:00.000000".starts_with(&shape) || "00:00:00.000000".starts_with(&shape);
    is_plain.then(|| Point::Time(sign * year, rest.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_bounds_by_their_values() {
        for list in [
            "-Infinity|-1e+20|-10|-9.5|-0.01|0.00|1e-07|0.5|9|10|9007199254740992|9007199254740993|Infinity|NaN",
            "-infinity|0044-03-15 BC|0001-01-01 BC|0001-12-31 BC|0001-01-01|9999-12-31|10000-01-01|infinity",
            "0001-01-01 00:00:00+00 BC|2020-01-01 09:00:00+00|2020-01-01 09:00:00.25+00|2020-01-01 09:00:00.5+00",
            "09:00:00|09:00:00.5|24:00:00",
        ] {
            let points = list
                .split('|')
                .map(|text| point(text, Point::NoEnd).expect(text));
            assert!(points.is_sorted_by(|a, b| a < b), "{list}");
        }
        assert_eq!(number("1.50"), number("1.5"));
    }

    #[test]
    fn finds_the_periods_that_overlap_and_the_gaps_between_them() {
        let timeline = Timeline::new(["[5,10]", "{(,1),(20,)}", "[1,5)"]).unwrap();
        for (period, positions, is_covered) in [
            ("[2,5)", vec![2], true),
            ("[2,5]", vec![0, 2], true),
            ("(10,20]", vec![], false),
            ("[10,21)", vec![0, 1], false),
            ("{(,0),[6,7),[30,)}", vec![0, 1], true),
            ("empty", vec![], false),
        ] {
            assert_eq!(
                timeline.overlapping(period),
                Some((positions, is_covered)),
                "{period}"
            );
        }
        for malformed in [
            "[1",
            "[2,1)",
            "{[1,2)",
            "[a,b)",
            "[\"2020-01-01 09:00:00+01\",)",
        ] {
            assert_eq!(timeline.overlapping(malformed), None, "{malformed}");
        }
    }
}
