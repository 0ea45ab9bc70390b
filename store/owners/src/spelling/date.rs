//! Finds the parts of a date such as `16/05/1984 10:30`, `5/16/84` or `mercredi 16 mai 1984`.

use std::{fmt, ops::Range};

use jiff::civil::Date;
use serde::Deserialize;

use super::{
    date_names::{Lists, MONTH_NAMES, Names, WEEKDAY_NAMES},
    letters::{fold, is_accent, typed},
};

/// Maximum length in bytes of a date with its weekday and its time.
const LEN_MAX: usize = 80;
/// Maximum number of digits in a time, with nanoseconds and an offset.
const TIME_DIGITS_MAX: usize = 19;
const TIME_WORDS: [&str; 17] = [
    "", "h", "min", "s", "uhr", "am", "pm", "a", "p", "m", "z", "utc", "gmt", "cet", "cest", "mez",
    "mesz",
];
/// Years of two digits below this one are after 2000. The century changes only weekdays and 29 February 00.
const CENTURY_PIVOT: i16 = 50;

/// Order of the day, the month and the year.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum Order {
    Dmy,
    Mdy,
    Ymd,
}

/// Set of orders, with one [`Order::bit`] for each.
pub(super) type Orders = u8;

impl Order {
    pub(super) const ALL: Orders = 7;

    pub(super) fn bit(self) -> Orders {
        1 << self as u8
    }

    pub(super) fn each(orders: Orders) -> impl Iterator<Item = Self> {
        [Self::Dmy, Self::Mdy, Self::Ymd]
            .into_iter()
            .filter(move |order| orders & order.bit() != 0)
    }

    /// Returns the positions of the year, the month and the day.
    pub(super) fn positions(self) -> [usize; 3] {
        match self {
            Self::Dmy => [2, 1, 0],
            Self::Mdy => [2, 0, 1],
            Self::Ymd => [0, 1, 2],
        }
    }
}

impl TryFrom<String> for Order {
    type Error = &'static str;

    /// Also takes the order from patterns such as `DD/MM/YYYY`, `%m/%d/%Y`, `JJ/MM/AAAA` and `TT.MM.JJJJ`.
    fn try_from(pattern: String) -> Result<Self, Self::Error> {
        let mut letters = pattern.to_ascii_lowercase().into_bytes();
        letters.retain(u8::is_ascii_alphabetic);
        letters.dedup();
        match letters.get(..3).unwrap_or_default() {
            b"dmy" | b"dby" | b"jma" | b"tmj" => Ok(Self::Dmy),
            b"mdy" | b"bdy" | b"mja" | b"mtj" => Ok(Self::Mdy),
            b"ymd" | b"amj" | b"jmt" => Ok(Self::Ymd),
            _ => Err("`format` must be \"dmy\", \"mdy\" or \"ymd\""),
        }
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["dmy", "mdy", "ymd"][*self as usize])
    }
}

/// A text that is a date in at least one order.
#[derive(Clone, Debug)]
pub struct WrittenDate<'a> {
    pub(super) text: &'a str,
    pub(super) weekday: Option<Part>,
    pub(super) parts: [Part; 3],
    /// Orders in which the parts are a day of the calendar.
    pub(super) orders: Orders,
}

#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) span: Range<usize>,
    pub(super) number: i16,
    pub(super) form: Form,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Digits,
    /// `1er` or `16th`.
    Ordinal,
    Name(Lists),
}

