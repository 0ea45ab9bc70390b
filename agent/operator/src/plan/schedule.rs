//! Cron expressions with a time zone.

use common::error::advice::{Advice, Explain, usage};
use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use jiff::{Timestamp, Zoned, tz::TimeZone};
use snapshot::clock;

/// Maximum length of an expression in bytes.
const LEN_MAX: usize = 200;
/// Resolution of [`Schedule::longest_gap`] in seconds.
const HOUR: i64 = 3600;
/// Time in seconds that the search for the longest gap covers at least: all months, and both changes of the clocks.
const SEARCHED_TIME_MIN: i64 = 370 * 24 * HOUR;
/// Number of gaps that the search covers at least, so that monthly schedules meet a leap year.
const SEARCHED_GAPS_MIN: usize = 60;

/// Times at which something runs. All times are seconds since 1970.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
    /// True if the expression has six fields, of which the first is the second.
    pub has_seconds: bool,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ScheduleError {
    #[error("the schedule is invalid: {0}")]
    Invalid(String),
    #[error("the time zone is unknown")]
    UnknownZone,
}

impl ScheduleError {
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Invalid(_) => {
                "write minute, hour, day, month and weekday as for cron, such as `15 3 * * *`"
            }
            Self::UnknownZone => "use a name such as Europe/Paris",
        }
    }
}

impl Explain for ScheduleError {
    fn advice(&self) -> Advice {
        usage(self.hint())
    }
}

impl Schedule {
    /// Parses an expression. The default time zone is UTC.
    pub fn new(expression: &str, zone: Option<&str>) -> Result<Self, ScheduleError> {
        let invalid = |reason: &dyn std::fmt::Display| ScheduleError::Invalid(reason.to_string());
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
            zone: zone.map_err(|_| ScheduleError::UnknownZone)?,
            has_seconds: expression.split_whitespace().count() > 5,
        };
        schedule
            .next(clock::now().as_second())
            .ok_or_else(|| invalid(&"no day matches it"))?;
        Ok(schedule)
    }

    /// Returns the first time after `time`. A fixed time that daylight saving time skips moves to the end of the gap.
    pub fn next(&self, time: i64) -> Option<i64> {
        let next = self.cron.find_next_occurrence(&self.zoned(time), false);
        Some(next.ok()?.timestamp().as_second())
    }

    /// Returns the greatest age that the newest run can have now, in seconds.
    pub fn current_interval(&self) -> Option<i64> {
        self.interval_before(self.next(clock::now().as_second())?)
    }

    /// Returns the longer of the last two intervals up to `next`, in seconds. The newest run can be this old.
    pub fn interval_before(&self, next: i64) -> Option<i64> {
        let earlier = self.cron.iter_before(self.zoned(next));
        let mut earlier = earlier.map(|time| time.timestamp().as_second());
        let (last, before) = (earlier.next()?, earlier.next()?);
        Some((next - last).max(last - before))
    }

    /// Returns the longest time between two runs in seconds, at least one hour. If runs follow each other within an hour, it
    /// can be up to an hour too long.
    pub fn longest_gap(&self) -> Option<i64> {
        let now = clock::now().as_second();
        let mut last = self.next(now)?;
        let mut longest = self.interval_before(last).unwrap_or(0).max(HOUR);
        let mut gaps = 0;
        while gaps < SEARCHED_GAPS_MIN || last < now + SEARCHED_TIME_MIN {
            let Some(next) = self.next(last + HOUR - 1).filter(|next| *next > last) else {
                break;
            };
            (longest, last, gaps) = (longest.max(next - last), next, gaps + 1);
        }
        Some(longest)
    }

    fn zoned(&self, time: i64) -> Zoned {
        let time = Timestamp::from_second(time.clamp(0, Timestamp::MAX.as_second()));
        time.expect("it is in the range")
            .to_zoned(self.zone.clone())
    }
}
