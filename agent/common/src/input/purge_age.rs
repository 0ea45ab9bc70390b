//! Ages of deleted data on the command line: `now`, or a time such as `30d`.

use std::str::FromStr;

use jiff::civil::date;
use snapshot::export::PurgeDeleted;

use super::age::{Age, AgeError};

/// Time after which deleted data must not be in new snapshots.
#[derive(Clone, Copy, Debug)]
pub struct PurgeAge(pub PurgeDeleted);

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PurgeAgeError {
    #[error(transparent)]
    Unit(AgeError),
    #[error("neither `now` nor a number of days, such as 30d")]
    NotDays,
}

impl FromStr for PurgeAge {
    type Err = PurgeAgeError;

    fn from_str(text: &str) -> Result<Self, PurgeAgeError> {
        if text == "now" {
            return Ok(Self(PurgeDeleted::Now));
        }
        let Age(span) = text.parse().map_err(|error| match error {
            AgeError::NoUnit(_) | AgeError::Minutes(_) | AgeError::Fraction => {
                PurgeAgeError::Unit(error)
            }
            AgeError::TooShort | AgeError::NotAge => PurgeAgeError::NotDays,
        })?;
        // Months and years have different lengths. A few days do not matter here.
        let start = date(2001, 1, 1);
        let end = start
            .checked_add(span)
            .map_err(|_| PurgeAgeError::NotDays)?;
        let days = u32::try_from((end - start).get_days()).map_err(|_| PurgeAgeError::NotDays)?;
        match days {
            0 => Err(PurgeAgeError::NotDays),
            days => Ok(Self(PurgeDeleted::AfterDays(days))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_whole_days_and_now() {
        let parsed = |text: &str| text.parse::<PurgeAge>().ok().map(|age| age.0);
        assert_eq!(parsed("now"), Some(PurgeDeleted::Now));
        assert_eq!(parsed("30d"), Some(PurgeDeleted::AfterDays(30)));
        assert_eq!(parsed("1y"), Some(PurgeDeleted::AfterDays(365)));
        for bad in ["", "0d", "1h", "-30d", "30", "6m", "later"] {
            assert_eq!(parsed(bad), None, "{bad:?}");
        }
    }
}