impl<'a> WrittenDate<'a> {
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        if text.len() > LEN_MAX {
            return None;
        }
        let start = text.len() - text.trim_start().len();
        // `mar.` is a month in English, and a weekday in French.
        Self::parse_from(text, start).or_else(|| {
            let weekday = name_at(text, start, &WEEKDAY_NAMES)?;
            let date = Self::parse_from(text, after_separator(text, weekday.span.end))?;
            Some(Self {
                weekday: Some(weekday),
                ..date
            })
        })
    }

    /// Parses digits without separators, such as `19840516` and `160584`. `3041990` has lost its leading zero.
    pub(super) fn parse_compact(text: &'a str, order: Order) -> Option<Self> {
        if !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let spans = match (text.len(), order) {
            (8, Order::Ymd) => [0..4, 4..6, 6..8],
            (8, _) => [0..2, 2..4, 4..8],
            (7, Order::Dmy | Order::Mdy) => [0..1, 1..3, 3..7],
            (6, _) => [0..2, 2..4, 4..6],
            _ => return None,
        };
        let date = Self {
            text,
            weekday: None,
            parts: spans.map(|span| Part {
                number: text[span.clone()].parse().expect("four digits fit"),
                span,
                form: Form::Digits,
            }),
            orders: order.bit(),
        };
        matches!(date.date(order)?.year(), 1800..=2200 | 9999).then_some(date)
    }

    fn parse_from(text: &'a str, start: usize) -> Option<Self> {
        let first = part_at(text, start)?;
        let second = part_at(text, after_separator(text, first.span.end))?;
        let third = part_at(text, after_separator(text, second.span.end))?;
        let mut date = Self {
            text,
            weekday: None,
            parts: [first, second, third],
            orders: 0,
        };
        date.orders = Order::each(Order::ALL)
            .filter(|order| date.date(*order).is_some())
            .fold(0, |orders, order| orders | order.bit());
        (date.orders != 0 && date.has_usual_separators() && is_time(date.time())).then_some(date)
    }

    /// Returns the day that the text means in an order.
    #[must_use]
    pub fn date(&self, order: Order) -> Option<Date> {
        let [year, month, day] = order.positions().map(|position| &self.parts[position]);
        let year = match (year.form, year.span.len()) {
            (Form::Digits, 4) if year.number > 0 => year.number,
            (Form::Digits, 2) if year.number < CENTURY_PIVOT => 2000 + year.number,
            (Form::Digits, 2) => 1900 + year.number,
            _ => return None,
        };
        let is_short = |part: &Part| part.form == Form::Digits && part.span.len() <= 2;
        let fits = (is_short(month) || matches!(month.form, Form::Name(_)))
            && (is_short(day) || day.form == Form::Ordinal);
        fits.then(|| Date::new(year, month.number as i8, day.number as i8).ok())?
    }

    pub fn has_century(&self) -> bool {
        self.parts.iter().any(Part::is_full_year)
    }

    /// Returns the lists that have the name of the month, or `None` if the month is a number.
    pub(super) fn month_lists(&self) -> Option<Lists> {
        self.parts.iter().find_map(|part| match part.form {
            Form::Name(lists) => Some(lists),
            _ => None,
        })
    }

    /// Returns true if the order of the column has no effect on this value.
    pub(super) fn shows_order(&self) -> bool {
        self.parts[0].is_full_year() || self.month_lists().is_some() || self.separator(0).is_empty()
    }

    /// Returns the text after the part at a position.
    pub(super) fn separator(&self, position: usize) -> &'a str {
        &self.text[self.parts[position].span.end..self.parts[position + 1].span.start]
    }

    pub fn time(&self) -> &'a str {
        &self.text[self.parts[2].span.end..]
    }

    fn has_usual_separators(&self) -> bool {
        if self.month_lists().is_some() {
            return true;
        }
        let [first, second] = [0, 1].map(|position| self.separator(position));
        let mut marks = first.trim().chars().map(typed);
        first == second
            && self.parts.iter().all(|part| part.form == Form::Digits)
            && match (marks.next(), marks.next()) {
                (None, _) => self.has_century(),
                (Some(mark), next) => mark != ',' && next.is_none(),
            }
    }
}

impl Part {
    pub(super) fn is_full_year(&self) -> bool {
        self.form == Form::Digits && self.span.len() == 4
    }
}

/// Returns the end of the characters from `start` that pass a test.
fn run_end(text: &str, start: usize, test: impl Fn(char) -> bool) -> usize {
    text.len() - text[start..].trim_start_matches(test).len()
}

fn after_separator(text: &str, start: usize) -> usize {
    run_end(text, start, |c| " ,./-".contains(typed(c)))
}

fn word_end(text: &str, start: usize) -> usize {
    run_end(text, start, |c| c.is_alphabetic() || is_accent(c))
}

fn part_at(text: &str, start: usize) -> Option<Part> {
    let end = run_end(text, start, |c| c.is_ascii_digit());
    if end == start {
        return name_at(text, start, &MONTH_NAMES);
    }
    let suffix = &text[end..word_end(text, end)];
    let is_ordinal = end - start <= 2
        && ["er", "st", "nd", "rd", "th"]
            .iter()
            .any(|known| known.eq_ignore_ascii_case(suffix));
    let (form, suffix_len) = match is_ordinal {
        true => (Form::Ordinal, suffix.len()),
        false => (Form::Digits, 0),
    };
    Some(Part {
        span: start..end + suffix_len,
        number: text[start..end].parse().ok()?,
        form,
    })
}

fn name_at(text: &str, start: usize, names: &Names) -> Option<Part> {
    let end = word_end(text, start);
    // In `16.Jan.1984`, the dot is a separator, which `Mai` needs too.
    let has_dot = text[end..]
        .strip_prefix('.')
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_whitespace() || c == ','));
    [end + usize::from(has_dot), end]
        .into_iter()
        .find_map(|end| {
            let (number, lists) = names.find(&text[start..end])?;
            Some(Part {
                span: start..end,
                number,
                form: Form::Name(lists),
            })
        })
}

/// Returns true for blank text, and for a time such as ` 10:30:00`, ` à 10h30` or `, 4 PM`. Rules copy it, so nothing else may pass.
fn is_time(text: &str) -> bool {
    if text.trim().is_empty() {
        return true;
    }
    let folded = fold(text);
    let time = folded.trim_start_matches([' ', ',', '-', 't']);
    let time = ["a ", "at ", "um "]
        .iter()
        .find_map(|word| time.strip_prefix(word))
        .unwrap_or(time);
    let (hour, rest) = time.split_at(run_end(time, 0, |c| c.is_ascii_digit()));
    let is_marked = rest.trim_start().starts_with([':', 'h', 'a', 'p']) || rest.contains("uhr");
    (1..=2).contains(&hour.len())
        && is_marked
        && time.bytes().filter(u8::is_ascii_digit).count() <= TIME_DIGITS_MAX
        && rest
            .split(|c: char| c.is_ascii_digit() || " :.,+-".contains(c))
            .all(|word| TIME_WORDS.contains(&word))
}
