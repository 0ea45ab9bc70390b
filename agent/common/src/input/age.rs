//! Ages on the command line, such as `30d`.

use std::str::FromStr;

use jiff::Span;

/// Age of at least one hour.
#[derive(Clone, Copy, Debug)]
pub struct Age(pub Span);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AgeError {
    #[error("the unit is missing: write `{0}d` for days")]
    NoUnit(String),
    /// In other backup programs, `m` means months.
    #[error("{0}m is {0} minutes: write `{0}mo` for months")]
    Minutes(i64),
    #[error("an age has no fraction: write a smaller unit, as in 36h or 1y6mo")]
    Fraction,
    #[error("less than one hour")]
    TooShort,
    #[error("not an age, such as 12h, 30d, 6mo or 1y")]
    NotAge,
}

impl FromStr for Age {
    type Err = AgeError;

    fn from_str(text: &str) -> Result<Self, AgeError> {
        if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(AgeError::NoUnit(text.to_owned()));
        }
        if text
            .trim_start_matches(|c: char| c.is_ascii_digit())
            .starts_with(['.', ','])
            && text
                .parse::<Span>()
                .map_or(true, |span| span.get_minutes() != 0)
        {
            return Err(AgeError::Fraction);
        }
        let span: Span = text
            .trim()
            .replace(char::is_whitespace, " ")
            .parse()
            .map_err(|_| AgeError::NotAge)?;
        if span.is_negative() {
            return Err(AgeError::NotAge);
        }
        if span.get_minutes() != 0 {
            return Err(AgeError::Minutes(span.get_minutes()));
        }
        let days = span.get_days() + span.get_weeks();
        let months = span.get_months() + i32::from(span.get_years());
        match days + months + span.get_hours() {
            0 => Err(AgeError::TooShort),
            _ => Ok(Self(span)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_minutes_and_missing_units() {
        let error = |text: &str| text.parse::<Age>().map(|age| age.0).expect_err(text);
        assert_eq!(error("7"), AgeError::NoUnit("7".to_owned()));
        for minutes in ["6m", "6min", "1y6m", "PT6M", "1h 6m"] {
            assert_eq!(error(minutes), AgeError::Minutes(6), "{minutes}");
        }
        for short in ["0d", "30s", "3600s"] {
            assert_eq!(error(short), AgeError::TooShort, "{short}");
        }
        for fraction in ["1.5h", "1,5d"] {
            assert_eq!(error(fraction), AgeError::Fraction, "{fraction}");
        }
        for bad in ["", "-30d", "d", "later"] {
            assert_eq!(error(bad), AgeError::NotAge, "{bad:?}");
        }
        for good in ["1h", "30d", "30\u{a0}d", "2w", "6mo", "1y6mo", "P6M"] {
            assert!(good.parse::<Age>().is_ok(), "{good}");
        }
    }
}
