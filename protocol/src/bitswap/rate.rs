//! Transfer rates that depend on the time of day. The module `bucket` enforces them.

use std::{collections::BTreeMap, str::FromStr};

use libp2p_identity::PeerId;

use super::limits::SCHEDULE_WINDOWS_MAX;
use crate::size::{self, SizeError};

const DAY_MINUTES: u16 = 24 * 60;

/// Rate limits for sending and requesting blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    /// Limit for all peers together.
    pub upload: Schedule,
    /// Default limit for each peer.
    pub upload_per_peer: Schedule,
    /// Limits for individual peers, instead of the default.
    pub upload_of_peer: BTreeMap<PeerId, Schedule>,
    /// Limit for receiving from all peers together.
    pub download: Schedule,
}

impl Rates {
    pub(super) fn upload_to(&self, peer: &PeerId) -> &Schedule {
        self.upload_of_peer
            .get(peer)
            .unwrap_or(&self.upload_per_peer)
    }
}

/// Rate for every minute of the day. The default is unlimited.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schedule {
    otherwise: Option<u64>,
    windows: Vec<Window>,
}

/// Part of the day with its rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// First minute, counted from midnight.
    pub from_minute: u16,
    /// Minute after the last one. If it is not after `from_minute`, the window ends on the next day.
    pub to_minute: u16,
    /// Bytes per second. 0 stops all transfers, `None` is unlimited.
    pub bytes_per_second: Option<u64>,
}

/// Error for an invalid schedule.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ScheduleError {
    #[error("minute {minute} is out of range: a day has {DAY_MINUTES}")]
    NoSuchMinute { minute: u16 },
    #[error("too many time windows: {windows} of at most {SCHEDULE_WINDOWS_MAX}")]
    TooManyWindows { windows: usize },
    #[error(
        "{part:?} is neither a rate (`2MiB`, `500K`, `0`, `unlimited`) nor a rate with a time window (`08:00-18:00=2MiB`)"
    )]
    Malformed { part: String },
    #[error("{rate:?} is not a rate: {problem}")]
    Rate { rate: String, problem: SizeError },
    #[error(
        "the comma in `{whole},{rest}` can be a decimal comma or separate two rates: write `{whole}.{rest}` or `{whole}B,{rest}`"
    )]
    DecimalComma { whole: String, rest: String },
}

impl Schedule {
    /// Returns a schedule with the same rate all day.
    #[must_use]
    pub fn constant(bytes_per_second: u64) -> Self {
        Self {
            otherwise: Some(bytes_per_second),
            windows: Vec::new(),
        }
    }

    /// Returns a schedule from time windows and a default rate. The first matching window applies.
    ///
    /// # Errors
    /// A window is outside of the day, or there are too many windows.
    pub fn new(otherwise: Option<u64>, windows: Vec<Window>) -> Result<Self, ScheduleError> {
        if windows.len() > SCHEDULE_WINDOWS_MAX {
            return Err(ScheduleError::TooManyWindows {
                windows: windows.len(),
            });
        }
        for window in &windows {
            for (minute, end) in [(window.from_minute, 0), (window.to_minute, 1)] {
                if minute >= DAY_MINUTES + end {
                    return Err(ScheduleError::NoSuchMinute { minute });
                }
            }
        }
        Ok(Self { otherwise, windows })
    }

    /// Returns the lowest rate above 0, in bytes per second.
    #[must_use]
    pub fn slowest(&self) -> Option<u64> {
        let rates = self.windows.iter().map(|window| window.bytes_per_second);
        let rates = rates.chain([self.otherwise]).flatten();
        rates.filter(|rate| *rate > 0).min()
    }

    /// Returns the rate at a minute of the day in bytes per second. `None` is unlimited.
    #[must_use]
    pub fn at(&self, minute_of_day: u16) -> Option<u64> {
        self.windows
            .iter()
            .find(|window| window.contains(minute_of_day))
            .map_or(self.otherwise, |window| window.bytes_per_second)
    }
}

impl FromStr for Schedule {
    type Err = ScheduleError;

