//! Cron expressions with a time zone.

use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use jiff::tz::TimeZone;

use crate::{
    Time,
    error::{Refusal, Result},
};

/// Maximum length of an expression in bytes.
const LEN_MAX: usize = 200;

#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
    /// True if the expression has six fields, of which the first is the second.
    pub(crate) has_seconds: bool,
}

impl Schedule {
    /// Parses an expression. The default time zone is UTC.
    pub fn new(expression: &str, zone: Option<&str>) -> Result<Self> {
        let invalid = |reason: &dyn std::fmt::Display| {
            Refusal::Invalid.with(
                format!("the schedule is invalid: {reason}"),
                "write minute, hour, day, month and weekday as for cron, such as `15 3 * * *`",
            )
        };
        if expression.len() > LEN_MAX || !expression.is_ascii() {
            return Err(invalid(&"it is too long, or not ASCII"));
        }
        if !expression.starts_with('@') && expression.split_whitespace().count() < 5 {
            return Err(invalid(&"it has fewer than five fields"));
        }
        let parser = CronParser::builder()
            .seconds(Seconds::Optional)
            .year(Year::Disallowed)
            .build();
        let zone = zone.map_or(Ok(TimeZone::UTC), TimeZone::get);
        let schedule = Self {
            cron: parser.parse(expression).map_err(|error| invalid(&error))?,
            zone: zone.map_err(|_| {
                Refusal::Invalid.with(
                    "the time zone is unknown",
                    "use a name such as Europe/Paris",
                )
            })?,
            has_seconds: expression.split_whitespace().count() > 5,
        };
        schedule
            .next(Time::now())
            .ok_or_else(|| invalid(&"no day matches it"))?;
        Ok(schedule)
    }

    /// Returns the first time after `time`. A fixed time that daylight saving time skips moves to the end of the gap.
    pub(crate) fn next(&self, time: Time) -> Option<Time> {
        let next = self
            .cron
            .find_next_occurrence(&time.timestamp().to_zoned(self.zone.clone()), false);
        Some(Time(next.ok()?.timestamp().as_second()))
    }

    /// Returns the greatest age that the newest run can have now, in seconds.
    pub fn current_interval(&self) -> Option<i64> {
        self.interval_before(self.next(Time::now())?)
    }

    /// Returns the longer of the last two intervals up to `next`, in seconds. The newest run can be this old.
    pub(crate) fn interval_before(&self, next: Time) -> Option<i64> {
        let earlier = self
            .cron
            .iter_before(next.timestamp().to_zoned(self.zone.clone()));
        let mut earlier = earlier.map(|time| Time(time.timestamp().as_second()));
        let (last, before) = (earlier.next()?, earlier.next()?);
        Some((next - last).max(last - before))
    }
}
