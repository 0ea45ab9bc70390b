//! Learns how a column writes its dates, and writes new ones in the same way.

use jiff::civil::{Date, date};

use super::{
    date::{Form, Order, Orders, Part, WrittenDate},
    date_names::{FRENCH, GERMAN, Lists, MONTH_NAMES, WEEKDAY_NAMES},
    letters::typed,
};
use crate::Problem;

/// Bits for the ways to write a day or a month below 10.
const PADDED: u8 = 1;
const BARE: u8 = 2;
/// Bits for integers such as `19840516`, for the numbers that spreadsheets give to the days from 1908 to 2119, for zero, and for all others.
const COMPACT: u8 = 1;
const SERIAL: u8 = 2;
const ZERO: u8 = 4;
const OTHER: u8 = 8;
/// Days that stand for "never" and "unknown".
const PLACEHOLDERS: [Date; 2] = [date(9999, 12, 31), date(1, 1, 1)];
const FORMAT_HINT: &str = "add `format = \"dmy\"` to the rule for 31/01/2026, `\"mdy\"` for 01/31/2026, or `\"ymd\"` for 26/01/31";

/// Evidence about the dates of a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DateStyle {
    /// Order that the rule names.
    given: Option<Order>,
    excluded: Orders,
    /// Row that excluded the last order.
    conflict_row: u64,
    /// Bits of the padding, for each [`layout`] and position.
    padding: [[u8; 3]; 3],
    excluded_lists: Lists,
    /// A value has `1er`.
    has_premier: bool,
    /// Bits for the kinds of integers.
    integers: u8,
    /// Number of the integers that look like days or years, less the number of those that do not.
    calendar_lead: i64,
}

/// Change of a date.
#[derive(Clone, Copy)]
pub struct DateChange<'a> {
    /// Function that returns the new day, if there is one.
    pub day: &'a dyn Fn(Date) -> Option<Date>,
    pub keeps_time: bool,
    /// False if the change treats the day and the month alike. It then also takes values that contradict their column.
    pub needs_order: bool,
}

impl DateStyle {
    #[must_use]
    pub fn new(given: Option<Order>) -> Self {
        Self {
            given,
            ..Self::default()
        }
    }

    /// Adds the evidence in a value. `row` is its position from 1.
    pub fn observe(&mut self, text: &str, row: u64) {
        if let Ok(integer) = text.parse::<i64>() {
            let is_date = |order| WrittenDate::parse_compact(text, order).is_some();
            let kind = match integer {
                0 => ZERO,
                3000..=80_000 if !text.starts_with('0') => SERIAL,
                _ if text.len() == 8 && is_date(Order::Ymd) => COMPACT,
                _ => OTHER,
            };
            self.integers |= kind;
            self.calendar_lead += match integer {
                -1 | 0 => 0,
                // Years, and times such as `19840516103000`.
                1800..=2200 | 18_000_000_000_000..=22_000_000_000_000 => 1,
                _ if kind == SERIAL || Order::each(Order::ALL).any(is_date) => 1,
                _ => -1,
            };
            return;
        }
        let Some(written) = WrittenDate::parse(text) else {
            return;
        };
        for (seen, part) in self.padding[layout(&written)]
            .iter_mut()
            .zip(&written.parts)
        {
            *seen |= padding(part);
            self.has_premier |= part.form == Form::Ordinal && is_premier(&text[part.span.clone()]);
        }
        self.excluded_lists |= written.month_lists().map_or(0, |lists| !lists);
        // `31/02/12` is more likely a mistake than a day in 2031.
        let is_telling = written.orders != Order::Ymd.bit() || begins_with_year(&written);
        if !written.shows_order() && is_telling && self.excluded != Order::ALL {
            self.excluded |= Order::ALL & !written.orders;
            self.conflict_row = row;
        }
    }

    /// Returns the order that the rule names, or that the values have settled.
    #[must_use]
    pub fn order(&self) -> Option<Order> {
        let mut orders = Order::each(self.orders());
        orders.next().filter(|_| orders.next().is_none())
    }

    /// Returns true if the integers count days, as in a spreadsheet. As Unix times, all would be on 1 January 1970.
    pub fn counts_days(&self) -> bool {
        self.integers & !ZERO == SERIAL
    }