    /// Parses a list such as `08:00-18:00=2MiB,22:00-06:00=unlimited,10MiB`, with rates per second. The first
    /// matching window applies, and the last item can be a default rate.
    fn from_str(text: &str) -> Result<Self, ScheduleError> {
        refuse_decimal_comma(text)?;
        let (mut windows, mut otherwise) = (Vec::new(), None);
        let parts = text.split(',').count();
        for (part, number) in text.split(',').zip(1..) {
            let malformed = || ScheduleError::Malformed {
                part: part.to_owned(),
            };
            let rate_of = |rate: &str| match size::parse_rate(rate) {
                _ if rate.trim().eq_ignore_ascii_case("unlimited") => Ok(None),
                Ok(bytes) => Ok(Some(bytes)),
                Err(_) if rate.contains(':') => Err(malformed()),
                Err(SizeError::NoNumber) => Err(malformed()),
                Err(problem) => Err(ScheduleError::Rate {
                    rate: rate.to_owned(),
                    problem,
                }),
            };
            match part.split_once('=') {
                Some((times, rate)) => {
                    let times = times.split_once('-').ok_or_else(malformed)?;
                    windows.push(Window {
                        from_minute: minute(times.0).ok_or_else(malformed)?,
                        to_minute: minute(times.1).ok_or_else(malformed)?,
                        bytes_per_second: rate_of(rate)?,
                    });
                }
                None if number == parts => otherwise = rate_of(part)?,
                None => return Err(malformed()),
            }
        }
        Self::new(otherwise, windows)
    }
}

/// Parses `HH:MM` or `H:MM`.
fn minute(text: &str) -> Option<u16> {
    let (hour, minute) = text.trim().split_once(':')?;
    let digits = |text: &str| text.len() == 2 && text.bytes().all(|b| b.is_ascii_digit());
    if !digits(minute) || !(digits(hour) || digits(&format!("0{hour}"))) {
        return None;
    }
    let (hour, minute): (u16, u16) = (hour.parse().ok()?, minute.parse().ok()?);
    (minute < 60).then_some(hour * 60 + minute)
}

/// Refuses `08:00-18:00=1,5MiB`, which as a list means 1 byte per second in the window, and 5 MiB outside of it.
fn refuse_decimal_comma(text: &str) -> Result<(), ScheduleError> {
    let leading_digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    for (before, rest) in text.split(',').zip(text.split(',').skip(1)) {
        let whole = before.rsplit('=').next().unwrap_or_default().trim_start();
        let last_group = whole.rsplit(char::is_whitespace).next().unwrap_or_default();
        let fraction = &rest[..leading_digits(rest)];
        // Nobody writes half a MiB as `0,50MiB`: this is a pause, and 50 MiB outside of it.
        let is_pause = whole == "0" && fraction.ends_with('0');
        if (1..=3).contains(&last_group.len())
            && leading_digits(last_group) == last_group.len()
            && !fraction.is_empty()
            && !rest.contains('=')
            && !is_pause
        {
            let (whole, rest) = (whole.to_owned(), rest.to_owned());
            let rate = format!("{whole},{rest}");
            return Err(match size::parse_rate(&rate) {
                Err(problem) if !before.contains('=') => ScheduleError::Rate { rate, problem },
                _ => ScheduleError::DecimalComma { whole, rest },
            });
        }
    }
    Ok(())
}

