//! Replaces values by coarser ones: from a hierarchy, by intervals, or by their first characters.

use std::{collections::HashMap, num::NonZeroU32, sync::Arc};

use jiff::civil::Date;
use serde::Deserialize;
use tables::{rows::Value, values::Type};

use super::{
    hierarchy::parse_hierarchy,
    invalid,
    shift::{is_placeholder, not_a_number},
    spellings::read_number,
};
use owners::{
    Problem,
    schema::{refusal, starts_with_date},
    spelling::{DateChange, DateStyle, DecimalMark, NumberStyle, Order, Style},
    toml_file::OneOrMany,
};

const LEVELS_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Generalize {
    hierarchy: Option<String>,
    interval: Option<OneOrMany<Interval>>,
    prefix: Option<OneOrMany<usize>>,
    format: Option<Order>,
    decimal: Option<DecimalMark>,
    #[serde(skip)]
    pub(crate) style: Style,
    /// Position in `levels`. If it is missing, the search for k-anonymity chooses it.
    pub(crate) level: Option<usize>,
    /// Levels from the original values to the coarsest ones.
    #[serde(skip)]
    pub(crate) levels: Vec<Level>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Interval {
    Day,
    Month,
    Year,
    Decade,
    #[serde(untagged)]
    Width(NonZeroU32),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Level {
    Original,
    /// Each value becomes the start of its interval.
    Interval(Interval),
    Prefix(usize),
    /// A column of a hierarchy, whose lines are stored by their first value.
    Hierarchy(Arc<HashMap<String, Vec<String>>>, usize),
    /// All values become one label, and so does NULL.
    Top(String),
}

impl Generalize {
    pub(super) fn complete(
        &mut self,
        read: &mut dyn FnMut(&str) -> Result<String, Problem>,
    ) -> Result<(), Problem> {
        let between = |middle: Vec<Level>| {
            [
                vec![Level::Original],
                middle,
                vec![Level::Top("*".to_owned())],
            ]
            .concat()
        };
        self.levels = match (&self.hierarchy, &self.interval, &self.prefix) {
            (Some(file), None, None) => {
                parse_hierarchy(&read(file)?).map_err(|problem| problem.at(file))?
            }
            (None, Some(intervals), None) => between(
                intervals
                    .as_slice()
                    .iter()
                    .copied()
                    .map(Level::Interval)
                    .collect(),
            ),
            (None, None, Some(lengths)) => between(
                lengths
                    .as_slice()
                    .iter()
                    .copied()
                    .map(Level::Prefix)
                    .collect(),
            ),
            _ => {
                return Err(invalid(
                    "`generalize` needs one of `hierarchy`, `interval` and `prefix`",
                ));
            }
        };
        if (self.format.is_some() && !self.reads_dates())
            || (self.decimal.is_some() && !self.reads_numbers())
        {
            return Err(invalid(
                "`format` needs an `interval` of time, and `decimal` one that is a number",
            ));
        }
        self.style = Style {
            dates: DateStyle::new(self.format),
            numbers: NumberStyle::new(self.decimal),
        };
        if matches!(self.interval, Some(OneOrMany::One(_)))
            || matches!(self.prefix, Some(OneOrMany::One(_)))
        {
            self.level.get_or_insert(1);
        }
        match self.levels.len() {
            count if count > LEVELS_MAX => {
                Err(invalid(format!("there are more than {LEVELS_MAX} levels")))
            }
            count if self.level >= Some(count) => {
                Err(invalid(format!("the highest level is {}", count - 1)))
            }
            _ => Ok(()),
        }
    }

    fn intervals(&self) -> impl Iterator<Item = &Interval> {
        self.interval.iter().flat_map(OneOrMany::as_slice)
    }

    pub(super) fn reads_dates(&self) -> bool {
        self.intervals()
            .any(|interval| !matches!(interval, Interval::Width(_)))
    }

    pub(super) fn reads_numbers(&self) -> bool {
        self.intervals()
            .any(|interval| matches!(interval, Interval::Width(_)))
    }

    /// Returns the chosen level or, before the search, the highest one.
    fn chosen(&self) -> &Level {
        &self.levels[self.level.unwrap_or(self.levels.len() - 1)]
    }

    pub(super) fn apply<'v>(&self, value: Option<Value<'v>>) -> Result<Option<Value<'v>>, Problem> {
        self.chosen().apply(value, &self.style)
    }

    pub(super) fn takes(&self, domain: &Type) -> bool {
        domain.is_text()
            || self.levels.iter().all(|level| match level {
                Level::Interval(Interval::Width(_)) => domain.is_number(),
                Level::Interval(_) => domain.is_date(),
                _ => true,
            })
    }

    /// Returns true if the labels do not fit the type of a column, which must then become text.
    pub(crate) fn needs_text(&self, domain: &Type) -> bool {
        let is_refused = |label: &String| refusal(domain, Some(&Value::text(label))).is_some();
        match self.chosen() {
            Level::Original | Level::Interval(_) | Level::Hierarchy(_, 0) => false,
            Level::Prefix(_) => !domain.is_text(),
            Level::Hierarchy(lines, level) => lines.values().any(|line| is_refused(&line[*level])),
            Level::Top(label) => is_refused(label),
        }
    }
}