    /// Returns false if most integers look like days or years. Hardly any Unix time does.
    pub fn has_unix_times(&self) -> bool {
        self.calendar_lead <= 0
    }

    /// Explains why an integer has no meaning in a column without Unix times.
    pub fn unread_integer(&self) -> Problem {
        match self.given {
            Some(_) => self.misfit(),
            None => Problem::new(
                "the integers of the column are no Unix times: they look like years, or like dates without separators",
                "add `format = \"dmy\"` to the rule for 31012026 or 310126, `\"mdy\"` for 01312026, or `\"ymd\"` for 20260131; for years, use the rule `noise` or `generalize`",
            ),
        }
    }

    /// Finds the parts of a date. Eight digits count as one unless the column has other integers, which are Unix times.
    #[must_use]
    pub fn parse<'a>(&self, text: &'a str) -> Option<WrittenDate<'a>> {
        let is_compact = self.integers == COMPACT;
        self.given
            .or(is_compact.then_some(Order::Ymd))
            .and_then(|order| WrittenDate::parse_compact(text, order))
            .or_else(|| WrittenDate::parse(text))
    }

    /// Returns the day, unless the value has several meanings in this column, or none.
    #[must_use]
    pub fn read(&self, written: &WrittenDate<'_>) -> Option<Date> {
        let orders = readings(written, self.orders());
        let mut days = Order::each(orders).filter_map(|order| written.date(order));
        days.next().filter(|first| days.all(|day| day == *first))
    }

    /// Returns a changed date in the spelling of the old one.
    ///
    /// # Errors
    /// The result depends on an order that is unknown, or the value is no date in the order of its column.
    pub fn rewrite(
        &self,
        written: &WrittenDate<'_>,
        change: DateChange<'_>,
    ) -> Result<String, Problem> {
        let orders = match readings(written, self.orders()) {
            0 if change.needs_order => return Err(self.misfit()),
            0 => readings(written, Order::ALL),
            orders => orders,
        };
        let mut results = Order::each(orders).map(|order| {
            let old = written.date(order)?;
            if PLACEHOLDERS.contains(&old) {
                return Some(written.text.to_owned());
            }
            let new = self.write(written, order, (change.day)(old)?);
            Some(match change.keeps_time {
                true => new + written.time(),
                false => new,
            })
        });
        let first = results.next().flatten().ok_or_else(Self::not_a_date)?;
        match results.all(|other| other.as_ref() == Some(&first)) {
            true => Ok(first),
            false => Err(Problem::new(
                "cannot tell the day from the month or the year: no value of the column shows their order",
                FORMAT_HINT,
            )),
        }
    }

    pub fn not_a_date() -> Problem {
        Problem::new(
            "the value is not a date such as 2026-01-31, 31/01/2026 or 31 January 2026",
            "correct the row, or use the rule `replace` or `null`",
        )
    }

    fn orders(&self) -> Orders {
        self.given.map_or(Order::ALL & !self.excluded, Order::bit)
    }

    fn misfit(&self) -> Problem {
        match self.given {
            Some(order) => Problem::new(
                format!("the value is not a date with `format = \"{order}\"`"),
                "correct the row, or the `format` of the rule",
            ),
            None if self.excluded == Order::ALL => Problem::new(
                format!(
                    "cannot tell the day from the month: row {} has them in another order than a row before it",
                    self.conflict_row
                ),
                format!("{FORMAT_HINT}; then correct the rows in another order"),
            ),
            None => Self::not_a_date(),
        }
    }

    /// Writes a day like `model`, without a time.
    fn write(&self, model: &WrittenDate<'_>, order: Order, new: Date) -> String {
        let [year, month, day] = order.positions();
        let (mut out, mut at) = (String::with_capacity(model.text.len()), 0);
        let mut replace = |part: &Part, text: String| {
            out.extend([&model.text[at..part.span.start], &text]);
            at = part.span.end;
        };
        if let Some(weekday) = &model.weekday
            && let Form::Name(lists) = weekday.form
        {
            let (number, old) = (
                new.weekday().to_monday_one_offset(),
                &model.text[weekday.span.clone()],
            );
            replace(weekday, WEEKDAY_NAMES.write(number, lists, old));
        }
        let lists = self.month_lists(model, order);
        let digits = |number: i8, position, other| match self.is_padded(model, position, other) {
            true => format!("{number:02}"),
            false => number.to_string(),
        };
        let is_french = lists & lists.wrapping_neg() & FRENCH != 0;
        for (position, part) in model.parts.iter().enumerate() {
            let old = &model.text[part.span.clone()];
            let has_premier = part.form == Form::Ordinal || self.has_premier;
            let text = match part.form {
                _ if part.is_full_year() => format!("{:04}", new.year()),
                _ if position == year => format!("{:02}", new.year() % 100),
                Form::Name(_) => MONTH_NAMES.write(new.month(), lists, old),
                _ if position == month => digits(new.month(), month, day),
                _ if is_french && has_premier && new.day() == 1 => "1er".to_owned(),
                Form::Ordinal if !is_premier(old) => ordinal(new.day()),
                _ => digits(new.day(), day, month),
            };
            replace(part, text);
        }
        out
    }

    /// Returns the lists of names that suit a value best, or none if its month is a number. `Mai` is in several.
    fn month_lists(&self, model: &WrittenDate<'_>, order: Order) -> Lists {
        let [_, month, day] = order.positions();
        let name = &model.text[model.parts[month].span.clone()];
        let is_title = name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase);
        let language = match () {
            () if day == 0 && model.separator(0).starts_with('.') => GERMAN,
            () if is_title => !FRENCH,
            () if name.starts_with(char::is_lowercase) => FRENCH,
            () => Lists::MAX,
        };
        [!self.excluded_lists, language].into_iter().fold(
            model.month_lists().unwrap_or_default(),
            |lists, wanted| match lists & wanted {
                0 => lists,
                both => both,
            },
        )
    }

    /// Decides on a leading zero. `12/16/1984` shows nothing, so its column decides, or else the part at `other`.
    fn is_padded(&self, model: &WrittenDate<'_>, position: usize, other: usize) -> bool {
        let is_named = model.month_lists().is_some();
        let has_spaces = model.separator(0).contains(char::is_whitespace);
        let column = self.padding[layout(model)];
        let evidence = [position, other].map(|at| [padding(&model.parts[at]), column[at]]);
        match evidence
            .as_flattened()
            .iter()
            .find(|seen| matches!(**seen, PADDED | BARE))
        {
            _ if !is_named && model.separator(0).is_empty() => true,
            Some(seen) => *seen == PADDED,
            None => !(is_named && has_spaces),
        }
    }
}

