//! Time limits on the command line, such as `10m`.

use std::{fmt, str::FromStr, time::Duration};

use jiff::SignedDuration;

/// Time limit with a unit, or a number of seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeLimit(pub Duration);

#[derive(Debug, thiserror::Error)]
#[error("not a time, such as 30s, 10m or 2h")]
pub struct TimeLimitError;

impl FromStr for TimeLimit {
    type Err = TimeLimitError;

    fn from_str(text: &str) -> Result<Self, TimeLimitError> {
        if let Ok(seconds) = text.parse() {
            return Ok(Self(Duration::from_secs(seconds)));
        }
        let duration: SignedDuration = text.parse().map_err(|_| TimeLimitError)?;
        Duration::try_from(duration)
            .map(Self)
            .map_err(|_| TimeLimitError)
    }
}

impl fmt::Display for TimeLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duration = SignedDuration::try_from(self.0).unwrap_or(SignedDuration::MAX);
        write!(f, "{duration:#}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_units_and_seconds() {
        let seconds = |text: &str| {
            text.parse::<TimeLimit>()
                .ok()
                .map(|limit| limit.0.as_secs())
        };
        for (text, expected) in [
            ("0", 0),
            ("90", 90),
            ("90s", 90),
            ("10m", 600),
            ("1h30m", 5400),
        ] {
            assert_eq!(seconds(text), Some(expected), "{text}");
        }
        for bad in ["", "-1", "-5m", "10x", "1mo", "later"] {
            assert_eq!(seconds(bad), None, "{bad:?}");
        }
        assert_eq!(TimeLimit(Duration::from_secs(600)).to_string(), "10m");
    }
}