impl Window {
    fn contains(&self, minute: u16) -> bool {
        if self.from_minute < self.to_minute {
            (self.from_minute..self.to_minute).contains(&minute)
        } else {
            minute >= self.from_minute || minute < self.to_minute
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(from_minute: u16, to_minute: u16, bytes_per_second: Option<u64>) -> Window {
        Window {
            from_minute,
            to_minute,
            bytes_per_second,
        }
    }

    #[test]
    fn first_matching_window_applies_also_past_midnight() {
        let windows = vec![
            window(600, 720, Some(1)),
            window(480, 1080, Some(2)),
            window(1320, 360, None),
        ];
        let schedule = Schedule::new(Some(3), windows).expect("of a day");
        let cases = [
            (599, Some(2)),
            (600, Some(1)),
            (719, Some(1)),
            (720, Some(2)),
            (1080, Some(3)),
            (1319, Some(3)),
            (1320, None),
            (0, None),
            (359, None),
            (360, Some(3)),
        ];
        for (minute, rate) in cases {
            assert_eq!(schedule.at(minute), rate, "{minute}");
        }
        let whole_day = Schedule::new(None, vec![window(0, 1440, Some(5))]).expect("of a day");
        assert_eq!((whole_day.at(0), whole_day.at(1439)), (Some(5), Some(5)));
    }

    #[test]
    fn parses_schedules() {
        let schedule: Schedule = "8:00-18:00=2MiB,22:00-06:00=unlimited,500K"
            .parse()
            .expect("one");
        let at = |hour: u16| schedule.at(hour * 60);
        assert_eq!(
            [at(8), at(18), at(22), at(5), at(6)],
            [Some(2 << 20), Some(500 << 10), None, None, Some(500 << 10)]
        );
        let one = |text: &str| text.parse::<Schedule>().expect("one");
        assert_eq!(one("0"), Schedule::constant(0));
        assert_eq!(one("1GiB"), Schedule::constant(1 << 30));
        assert_eq!(one("unlimited"), Schedule::default());
        assert_eq!(one("00:00-24:00=7").at(0), Some(7));
        for bad in [
            "",
            "fast",
            "-1",
            "1.5",
            "2Mb",
            "1M,2M",
            "8-18=1M",
            "8:0-9:00=1M",
            "08:60-09:00=1M",
            "08:00-25:00=1M",
            "08:00=1M",
            "08:00-09:00=",
            "99999999999G",
            ",1M",
            "1M,",
        ] {
            assert!(bad.parse::<Schedule>().is_err(), "{bad}");
        }
    }

    #[test]
    fn refuses_a_comma_that_can_be_decimal() {
        for text in [
            "00:00-23:59=1,5MiB",
            "00:00-23:59=0,25 Mo/s,unlimited",
            "00:00-23:59=1 250,5K",
            "00:00-23:59=1,500",
        ] {
            let error = text.parse::<Schedule>().expect_err(text);
            assert!(
                matches!(error, ScheduleError::DecimalComma { .. }),
                "{text}"
            );
        }
        let alone = "1,5MiB".parse::<Schedule>().expect_err("a comma");
        assert!(alone.to_string().ends_with("write 1.5MiB"), "{alone}");
        for (text, inside, outside) in [
            ("08:00-18:00=1.5MiB,2MB/s", 3 << 19, 2_000_000),
            ("08:00 - 18:00 = 1 Mo, 5k", 1_000_000, 5 << 10),
            ("08:00-18:00=0,10MiB", 0, 10 << 20),
            ("08:00-18:00=0B,5MiB", 0, 5 << 20),
            ("08:00-18:00=65536,5MiB", 65536, 5 << 20),
            ("08:00-18:00=0,18:00-08:00=5", 0, 5),
        ] {
            let schedule: Schedule = text.parse().expect(text);
            let rates = [schedule.at(600), schedule.at(0)];
            assert_eq!(rates, [Some(inside), Some(outside)], "{text}");
        }
    }

    #[test]
    fn rejects_invalid_times() {
        assert_eq!(
            Schedule::new(None, vec![window(1440, 0, None)]),
            Err(ScheduleError::NoSuchMinute { minute: 1440 })
        );
        assert_eq!(
            Schedule::new(None, vec![window(0, 1441, None)]),
            Err(ScheduleError::NoSuchMinute { minute: 1441 })
        );
        let windows = vec![window(0, 1, None); SCHEDULE_WINDOWS_MAX + 1];
        assert_eq!(
            Schedule::new(None, windows),
            Err(ScheduleError::TooManyWindows {
                windows: SCHEDULE_WINDOWS_MAX + 1
            })
        );
    }
}