impl Level {
    pub(crate) fn apply<'v>(
        &self,
        value: Option<Value<'v>>,
        style: &Style,
    ) -> Result<Option<Value<'v>>, Problem> {
        Ok(Some(match (self, value) {
            (Self::Top(label), _) => Value::text(label.clone()),
            (_, None) => return Ok(None),
            (Self::Original, Some(value)) => value,
            (Self::Interval(interval), Some(value)) => {
                Value::new(value.kind, interval.start(&value, style)?)
            }
            (Self::Prefix(len), Some(value)) => {
                Value::text(value.text.chars().take(*len).collect::<String>())
            }
            (Self::Hierarchy(lines, level), Some(value)) => {
                // The values of a hierarchy have lost the spaces around them.
                let trimmed = || lines.get(value.text.trim_matches([' ', '\t']));
                let line = lines.get(&*value.text).or_else(trimmed).ok_or_else(|| {
                    Problem::new(
                        "the hierarchy has no line for the value",
                        "add a line for each value of the column to the hierarchy",
                    )
                })?;
                match level {
                    0 => value,
                    _ => Value::text(line[*level].clone()),
                }
            }
        }))
    }
}

impl Interval {
    fn start(self, value: &Value<'_>, style: &Style) -> Result<String, Problem> {
        let text = &*value.text;
        let kept = match self {
            Self::Width(width) => return start_of_range(value, width, &style.numbers),
            _ if is_placeholder(text) => return Ok(text.to_owned()),
            _ if !starts_with_date(text) => return self.start_of_period(text, &style.dates),
            Self::Day => 10,
            Self::Month => 7,
            Self::Year => 4,
            Self::Decade => 3,
        };
        Ok([&text[..kept], &"0000-01-01"[kept..]].concat())
    }

    fn start_of_period(self, text: &str, style: &DateStyle) -> Result<String, Problem> {
        let change = DateChange {
            day: &|date| match self {
                Self::Day | Self::Width(_) => Some(date),
                Self::Month => Some(date.first_of_month()),
                Self::Year => Some(date.first_of_year()),
                Self::Decade => Date::new(date.year() / 10 * 10, 1, 1).ok(),
            },
            keeps_time: false,
            needs_order: self == Self::Month,
        };
        let written = style.parse(text).ok_or_else(DateStyle::not_a_date)?;
        style.rewrite(&written, change)
    }
}

fn start_of_range(
    value: &Value<'_>,
    width: NonZeroU32,
    style: &NumberStyle,
) -> Result<String, Problem> {
    if value.text.trim().is_empty() {
        return Ok(value.text.to_string());
    }
    let malformed =
        || not_a_number("correct the row, or generalize it with a `hierarchy` or a `prefix`");
    let number = read_number(style, value.kind, &value.text)?.ok_or_else(malformed)?;
    let real = || {
        let real: f64 = number.plain.parse().ok()?;
        real.is_finite().then(|| real.floor() as i64)
    };
    let whole = number
        .plain
        .parse()
        .ok()
        .or_else(real)
        .ok_or_else(malformed)?;
    let start = whole.saturating_sub(whole.rem_euclid(width.get().into()));
    Ok(number.write(start.to_string()))
}
