//! Percentages on the command line, such as `5%`.

use std::{fmt, str::FromStr};

/// Percentage up to 100%. Above 0%, unless it was parsed with [`Percentage::parse_or_zero`].
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Percentage {
    /// At most 1.
    pub fraction: f64,
}

impl Percentage {
    /// Parses a percentage that can also be 0%.
    pub fn parse_or_zero(text: &str) -> Result<Self, &'static str> {
        match text.parse() {
            Ok(percentage) => Ok(percentage),
            Err(_) if percent_in(text) == Some(0.0) => Ok(Self { fraction: 0.0 }),
            Err(_) => Err("not a percentage from 0% to 100%, such as 5%"),
        }
    }
}

impl fmt::Display for Percentage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Hide the error of the multiplication.
        write!(f, "{} %", (self.fraction * 1e8).round() / 1e6)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("not a percentage above 0% and up to 100%, such as 5%")]
pub struct PercentageError;

impl FromStr for Percentage {
    type Err = PercentageError;

    fn from_str(text: &str) -> Result<Self, PercentageError> {
        let percent = percent_in(text).ok_or(PercentageError)?;
        if percent > 0.0 && percent <= 100.0 {
            return Ok(Self {
                fraction: percent / 100.0,
            });
        }
        Err(PercentageError)
    }
}

/// Reads `0.5%` or `0,5 %`. No percentage has thousands, so a comma is decimal.
fn percent_in(text: &str) -> Option<f64> {
    let number = text.trim().strip_suffix('%')?.trim_end();
    number.replace(',', ".").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_percentages_above_0_and_up_to_100() {
        let fraction = |text: &str| text.parse::<Percentage>().map(|p| p.fraction);
        assert_eq!(fraction("5%").expect("a percentage"), 0.05);
        assert_eq!(fraction("100%").expect("a percentage"), 1.0);
        assert_eq!(fraction("0.5%").expect("a percentage"), 0.005);
        assert_eq!(fraction("0,5\u{a0}%").expect("a percentage"), 0.005);
        for bad in ["", "5", "%", "0%", "-1%", "100.1%", "nan%", "inf%", "five%"] {
            assert!(fraction(bad).is_err(), "{bad}");
        }
        assert_eq!(
            Percentage::parse_or_zero("0%"),
            Ok(Percentage { fraction: 0.0 })
        );
        assert_eq!(
            Percentage::parse_or_zero("5%"),
            Ok(Percentage { fraction: 0.05 })
        );
        assert!(Percentage::parse_or_zero("-1%").is_err());
    }
}