/// Returns the orders in which to read a value, in a column that allows `allowed`.
fn readings(written: &WrittenDate<'_>, allowed: Orders) -> Orders {
    let is_numeric = written.month_lists().is_none();
    let is_like_iso = is_numeric && written.separator(0).chars().map(typed).eq(['-']);
    // Hardly anybody means 2016 by `16/05/12`.
    let orders = match begins_with_year(written) || is_like_iso || allowed == Order::Ymd.bit() {
        true => written.orders,
        false => written.orders & !Order::Ymd.bit(),
    };
    match written.shows_order() {
        true if is_numeric || orders & allowed == 0 => orders,
        _ => orders & allowed,
    }
}

fn begins_with_year(written: &WrittenDate<'_>) -> bool {
    written.parts[0].is_full_year() || !(1..=31).contains(&written.parts[0].number)
}

/// Numbers the kinds of dates whose padding has nothing in common.
fn layout(written: &WrittenDate<'_>) -> usize {
    match written.month_lists() {
        Some(_) => 2,
        None => usize::from(written.parts[0].is_full_year()),
    }
}

fn padding(part: &Part) -> u8 {
    match (part.form, part.span.len()) {
        (Form::Digits, 1) | (Form::Ordinal, _) => BARE,
        (Form::Digits, 2) if part.number < 10 => PADDED,
        _ => 0,
    }
}

fn is_premier(ordinal: &str) -> bool {
    ordinal.ends_with(['r', 'R'])
}

fn ordinal(day: i8) -> String {
    let suffix = match day {
        1 | 21 | 31 => "st",
        2 | 22 => "nd",
        3 | 23 => "rd",
        _ => "th",
    };
    format!("{day}{suffix}")
}
